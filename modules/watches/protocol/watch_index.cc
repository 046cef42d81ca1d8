#include "troupe/watches/protocol/watch_index.h"

#include <algorithm>
#include "troupe/actors/names/row_id.h"

namespace troupe {

WatchTable StoredWatches(const ActorStore& store, const ActorId& actor) {
  const StoredActor* row = store.Find(RowId{actor, IdOfRow(Watches::kTable, kHeadRow)}.Encode());
  return row == nullptr ? WatchTable() : WatchTable::Decode(*row->state);
}

void WatchIndex::Set(const ActorId& actor, const WatchSnapshot& lists) {
  if (auto it = watchers_.find(actor); it != watchers_.end()) {
    for (const auto& subject : it->second) {
      auto at = by_subject_.find(subject);
      at->second.erase(actor);
      if (at->second.empty()) by_subject_.erase(at);
    }
    watchers_.erase(it);
  }
  if (lists == nullptr) return;
  std::vector<Subject> subjects;
  for (const auto& watch : lists->watched) {
    if (watch.ended) continue;
    if (watch.is_node()) {
      subjects.push_back({watch.target.key, 0, watch.since});
    } else if (watch.since != 0) {
      subjects.push_back({"", watch.shard, watch.since});
    }
  }
  std::sort(subjects.begin(), subjects.end());
  subjects.erase(std::unique(subjects.begin(), subjects.end()), subjects.end());
  for (const auto& subject : subjects) by_subject_[subject].insert(actor);
  if (!subjects.empty()) watchers_.emplace(actor, std::move(subjects));
}

Watched WatchIndex::AsWatch(const Subject& subject) {
  Watched watch;
  // Build a stand-in target for EndShown(), which treats actor type 0 as a node. For a shard, the
  // dummy type 1 is enough, because EndShown() then reads only `shard` and `since`.
  watch.target = subject.node.empty() ? ActorId{1, ""} : ActorId{0, subject.node};
  watch.shard = subject.shard;
  watch.since = subject.since;
  return watch;
}

std::set<ActorId> WatchIndex::EndedBy(const ClusterState& map) const {
  std::set<ActorId> out;
  for (const auto& [subject, actors] : by_subject_) {
    if (EndShown(AsWatch(subject), map)) out.insert(actors.begin(), actors.end());
  }
  return out;
}

}  // namespace troupe
