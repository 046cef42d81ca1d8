#include "troupe/rpc/send_and_close.h"

#include <utility>

namespace troupe {
namespace {

// This is more than the largest request. Without a limit, a peer could keep the loop busy by
// sending more and more.
constexpr size_t kIgnoredBytesMax = 16 << 20;

kj::Promise<void> IgnoreAll(kj::AsyncIoStream& stream, size_t left = kIgnoredBytesMax) {
  auto bytes = kj::heapArray<char>(4096);
  auto read = stream.tryRead(bytes.begin(), 1, bytes.size());
  return read.then([&stream, left, bytes = kj::mv(bytes)](size_t n) -> kj::Promise<void> {
    return n == 0 || n >= left ? kj::Promise<void>(kj::READY_NOW) : IgnoreAll(stream, left - n);
  });
}

}  // namespace

kj::Promise<void> SendAndClose(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                               std::string text) {
  auto kept = kj::heap(std::move(text));
  auto& connection = *stream;
  auto sent = connection.write(kept->data(), kept->size()).then([&connection] {
    connection.shutdownWrite();
    return IgnoreAll(connection);
  });
  return sent.exclusiveJoin(timer.afterDelay(5 * kj::SECONDS)).attach(kj::mv(kept), kj::mv(stream));
}

}  // namespace troupe
