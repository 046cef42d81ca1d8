// DeadCompensation: the dead letter of a compensation that was given up, or whose workflow has
// ended without it. Decides whether an operator may retry it, and with which call (README.md, W15).
//
// Does no I/O. The bytes of Encode(), and the parameters of kResendMethod, are stored.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "troupe/actors/calls/part_method.h"
#include "troupe/workflows/run/remains.h"

namespace troupe::workflows {

// An actor tells itself the first method to keep a dead letter, so that this stays or is undone
// with the turn. The second is the call in the dead letter of a request.
inline constexpr uint16_t kKeepDeadMethod = PartMethod(Workflows::kTable, 2, kRecorded);
inline constexpr uint16_t kResendMethod = PartMethod(Workflows::kTable, 3, kRecorded);

struct DeadCompensation {
  std::string what;
  std::string error;
  std::vector<std::string> effects = {};  // If it has any, it must not be retried.
  // The call that retries it. Without a callee, it goes to the workflow's actor.
  ActorId callee = {};
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  std::string metadata = {};  // See EncodeEntries().
  std::string params = {};

  std::string Encode() const;
  static DeadCompensation Decode(std::string_view bytes);
};

// The workflow that owes a compensation. All its steps so far must be in `histories`.
struct Debtor {
  const Histories& histories;
  const std::string& id;
  const Record& record;
  std::string actor_name;
  kj::Own<CallOrigin> origin;  // Without one, the refs in parameters could not be copied.
};

// Returns nothing if the history shows that the compensation has succeeded after all.
std::optional<DeadCompensation> DeadLetterOf(const Debtor& debtor, const Owed& owed,
                                             std::string error, absl::Time now);

// Returns the ids of the workflows that have sent requests of this one again, and have completed.
std::vector<std::string> CompletedResends(const Histories& histories, const std::string& id,
                                          const Record& record);

// Takes the parameters of kResendMethod. Adds a workflow that has no function, and only that
// request to send, so that this is retried and reported like any compensation.
void AddResendingWorkflow(Histories& histories, const Payload& params, Id128 run, absl::Time now);

}  // namespace troupe::workflows
