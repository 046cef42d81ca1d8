#include "troupe/ops/backup/settled_backup.h"

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/ops/backup/open_savepoints.h"
#include "troupe/ops/backup/stored_log.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The highest bit marks the old value of a row (names/row_id.h).
bool IsRowOfSavepoint(uint64_t id) { return TableOfRow(id) == kSavepointTable || id >> 63 != 0; }

// Rows come before actors, and the shard's own rows before all others.
void ReadWhile(const StoredBackup& backup, ShardId shard,
               absl::FunctionRef<bool(const ActorUpdate&)> take) {
  for (const auto next = backup.open(shard); const auto page = next();) {
    for (const ActorUpdate& image : *page) {
      if (!take(image)) return;
    }
  }
}

}  // namespace

// ---- OpenSavepoints

ActorRows OpenSavepoints::Tentative::AsRows() const {
  return {~TableSet(), [this](uint64_t id) {
            const auto found = stored.find(id);
            return found == stored.end() ? nullptr : found->second;
          }};
}

void OpenSavepoints::ReadRows(const StoredBackup& changes) {
  std::set<ActorId> changed;
  for (const auto& entry : changes.info.lineages) {
    const ShardId shard = entry.first;
    ReadWhile(changes, shard, [&](const ActorUpdate& image) {
      const auto row = RowId::Decode(ActorId(image.actor));
      if (row && row->owner.type != 0 && IsRowOfSavepoint(row->id)) {
        changed.insert(row->owner);
        Tentative& actor = actors_[row->owner];
        actor.shard = shard;
        actor.stored.erase(row->id);
        if (image.kind != ActorUpdate::Kind::kTombstone)
          actor.stored[row->id] = std::make_shared<const std::string>(image.state);
      }
      return image.actor.type <= kRowType;
    });
  }
  for (const ActorId& id : changed) {
    Tentative& actor = actors_.at(id);
    ActorRows rows = actor.AsRows();
    const auto former = std::exchange(actor.savepoint, Savepoint::Load(rows));
    if (actor.savepoint == nullptr) {
      actors_.erase(id);
    } else if (former != nullptr &&
               (former->claim != actor.savepoint->claim || former->turn != actor.savepoint->turn)) {
      actor.is_final = false;
    }
  }
}

// The letter that makes changes final is sent after their savepoint is stored. So no cut has it
// before it has the savepoint, and the letters of earlier cuts need not be read again.
void OpenSavepoints::Apply(const StoredBackup& changes, const SavepointJudges& judges) {
  ReadRows(changes);
  if (actors_.empty()) return;
  for (const auto& [id, actor] : actors_) {
    if (judges.contains(actor.savepoint->holder)) continue;
    Throw(Failed(absl::StrCat("an actor is locked by the module with table ",
                              actor.savepoint->holder, ", which this program was built without")));
  }
  for (const auto& [shard, lineage] : changes.info.lineages) {
    StoredLog log(shard);
    ReadWhile(changes, shard, [&log](const ActorUpdate& image) {
      log.Take(image);
      return IsShardsOwn(image.actor);
    });
    log.Replay([&](const Letter& letter) {
      const auto found = actors_.find(ActorId(letter.target()));
      if (found == actors_.end()) return;
      const Savepoint& savepoint = *found->second.savepoint;
      found->second.is_final |= judges.at(savepoint.holder)(letter, savepoint);
    });
  }
}

OpenSavepoints::Undone OpenSavepoints::undone() const {
  Undone all;
  for (const auto& [id, actor] : actors_) {
    if (actor.is_final) continue;
    ActorRows rows = actor.AsRows();
    actor.savepoint->PutRowsBack(rows);
    auto& undone = all[actor.shard];
    undone[id] = actor.savepoint->state;
    for (const uint64_t row : actor.savepoint->changed)
      undone[RowId{id, row}.Encode()] = rows.Read(row);
  }
  return all;
}

// ---- SettledBackup

SettledBackup::SettledBackup(StoredBackup backup, const SavepointJudges& judges)
    : backup_(std::move(backup)) {
  OpenSavepoints savepoints;
  savepoints.Apply(backup_, judges);
  undone_ = savepoints.undone();
}

void SettledBackup::Read(ShardId shard,
                         absl::FunctionRef<void(const ActorUpdate& image)> take) const {
  static const std::map<ActorId, Row> kNothingUndone;
  const auto found = undone_.find(shard);
  const auto& undone = found == undone_.end() ? kNothingUndone : found->second;
  auto old = undone.begin();
  const auto take_old = [&](std::string_view books) {
    if (old->second != nullptr) take({.actor = old->first, .state = *old->second, .books = books});
    ++old;
  };
  ReadWhile(backup_, shard, [&](const ActorUpdate& image) {
    while (old != undone.end() && ActorView::Less()(old->first, image.actor)) take_old({});
    const bool is_undone = old != undone.end() && ActorView::Equal()(old->first, image.actor);
    is_undone ? take_old(image.books) : take(image);
    return true;
  });
  while (old != undone.end()) take_old({});
}

}  // namespace troupe
