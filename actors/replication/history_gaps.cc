#include "troupe/actors/replication/history_gaps.h"

#include <algorithm>

#include "troupe/actors/names/row_id.h"
#include "troupe/actors/names/varint.h"
#include "troupe/membership/map/shard_rules.h"

namespace troupe {
namespace {

constexpr size_t kHistoryGapsMax = 32;  // A gap takes about 15 bytes in each replica.

}  // namespace

bool HistoryGap::HasChangeOf(const std::vector<Report::Entry>& entries) const {
  const ActorId gaps = HistoryGaps::RowOfGaps();
  return std::ranges::any_of(entries, [&](const Report::Entry& entry) {
    return Has(entry.version) && entry.actor != gaps;
  });
}

ActorId HistoryGaps::RowOfGaps() { return RowId{{0, "gaps"}, 0}.Encode(); }

HistoryGaps::HistoryGaps(const ActorStore& store) {
  const StoredActor* row = store.Find(RowOfGaps());
  if (row == nullptr) return;
  for (VarintReader in(*row->state); !in.rest().empty();) {
    const HistoryGap gap{{in.Number(), in.Number()}, in.Number()};
    if (in.ok()) Add(gap);
  }
}

void HistoryGaps::Add(const HistoryGap& gap) {
  if (gap.after.epoch / kEpochSpan != gap.until / kEpochSpan) return;
  if (gaps_.size() == kHistoryGapsMax) gaps_.erase(gaps_.begin());
  gaps_.push_back(gap);
}

std::optional<HistoryGap> HistoryGaps::Find(Version batch) const {
  const auto found = std::ranges::find_if(gaps_, [&](const auto& gap) { return gap.Has(batch); });
  return found == gaps_.end() ? std::nullopt : std::optional(*found);
}

std::string HistoryGaps::Encode() const {
  std::string out;
  for (const HistoryGap& gap : gaps_) {
    char bytes[3 * kVarintBytesMax];
    out.append(bytes, PutVarints(bytes, gap.after.epoch, gap.after.seq, gap.until));
  }
  return out;
}

}  // namespace troupe
