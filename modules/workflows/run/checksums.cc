#include "troupe/workflows/run/checksums.h"

#include "troupe/actors/calls/call_fingerprint.h"
#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/ref.h"

namespace troupe::workflows {
namespace {

// These are the sums of format level 1. All return 0 for what is empty.

uint64_t SumOfBytes(kj::ArrayPtr<const kj::byte> bytes) {
  while (bytes.size() > 0 && bytes.back() == 0) bytes = bytes.slice(0, bytes.size() - 1);
  return bytes.size() == 0 ? 0 : SipHash24(0, 0, {bytes.begin(), bytes.size()});
}

uint64_t SumOf(capnp::AnyPointer::Reader pointer);
uint64_t SumOf(capnp::AnyStruct::Reader fields);

uint64_t SumOfAll(auto list) {
  uint64_t sum = 0;
  for (unsigned i = 0; i < list.size(); ++i) {
    if (const uint64_t item = SumOf(list[i])) sum += Checksum(item, ToBigEndian(i));
  }
  return sum;
}

uint64_t SumOf(capnp::AnyStruct::Reader fields) {
  return SumOfBytes(fields.getDataSection()) + SumOfAll(fields.getPointerSection());
}

uint64_t SumOf(capnp::AnyPointer::Reader pointer) {
  if (pointer.isNull()) return 0;
  if (pointer.isStruct()) return SumOf(pointer.getAs<capnp::AnyStruct>());
  if (pointer.isCapability()) {
    auto hook = capnp::ClientHook::from(pointer.getAs<capnp::Capability>());
    const ActorId* actor = FindActor(*hook);
    return actor == nullptr ? 0 : Checksum(actor->type, actor->key);
  }
  const auto list = pointer.getAs<capnp::AnyList>();
  if (list.getElementSize() < capnp::ElementSize::POINTER) return SumOfBytes(list.getRawBytes());
  return list.size() + SumOfAll(list.as<capnp::List<capnp::AnyStruct>>());
}

}  // namespace

uint64_t Checksum(uint64_t seed, std::string_view bytes) {
  return SipHash24(seed, 0, {reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size()});
}

uint64_t CallChecksum::AtLevel(uint32_t format_level) const {
  const uint64_t of_params = format_level < kLevelOfFingerprints
                                 ? SumOf(params_)
                                 : FingerprintOf(interface_id_, method_id_, params_, schema_);
  return Checksum(
      of_params, ToBigEndian(callee_.type) + ToBigEndian(interface_id_ + method_id_) + callee_.key);
}

bool CallChecksum::Matches(uint64_t stored) const {
  return stored == AtLevel(kLevelOfFingerprints) || stored == AtLevel(1);
}

}  // namespace troupe::workflows
