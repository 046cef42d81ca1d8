// DeadLetters: the work of one shard's actors that has failed while nobody waited for it, kept
// until an operator retries or discards it (docs/channels.md R7). It is a one-way call that has
// thrown an undeclared error or was refused for a week, or a run that has thrown after an effect: a
// reminder, a notice, or a call whose client may not have heard of it.
//
// Dead letters are in the shard's log, so they are replicated, on disk and in backups like the
// calls that still wait. They are erased with their actor. Does no I/O and reads no clock.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/notes.h"

namespace troupe {

struct DeadLetter {
  Id128 id = {};     // Unique in the cluster.
  absl::Time at;     // When it has failed, by the wall clock.
  std::string what;  // Such as "Account.deposit on Account/bob" or "a reminder of Shop/s".
  std::string error;
  // What its run has changed elsewhere before it failed. A retry would do that a second time.
  std::vector<std::string> effects = {};
  // The one-way call. For a reminder or notice, only the target is set.
  ActorId actor, caller = {};
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Payload params = {};

  bool may_be_retried() const { return effects.empty(); }
};

class DeadLetters {
 public:
  explicit DeadLetters(ChannelLog& log) : log_(log) {}  // `log` outlives this object.

  size_t size() const { return by_actor_.size(); }
  size_t bytes() const { return bytes_; }
  bool HasAnyOf(ActorView actor) const { return by_actor_.contains(actor); }
  std::string DescribeOne() const;  // Returns its `what` and its error. There must be one.

  void Load(HeldLetter& dead);
  // The functions that change the log do not ask for a batch.
  void Add(const Letter::Postmark& postmark, Letter::Content call, const DeadLetter& dead);

  // Visits them by actor, and then in the order in which they have failed, until `visit` says stop.
  enum class Visit : uint8_t { kKeep, kStop, kDiscard, kRetry };
  // Removes those for which `visit` returns kDiscard or kRetry, and returns the calls to be told
  // again. One that may not be retried stays.
  std::vector<Letter> ForEach(absl::FunctionRef<Visit(const DeadLetter&)> visit);
  size_t DiscardAllOf(ActorView actor);  // Returns how many there were.

 private:
  using ByActor = std::multimap<ActorView, HeldLetter*, ActorView::Less>;

  ByActor::iterator Remove(ByActor::iterator dead);

  ChannelLog& log_;
  ByActor by_actor_;  // The keys point into the letters.
  size_t bytes_ = 0;
};

}  // namespace troupe
