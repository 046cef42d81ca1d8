#include "troupe/actors/calls/call_fingerprint.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <string_view>
#include <vector>

#include "troupe/actors/call_origin.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/ref.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

// The hash of a value is a sum with one term for each part that is not zero, so a default hashes to
// 0 and adds nothing to its parent. Each term also depends on the place of its part.

namespace troupe {
namespace fingerprint {
namespace {

using Bytes = kj::ArrayPtr<const kj::byte>;

enum class Part : uint64_t { kWord = 1, kPointer, kLength, kElement, kEntry, kRef, kCall, kOther };

uint64_t Scramble(uint64_t x) {  // The finalizer of SplitMix64, which is a bijection.
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

uint64_t Term(Part part, uint64_t place, uint64_t value) {
  if (value == 0) return 0;
  const uint64_t salt = Scramble(place + static_cast<uint64_t>(part) * 0x9e3779b97f4a7c15);
  return Scramble(Scramble(value + salt) ^ salt);
}

// Zeros at the end do not count.
uint64_t OfBytes(Bytes bytes) {
  uint64_t sum = 0;
  for (size_t at = 0; at < bytes.size(); at += 8) {
    uint64_t word = 0;
    std::memcpy(&word, bytes.begin() + at, std::min<size_t>(8, bytes.size() - at));
    sum += Term(Part::kWord, at, word);
  }
  return sum;
}

uint64_t OfSized(size_t size, Bytes bytes) { return Term(Part::kLength, 0, size) + OfBytes(bytes); }

uint64_t OfRef(capnp::AnyPointer::Reader pointer) {
  auto hook = capnp::ClientHook::from(pointer.getAs<capnp::Capability>());
  const ActorId* const actor = FindActor(*hook);
  if (actor == nullptr) return 0;
  const Bytes key(reinterpret_cast<const kj::byte*>(actor->key.data()), actor->key.size());
  return Term(Part::kRef, OfSized(key.size(), key), actor->type);
}

uint64_t OfPointer(capnp::AnyPointer::Reader pointer, capnp::Type type);
// Two types for what has no schema. The second stands for a typed field of another program.
capnp::Type AnyType() { return capnp::schema::Type::ANY_POINTER; }
capnp::Type UnknownType() { return capnp::schema::Type::VOID; }
bool IsUntyped(capnp::Type type) { return type.isAnyPointer() || type.isVoid(); }

bool IsPointer(capnp::Type type) {
  return type.isText() || type.isData() || type.isList() || type.isStruct() || type.isInterface() ||
         type.isAnyPointer();
}

capnp::AnyPointer::Reader PointerOf(capnp::AnyStruct::Reader in, uint32_t index) {
  auto pointers = in.getPointerSection();
  return index < pointers.size() ? pointers[index] : capnp::AnyPointer::Reader();
}

uint16_t TagOf(capnp::AnyStruct::Reader in, capnp::StructSchema schema) {
  const size_t at = size_t{schema.getProto().getStruct().getDiscriminantOffset()} * 2;
  const Bytes data = in.getDataSection();
  return at + 2 <= data.size() ? static_cast<uint16_t>(data[at] | data[at + 1] << 8) : 0;
}

// A message gives its refs only to a reader with an origin. Nobody calls through this one.
class IdleOrigin final : public CallOrigin {
  kj::Promise<Payload> Call(const ActorId&, uint64_t, uint16_t, Payload,
                            const SendOptions&) override {
    return Failed("this ref is only compared");
  }
};

// Hashes the message in a Data field. Its schema is unknown, so whatever looks like an empty text
// counts as one.
uint64_t OfEncodedCall(capnp::Data::Reader bytes) {
  if (bytes.size() == 0) return 0;
  IncomingMessage message(Payload::Own(CopyWords(bytes)), kj::refcounted<IdleOrigin>());
  return OfPointer(message.root(), UnknownType());
}

bool HoldsEncodedCall(capnp::StructSchema::Field field) {
  constexpr uint64_t kEncodedCall = 0xd3b8e61f7a4c9040;  // As in troupe.capnp.
  for (const auto annotation : field.getProto().getAnnotations()) {
    if (annotation.getId() == kEncodedCall) return true;
  }
  return false;
}

// A null pointer stands for the field's default, so the default hashes to 0, too.
uint64_t OfField(capnp::AnyPointer::Reader pointer, capnp::StructSchema::Field field) {
  if (pointer.isNull()) return 0;
  if (HoldsEncodedCall(field)) return OfEncodedCall(pointer.getAs<capnp::Data>());
  const capnp::AnyStruct::Reader usual(field.getProto().getSlot().getDefaultValue());
  const uint64_t value = OfPointer(pointer, field.getType());
  const uint64_t of_default = OfPointer(PointerOf(usual, 0), field.getType());
  if (value == of_default) return 0;
  return value == 0 ? Term(Part::kOther, 0, 1) : value;
}

// Sums the pointers that `schema` has, except those of union members that are not selected.
uint64_t OfKnownPointers(capnp::AnyStruct::Reader in, capnp::StructSchema schema) {
  uint64_t sum = 0;
  for (const auto field : schema.getFields()) {
    const auto proto = field.getProto();
    const uint16_t tag = proto.getDiscriminantValue();
    if (tag != capnp::schema::Field::NO_DISCRIMINANT && tag != TagOf(in, schema)) continue;
    if (proto.isGroup()) {
      sum += OfKnownPointers(in, field.getType().asStruct());
    } else if (IsPointer(field.getType())) {
      const uint32_t index = proto.getSlot().getOffset();
      sum += Term(Part::kPointer, index, OfField(PointerOf(in, index), field));
    }
  }
  return sum;
}

bool LooksLikeEmptyText(capnp::AnyPointer::Reader pointer) {
  if (!pointer.isList()) return false;
  const auto list = pointer.getAs<capnp::AnyList>();
  return list.getElementSize() == capnp::ElementSize::BYTE && list.size() == 1 &&
         list.getRawBytes()[0] == 0;
}

// `type` is that of the struct.
uint64_t OfPointers(capnp::AnyStruct::Reader in, capnp::Type type) {
  auto pointers = in.getPointerSection();
  if (pointers.size() == 0) return 0;
  uint64_t sum = type.isStruct() ? OfKnownPointers(in, type.asStruct()) : 0;
  const uint32_t known =
      type.isStruct() ? type.asStruct().getProto().getStruct().getPointerCount() : 0;
  const capnp::Type others = type.isAnyPointer() ? AnyType() : UnknownType();
  for (uint32_t i = known; i < pointers.size(); ++i)
    sum += Term(Part::kPointer, i, OfPointer(pointers[i], others));
  return sum;
}

// The last entry of a key counts.
uint64_t OfMap(capnp::AnyStruct::Reader in, capnp::StructSchema schema) {
  const auto entries = PointerOf(in, 0).getAs<capnp::AnyList>();
  const bool is_map = FormOf(schema) == ValueForm::kMap;
  const capnp::Type key = EntryKeyOf(schema).getType();
  const capnp::Type value = is_map ? EntryValueOf(schema).getType() : AnyType();
  std::map<uint64_t, uint64_t> hashes;
  for (const auto entry : entries.as<capnp::List<capnp::AnyStruct>>())
    hashes[OfPointer(PointerOf(entry, 0), key)] = OfPointer(PointerOf(entry, 1), value);
  uint64_t sum = Term(Part::kLength, 0, hashes.size());
  for (const auto& [of_key, of_value] : hashes)
    sum += Term(Part::kEntry, 0, of_key) + Term(Part::kElement, of_key, of_value);
  return sum;
}

bool IsMap(capnp::Type type) {
  const ValueForm form = FormOf(type);
  return form == ValueForm::kMap || form == ValueForm::kSet;
}

uint64_t OfStruct(capnp::AnyStruct::Reader in, capnp::Type type) {
  if (IsMap(type)) return OfMap(in, type.asStruct());
  return OfBytes(in.getDataSection()) + OfPointers(in, type);
}

// A list of values may become a list of structs whose first field is that value. So each element
// counts as a struct. Their first bytes are hashed together, which makes lists of bytes fast.
uint64_t OfList(capnp::AnyList::Reader list, capnp::Type element) {
  if (list.getElementSize() <= capnp::ElementSize::BYTE)
    return OfSized(list.size(), list.getRawBytes());
  const bool has_maps = IsMap(element);
  std::vector<kj::byte> first_bytes;
  uint64_t sum = 0;
  for (const auto one : list.as<capnp::List<capnp::AnyStruct>>()) {
    const Bytes data = one.getDataSection();
    uint64_t rest = data.size() > 1 ? OfBytes(data.slice(1, data.size())) : 0;
    if (has_maps) {
      rest += OfMap(one, element.asStruct());
    } else if (element.isStruct() || IsUntyped(element)) {
      rest += OfPointers(one, element);
    } else {
      rest += Term(Part::kPointer, 0, OfPointer(PointerOf(one, 0), element));
    }
    sum += Term(Part::kElement, first_bytes.size(), rest);
    first_bytes.push_back(data.size() > 0 ? data[0] : 0);
  }
  return sum + OfSized(list.size(), {first_bytes.data(), first_bytes.size()});
}

// The reader's limit on nesting bounds the recursion.
uint64_t OfPointer(capnp::AnyPointer::Reader pointer, capnp::Type type) {
  switch (pointer.getPointerType()) {
    case capnp::PointerType::NULL_:
      return 0;
    case capnp::PointerType::CAPABILITY:
      return OfRef(pointer);
    case capnp::PointerType::STRUCT:
      return OfStruct(pointer.getAs<capnp::AnyStruct>(), type);
    case capnp::PointerType::LIST:
      break;
  }
  if ((type.isText() || type.isVoid()) && LooksLikeEmptyText(pointer)) return 0;
  return OfList(pointer.getAs<capnp::AnyList>(),
                type.isList() ? type.asList().getElementType() : type);
}

}  // namespace
}  // namespace fingerprint

uint64_t FingerprintOf(uint64_t interface_id, uint16_t method_id, capnp::AnyStruct::Reader params,
                       std::optional<capnp::StructSchema> schema) {
  using namespace fingerprint;
  const uint64_t values = OfBytes(params.getDataSection()) +
                          OfPointers(params, schema ? capnp::Type(*schema) : AnyType());
  return Scramble(values + Term(Part::kCall, interface_id, uint64_t{method_id} + 1));
}

uint64_t FingerprintOf(uint64_t interface_id, uint16_t method_id, const Payload& params,
                       std::optional<capnp::StructSchema> schema) {
  if (const auto plain = PlainMessage::Read(params.words()))
    return FingerprintOf(interface_id, method_id, *plain, schema);
  uint64_t hash = 0;
  const auto malformed = kj::runCatchingExceptions([&] {
    IncomingMessage message(params, kj::refcounted<fingerprint::IdleOrigin>());
    hash = FingerprintOf(interface_id, method_id, message.Struct(), schema);
  });
  return malformed == nullptr ? hash : ArgumentHash(interface_id, method_id, params);
}

uint64_t CallFingerprint::AtLevel(uint32_t format_level) const {
  if (!method_id_) return number_;
  return format_level < kLevelOfFingerprints
             ? ArgumentHash(number_, *method_id_, params_)
             : FingerprintOf(number_, *method_id_, params_, schema_);
}

bool CallFingerprint::Matches(uint64_t stored) const {
  return stored == value() || stored == AtLevel(1);
}

}  // namespace troupe
