// Outbox: sends the safe letters of one shard to other shards, until these have confirmed them
// (docs/channels.md C3, C4, C6, C18).
//
// Does no I/O and reads no clock. An empty channel takes no memory. Source: the go-back-N protocol.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/time/time.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/parcel.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

// How many bytes a channel sends without a confirmation. One letter may go beyond that.
inline constexpr size_t kChannelWindowBytes = 256 << 10;

// Returns true if the sender holds its one-way calls until they have run, not only until they are
// taken. It does so if its own state survives more than that of the receiver (C18).
inline bool HoldsUntilRun(const ClusterState& map, ShardId from, ShardId to) {
  if (std::max(from, to) < map.roles[0].shards) return false;
  return map.IsDurable(from) && !map.IsDurable(to);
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
  size_t BytesFor(ShardId to) const;
  LetterNumber Floor() const;  // Each letter that it holds or will get has a higher number.

  void OnReply(absl::Time now, const Parcel& reply);
  void OnHasRun(absl::Time now, const Parcel& parcel, LetterNumber number);
  void OnMap(absl::Time now, const ClusterState& map);
  // Asks the receivers that have confirmed nothing for a while whether they lack letters.
  void Probe(absl::Time now);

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
    uint16_t attempt = 0;  // Changes whenever the letters are sent again.
    bool holds_until_run = false;
    uint64_t lineage = 0;  // Of the receiver, like the epoch.
    Epoch epoch = 0;
    absl::Time progress;
    absl::Time next_probe;
    std::map<LetterNumber, HeldLetter*> not_run;  // Confirmed, and still held.
    LetterQueue sent;
    LetterQueue unsent;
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
  absl::InlinedVector<Channel*, 2> to_flush_;
  LetterNumber newest_{epoch_, 0};
  uint16_t attempts_ = 0;
};

}  // namespace troupe
