// How a Messenger reads messages, and matches them with the rank's receives.
#include <algorithm>
#include <utility>

#include "troupe/compute/ranks/messenger.h"

namespace troupe {
namespace {

constexpr int kFramesPerRound = 64;  // Of one pipe, so that no sender keeps the others out.

bool Wants(const Envelope& receive, const auto& frame) {
  return receive.context == frame.context && (receive.tag == frame.tag || receive.tag == kAnyTag);
}

}  // namespace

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
