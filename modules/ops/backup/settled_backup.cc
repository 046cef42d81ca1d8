#include "troupe/ops/backup/settled_backup.h"

#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The highest bit marks the old value of a row (names/row_id.h).
bool IsRowOfSavepoint(uint64_t id) { return TableOfRow(id) == kSavepointTable || id >> 63 != 0; }

struct TentativeActor {
  ShardId shard = 0;
  std::map<uint64_t, Row> stored = {};  // Only the rows of its savepoint.
  std::unique_ptr<Savepoint> savepoint = nullptr;

  ActorRows AsRows() const {
    return {~TableSet(), [this](uint64_t id) {
              const auto found = stored.find(id);
              return found == stored.end() ? nullptr : found->second;
            }};
  }
};
using TentativeActors = std::map<ActorId, TentativeActor>;

// Rows come before actors, and the shard's own rows before all others.
void ReadWhile(const StoredBackup& backup, ShardId shard,
               absl::FunctionRef<bool(const ActorUpdate&)> take) {
  for (const auto next = backup.open(shard); const auto page = next();) {
    for (const ActorUpdate& image : *page) {
      if (!take(image)) return;
    }
  }
}

TentativeActors FindTentativeActors(const StoredBackup& backup) {
  TentativeActors actors;
  for (const auto& entry : backup.info.lineages) {
    const ShardId shard = entry.first;
    ReadWhile(backup, shard, [&](const ActorUpdate& image) {
      const auto row = RowId::Decode(ActorId(image.actor));
      if (row && row->owner.type != 0 && IsRowOfSavepoint(row->id)) {
        TentativeActor& actor = actors[row->owner];
        actor.shard = shard;
        actor.stored[row->id] = std::make_shared<const std::string>(image.state);
      }
      return image.actor.type <= kRowType;
    });
  }
  for (auto& [id, actor] : actors) {
    ActorRows rows = actor.AsRows();
    actor.savepoint = Savepoint::Load(rows);
  }
  std::erase_if(actors, [](const auto& entry) { return entry.second.savepoint == nullptr; });
  return actors;
}

void ForEachLetter(const StoredBackup& backup, ShardId shard,
                   absl::FunctionRef<void(const Letter&)> take) {
  std::deque<std::string> bytes;
  ChannelLog::Segments segments;
  ReadWhile(backup, shard, [&](const ActorUpdate& image) {
    const ActorId id(image.actor);
    if (ChannelLog::IsSegment(id)) segments[id] = bytes.emplace_back(image.books);
    return IsShardsOwn(id);
  });
  ChannelLog log(shard, 0);
  const ChannelLog::Loaded loaded = log.Load(segments);
  if (loaded.malformed)
    Throw(Failed(absl::StrCat("the backup is malformed: the log of calls of shard ", shard)));
  for (HeldLetter* letter : loaded.letters) {
    take(*letter);
    log.Remove(*letter);
  }
}

}  // namespace

SettledBackup::SettledBackup(StoredBackup backup, const SavepointJudges& judges)
    : backup_(std::move(backup)) {
  TentativeActors actors = FindTentativeActors(backup_);
  for (const auto& [id, actor] : actors) {
    if (judges.contains(actor.savepoint->holder)) continue;
    Throw(Failed(absl::StrCat("an actor is locked by the module with table ",
                              actor.savepoint->holder, ", which this program was built without")));
  }
  for (const auto& [shard, lineage] : backup_.info.lineages) {
    if (actors.empty()) break;
    ForEachLetter(backup_, shard, [&](const Letter& letter) {
      const auto found = actors.find(ActorId(letter.target()));
      if (found == actors.end()) return;
      const Savepoint& savepoint = *found->second.savepoint;
      if (judges.at(savepoint.holder)(letter, savepoint)) actors.erase(found);
    });
  }
  for (const auto& [id, actor] : actors) {
    ActorRows rows = actor.AsRows();
    actor.savepoint->PutRowsBack(rows);
    auto& undone = undone_[actor.shard];
    undone[id] = actor.savepoint->state;
    for (const uint64_t row : actor.savepoint->changed)
      undone[RowId{id, row}.Encode()] = rows.Read(row);
  }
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
