#include "troupe/ops/backup/waiting_work.h"

#include <algorithm>
#include <memory>

#include "troupe/actors/state/actor_books.h"
#include "troupe/actors/state/actor_rows.h"

namespace troupe {
namespace {

using RowsById = std::map<uint64_t, Row>;

void CountRows(const BooksSummary& books, const RowsById& stored, const WorkReaders& readers,
               absl::Time now, WaitingWork& out) {
  ActorRows rows(books.agenda.tables, [&stored](uint64_t id) {
    const auto found = stored.find(id);
    return found == stored.end() ? nullptr : found->second;
  });
  bool is_explained = false;
  for (const auto& entry : readers) {
    if ((books.agenda.tables & SetOf(entry.first)) == 0) continue;
    is_explained = true;
    const WorkReader& reader = entry.second;
    const auto count = [&] { reader.count(Rows(rows, entry.first, reader.is_sound), now, out); };
    out.unreadable += kj::runCatchingExceptions(count) != nullptr;
  }
  out.other_wakes += !is_explained && books.agenda.wake.at <= now;
}

}  // namespace

// The ids of rows are lower than those of actors, so a shard's rows come first.
WaitingWork CountWaitingWork(const StoredBackup& backup, const WorkReaders& readers, absl::Time now,
                             const std::function<bool(const ActorId&)>& is_chosen) {
  WaitingWork out;
  for (const auto& [shard, lineage] : backup.info.lineages) {
    std::map<ActorId, RowsById> rows;
    for (const auto next = backup.open(shard); const auto page = next();) {
      for (const ActorUpdate& image : *page) {
        const ActorId id(image.actor);
        if (id.type == kRowType) {
          const auto row = RowId::Decode(id);
          if (row && readers.contains(TableOfRow(row->id)) && is_chosen(row->owner))
            rows[row->owner][row->id] = std::make_shared<const std::string>(image.state);
          continue;
        }
        if (!is_chosen(id)) continue;
        const BooksSummary books = BooksSummary::Of(image.books);
        CountRows(books, rows[id], readers, now, out);
        rows.erase(id);
        out.open_methods += books.has_begun;
        out.expiries += books.life > absl::ZeroDuration() && !books.MustRun() &&
                        books.agenda.wake.never() &&
                        LastUseAfterRestore(backup.info, books.used, now) + books.life < now;
      }
    }
  }
  return out;
}

absl::Time LastUseAfterRestore(const BackupInfo& backup, absl::Time used, absl::Time now) {
  const absl::Time then = backup.restoration.Released(backup.made_at).LastUse(used);
  return now - std::max(backup.made_at - then, absl::ZeroDuration());
}

}  // namespace troupe
