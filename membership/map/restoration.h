// Restoration: what the cluster map says about restores: whether the cluster is held, and whether
// it is a copy (modules/ops/README.md P6.33).
//
// A plain value, which the map keeps as a memo. Times are the cluster's, in whole milliseconds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "troupe/runtime/service_budget.h"

namespace troupe {

struct ClusterState;

struct Restoration {
  static constexpr char kMemoKey[] = "restoration";

  enum class Stage : uint8_t {
    kServing,
    kFilling,  // A restore runs, or was interrupted. The cluster is held, too.
    kHeld,     // All actors are in, and wait for `troupe release`.
  };

  uint64_t changes = 0;  // Rises with each change, so no two values of a cluster are equal.
  Stage stage = Stage::kServing;
  absl::Time held_at = absl::UnixEpoch();
  absl::Time released_at = absl::UnixEpoch();
  absl::Duration held_for = absl::ZeroDuration();  // The sum of all holds that have ended.
  // All that restores have brought into this cluster was recorded before this time.
  absl::Time restored_until = absl::UnixEpoch();
  bool is_copy = false;                 // Never becomes false again.
  std::vector<std::string> hosts = {};  // That a copy may reach.

  // Returns the defaults for empty bytes, and nothing for malformed ones.
  static std::optional<Restoration> Decode(std::string_view bytes);
  static Restoration Of(const ClusterState& map);
  std::string Encode() const;

  bool held() const { return stage != Stage::kServing; }
  Restoration Filling(absl::Time now) const;   // Begins a hold, or goes on with the present one.
  Restoration Released(absl::Time now) const;  // Ends the hold, if there is one.
  // Returns when an actor counts as last used, if that really was at `used`. A hold is no idle
  // time.
  absl::Time LastUse(absl::Time used) const;
  std::optional<ServiceBudget::Copy> LimitsOutside() const;

  friend bool operator==(const Restoration&, const Restoration&) = default;
};

// Returns FailedPrecondition unless the memo of `map` may become `next`.
absl::Status CheckNextRestoration(const ClusterState& map, std::string_view next);

// Ends the error of all that a held cluster refuses.
inline constexpr char kClusterIsHeld[] =
    "the cluster was restored from a backup, and only serves reads until an operator runs `troupe "
    "release`";

}  // namespace troupe
