#include "troupe/http/server/http_connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/http/server/http_routes.h"
#include "troupe/rpc/send_and_close.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/tls/wrong_protocol.h"

namespace troupe {
namespace {

constexpr auto kHeadLimit = 10 * kj::SECONDS;
constexpr size_t kFirstReadBytes = 2 << 10;
constexpr size_t kReadBytesMax = 64 << 10;
// After so many reads or requests that did not have to wait, other connections get their turn.
constexpr size_t kStepsAtOnce = 16;

kj::Duration TimeForTransfer(size_t bytes) { return 30 * kj::SECONDS + TimeOnSlowestLine(bytes); }

}  // namespace

Task<void> HttpConnection::Serve(std::function<kj::Promise<HttpReply>()> answer) {
  for (size_t count = 1; !request_.closes; ++count) {
    request_ = {};
    if (unused() == "\r\n") used_ += 2;
    if (unused().empty()) {
      const kj::Duration idle_limit = count == 1 ? kHeadLimit : sizes_.idle_limit;
      auto first = Receive(kFirstReadBytes, timer_.now() + idle_limit);
      const size_t received = co_await first;
      if (!Keep(received)) co_return;
    }
    size_t head_bytes = FindHead(0);
    if (head_bytes == 0 && !BeginsTls(unused()[0])) {
      auto rest = ReceiveRestOfHead();
      head_bytes = co_await rest;
    }
    std::optional<HttpReply> reply = TakeHead(head_bytes);
    request_.closes |= reply.has_value();
    if (reply && on_bad_head) on_bad_head(*reply);
    if (!reply) {
      body_waits_ = request_.chunked || request_.length > 0;
      auto answered = answer();
      reply = co_await answered;
      if (stream_.get() == nullptr) co_return;
    }
    auto sent = Send(*std::move(reply));
    reply.reset();  // An unread answer must not be held twice.
    if (!IsReadyNow(sent)) co_await sent;
    if (body_waits_ && !request_.closes) {
      HttpBody ignored(request_, kReadBytesMax);
      auto skipped = ReceiveBody(ignored);
      co_await skipped;
      request_.closes = ignored.problem.has_value();
    }
    if (count % kStepsAtOnce == 0) {  // Lets the loop send, and then read other connections.
      auto pause = kj::evalLast([this] { return timer_.afterDelay(0 * kj::SECONDS); });
      co_await pause;
    }
  }
  auto closed = SendAndClose(timer_, kj::mv(stream_), "");
  co_await closed;
}

// ---- Time limits

// Resolves to 0 at `deadline`. Each request moves the deadline, nearly always to a later time. So
// the alarm stays where it is, and is set again when it rings too early.
kj::Promise<size_t> HttpConnection::WhenLate(kj::TimePoint deadline) {
  deadline_ = deadline;
  if (!alarm_time_ || deadline < *alarm_time_) SetAlarm();
  return late_.MakePromise();
}

void HttpConnection::SetAlarm() {
  alarm_time_ = deadline_;
  alarm_ = Continuation(timer_.atTime(deadline_), [this](kj::Maybe<kj::Exception>&&) {
    if (late_.waiting() && deadline_ > *alarm_time_) return SetAlarm();
    alarm_time_.reset();
    late_.Fulfill(0);
  });
}

// ---- Reading

// Resolves to the number of bytes to Keep(), which is 0 if nothing more comes in time.
kj::Promise<size_t> HttpConnection::Receive(size_t bytes_max, kj::TimePoint deadline) {
  filled_ -= used_;
  std::memmove(input_.data(), input_.data() + std::exchange(used_, 0), filled_);
  const size_t needed = filled_ + bytes_max;
  if (input_.size() < needed || input_.capacity() > 2 * needed) {
    input_.resize(needed);
    if (input_.capacity() > 2 * needed) input_.shrink_to_fit();
  }
  auto read = stream_->tryRead(input_.data() + filled_, 1, bytes_max);
  return read.exclusiveJoin(WhenLate(deadline));
}

// Returns false if nothing has come.
bool HttpConnection::Keep(size_t received_bytes) {
  filled_ += received_bytes;
  received_bytes_ += received_bytes;
  return received_bytes > 0;
}

size_t HttpConnection::FindHead(size_t searched) const {
  return HeadSize(unused().substr(0, sizes_.head_bytes), searched);
}

// Resolves to the size of the head, or to 0 if it is too large or too late.
Task<size_t> HttpConnection::ReceiveRestOfHead() {
  const kj::TimePoint deadline = timer_.now() + kHeadLimit;
  for (size_t searched = unused().size(); searched < sizes_.head_bytes;
       searched = unused().size()) {
    auto more = Receive(std::min(kFirstReadBytes, sizes_.head_bytes - searched), deadline);
    const size_t received = co_await more;
    if (!Keep(received)) break;
    if (const size_t bytes = FindHead(searched); bytes > 0) co_return bytes;
  }
  co_return 0;
}

// Sets `request_`, or returns what is wrong with it. `bytes` is 0 if the head has no end.
std::optional<HttpReply> HttpConnection::TakeHead(size_t bytes) {
  const std::string_view input = unused();
  if (BeginsTls(input[0])) return Problem(400, "this port does not use TLS: use http:// or ws://");
  used_ += bytes;
  if (bytes > 0) return ReadHead(input.substr(0, bytes), request_);
  if (input.size() < sizes_.head_bytes) return Problem(408, "the headers have not come in time");
  return Problem(431, absl::StrCat("the request has more than ", sizes_.head_bytes,
                                   " bytes of path and headers"));
}

kj::Promise<HttpReply> HttpConnection::WithBody(
    kj::Function<kj::Promise<HttpReply>(std::string)> use) {
  if (!body_waits_) return use("");
  auto body = kj::heap<HttpBody>(request_, sizes_.body_bytes);
  auto received = ReceiveBody(*body);
  auto go_on = [this, body = kj::mv(body), use = kj::mv(use)]() mutable -> kj::Promise<HttpReply> {
    if (!body->problem) return use(std::move(body->text));
    request_.closes = true;
    return *std::move(body->problem);
  };
  if (IsReadyNow(received)) return go_on();
  return received.then(kj::mv(go_on));
}

kj::Promise<void> HttpConnection::ReceiveBody(HttpBody& body) {
  body_waits_ = false;
  used_ += body.Take(unused());
  if (body.ended()) return ReadyNow();
  if (buffers_ == nullptr)
    return ReceiveRest(body, on_held).AsPromise().then([this] { on_held(0); });
  auto transfer = kj::heap<PeerBuffers::Transfer>(*buffers_);
  auto ended = transfer->Ended();
  auto hold = [&counted = *transfer](size_t bytes) { counted.Hold(bytes); };
  auto received = ReceiveRest(body, hold).AsPromise().exclusiveJoin(kj::mv(ended));
  return received.attach(kj::mv(transfer)).catch_([&body](kj::Exception&& e) {
    body.problem = ProblemOf(e, false);
  });
}

// Takes memory and time only for what has come, so that announcing a large body reserves nothing.
Task<void> HttpConnection::ReceiveRest(HttpBody& body, std::function<void(size_t bytes)> hold) {
  if (request_.expects_continue) {
    auto written = Write("HTTP/1.1 100 Continue\r\n\r\n");
    co_await written;
  }
  const kj::TimePoint began = timer_.now();
  for (size_t count = 1; !body.ended(); ++count) {
    const size_t have = body.text.size();
    hold(have);
    auto more = Receive(std::clamp(have / 2, kFirstReadBytes, kReadBytesMax),
                        began + TimeForTransfer(have));
    const size_t received = co_await more;
    if (!Keep(received)) body.problem = Problem(408, "the body has not come in time");
    used_ += body.Take(unused());
    if (count % kStepsAtOnce != 0) continue;
    auto pause = timer_.afterDelay(0 * kj::SECONDS);
    co_await pause;
  }
}

// ---- Writing

kj::Promise<void> HttpConnection::Write(std::string text) {
  output_ = std::move(text);
  const size_t bytes = output_.size();
  auto written = stream_->write(output_.data(), bytes);
  if (IsReadyNow(written)) {
    std::string().swap(output_);
    return written;
  }
  auto stuck =
      WhenLate(timer_.now() + TimeForTransfer(bytes)).then([](size_t) -> kj::Promise<void> {
        return Overloaded("the transfer took too long");
      });
  if (buffers_ == nullptr) {
    on_held(bytes);
  } else if (buffers_->Counts(bytes)) {
    auto transfer = kj::heap<PeerBuffers::Transfer>(*buffers_);
    auto ended = transfer->Ended();
    transfer->Hold(bytes);
    stuck = stuck.exclusiveJoin(kj::mv(ended)).attach(kj::mv(transfer));
  }
  return written.exclusiveJoin(kj::mv(stuck)).then([this] {
    std::string().swap(output_);
    on_held(0);
  });
}

kj::Promise<void> HttpConnection::Send(HttpReply&& reply) {
  const bool cannot_skip = request_.expects_continue || request_.length > kReadBytesMax;
  request_.closes |= reply.closes || reply.events != nullptr || (body_waits_ && cannot_skip);
  reply.closes = request_.closes;
  if (request_.method == kj::HttpMethod::HEAD) return Write(HeadOf(reply, request_));
  if (reply.events == nullptr) return Write(HeadOf(reply, request_).append(reply.body));
  // The client has nothing more to say, so a read ends when it goes away.
  auto byte = kj::heap<char>();
  auto gone = stream_->tryRead(byte.get(), 1, 1).ignoreResult();
  return SendEvents(std::move(reply)).AsPromise().exclusiveJoin(gone.attach(kj::mv(byte)));
}

Task<void> HttpConnection::SendEvents(HttpReply reply) {
  auto begun = Write(HeadOf(reply, request_));
  co_await begun;
  for (bool more = true; more;) {
    auto next = reply.events();
    std::string text = co_await next;
    more = !text.empty();
    if (!request_.is_1_0) text = absl::StrCat(absl::Hex(text.size()), "\r\n", text, "\r\n");
    auto written = Write(std::move(text));
    co_await written;
  }
}

kj::Promise<void> AnswerOnce(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                             std::function<HttpReply(const HttpRequest&)> answer) {
  auto http =
      kj::heap<HttpConnection>(timer, nullptr, kj::mv(stream), HttpSizes{.head_bytes = 8 << 10});
  auto served = http->Serve(
      [&request = http->request(), answer = std::move(answer)]() -> kj::Promise<HttpReply> {
        request.closes = true;
        return answer(request);
      });
  return kj::mv(served).AsPromise().attach(kj::mv(http));
}

}  // namespace troupe
