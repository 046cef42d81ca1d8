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

constexpr int kFramesPerRound = 64;  // Of one pipe, so that no sender keeps the others out.

bool Wants(const Envelope& receive, const auto& frame) {
  return receive.context == frame.context && (receive.tag == frame.tag || receive.tag == kAnyTag);
}

}  // namespace

void Transfer::Abandon() {
  std::string& error = messenger_->error_;
  if (!error.empty()) return;
  error = "a transfer was destroyed before it was complete";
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

// ---- How a Messenger reads messages, and matches them with the rank's receives.

// ---- Matching

void Messenger::StartReceive(Transfer& receive, Envelope from, MutableBytes data) {
  Open(receive, from, data);
  const auto [peer, early] = FindEarly(from);
  if (peer == nullptr) {
    auto& receives = from.peer == kAnyRank ? receives_from_any_ : PeerAt(from.peer).receives;
    return receives.push_back(&receive);
  }
  Match(receive, peer->rank, early->frame);
  early_bytes_ -= sizeof(Early);
  if (early->bytes == nullptr) {
    Fetch(*peer, early->frame, receive);
    peer->early.erase(early);
  } else {
    early->receive = &receive;
    claimed_.splice(claimed_.end(), peer->early, early);
    DeliverClaimed();
  }
}

bool Messenger::Cancel(Transfer& transfer) {
  if (transfer.done() || transfer.sends_ || transfer.matched_) return false;
  const int from = transfer.message_.envelope.peer;
  std::erase(from == kAnyRank ? receives_from_any_ : PeerAt(from).receives, &transfer);
  Complete(transfer);
  return true;
}

std::optional<Arrival> Messenger::Find(Envelope from) const {
  const auto [peer, early] = FindEarly(from);
  if (peer == nullptr) return std::nullopt;
  return Arrival{{peer->rank, early->frame.tag, from.context}, early->frame.size};
}

Arrival Messenger::Probe(Envelope from) {
  Transfer awaited;
  awaited.message_.envelope = from;
  WaitUntil([&] { return Find(from).has_value(); }, &awaited);
  return *Find(from);
}

void Messenger::SetAside(Envelope from, uint32_t context) {
  FindEarly(from).early->frame.context = context;
}

// Returns the oldest early message that fits.
Messenger::Found Messenger::FindEarly(Envelope from) const {
  Found oldest;
  const auto search = [&](Peer* peer) {
    const auto early =
        std::ranges::find_if(peer->early, [&](const Early& one) { return Wants(from, one.frame); });
    if (early == peer->early.end()) return;
    if (oldest.peer == nullptr || early->number < oldest.early->number) oldest = {peer, early};
  };
  if (from.peer == kAnyRank) {
    std::ranges::for_each(connected_, search);
  } else if (peers_[from.peer] != nullptr) {
    search(peers_[from.peer].get());
  }
  return oldest;
}

// Removes and returns the oldest receive that wants the peer's frame, if there is one.
Transfer* Messenger::TakeReceive(Peer& peer) {
  const auto wants = [&](Transfer* one) { return Wants(one->message_.envelope, peer.frame); };
  auto* queue = &peer.receives;
  auto found = std::ranges::find_if(*queue, wants);
  const auto any = std::ranges::find_if(receives_from_any_, wants);
  if (any != receives_from_any_.end() &&
      (found == queue->end() || (*any)->number_ < (*found)->number_)) {
    queue = &receives_from_any_;
    found = any;
  }
  if (found == queue->end()) return nullptr;
  Transfer* const receive = *found;
  found == queue->begin() ? queue->pop_front() : void(queue->erase(found));
  return receive;
}

void Messenger::Match(Transfer& receive, int from, const Frame& frame) {
  receive.matched_ = true;
  receive.message_ = {{from, frame.tag, frame.context}, frame.size};
  receive.data_ = receive.data_.first(std::min<size_t>(receive.data_.size(), frame.size));
  balance_ -= HashOf(from, index(), frame.tag);
}

// ---- Reading

void Messenger::Read(Peer& peer) {
  const MutableBytes frame = std::as_writable_bytes(std::span(&peer.frame, 1));
  for (int i = 0; i < kFramesPerRound; ++i) {
    while (peer.frame_read < frame.size()) {
      const size_t count = peer.pipe->Read(frame.subspan(peer.frame_read));
      if (count == 0) return;
      peer.frame_read += count;
    }
    const size_t open = open_transfers_;
    if (peer.reading == nullptr && !OnFrame(peer)) return;
    if (peer.reading != nullptr && !ReadBody(peer)) return;
    peer.frame_read = peer.body_read = 0;
    if (peer.frame.kind != Frame::Kind::kPing) moved_ = true;
    // The next message would be early, and its receive is likely to come in a moment.
    if (open_transfers_ < open && peer.receives.empty() && receives_from_any_.empty()) return;
  }
}

// Returns true when all bytes of the frame are read.
bool Messenger::ReadBody(Peer& peer) {
  const MutableBytes data = peer.reading->data_;
  while (peer.body_read < peer.frame.size) {
    std::byte dropped[256];
    const size_t rest = peer.frame.size - peer.body_read;
    const size_t count = peer.pipe->Read(peer.body_read < data.size()
                                             ? data.subspan(peer.body_read)
                                             : std::span(dropped, std::min(sizeof dropped, rest)));
    if (count == 0) return false;
    peer.body_read += count;
    moved_ = true;
  }
  Complete(*std::exchange(peer.reading, nullptr));
  return true;
}

// Returns false if the frame must wait for room.
bool Messenger::OnFrame(Peer& peer) {
  switch (peer.frame.kind) {
    case Frame::Kind::kEager:
      if (peer.frame.size > peer.pipe->eager_bytes_max) break;
      [[fallthrough]];
    case Frame::Kind::kOffer:
    case Frame::Kind::kSynchronousOffer:
      return OnMessage(peer);
    case Frame::Kind::kAccept:
    case Frame::Kind::kCopied:
      OnAnswer(peer);
      return true;
    case Frame::Kind::kPayload:
      if (peer.accepted.empty() || peer.accepted.front()->data_.size() != peer.frame.size) break;
      peer.reading = peer.accepted.front();
      peer.accepted.pop_front();
      return true;
    case Frame::Kind::kFinished:
      peer.finished = true;
      return true;
    case Frame::Kind::kPing:
      return true;
  }
  Fail(NameOf(peer.rank) + " has sent something that is no message");
}

bool Messenger::OnMessage(Peer& peer) {
  if (Transfer* receive = TakeReceive(peer)) {
    Match(*receive, peer.rank, peer.frame);
    Fetch(peer, peer.frame, *receive);
    return true;
  }
  // A sender that has filled the memory cannot hide the next message of another one from a probe.
  if (early_bytes_ > early_bytes_max_ && !peer.early.empty()) {
    is_full_ = true;
    return false;
  }
  Early& early = peer.early.emplace_back();
  early.frame = peer.frame;
  early.number = ++numbers_;
  early_bytes_ += sizeof(Early);
  if (peer.frame.kind == Frame::Kind::kEager) Buffer(peer, early);
  return true;
}

// Lets the bytes of a message go into a transfer.
void Messenger::Fetch(Peer& peer, const Frame& frame, Transfer& into) {
  if (frame.kind == Frame::Kind::kEager) {
    peer.reading = &into;
  } else if (into.data_.empty() || peer.pipe->Copy(frame.address, into.data_)) {
    Send(peer, {{.kind = Frame::Kind::kCopied, .number = frame.number}, {}, &into});
  } else {
    peer.accepted.push_back(&into);
    Send(peer, {{.kind = Frame::Kind::kAccept, .size = into.data_.size(), .number = frame.number}});
  }
}

// ---- Early messages

void Messenger::Buffer(Peer& peer, Early& early) {
  early_bytes_ += early.frame.size;
  early.bytes = std::make_unique_for_overwrite<std::byte[]>(early.frame.size);
  early.filling.messenger_ = this;
  early.filling.data_ = {early.bytes.get(), early.frame.size};
  Fetch(peer, early.frame, early.filling);
}

// Offers get only half of the room, because eager messages cannot do without it. A rank that is
// blocked in a send has offered that message last.
void Messenger::BufferOffers() {
  for (Peer* peer : connected_) {
    for (Early& early : peer->early | std::views::reverse) {
      const size_t room = early_bytes_max_ / 2 - std::min(early_bytes_, early_bytes_max_ / 2);
      if (early.bytes || early.frame.kind != Frame::Kind::kOffer || early.frame.size > room) break;
      Buffer(*peer, early);
    }
  }
}

void Messenger::DeliverClaimed() {
  claimed_.remove_if([this](const Early& early) {
    if (!early.filling.done()) return false;
    std::copy_n(early.bytes.get(), early.receive->data_.size(), early.receive->data_.data());
    early_bytes_ -= early.frame.size;
    Complete(*early.receive);
    return true;
  });
}

}  // namespace troupe
