// DeadLetters: the work of one shard's actors that has failed while nobody waited for it. It is
// kept until an operator retries or discards it (docs/channels.md R7).
//
// A one-way call becomes a dead letter if it throws, or is refused for a week. So does a run that
// throws after an effect, if it is a reminder, a notice, or a call whose client may not hear of the
// error. A run with an effect that succeeds leaves one for each error that it has not awaited, and
// for each recorded effect that its replay was allowed to omit.
//
// Dead letters are in the shard's ChannelLog, so they are replicated, on disk and in backups like
// the calls that still wait. Only an erasure from outside takes them with their actor. After a
// change, the caller must ask for a batch. Does no I/O and reads no clock.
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
  Id128 id = {};          // Unique in the cluster.
  absl::Time at = {};     // When it has failed, by the wall clock.
  std::string what = {};  // Such as "Account.deposit on Account/bob" or "a reminder of Shop/s".
  std::string error = {};
  // The changes that its run has made elsewhere before it failed. A retry would repeat them.
  std::vector<std::string> effects = {};
  ActorId actor = {};  // Keeps the dead letter in its shard.
  // These describe the call, if there is one. It went to `callee`, or to `actor` if that is not
  // set.
  ActorId caller = {}, callee = {};
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Payload params = {};
  CallMetadata metadata = {};

  bool may_be_retried() const { return effects.empty(); }
};

class DeadLetters {
 public:
  explicit DeadLetters(ChannelLog& log) : log_(log) {}  // `log` outlives this object.

  size_t size() const { return by_actor_.size(); }
  size_t bytes() const { return bytes_; }
  bool HasAnyOf(ActorView actor) const { return by_actor_.contains(actor); }
  // Returns the `what` and the error of some dead letter. Requires size() > 0.
  std::string DescribeOne() const;

  // Lists a dead letter that is already in the log.
  void Load(HeldLetter& dead);
  // Stores `call` as a dead letter, with the time, the texts and the callee of `dead`. The postmark
  // gives it its id.
  void Add(const Letter::Postmark& postmark, Letter::Content call, const DeadLetter& dead);

  enum class Visit : uint8_t { kKeep, kStop, kDiscard, kRetry };
  // Visits the dead letters by actor, and then in the order of their failures, until `visit`
  // returns kStop. Removes those for which it returns kDiscard or kRetry, and returns the calls
  // that must be sent again. A dead letter that may not be retried stays in spite of kRetry.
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
