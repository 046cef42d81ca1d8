#include "troupe/queries/index/index_values.h"

#include <bit>
#include <cmath>
#include <limits>

#include "absl/strings/str_cat.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {
namespace {

constexpr uint64_t kSignBit = uint64_t{1} << 63;

uint64_t SortedBitsOf(double number) {
  if (std::isnan(number)) return std::numeric_limits<uint64_t>::max();
  const auto bits = std::bit_cast<uint64_t>(number + 0.0);  // The sum makes -0 into 0.
  return (bits & kSignBit) != 0 ? ~bits : bits | kSignBit;
}

std::string BytesOfRef(const ActorId& actor) { return ToBigEndian(actor.type) + actor.key; }

std::string SortedBytesOf(const capnp::DynamicValue::Reader& value);

std::string SortedBytesOfStruct(capnp::DynamicStruct::Reader value) {
  switch (FormOf(value.getSchema())) {
    case ValueForm::kBox:
      return SortedBytesOf(Unboxed(value));
    case ValueForm::kOptional: {
      const auto some = ReadOptional(value);
      return some ? "+" + SortedBytesOf(*some) : "";
    }
    case ValueForm::kTime:
    case ValueForm::kDuration: {
      const timespec span = absl::ToTimespec(absl::UnixEpoch() + ReadSpan(value));
      return ToBigEndian(static_cast<uint64_t>(span.tv_sec) ^ kSignBit) +
             ToBigEndian(static_cast<uint64_t>(span.tv_nsec)).substr(4);
    }
    default:
      break;
  }
  if (value.getSchema().getProto().getId() != capnp::typeId<schema::ActorRef>())
    Throw(Failed("an index cannot have a struct, a map or a set"));
  return BytesOfRef(ReadActor(capnp::AnyStruct::Reader(value).as<schema::ActorRef>()));
}

std::string SortedBytesOf(const capnp::DynamicValue::Reader& value) {
  switch (value.getType()) {
    case capnp::DynamicValue::BOOL:
      return value.as<bool>() ? "+" : "";
    case capnp::DynamicValue::INT:
      return ToBigEndian(static_cast<uint64_t>(value.as<int64_t>()) ^ kSignBit);
    case capnp::DynamicValue::UINT:
      return ToBigEndian(value.as<uint64_t>());
    case capnp::DynamicValue::FLOAT:
      return ToBigEndian(SortedBitsOf(value.as<double>()));
    case capnp::DynamicValue::ENUM:
      return ToBigEndian(value.as<capnp::DynamicEnum>().getRaw()).substr(6);
    case capnp::DynamicValue::TEXT:
    case capnp::DynamicValue::DATA: {
      const auto bytes = value.as<capnp::Data>().asChars();
      return {bytes.begin(), bytes.size()};
    }
    case capnp::DynamicValue::STRUCT:
      return SortedBytesOfStruct(value.as<capnp::DynamicStruct>());
    case capnp::DynamicValue::CAPABILITY: {
      auto hook = capnp::ClientHook::from(value.as<capnp::DynamicCapability>());
      const ActorId* const actor = FindActor(*hook);
      return BytesOfRef(actor == nullptr ? ActorId() : *actor);
    }
    default:
      Throw(Failed("an index cannot have a list, Void or an AnyPointer"));
  }
}

// Writes the bytes 0 and 1 as 1 1 and 1 2. That keeps the order, and lets a zero byte end the
// value.
void AppendEscaped(std::string_view bytes, std::string& out) {
  for (const char byte : bytes) {
    const bool is_escaped = byte == 0 || byte == 1;
    if (is_escaped) out += '\1';
    out += is_escaped ? static_cast<char>(byte + 1) : byte;
  }
}

}  // namespace

IndexValues IndexValues::Of(const StateIndex& index, capnp::DynamicStruct::Reader state) {
  IndexValues values{{}, OrderOf(index, state)};
  for (const capnp::StructSchema::Field& field : index.by) {
    AppendEscaped(SortedBytesOf(state.get(field)), values.by);
    values.by += '\0';
  }
  return values;
}

std::string IndexValues::OrderOf(const StateIndex& index, capnp::DynamicStruct::Reader state) {
  std::string order;
  if (!index.order) return order;
  const std::string bytes = SortedBytesOf(state.get(*index.order));
  AppendEscaped(std::string_view(bytes).substr(0, kOrderedBytesMax), order);
  return order;
}

std::string IndexValues::Hash() const {
  const Id128 hash = HashedId(by);
  return ToBigEndian(hash.hi) + ToBigEndian(hash.lo);
}

std::string IndexValues::PlaceOf(std::string_view key) const {
  return Hash().append(order).append(1, '\0').append(key);
}

uint64_t ShardNumberOfPlace(std::string_view place) { return FromBigEndian(place.substr(0, 8)); }

std::string_view KeyOfPlace(std::string_view place) {
  return place.substr(place.find('\0', kIndexHashBytes) + 1);
}

}  // namespace troupe
