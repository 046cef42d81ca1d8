#include "troupe/public_port/socket/endpoint.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "troupe/http/server/http_connection.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe::websocket {
namespace {

constexpr unsigned kFramesInARowMax = 32;
constexpr auto kPingEvery = 10 * kj::SECONDS;
// Must be well below the minute for which a shard knows a sender after its last deadline (C7).
constexpr absl::Duration kLagMax = absl::Seconds(25);
constexpr auto kClosingLimit = 2 * kj::SECONDS;
// A client gives up after 0.7 s of silence, in which 32 kbit/s carry a little more than this.
constexpr size_t kPartBytes = 2 << 10;
// A client whose requests have been arriving for so long, and exceed so many bytes, gets a `wait`.
constexpr absl::Duration kSlowSending = absl::Milliseconds(250);
constexpr size_t kSlowSendingBytes = 1 << 10;

// Removes one part from the front of `text`. A text frame must end with a whole character.
std::string_view TakePart(std::string_view& text) {
  size_t size = std::min(text.size(), kPartBytes);
  while (size > 1 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
  return std::exchange(text, text.substr(size)).substr(0, size);
}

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

Endpoint::Endpoint(Host& host, Seat& seat, Opening opening)
    : host_(host),
      seat_(seat),
      stream_(kj::mv(opening.stream)),
      input_(std::move(opening.early_bytes)),
      unsent_(std::move(opening.response)) {
  auto fail = [this](kj::Exception&& e) -> kj::Promise<void> {
    Close(CloseCode::kTryAgain, "");
    return kj::mv(e);
  };
  writing_ = WriteAll().catch_(kj::mv(fail)).eagerlyEvaluate(nullptr);
  pinging_ = Ping().eagerlyEvaluate(nullptr);
}

// ---- Reading

kj::Promise<Received> Endpoint::Receive(size_t message_bytes_max) {
  auto again = [this, message_bytes_max] { return Receive(message_bytes_max); };
  if (++frames_in_a_row_ % kFramesInARowMax == 0) return NextRound(host_).then(kj::mv(again));
  if (is_backed_up()) return SleepOn(wake_reader_).then(kj::mv(again));
  std::optional<Received> frame = reader_.Read(unread_, message_bytes_max);
  inbound_bytes_ = reader_.held_bytes() + (frame ? frame->data.size() : next_read_bytes());
  CountBuffers();
  if (!frame) return ReadSome().then(kj::mv(again));
  Answer(*frame);
  return *std::move(frame);
}

kj::Promise<void> Endpoint::ReadSome() {
  const size_t room = next_read_bytes();
  if (input_.size() != room) std::string(room, '\0').swap(input_);
  return stream_->tryRead(input_.data(), 1, room).then([this](size_t bytes) -> kj::Promise<void> {
    if (bytes == 0) return Disconnected("the client has closed its connection");
    unread_ = std::string_view(input_).substr(0, bytes);
    ReassureSlowSender(bytes);
    flowing_ = bytes == input_.size();
    if (flowing_) return NextRound(host_);
    return kj::READY_NOW;
  });
}

// The client's ping is stuck behind its long request, and it must not take the line for dead.
void Endpoint::ReassureSlowSender(size_t bytes) {
  const size_t before = std::exchange(unanswered_bytes_, unanswered_bytes_ + bytes);
  if (unanswered_bytes_ <= kSlowSendingBytes) return;
  const absl::Time now = host_.clock().Now();
  if (before <= kSlowSendingBytes) unanswered_since_ = now;
  if (now - unanswered_since_ >= kSlowSending) Send({R"({"type":"wait"})"});
}

void Endpoint::Answer(const Received& frame) {
  using enum Received::Kind;
  if (frame.kind == kPing) Send(Opcode::kPong, {frame.data});
  if (frame.kind == kClose) {
    using enum CloseCode;
    peer_has_left_ = frame.code == kNormal || frame.code == kGoingAway || frame.code == kNoCode;
    Close(frame.code, "");
  }
  if (frame.kind == kViolation) CloseForFault(frame.code, frame.data);
  if (frame.kind == kBinary) CloseForFault(CloseCode::kUnsupportedData, "expected JSON as text");
  if (int64_t ms = 0; frame.kind == kPong && absl::SimpleAtoi(frame.data, &ms)) {
    const absl::Time sent = opened_ + absl::Milliseconds(ms);
    if (sent <= host_.clock().Now()) echoed_ = std::max(echoed_, sent);
  }
}

// The two clocks drift apart, so each message sets the zero again.
void Endpoint::NotePeerClock(absl::Duration clock) {
  if (peer_clock_zero_)
    echoed_ = std::max(echoed_, std::min(*peer_clock_zero_ + clock, host_.clock().Now()));
  peer_clock_zero_ = echoed_ - clock;
}

kj::Promise<void> Endpoint::Ping() {
  return host_.timer().afterDelay(kPingEvery).then([this] {
    const absl::Time now = host_.clock().Now();
    // A peer that is not read cannot show that it is alive, so it gets the time for its answers.
    const bool is_excused = is_backed_up() && host_.timer().now() < leaving_due_;
    if (is_excused || !CloseIfLagging(now))
      Send(Opcode::kPing, {std::to_string(absl::ToInt64Milliseconds(now - opened_))});
    return Ping();
  });
}

bool Endpoint::CloseIfLagging(absl::Time now) {
  if (now - echoed_ > kLagMax)
    CloseForFault(CloseCode::kTryAgain, "expected a pong for a ping of the last 25 s");
  return closed_;
}

// ---- Writing

void Endpoint::Send(std::initializer_list<std::string_view> text) {
  size_t bytes = 0;
  for (const std::string_view piece : text) bytes += piece.size();
  if (!splits_ || bytes <= kPartBytes || closed_) return Send(Opcode::kText, text);
  for (std::string_view piece : text) {
    while (!piece.empty()) AppendFrame(Opcode::kText, {"+", TakePart(piece)}, unsent_);
  }
  Send(Opcode::kText, {"."});
}

void Endpoint::Send(Opcode opcode, std::initializer_list<std::string_view> parts) {
  if (closed_) return;
  AppendFrame(opcode, parts, unsent_);
  unanswered_bytes_ = 0;
  CountBuffers();
  WriteSoon();
}

void Endpoint::WriteSoon() { Wake(wake_writer_); }

kj::Promise<void> Endpoint::WriteAll() {
  if (refill) refill();
  if (unsent_.empty() && closed_) return kj::evalLater([this] { stream_->shutdownWrite(); });
  if (unsent_.empty())
    return SleepOn(wake_writer_).then([this] {
      return kj::evalLast([this] { return WriteAll(); });
    });
  leaving_.swap(unsent_);
  leaving_due_ = host_.timer().now() + ToKj(kLagMax) + TimeOnSlowestLine(leaving_.size());
  Wake(wake_reader_);
  return stream_->write(leaving_.data(), leaving_.size()).then([this] {
    const bool was_long = leaving_.size() >= kBytesAtOnce;
    std::string().swap(leaving_);
    CountBuffers();
    return was_long ? NextRound(host_).then([this] { return WriteAll(); }) : WriteAll();
  });
}

// ---- Closing

void Endpoint::Close(CloseCode code, std::string_view reason) {
  if (std::exchange(closed_, true)) return;
  AppendClose(code, reason, unsent_);
  WriteSoon();
  closing_.fulfiller->fulfill();
}

void Endpoint::CloseForFault(CloseCode code, std::string_view reason) {
  if (!closed_ && on_fault) on_fault(code, reason);
  Close(code, reason);
}

// Unread bytes would make the system reset the connection, and the peer could miss the close frame.
kj::Promise<void> Endpoint::Finish() {
  const kj::Duration limit = kClosingLimit + TimeOnSlowestLine(leaving_.size() + unsent_.size());
  return writing_.then([this] { return IgnoreAll(); })
      .exclusiveJoin(host_.timer().afterDelay(limit));
}

kj::Promise<void> Endpoint::IgnoreAll() {
  return ReadSome().then([this] { return IgnoreAll(); });
}

}  // namespace troupe::websocket
