#include "troupe/membership/map/restoration.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {
namespace {

// Begins the memo. The hosts follow, separated by commas.
struct FlatRestoration {
  uint32_t bytes;  // Of this struct, to which a later format level may add.
  uint16_t stage;
  uint16_t is_copy;
  uint64_t changes;
  int64_t held_at_ms;
  int64_t released_at_ms;
  int64_t held_for_ms;
  int64_t restored_until_ms;
};

}  // namespace

std::optional<Restoration> Restoration::Decode(std::string_view bytes) {
  if (bytes.empty()) return Restoration();
  FlatRestoration flat{};
  if (!TakeFlat(bytes, flat) || flat.bytes != sizeof flat ||
      flat.stage > static_cast<uint16_t>(Stage::kHeld))
    return std::nullopt;
  return Restoration{.changes = flat.changes,
                     .stage = static_cast<Stage>(flat.stage),
                     .held_at = absl::FromUnixMillis(flat.held_at_ms),
                     .released_at = absl::FromUnixMillis(flat.released_at_ms),
                     .held_for = absl::Milliseconds(flat.held_for_ms),
                     .restored_until = absl::FromUnixMillis(flat.restored_until_ms),
                     .is_copy = flat.is_copy != 0,
                     .hosts = absl::StrSplit(std::string(bytes), ',', absl::SkipEmpty())};
}

// No command can make the memo malformed. If it is all the same, nothing may leave the cluster.
Restoration Restoration::Of(const ClusterState& map) {
  return Decode(map.MemoOf(kMemoKey)).value_or(Restoration{.stage = Stage::kHeld});
}

std::string Restoration::Encode() const {
  std::string out;
  AppendFlat(
      FlatRestoration{sizeof(FlatRestoration), static_cast<uint16_t>(stage), is_copy, changes,
                      absl::ToUnixMillis(held_at), absl::ToUnixMillis(released_at),
                      absl::ToInt64Milliseconds(held_for), absl::ToUnixMillis(restored_until)},
      out);
  return out + absl::StrJoin(hosts, ",");
}

Restoration Restoration::Filling(absl::Time now) const {
  Restoration next = *this;
  next.stage = Stage::kFilling;
  if (!held()) next.held_at = now;
  next.restored_until = std::max(restored_until, next.held_at);
  return next;
}

Restoration Restoration::Released(absl::Time now) const {
  if (!held()) return *this;
  Restoration next = *this;
  next.stage = Stage::kServing;
  next.released_at = std::max(now, held_at);
  next.held_for += next.released_at - held_at;
  return next;
}

// After several holds, an actor may be credited with one that came before its last use. It then
// expires late, but never early.
absl::Time Restoration::LastUse(absl::Time used) const {
  return used < released_at ? std::min(used + held_for, released_at) : used;
}

std::optional<ServiceBudget::Copy> Restoration::LimitsOutside() const {
  if (held()) return ServiceBudget::Copy{.is_held = true};
  if (!is_copy) return std::nullopt;
  return ServiceBudget::Copy{.since = restored_until, .hosts = hosts};
}

absl::Status CheckNextRestoration(const ClusterState& map, std::string_view next) {
  const Restoration before = Restoration::Of(map);
  const std::optional<Restoration> after = Restoration::Decode(next);
  if (!after || after->changes != before.changes + 1)
    return absl::FailedPreconditionError("the state of the restore has changed meanwhile");
  if (after->is_copy < before.is_copy || after->restored_until < before.restored_until)
    return absl::FailedPreconditionError("a copy stays a copy");
  return absl::OkStatus();
}

}  // namespace troupe
