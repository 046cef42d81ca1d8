// Endpoint: the server's end of one WebSocket. Answers control frames, joins what is sent in one
// round of the event loop into one write, and closes a connection that lags.
//
// For one event loop only, which it never keeps for long. Outlives its promises. What waits
// while a socket is idle is no coroutine, because each of these would take 2 kB.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "kj/async-io.h"
#include "troupe/public_port/limits/public_limits.h"
#include "troupe/public_port/socket/frames.h"
#include "troupe/runtime/host.h"

namespace troupe::websocket {

class Endpoint {
 public:
  struct Opening {
    kj::Own<kj::AsyncIoStream> stream;
    std::string early_bytes;  // They have come after the request.
    std::string response;
  };
  // `seat` learns how much the buffers hold, and outlives this object.
  Endpoint(Host& host, Seat& seat, Opening opening);
  KJ_DISALLOW_COPY(Endpoint);

  // Resolves to the next frame, which needs an answer only if it is kText. Waits while the peer
  // does not read. Rejects if the connection is lost.
  kj::Promise<Received> Receive(size_t message_bytes_max);
  // Returns false only if all that was received last is younger than 25 seconds (README.md S4).
  bool CloseIfLagging(absl::Time now);
  // Takes the time on the peer's own clock at which it sent the message that was just received.
  // Like a pong, that shows how old the next messages are. Unlike a pong, it does not have to wait
  // until the peer has read all that was sent to it (S4).
  void NotePeerClock(absl::Duration clock);

  // Sends one message, which is all of `text`, joined. Each piece ends with a whole character.
  void Send(std::initializer_list<std::string_view> text);
  // From now on, a long message is sent as many short ones (S10).
  void SplitLongMessages() { splits_ = true; }
  // `refill` is called before each write, and after WriteSoon(). It should send while has_room().
  std::function<void()> refill;
  void WriteSoon();
  bool has_room() const { return !closed_ && unsent_.size() < kBytesAtOnce; }

  // Only the first call counts, and nothing is sent after it.
  void Close(CloseCode code, std::string_view reason);
  // Is told when this object closes the connection because the peer breaks the protocol, or lags.
  std::function<void(CloseCode code, std::string_view reason)> on_fault;
  bool closed() const { return closed_; }
  bool peer_has_left() const { return peer_has_left_; }  // It has closed with a normal code.
  kj::Promise<void> WhenClosed() { return kj::mv(closing_.promise); }  // Call it once.
  // After Close(), and the end of Receive(). Settles when the connection may be dropped.
  kj::Promise<void> Finish();

 private:
  static constexpr size_t kBytesAtOnce = 16 << 10;
  static constexpr size_t kIdleReadBytes = 1 << 10;

  size_t next_read_bytes() const { return flowing_ ? kBytesAtOnce : kIdleReadBytes; }
  bool is_backed_up() const { return unsent_.size() > 2 * kBytesAtOnce; }  // Then it is not read.
  void CountBuffers() { seat_.HoldBytes(inbound_bytes_ + leaving_.size() + unsent_.size()); }
  kj::Promise<void> ReadSome();
  void ReassureSlowSender(size_t bytes);
  void Answer(const Received& frame);
  void Send(Opcode opcode, std::initializer_list<std::string_view> parts);
  void CloseForFault(CloseCode code, std::string_view reason);
  kj::Promise<void> WriteAll();
  kj::Promise<void> IgnoreAll();
  kj::Promise<void> Ping();

  Host& host_;
  Seat& seat_;
  kj::Own<kj::AsyncIoStream> stream_;
  bool closed_ = false, peer_has_left_ = false;
  kj::PromiseFulfillerPair<void> closing_ = kj::newPromiseAndFulfiller<void>();

  FrameReader reader_;
  std::string input_;
  std::string_view unread_ = input_;
  bool flowing_ = false;  // The last read has filled its buffer.
  unsigned frames_in_a_row_ = 0;
  const absl::Time opened_ = host_.clock().Now();
  absl::Time echoed_ = opened_;  // All that is still to be read was sent after this time.
  std::optional<absl::Time> peer_clock_zero_;  // The peer's clock was 0 at this time, or later.
  size_t unanswered_bytes_ = 0;                // Read since anything was last sent.
  absl::Time unanswered_since_;                // When they became many.

  bool splits_ = false;
  std::string unsent_, leaving_;
  kj::TimePoint leaving_due_ = kj::origin<kj::TimePoint>();  // On the slowest line.
  size_t inbound_bytes_ = 0;  // Of the message that is being read or worked on.
  kj::Own<kj::PromiseFulfiller<void>> wake_writer_, wake_reader_;
  kj::Promise<void> writing_ = nullptr, pinging_ = nullptr;
};

}  // namespace troupe::websocket
