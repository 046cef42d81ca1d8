#include "troupe/rpc/payload.h"

#include <cstring>

#include "troupe/rpc/frame_stream.h"
#include "troupe/rpc/small_message.h"

namespace troupe {

Payload Payload::Of(capnp::MessageBuilder& message) {
  const size_t size = capnp::computeSerializedSizeInWords(message);
  auto words = std::make_shared_for_overwrite<uint64_t[]>(size);
  const kj::ArrayPtr view(reinterpret_cast<const capnp::word*>(words.get()), size);
  WriteFramed(message,
              [to = reinterpret_cast<char*>(words.get())](const void* data, size_t bytes) mutable {
                std::memcpy(to, data, bytes);
                to += bytes;
              });
  return Payload(std::move(words), view);
}

Payload Payload::Of(kj::Own<Frame> frame) {
  const auto view = frame->payload();
  return Payload(std::make_shared<kj::Own<Frame>>(kj::mv(frame)), view);
}

}  // namespace troupe
