#include "troupe/public_port/socket/endpoint.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "troupe/rpc/status.h"

namespace troupe::websocket {
namespace {

constexpr size_t kIdleReadBytes = 1 << 10;
constexpr unsigned kFramesInARowMax = 32;
constexpr auto kPingEvery = 10 * kj::SECONDS;
// Must be well below the minute for which a shard knows a sender after its last deadline (C7).
constexpr absl::Duration kLagMax = absl::Seconds(25);
constexpr auto kClosingLimit = 2 * kj::SECONDS;

kj::Promise<void> SleepOn(kj::Own<kj::PromiseFulfiller<void>>& waker) {
  auto pair = kj::newPromiseAndFulfiller<void>();
  waker = kj::mv(pair.fulfiller);
  return kj::mv(pair.promise);
}

void Wake(kj::Own<kj::PromiseFulfiller<void>>& waker) {
  if (waker.get() != nullptr) waker->fulfill();
}

kj::Promise<void> NextRound(Host& host) { return host.timer().afterDelay(0 * kj::SECONDS); }

}  // namespace

Endpoint::Endpoint(Host& host, PeerBuffers& buffers, Opening opening)
    : host_(host),
      stream_(kj::mv(opening.stream)),
      input_(std::move(opening.early_bytes)),
      unsent_(std::move(opening.response)),
      inbound_(buffers),
      outbound_(buffers) {
  auto no_room = inbound_.Ended().exclusiveJoin(outbound_.Ended());
  auto fail = [this](kj::Exception&& e) -> kj::Promise<void> {
    Close(CloseCode::kTryAgain, "");
    return kj::mv(e);
  };
  writing_ = WriteAll()
                 .AsPromise()
                 .exclusiveJoin(kj::mv(no_room))
                 .catch_(kj::mv(fail))
                 .eagerlyEvaluate(nullptr);
  pinging_ = Ping().eagerlyEvaluate(nullptr);
}

// ---- Reading

Task<Received> Endpoint::Receive(size_t message_bytes_max) {
  if (++frames_in_a_row_ % kFramesInARowMax == 0) co_await NextRound(host_);
  while (unsent_.size() > 2 * kBytesAtOnce) co_await SleepOn(wake_reader_);
  for (;;) {
    std::optional<Received> frame = reader_.Read(unread_, message_bytes_max);
    inbound_.Hold(reader_.held_bytes() + (frame ? frame->data.size() : 0));
    if (frame) {
      Answer(*frame);
      co_return *std::move(frame);
    }
    co_await ReadSome();
  }
}

Task<void> Endpoint::ReadSome() {
  if (flowing_) co_await NextRound(host_);
  const size_t room = flowing_ ? kBytesAtOnce : kIdleReadBytes;
  if (input_.size() != room) std::string(room, '\0').swap(input_);
  auto read = stream_->tryRead(input_.data(), 1, room);
  const size_t bytes = co_await read;
  if (bytes == 0) co_await Fail(Disconnected("the client has closed its connection"));
  unread_ = std::string_view(input_).substr(0, bytes);
  flowing_ = bytes == room;
}

void Endpoint::Answer(const Received& frame) {
  using enum Received::Kind;
  if (frame.kind == kPing) Send(Opcode::kPong, {frame.data});
  if (frame.kind == kClose) {
    using enum CloseCode;
    peer_has_left_ = frame.code == kNormal || frame.code == kGoingAway || frame.code == kNoCode;
    Close(frame.code, "");
  }
  if (frame.kind == kViolation) Close(frame.code, frame.data);
  if (frame.kind == kBinary) Close(CloseCode::kUnsupportedData, "expected JSON as text");
  if (int64_t ms = 0; frame.kind == kPong && absl::SimpleAtoi(frame.data, &ms)) {
    const absl::Time sent = opened_ + absl::Milliseconds(ms);
    if (sent <= host_.clock().Now()) echoed_ = std::max(echoed_, sent);
  }
}

kj::Promise<void> Endpoint::Ping() {
  return host_.timer().afterDelay(kPingEvery).then([this] {
    const absl::Time now = host_.clock().Now();
    if (!CloseIfLagging(now))
      Send(Opcode::kPing, {std::to_string(absl::ToInt64Milliseconds(now - opened_))});
    return Ping();
  });
}

bool Endpoint::CloseIfLagging(absl::Time now) {
  if (now - echoed_ > kLagMax)
    Close(CloseCode::kTryAgain, "expected a pong for a ping of the last 25 s");
  return closed_;
}

// ---- Writing

void Endpoint::Send(std::initializer_list<std::string_view> text) { Send(Opcode::kText, text); }

void Endpoint::Send(Opcode opcode, std::initializer_list<std::string_view> parts) {
  if (closed_) return;
  AppendFrame(opcode, parts, unsent_);
  outbound_.Hold(writing_bytes_ + unsent_.size());
  WriteSoon();
}

void Endpoint::WriteSoon() { Wake(wake_writer_); }

Task<void> Endpoint::WriteAll() {
  while (!closed_ || !unsent_.empty()) {
    if (refill) refill();
    if (unsent_.empty()) {
      auto woken = SleepOn(wake_writer_).then([] { return kj::evalLast([] {}); });
      co_await woken;
      continue;
    }
    const std::string bytes = std::exchange(unsent_, std::string());
    writing_bytes_ = bytes.size();
    Wake(wake_reader_);
    auto written = stream_->write(bytes.data(), bytes.size());
    co_await written;
    writing_bytes_ = 0;
    outbound_.Hold(0);  // What is left counts as a younger transfer.
    outbound_.Hold(unsent_.size());
    if (bytes.size() >= kBytesAtOnce) co_await NextRound(host_);
  }
  stream_->shutdownWrite();
}

// ---- Closing

void Endpoint::Close(CloseCode code, std::string_view reason) {
  if (std::exchange(closed_, true)) return;
  AppendClose(code, reason, unsent_);
  WriteSoon();
  closing_.fulfiller->fulfill();
}

// Unread bytes would make the system reset the connection, and the peer could miss the close frame.
kj::Promise<void> Endpoint::Finish() {
  return writing_.then([this] { return IgnoreAll().AsPromise(); })
      .exclusiveJoin(host_.timer().afterDelay(kClosingLimit));
}

Task<void> Endpoint::IgnoreAll() {
  for (;;) {
    auto read = ReadSome();
    const auto outcome = co_await Settled(read);
    if (!outcome.ok()) co_return;
  }
}

}  // namespace troupe::websocket
