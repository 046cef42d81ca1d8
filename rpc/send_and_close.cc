#include "troupe/rpc/send_and_close.h"

#include <utility>

namespace troupe {
namespace {

kj::Promise<void> IgnoreAll(kj::AsyncIoStream& stream) {
  auto bytes = kj::heapArray<char>(4096);
  auto read = stream.tryRead(bytes.begin(), 1, bytes.size());
  return read.then([&stream, bytes = kj::mv(bytes)](size_t n) -> kj::Promise<void> {
    return n == 0 ? kj::Promise<void>(kj::READY_NOW) : IgnoreAll(stream);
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
