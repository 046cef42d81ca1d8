#include "troupe/actors/activation/row_limits.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/names/big_endian.h"

namespace troupe {
namespace {

// An actor with a quarter of the budget can be loaded by a node whose memory is just getting low.
constexpr uint64_t kBudgetPerWeight = 4;
// An erasure is one batch, which takes about 400 bytes on each replica for each row.
constexpr uint64_t kBudgetPerColdRow = 1024;

// Returns the budget that the limits are calculated from, or 0 if there are none.
uint64_t BudgetForRows(const ActorParts& actor, RowLimits::Limit limit) {
  const uint64_t budget = actor.self.shard.space.SmallestBudgetBytes();
  return limit == RowLimits::kForCalls ? budget : budget + budget / 4;
}

}  // namespace

void RowLimits::OnLoaded(const ActorSelf& self, const ActorRows& rows) {
  if (self.shard.space.SmallestBudgetBytes() == 0) return;
  loaded_weight_ = -rows.saved_weight();
  const auto add = [this](const ActorId& row, const StoredActor& stored) {
    const uint64_t id = FromBigEndian(std::string_view(row.key).substr(row.key.size() - 8));
    loaded_weight_ += ActorRows::WeightOf(id, stored.state);
    return true;
  };
  self.shard.commits.store().Scan(IdRange::RowsBeforeCold(self.id), add);
}

std::string RowLimits::WhyNoGrowth(ActorParts& actor, Limit limit) {
  if (BudgetForRows(actor, limit) == 0) return "";
  const ActorRows& rows = *actor.kept.rows;
  if (const int64_t weight = rows.UnsavedWeight(); weight > 0) {
    if (std::string why = WhyTooHeavy(actor, limit, weight); !why.empty()) return why;
  }
  const size_t new_rows = rows.UnsavedNewColdRows();
  return new_rows == 0 ? "" : WhyTooManyColdRows(actor, limit, new_rows);
}

std::string RowLimits::WhyTooLarge(ActorParts& actor) {
  if (actor.kept.rows == nullptr || BudgetForRows(actor, kForAllTurns) == 0) return "";
  std::string why = WhyTooHeavy(actor, kForAllTurns, 0);
  if (why.empty()) why = WhyTooManyColdRows(actor, kForAllTurns, 0);
  return why;
}

std::string RowLimits::WhyTooHeavy(const ActorParts& actor, Limit limit,
                                   int64_t more_weight) const {
  const auto most = static_cast<int64_t>(BudgetForRows(actor, limit) / kBudgetPerWeight);
  if (loaded_weight_ + actor.kept.rows->saved_weight() + more_weight <= most) return "";
  return absl::StrCat("the actor cannot grow beyond ", most >> 20,
                      " MiB, because its smallest node must be able to load it; divide it among "
                      "several actors, use a DiskMap, or give the nodes more memory");
}

// Counting reads the index of each map, so it is done only when the limit may have been reached.
std::string RowLimits::WhyTooManyColdRows(ActorParts& actor, Limit limit, size_t new_rows) {
  const uint64_t most = BudgetForRows(actor, limit) / kBudgetPerColdRow;
  if (cold_rows_at_most_) *cold_rows_at_most_ += new_rows;
  if (!cold_rows_at_most_ || *cold_rows_at_most_ > most) cold_rows_at_most_ = actor.CountColdRows();
  if (*cold_rows_at_most_ <= most) return "";
  return absl::StrCat(
      "the actor cannot grow beyond ", most,
      " pages on disk, because its smallest node must be able to erase them; divide "
      "it among several actors, or give the nodes more memory");
}

}  // namespace troupe
