// HttpConnection: the server's side of a connection, which reads requests and writes answers.
//
// For one event loop only. Clients may send or read slowly, on purpose or not. So each transfer has
// a time limit, and counts in PeerBuffers.
//
// Serve() is the connection's state machine. It waits twice for a usual request: for its bytes, and
// for the reply. Further coroutines run only for what comes or leaves in pieces.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "kj/async-io.h"
#include "kj/timer.h"
#include "troupe/http/server/http_message.h"
#include "troupe/http/server/http_syntax.h"
#include "troupe/rpc/peer_buffers.h"
#include "troupe/runtime/recycled_promise.h"
#include "troupe/runtime/task.h"

namespace troupe {

struct HttpSizes {
  size_t head_bytes = 64 << 10;
  size_t body_bytes = 0;
  kj::Duration idle_limit = 620 * kj::SECONDS;  // Between requests. See HttpOptions.
};

// Returns how long a client may need to send or read so many bytes: 32 kbit/s, as on a phone whose
// provider has throttled it. What slow clients hold meanwhile is limited by PeerBuffers.
inline kj::Duration TimeOnSlowestLine(size_t bytes) {
  return static_cast<int64_t>(bytes / 4'000) * kj::SECONDS;
}

class HttpConnection {
 public:
  // `timer` and `buffers` outlive this object. `buffers` may be null: see `on_held`.
  HttpConnection(kj::Timer& timer, PeerBuffers* buffers, kj::Own<kj::AsyncIoStream> stream,
                 HttpSizes sizes)
      : timer_(timer), buffers_(buffers), sizes_(sizes), stream_(kj::mv(stream)) {}
  KJ_DISALLOW_COPY(HttpConnection);

  // Calls `answer` for one request() after the other, until the connection ends or is released.
  // Rejects if it breaks, or if the client does not read.
  Task<void> Serve(std::function<kj::Promise<HttpReply>()> answer);
  // Is told the reply to a request that never reaches `answer`, because its head cannot be read.
  std::function<void(const HttpReply&)> on_bad_head;

  // Without PeerBuffers, this is told how much memory an unfinished body or an unread answer holds,
  // and the owner of the connection ends it if that is too much.
  std::function<void(size_t bytes)> on_held = [](size_t) {};

  // ---- For `answer`
  HttpRequest& request() { return request_; }
  // Returns how many bytes have come since the last call.
  size_t TakeReceivedBytes() { return std::exchange(received_bytes_, 0); }
  // Resolves to what `use` makes of the body, or to the reason why that cannot be read. A client
  // that waits for "100 Continue" gets it only now.
  kj::Promise<HttpReply> WithBody(kj::Function<kj::Promise<HttpReply>(std::string)> use);
  // Gives the connection to another protocol. The reply to this request is not sent.
  struct Released {
    kj::Own<kj::AsyncIoStream> stream;
    std::string early_bytes;  // They have come after the request's head.
  };
  Released Release() { return {kj::mv(stream_), std::string(unused())}; }

 private:
  std::string_view unused() const { return {input_.data() + used_, filled_ - used_}; }
  kj::Promise<size_t> WhenLate(kj::TimePoint deadline);
  void SetAlarm();
  kj::Promise<size_t> Receive(size_t bytes_max, kj::TimePoint deadline);
  bool Keep(size_t received_bytes);
  size_t FindHead(size_t searched) const;
  Task<size_t> ReceiveRestOfHead();
  std::optional<HttpReply> TakeHead(size_t bytes);
  kj::Promise<void> ReceiveBody(HttpBody& body);
  Task<void> ReceiveRest(HttpBody& body, std::function<void(size_t bytes)> hold);
  kj::Promise<void> Write(std::string text);
  kj::Promise<void> Send(HttpReply&& reply);
  Task<void> SendEvents(HttpReply reply);

  kj::Timer& timer_;
  PeerBuffers* const buffers_;
  const HttpSizes sizes_;
  kj::Own<kj::AsyncIoStream> stream_;
  std::string input_;
  size_t used_ = 0, filled_ = 0;  // Of `input_`.
  std::string output_;            // What is being written.
  size_t received_bytes_ = 0;
  HttpRequest request_;
  bool body_waits_ = false;  // The request has a body that nobody has begun to read.

  // At most one read or write has a time limit at any time. See WhenLate().
  Fulfiller<size_t> late_;
  kj::TimePoint deadline_ = kj::origin<kj::TimePoint>();
  std::optional<kj::TimePoint> alarm_time_;
  Continuation alarm_;
};

// Answers one small request, and closes the connection. It is for an event loop without a server.
kj::Promise<void> AnswerOnce(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                             std::function<HttpReply(const HttpRequest&)> answer);

}  // namespace troupe
