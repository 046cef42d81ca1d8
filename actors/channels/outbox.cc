#include "troupe/actors/channels/outbox.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// The pause between two probes is half of the time since the last progress, within these limits.
constexpr absl::Duration kProbePauseMin = absl::Milliseconds(40);
constexpr absl::Duration kProbePauseMax = absl::Milliseconds(500);

}  // namespace

void Outbox::Add(absl::Time now, const ClusterState& map, HeldLetter& letter) {
  const ShardId to = letter.postmark().to;
  // A shard delivers its letters to itself without a channel (P6.24).
  TROUPE_INVARIANT(to != shard_, to);
  const auto [at, is_new] = channels_.try_emplace(to);
  Channel& channel = at->second;
  if (is_new) {
    channel.to = to;
    channel.attempt = ++attempts_;
    channel.next_lineage = NextLineage(map.shards[to]);
    channel.lineage = map.shards[to].lineage;
    channel.epoch = map.shards[to].epoch;
  }
  if (channel.unsent.empty()) {
    if (channel.sent.empty()) NoteProgress(now, channel);
    to_flush_.push_back(&channel);
  }
  letter.is_held_until_run = letter.told() && HoldsUntilRun(map, letter);
  channel.unsent.Push(letter);
  newest_ = letter.number();
}

LetterNumber Outbox::Floor() const {
  LetterNumber floor = newest_;
  const auto keep = [&](LetterNumber held) { floor = std::min(floor, {held.epoch, held.seq - 1}); };
  for (const auto& [to, channel] : channels_) {
    if (!channel.not_run.empty()) keep(channel.not_run.begin()->first);
    if (!channel.sent.empty()) keep(channel.sent.front().number());
    if (!channel.unsent.empty()) keep(channel.unsent.front().number());
  }
  return floor;
}

size_t Outbox::BytesFor(ShardId to) const {
  const auto at = channels_.find(to);
  return at == channels_.end() ? 0 : at->second.sent.bytes() + at->second.unsent.bytes();
}

void Outbox::Flush(absl::Time now) {
  for (Channel* channel : to_flush_) GoOn(now, *channel);
  to_flush_.clear();
}

Parcel Outbox::NextParcel(const Channel& channel) const {
  return {.attempt = channel.attempt,
          .from = shard_,
          .to = channel.to,
          .from_lineage = lineage_,
          .to_lineage = channel.lineage,
          .sender = log_.sender(),
          .number = channel.sent.empty() ? LetterNumber() : channel.sent.back().number(),
          .from_epoch = epoch_,
          .to_epoch = channel.epoch};
}

// Sends what fits into the window. Destroys the channel if it is empty.
void Outbox::GoOn(absl::Time now, Channel& channel) {
  Parcel parcel = NextParcel(channel);
  absl::InlinedVector<const HeldLetter*, 8> letters;
  while (!channel.unsent.empty() && channel.sent.bytes() < kChannelWindowBytes) {
    channel.sent.Push(channel.unsent.Pop());
    parcel.body_bytes += letters.emplace_back(&channel.sent.back())->bytes().size();
  }
  parcel.hurry = channel.sent.bytes() >= kChannelWindowBytes / 4;
  if (std::string* out = letters.empty() ? nullptr : sink_.Send(parcel)) {
    for (const HeldLetter* letter : letters) {
      *out += letter->bytes();
      if (letter->timed()) letter->SetTimeInCopy(letter->deadline - now, *out);
    }
    channel.newest_sent = std::max(channel.newest_sent, letters.back()->number());
  }
  if (!channel.sent.empty() || !channel.not_run.empty()) return;
  // A channel ends only when its receiver has confirmed all letters, or the floor would pass a
  // letter that has not arrived (C4, C6).
  TROUPE_INVARIANT(channel.unsent.empty(), shard_, parcel.to, channel.unsent.size());
  channels_.erase(parcel.to);
}

// Begins a new attempt, in which all unconfirmed letters count as unsent.
void Outbox::GoBack(Channel& channel) {
  channel.attempt = ++attempts_;
  channel.unsent.PushFront(std::exchange(channel.sent, {}));
}

void Outbox::NoteProgress(absl::Time now, Channel& channel) {
  channel.progress = now;
  channel.next_probe = now + kProbePauseMin;
}

// Removes the letters up to `confirmed` from the queues, and from the log unless they must be held
// until they have run. After GoBack(), a late confirmation may also cover unsent letters.
void Outbox::Discard(absl::Time now, Channel& channel, LetterNumber confirmed) {
  const size_t before = channel.sent.bytes();
  for (LetterQueue* queue : {&channel.sent, &channel.unsent}) {
    while (!queue->empty() && queue->front().number() <= confirmed) {
      HeldLetter& letter = queue->Pop();
      if (letter.is_held_until_run) {
        channel.not_run.emplace(letter.number(), &letter);
      } else {
        log_.Remove(letter);
      }
    }
  }
  if (channel.sent.bytes() < before) NoteProgress(now, channel);
}

// Returns null if the channel has ended, or if the parcel comes from another lineage of the
// receiver.
Outbox::Channel* Outbox::ChannelOf(const Parcel& from_receiver) {
  const auto at = channels_.find(from_receiver.from);
  const bool fits = at != channels_.end() && at->second.lineage == from_receiver.from_lineage;
  return fits ? &at->second : nullptr;
}

void Outbox::OnReply(absl::Time now, const Parcel& reply) {
  Channel* const channel = ChannelOf(reply);
  if (channel == nullptr || reply.sender != log_.sender()) return;
  const bool all_run = reply.kind == Parcel::Kind::kAllRun;
  if (all_run || reply.kind == Parcel::Kind::kConfirmation) Discard(now, *channel, reply.number);
  // Usually a letter of the kind kHasRun ends each of these. But a sender whose disk was set back
  // has forgotten some that it had taken, and would hold their letters for ever (P3.27).
  for (auto& held = channel->not_run;
       all_run && !held.empty() && held.begin()->first <= reply.number;)
    log_.Remove(*held.extract(held.begin()).mapped());
  if (reply.kind == Parcel::Kind::kGap && reply.attempt == channel->attempt) GoBack(*channel);
  GoOn(now, *channel);
}

void Outbox::OnHasRun(absl::Time now, const Parcel& parcel, LetterNumber number) {
  Channel* const channel = ChannelOf(parcel);
  if (channel == nullptr) return;
  Discard(now, *channel, number);
  if (auto run = channel->not_run.extract(number)) log_.Remove(*run.mapped());
  GoOn(now, *channel);
}

std::vector<HeldLetter*> Outbox::TakeLost(absl::Time now, const ClusterState& map) {
  std::vector<HeldLetter*> lost;
  for (auto at = channels_.begin(); at != channels_.end();) {
    Channel& channel = (at++)->second;
    const uint64_t next = NextLineage(map.shards[channel.to]);
    if (std::exchange(channel.next_lineage, next) >= next) continue;
    const auto take = [&](HeldLetter& letter) {
      const bool may_have_left =
          letter.number() <= channel.newest_sent || letter.number().epoch != epoch_;
      if (!may_have_left || !FailsWithItsReceiver(letter)) return false;
      lost.push_back(&letter);
      return true;
    };
    std::erase_if(channel.not_run, [&take](const auto& held) { return take(*held.second); });
    for (LetterQueue* queue : {&channel.sent, &channel.unsent}) {
      for (LetterQueue all = std::exchange(*queue, {}); !all.empty();) {
        HeldLetter& letter = all.Pop();
        if (!take(letter)) queue->Push(letter);
      }
    }
    channel.newest_sent = {};
    GoOn(now, channel);
  }
  return lost;
}

void Outbox::OnMap(absl::Time now, const ClusterState& map) {
  for (auto& [to, channel] : channels_) {
    const ShardEntry& receiver = map.shards[to];
    const bool lost = std::exchange(channel.lineage, receiver.lineage) != receiver.lineage;
    if (std::exchange(channel.epoch, receiver.epoch) == receiver.epoch && !lost) continue;
    GoBack(channel);
    // A receiver that was lost has also lost the letters that it had confirmed (C18).
    while (lost && !channel.not_run.empty())
      channel.unsent.PushFront(*channel.not_run.extract(std::prev(channel.not_run.end())).mapped());
    NoteProgress(now, channel);
    GoOn(now, channel);
  }
}

void Outbox::Probe(absl::Time now) {
  for (auto& [to, channel] : channels_) {
    if (now < channel.next_probe) continue;
    channel.next_probe =
        now + std::clamp((now - channel.progress) / 2, kProbePauseMin, kProbePauseMax);
    sink_.Send(NextParcel(channel));
  }
}

}  // namespace troupe
