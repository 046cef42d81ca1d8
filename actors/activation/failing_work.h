// FailingWork: the work of one shard's actors that keeps failing, and that troupe goes on retrying,
// such as a reminder or a step of a workflow. `troupe status` shows it.
//
// The notes are not replicated. A new primary learns of such work when it fails again. Does no I/O
// and reads no clock. All times are those of the cluster.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "troupe/actors/actor_part.h"
#include "troupe/actors/names/actor_id.h"

namespace troupe {

class FailingWork {
 public:
  // Replaces the actor's note of the same name, or withdraws it if `work` has lapsed.
  void Note(absl::Time now, const ActorId& actor, ActorAccess::Failing work);
  void ForgetAllOf(const ActorId& actor);
  void ForEach(absl::Time now,
               absl::FunctionRef<void(const ActorId&, const ActorAccess::Failing&)> visit) const;

 private:
  std::map<std::pair<ActorId, std::string>, ActorAccess::Failing> notes_;
  size_t tidy_at_size_ = 0;  // Lapsed notes are removed whenever the number of notes has doubled.
};

}  // namespace troupe
