#include "troupe/compute/ranks/messenger.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// A rank that has waited this long buffers the offers of others, who may be waiting for that.
constexpr absl::Duration kBufferOffersAfter = absl::Milliseconds(20);
constexpr size_t kEarlyBytesLimit = size_t{4} << 30;
constexpr uint64_t kPollsPerLookAtClock = 16;
constexpr int64_t kWarnOfWaitSeconds = 15 * 60;

class PipeToItself final : public Pipe {
 public:
  PipeToItself() { eager_bytes_max = 4096; }
  size_t Write(ConstBytes head, ConstBytes body) override {
    if (bytes_.size() > 1 << 20) return 0;
    for (ConstBytes part : {head, body}) bytes_.insert(bytes_.end(), part.begin(), part.end());
    return head.size() + body.size();
  }
  size_t Read(MutableBytes into) override {
    const size_t count = std::min(into.size(), bytes_.size());
    std::copy_n(bytes_.begin(), count, into.data());
    bytes_.erase(bytes_.begin(), bytes_.begin() + count);
    return count;
  }
  bool Copy(uint64_t address, MutableBytes into) override {
    std::copy_n(reinterpret_cast<const std::byte*>(address), into.size(), into.data());
    return true;
  }

 private:
  std::deque<std::byte> bytes_;
};

}  // namespace

void Transfer::Abandon() {
  std::string& error = messenger_->error_;
  if (!error.empty()) return;
  error = "a Request was destroyed before its transfer was complete: call Wait() first";
  // An exception that unwinds the stack is the real error.
  if (std::uncaught_exceptions() == 0) messenger_->host_.Report(RankReport::kFailed, error);
}

Messenger::Messenger(RankHost& host)
    : host_(host), to_itself_(std::make_unique<PipeToItself>()), peers_(size()) {}

Messenger::~Messenger() = default;

// ---- Sending

void Messenger::StartSend(Transfer& send, Envelope to, ConstBytes data, SendMode mode) {
  Open(send, to, {const_cast<std::byte*>(data.data()), data.size()});
  Peer& peer = Connected(to.peer);
  balance_ += HashOf(index(), to.peer, to.tag);
  send.sends_ = true;
  send.matched_ = mode == SendMode::kStandard && data.size() <= peer.pipe->eager_bytes_max;
  Frame frame{Frame::Kind::kEager, to.tag, to.context, data.size(), send.number_};
  if (send.matched_) return Send(peer, {frame, data, &send});
  frame.kind = mode == SendMode::kStandard ? Frame::Kind::kOffer : Frame::Kind::kSynchronousOffer;
  frame.address = reinterpret_cast<uintptr_t>(data.data());
  peer.offers.push_back(&send);
  Send(peer, {frame});
}

void Messenger::OnAnswer(Peer& peer) {
  const auto offer = std::ranges::find(peer.offers, peer.frame.number, &Transfer::number_);
  if (offer == peer.offers.end() || peer.frame.size > (*offer)->data_.size()) {
    Fail(NameOf(peer.rank) + " asks for bytes that were never offered");
  }
  Transfer& send = **offer;
  peer.offers.erase(offer);
  send.matched_ = true;
  if (peer.frame.kind == Frame::Kind::kCopied) return Complete(send);
  const ConstBytes wanted = send.data_.first(peer.frame.size);
  Send(peer, {{.kind = Frame::Kind::kPayload, .size = wanted.size()}, wanted, &send});
}

void Messenger::Finish() {
  if (!error_.empty()) Fail(error_);
  finished_ = true;
  for (Peer* peer : connected_) Send(*peer, {{Frame::Kind::kFinished}});
}

void Messenger::Send(Peer& peer, Outgoing frame) {
  if (!peer.outgoing.empty() || !Write(peer, frame)) peer.outgoing.push_back(frame);
}

// Returns true when the whole frame is written.
bool Messenger::Write(Peer& peer, Outgoing& out) {
  while (out.written < sizeof(Frame) + out.body.size()) {
    const size_t of_head = std::min(out.written, sizeof(Frame));
    const size_t count = peer.pipe->Write(std::as_bytes(std::span(&out.frame, 1)).subspan(of_head),
                                          out.body.subspan(out.written - of_head));
    if (count == 0) return false;
    out.written += count;
    moved_ = true;
  }
  if (out.completes != nullptr) Complete(*out.completes);
  return true;
}

// ---- Waiting

// Returns true if anything has moved.
bool Messenger::Round() {
  if (!error_.empty()) Fail(error_);
  moved_ = is_full_ = false;
  for (const auto& ranks = host_.Look(); pipes_seen_ < ranks.size();) {
    Connected(ranks[pipes_seen_++]);
  }
  for (Peer* peer : connected_) {
    Read(*peer);
    auto& outgoing = peer->outgoing;
    while (!outgoing.empty() && Write(*peer, outgoing.front())) outgoing.pop_front();
  }
  if (!claimed_.empty()) DeliverClaimed();
  if (on_progress) on_progress();
  return moved_;
}

bool Messenger::Poll() {
  if (Round()) return true;
  host_.Yield();
  if (++polling_.idle_rounds % kPollsPerLookAtClock != 0 || host_.Now() < make_room_at_)
    return false;
  make_room_at_ = host_.Now() + kBufferOffersAfter;
  MakeRoom(polling_);
  return moved_;
}

void Messenger::Step(Waiting& waiting) {
  if (Round()) {
    waiting.idle_rounds = 0;
  } else if (host_.Idle(waiting.idle_rounds++)) {
    OnLongWait(waiting);
    if (moved_) waiting.idle_rounds = 0;
  }
}

// Takes in more unreceived messages, the longer the wait is. Returns true once in each second of
// the wait, if that has moved nothing.
bool Messenger::MakeRoom(Waiting& waiting) {
  const absl::Time now = host_.Now();
  if (!waiting.since) waiting.since = now;
  const absl::Duration waited = now - *waiting.since;
  const Transfer* const transfer = waiting.transfer;
  // Otherwise ranks that all send before they receive would wait for each other.
  if (waited >= kBufferOffersAfter || (transfer && transfer->sends_)) BufferOffers();
  const int64_t seconds = absl::ToInt64Seconds(waited);
  if (moved_ || std::exchange(waiting.seconds, seconds) == seconds) return false;
  // What the rank waits for may be stuck behind the message that has no room.
  if (is_full_) early_bytes_max_ = std::min(2 * early_bytes_max_, kEarlyBytesLimit);
  return true;
}

void Messenger::OnLongWait(Waiting& waiting) {
  if (!MakeRoom(waiting)) return;
  const Transfer* const transfer = waiting.transfer;
  if (host_.Now() - *waiting.since >= host_.wait_limit) {
    Fail(absl::StrCat("it has waited ", absl::FormatDuration(host_.wait_limit),
                      " (wait_limit) for ", Describe(waiting)));
  }
  if (!finished_ && waiting.seconds == (is_full_ ? 10 : kWarnOfWaitSeconds)) {
    host_.Report(RankReport::kWarning, "it still waits for " + Describe(waiting));
  }
  if (transfer == nullptr || transfer->message_.envelope.peer == kAnyRank) return;
  // Without a pipe, this rank would not hear that the other one has finished.
  Peer& peer = Connected(transfer->message_.envelope.peer);
  if (!transfer->matched_ && !finished_ && (peer.finished || peer.rank == index())) {
    Fail(absl::StrCat("it waits for ", Describe(waiting),
                      peer.finished ? ", but that rank has finished" : ", which is itself"));
  }
  if (peer.outgoing.empty()) Send(peer, {{Frame::Kind::kPing}});
  moved_ = false;
}

std::string Messenger::Describe(const Waiting& waiting) const {
  const char* const room = is_full_ ? ", and has no room for more unreceived messages" : "";
  const Transfer* const transfer = waiting.transfer;
  if (transfer == nullptr) return absl::StrCat(waiting.text, room);
  const Envelope& envelope = transfer->message_.envelope;
  const std::string peer = envelope.peer == kAnyRank ? "any rank" : NameOf(envelope.peer);
  if (transfer->collective) return absl::StrCat(peer, " in ", transfer->collective, "()", room);
  const std::string message =
      envelope.tag == kAnyTag ? "a message" : absl::StrCat("a message with tag ", envelope.tag);
  return transfer->sends_ ? absl::StrCat(peer, " to receive ", message, room)
                          : absl::StrCat(message, " from ", peer, room);
}

// ---- Bookkeeping

Messenger::Peer& Messenger::PeerAt(int rank) {
  if (peers_[rank] == nullptr) (peers_[rank] = std::make_unique<Peer>())->rank = rank;
  return *peers_[rank];
}

Messenger::Peer& Messenger::Connected(int rank) {
  Peer& peer = PeerAt(rank);
  if (peer.pipe != nullptr) return peer;
  peer.pipe = rank == index() ? to_itself_.get() : &host_.PipeTo(rank);
  connected_.push_back(&peer);
  if (finished_) Send(peer, {{Frame::Kind::kFinished}});
  return peer;
}

void Messenger::Open(Transfer& transfer, Envelope envelope, MutableBytes data) {
  if (!error_.empty()) Fail(error_);
  transfer.messenger_ = this;
  transfer.message_ = {envelope, data.size()};
  transfer.data_ = data;
  transfer.number_ = ++numbers_;
  transfer.sends_ = transfer.matched_ = false;
  ++open_transfers_;
}

void Messenger::Complete(Transfer& transfer) {
  transfer.messenger_ = nullptr;
  if (transfer.number_ != 0) --open_transfers_;  // Early::filling has no number.
  moved_ = true;
}

uint64_t Messenger::HashOf(int from, int to, int32_t tag) {
  constexpr uint64_t kOdd = 0x9e3779b97f4a7c15;
  uint64_t hash = uint64_t(from + 1) << 48 | uint64_t(to) << 32 | static_cast<uint32_t>(tag);
  for (int i = 0; i < 3; ++i) hash = (hash ^ hash >> 31) * kOdd;
  return hash;
}

void Messenger::Fail(const std::string& error) {
  if (error_.empty()) error_ = error;
  throw RankError(error_);
}

}  // namespace troupe
