// Fuzzes the header of a call frame. A call that the reader accepts must be within all limits, and
// must mean the same after it has been written and read again.
#include <string>
#include <string_view>

#include "fuzz.h"
#include "troupe/actors/calls/call_wire.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  LastMetadata last;
  CallHeader header;
  if (kj::runCatchingExceptions([&] { header = CallReader(bytes).ReadHeader(last); }) != nullptr)
    return 0;

  const auto* by_actor = std::get_if<ActorCall>(&header.id);
  bool keys_fit = header.actor.key.size() <= kKeyBytesMax &&
                  (by_actor == nullptr || by_actor->caller.key.size() <= kKeyBytesMax);
  for (const ChainLink& link : header.chain) keys_fit &= link.actor.key.size() <= kKeyBytesMax;
  fuzz::Require(keys_fit && header.chain.size() <= kChainMax &&
                    header.sending.ended.size() <= kEndedCallsMax &&
                    header.metadata.bytes() <= kCallMetadataBytesMax,
                "a call that is accepted is within the limits");

  const CallReader first(bytes);
  fuzz::Require(first.ReadHeader(last).metadata == header.metadata,
                "remembered metadata is equal to metadata that is read");
  const std::string written = BytesOfCall(first.number(), header, first.time_left());
  const CallReader second(written);
  fuzz::Require(BytesOfCall(second.number(), second.ReadHeader(), second.time_left()) == written,
                "a call that is written and read again stays the same");
  return 0;
}
