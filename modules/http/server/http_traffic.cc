#include "troupe/http/server/http_traffic.h"

#include <algorithm>
#include <utility>

#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kFirstBytes = 64 << 10;
// The time limit for the transfer of a body: kSeconds seconds, plus one second for each kSlowest
// bytes of the body.
constexpr int64_t kSeconds = 30;
constexpr uint64_t kSlowest = 64 << 10;

}  // namespace

class HttpTraffic::Running {
 public:
  explicit Running(PeerBuffers& buffers) : transfer(buffers) {}

  // Reads until `text` has `length` bytes. Takes memory only for what has come, so that nobody can
  // reserve memory by announcing a large body.
  kj::Promise<void> ReadOn(kj::AsyncInputStream& in, uint64_t length) {
    const size_t before = text.size();
    if (before == length) return kj::READY_NOW;
    const size_t next = std::min<uint64_t>(length - before, std::max(before, kFirstBytes));
    transfer.Hold(before + next);
    text.resize(before + next);
    return in.tryRead(text.data() + before, next, next)
        .then([this, &in, length, next](size_t n) -> kj::Promise<void> {
          if (n < next) return Disconnected("the connection ended in the middle of the body");
          return ReadOn(in, length);
        });
  }

  std::string text;
  PeerBuffers::Transfer transfer;
  kj::Promise<void> ended = transfer.Ended();
};

template <typename T>
kj::Promise<T> HttpTraffic::Limit(kj::Promise<T> work, kj::Promise<void> ended, uint64_t bytes) {
  const auto limit = (kSeconds + static_cast<int64_t>(bytes / kSlowest)) * kj::SECONDS;
  auto late = timer_.afterDelay(limit).then(
      []() -> kj::Promise<void> { return Overloaded("the transfer took too long"); });
  return work.exclusiveJoin(
      late.exclusiveJoin(kj::mv(ended)).then([]() -> kj::Promise<T> { return kj::NEVER_DONE; }));
}

kj::Promise<std::string> HttpTraffic::Read(kj::AsyncInputStream& in, uint64_t length) {
  if (length == 0) return std::string();
  auto running = kj::heap<Running>(buffers_);
  auto& body = *running;
  return Limit(body.ReadOn(in, length), kj::mv(body.ended), length)
      .then([&body] { return std::move(body.text); })
      .attach(kj::mv(running));
}

kj::Promise<void> HttpTraffic::Write(kj::AsyncOutputStream& out, std::string text) {
  auto running = kj::heap<Running>(buffers_);
  auto& body = *running;
  body.text = std::move(text);
  body.transfer.Hold(body.text.size());
  return Limit(out.write(body.text.data(), body.text.size()), kj::mv(body.ended), body.text.size())
      .attach(kj::mv(running));
}

}  // namespace troupe
