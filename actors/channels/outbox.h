// Outbox: sends the safe letters of one shard to other shards, until these have confirmed them
// (docs/channels.md C3, C4, C6, C18).
//
// All letters of a shard are numbered from one counter, so the numbers on one channel have gaps.
// Each parcel therefore names the letter that precedes it, by which the receiver notices a loss:
//
//   letters 4 and 7, after none    -->  taken; "confirmed up to 7" once that is safe
//   letter 9, after 7              -->  (lost)
//   letter 12, after 9             -->  "gap", because the receiver has taken only 7
//   letters 9 and 12, after none   -->  taken; the outbox has discarded 4 and 7 by now
//
// If the last parcel or its reply is lost, a *probe* finds out, which is a parcel without letters.
//
// Does no I/O and reads no clock. Not thread-safe. An empty channel takes no memory. Source: the
// go-back-N protocol.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/time/time.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/channels/parcel.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// How many bytes a channel sends without a confirmation. One letter may go beyond that.
inline constexpr size_t kChannelWindowBytes = 256 << 10;

// Returns true if the sender holds this one-way call until it has run, and not only until it is
// taken. It does so if the receiver is only in memory, and the sender is durable or waits for the
// outcome, so that it can report a call that is lost (C18).
inline bool HoldsUntilRun(const ClusterState& map, const Letter& told) {
  const ShardId from = told.postmark().from, to = told.postmark().to;
  if (from == to) return false;
  if (told.has_note() && ReplyNoteOf(told).takes_errors()) return !map.IsDurable(to);
  // A shortcut for the usual case: the shards of one set are all stored in the same way.
  if (std::max(from, to) < map.roles[0].shards) return false;
  return map.IsDurable(from) && !map.IsDurable(to);
}

// Returns the lineage in which a letter that is sent to the shard now will run.
inline uint64_t NextLineage(const ShardEntry& shard) {
  return shard.lineage + (shard.state == ShardState::kLost);
}

class Outbox {
 public:
  // `log` and `sink` outlive the outbox.
  Outbox(ShardId shard, uint64_t lineage, Epoch epoch, ChannelLog& log, ParcelSink& sink)
      : shard_(shard), lineage_(lineage), epoch_(epoch), log_(log), sink_(sink) {}

  bool empty() const { return channels_.empty(); }
  // Takes letters in the order of their numbers. They leave with the next Flush().
  void Add(absl::Time now, const ClusterState& map, HeldLetter& letter);
  void Flush(absl::Time now);
  // Returns the size of the letters for `to` that are not confirmed.
  size_t BytesFor(ShardId to) const;
  // Returns a number below those of all letters that the outbox holds or will get (floors.h).
  LetterNumber Floor() const;

  // Takes a confirmation, or the report of a gap.
  void OnReply(absl::Time now, const Parcel& reply);
  // Called when a letter in `parcel` says that the letter `number` of this shard has run (C18).
  void OnHasRun(absl::Time now, const Parcel& parcel, LetterNumber number);
  // Gives up the letters that fail because their receiver is lost (C18). They stay in the log.
  // Call it before OnMap().
  std::vector<HeldLetter*> TakeLost(absl::Time now, const ClusterState& map);
  // Sends the letters of a channel again if its receiver has a new epoch or lineage.
  void OnMap(absl::Time now, const ClusterState& map);
  // Asks the receivers that have confirmed nothing for a while whether they lack letters.
  void Probe(absl::Time now);

  template <typename Visit>
  void ForEachReceiver(Visit visit) const {
    for (const auto& [to, channel] : channels_) visit(to);
  }
  // Calls visit(const Letter& oldest, size_t bytes, absl::Time last_progress) for each channel with
  // letters that are not confirmed.
  template <typename Visit>
  void ForEachWaiting(Visit visit) const {
    for (const auto& [to, channel] : channels_) {
      if (channel.sent.empty()) continue;
      visit(channel.sent.front(), channel.sent.bytes() + channel.unsent.bytes(), channel.progress);
    }
  }

 private:
  struct Channel {
    ShardId to = 0;
    // Changes whenever the letters are sent again, so that a gap in an earlier attempt is ignored.
    uint16_t attempt = 0;
    uint64_t lineage = 0;  // Of the receiver, like `epoch`.
    Epoch epoch = 0;
    uint64_t next_lineage = 0;
    LetterNumber newest_sent;  // This primary has sent no later letter to that lineage.
    absl::Time progress;       // When a letter was last confirmed, or the wait began.
    absl::Time next_probe;
    std::map<LetterNumber, HeldLetter*> not_run;  // Confirmed, but held until they have run.
    LetterQueue sent;                             // Not confirmed yet.
    LetterQueue unsent;                           // They wait for room in the window.
  };

  Channel* ChannelOf(const Parcel& from_receiver);
  static void NoteProgress(absl::Time now, Channel& channel);
  void Discard(absl::Time now, Channel& channel, LetterNumber confirmed);
  void GoBack(Channel& channel);
  void GoOn(absl::Time now, Channel& channel);
  Parcel NextParcel(const Channel& channel) const;

  const ShardId shard_;
  const uint64_t lineage_;
  const Epoch epoch_;
  ChannelLog& log_;
  ParcelSink& sink_;
  RecycledMap<ShardId, Channel> channels_;
  absl::InlinedVector<Channel*, 2>
      to_flush_;                    // The channels that Add() has given something to send.
  LetterNumber newest_{epoch_, 0};  // Of the last letter that was added.
  uint16_t attempts_ = 0;
};

}  // namespace troupe
