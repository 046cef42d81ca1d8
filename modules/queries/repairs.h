// Repair(): lists, retries and ends the work that needs an operator, in all shards. That is paused
// runs and dead letters, which docs/guarantee.md explains. `troupe runs`, `troupe dead-letters` and
// the HTTP paths of the same names use it.
//
//   const RepairRequest request{RepairSubject::kDeadLetters, RepairAction::kRetry, "Account/*"};
//   RepairReport retried = co_await Repair(client, request);
//
// Used on the client's event loop. Only operators may call it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/client.h"

namespace troupe {

enum class RepairSubject : uint8_t {
  kRuns,  // Those that are paused, or have been running for more than a second.
  kDeadLetters,
};

enum class RepairAction : uint8_t {
  kList,
  kShow,  // Lists them with their parameters.
  // Replays a paused run, also one that has crashed a node. Tells a dead letter again, behind the
  // calls that wait now, unless it has had an effect.
  kRetry,
  // Replays a paused run. Each recorded effect stands for the replay's call of the same method,
  // whatever its callee and arguments are. Those that the replay omits stay as they are.
  kAccept,
  // Discards a dead letter. Ends a run: its own changes are undone, its effects stay, and its
  // caller gets a final error. A run that is not paused is ended only if `which` is its id.
  kEnd,
};

// Returns true if `which` has one of the forms that RepairRequest allows.
bool IsRepairTarget(std::string_view which);

struct RepairRequest {
  RepairSubject subject = RepairSubject::kRuns;
  RepairAction action = RepairAction::kList;
  std::string which = "*";  // An id, an actor as TYPE/KEY, or the beginning of such names and "*".
};

struct RepairEntry {
  std::string id;
  std::string actor;
  std::string what;       // Such as "Account.pay on Account/ann" or "a reminder of Shop/s".
  absl::Time since;       // When the run began on its present node, or when the call failed.
  std::string trouble;    // The error of a dead letter, or why a run is paused. Empty if it is not.
  std::string waits_for;  // Of a run, if troupe knows it.
  std::vector<std::string> effects;  // What it has changed elsewhere: the first 16, and a count.
  std::string caller;                // Of a dead letter that is a one-way call.
  uint64_t type = 0, interface_id = 0;
  uint16_t method_id = 0;
  std::string params;  // A Cap'n Proto message, for kShow. Empty beyond 4 MiB for each shard.
};

struct RepairReport {
  // What the action was applied to, the oldest first. Each shard lists up to 256.
  std::vector<RepairEntry> entries;
  uint64_t count = 0;         // Also counts those that are not listed.
  uint64_t skipped = 0;       // So many fit `which`, but the action does not apply to them.
  std::vector<Error> errors;  // Of the shards that have not answered.
};

// `client` must have a map. Throws FAILED if the actors of a type are only on nodes that are down.
// If a shard fails over meanwhile, the action is still applied once, but may not be counted.
Task<RepairReport> Repair(Client& client, const RepairRequest& request);

}  // namespace troupe
