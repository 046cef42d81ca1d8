#include "troupe/rpc/payload.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "troupe/rpc/small_message.h"

namespace troupe {

template <size_t kCount>
static std::shared_ptr<void> SharedWords() {
  return std::allocate_shared_for_overwrite<std::array<uint64_t, kCount>>(Recycler<char>());
}

// Small sizes are rounded up to one of three arrays, because an array of a fixed size is much
// cheaper to make and to destroy.
std::shared_ptr<void> SharedWords(size_t count) {
  if (count <= 9) return SharedWords<9>();
  if (count <= 21) return SharedWords<21>();
  if (count <= 37) return SharedWords<37>();
  const auto give_back = [count](uint64_t* words) {
    Recycler<uint64_t>().deallocate(words, count);
  };
  return {Recycler<uint64_t>().allocate(count), give_back, Recycler<char>()};
}

Payload Payload::Copy(kj::ArrayPtr<const capnp::word> from) {
  auto words = SharedWords(from.size());
  std::copy(from.asBytes().begin(), from.asBytes().end(), static_cast<kj::byte*>(words.get()));
  const kj::ArrayPtr view(static_cast<const capnp::word*>(words.get()), from.size());
  return Payload(std::move(words), view);
}

Payload Payload::Of(capnp::MessageBuilder& message) {
  const size_t size = capnp::computeSerializedSizeInWords(message);
  auto words = SharedWords(size);
  const kj::ArrayPtr view(reinterpret_cast<const capnp::word*>(words.get()), size);
  WriteFramed(message,
              [to = reinterpret_cast<char*>(words.get())](const void* data, size_t bytes) mutable {
                std::memcpy(to, data, bytes);
                to += bytes;
              });
  return Payload(std::move(words), view);
}

}  // namespace troupe
