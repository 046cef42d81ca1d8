#include "followed_entries.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "troupe/actors/names/big_endian.h"
#include "troupe/actors/names/row_id.h"

namespace troupe {
namespace {

// A value is NULL for an entry that does not exist, or one of these letters and the state.
constexpr char kExistsWithState = 's';
constexpr char kExistsAnyway = 'a';

// These ids sort in the order in which a backup is read.
std::string IdOfEntry(ShardId shard, ActorView id) {
  return ToBigEndian(shard).append(ToBigEndian(id.type)).append(id.key);
}

SqlDatabase DatabaseOfEntries() {
  SqlDatabase database;
  database.Run("create table entries (id primary key, value)");
  database.Run("create table former (id primary key, value)");
  return database;
}

}  // namespace

FollowedEntries::FollowedEntries(const StoredBackup& point,
                                 const std::vector<const MirrorTable*>& tables,
                                 const SavepointJudges& judges, size_t key_bytes_max)
    : judges_(judges),
      database_(DatabaseOfEntries()),
      find_(database_.Statement("select value from entries where id = ?")),
      find_former_(database_.Statement("select value from former where id = ?")),
      filler_(
          tables, point.info.types,
          [this](const MirrorTable& table, const SqlRow& row) {
            filled_.emplace_back(&table, row);
          },
          key_bytes_max) {
  savepoints_.Apply(point, judges_);
  undone_before_ = savepoints_.undone();
  database_.Transact([&] {
    SqlStatement insert = database_.Statement("insert into entries values (?, ?)");
    ForEachNeeded(point, [&insert](const std::string& id, const SqlValue& value) {
      insert.Run(std::array{SqlValue(id), value});
    });
  });
}

void FollowedEntries::ForEachNeeded(
    const StoredBackup& backup,
    absl::FunctionRef<void(const std::string& id, const SqlValue& value)> take) {
  for (const auto& [shard, lineage] : backup.info.lineages) {
    for (const auto next = backup.open(shard); const auto page = next();) {
      for (const ActorUpdate& entry : *page) {
        if (!filler_.Needs(entry.actor)) continue;
        SqlValue value;
        if (entry.kind != ActorUpdate::Kind::kTombstone) {
          const bool anyway =
              entry.actor.type == kRowType || TableFiller::ExistsWithoutState(entry);
          value = std::string(1, anyway ? kExistsAnyway : kExistsWithState).append(entry.state);
        }
        take(IdOfEntry(shard, entry.actor), value);
      }
    }
  }
}

SqlValue FollowedEntries::Find(const std::string& id) {
  std::vector<SqlRow> found = find_.Run(std::array{SqlValue(id)});
  return found.empty() ? SqlValue() : std::move(found[0][0]);
}

void FollowedEntries::Step(const StoredBackup& changes, const std::function<void()>& pass_on) {
  OpenSavepoints savepoints = savepoints_;
  savepoints.Apply(changes, judges_);
  undone_after_ = savepoints.undone();
  database_.Transact([&] {
    SqlStatement note = database_.Statement("insert or ignore into former values (?, ?)");
    SqlStatement erase = database_.Statement("delete from entries where id = ?");
    SqlStatement put = database_.Statement(
        "insert into entries values (?, ?) on conflict do update set value = excluded.value");
    ForEachNeeded(changes, [&](const std::string& id, const SqlValue& value) {
      const std::array former{SqlValue(id), Find(id)};
      if (former[1] == value) return;
      note.Run(former);
      value == SqlValue() ? erase.Run(std::array{former[0]})
                          : put.Run(std::array{former[0], value});
    });
    // What a locked actor shows may change although its entries have not.
    for (const OpenSavepoints::Undone* all : {&undone_before_, &undone_after_}) {
      for (const auto& [shard, undone] : *all) {
        for (const auto& [entry, bytes] : undone) {
          const std::string id = IdOfEntry(shard, entry);
          if (filler_.Needs(entry)) note.Run(std::array{SqlValue(id), Find(id)});
        }
      }
    }
    pass_on();
    database_.Run("delete from former");
  });
  savepoints_ = std::move(savepoints);
  undone_before_ = std::move(undone_after_);
}

// Returns the bytes of an actor or page as SettledBackup would show them, or null if it has no row.
Row FollowedEntries::Shown(Side side, ShardId shard, const ActorId& id) {
  const std::string stored_id = IdOfEntry(shard, id);
  std::vector<SqlRow> former;
  if (side == Side::kBefore) former = find_former_.Run(std::array{SqlValue(stored_id)});
  const SqlValue value = former.empty() ? Find(stored_id) : std::move(former[0][0]);
  const auto* const stored = std::get_if<std::string>(&value);
  Row bytes = stored == nullptr ? nullptr : std::make_shared<const std::string>(*stored, 1);
  const OpenSavepoints::Undone& all = side == Side::kBefore ? undone_before_ : undone_after_;
  if (const auto undone = all.find(shard); undone != all.end() && undone->second.contains(id))
    bytes = undone->second.at(id);
  const bool exists_anyway = stored != nullptr && stored->front() == kExistsAnyway;
  return exists_anyway || SizeOfRow(bytes) > 0 ? bytes : nullptr;
}

// `fill` gives filler_ one state or entry. If only a secret has changed, nothing is passed on.
void FollowedEntries::CompareRows(absl::FunctionRef<void(Side)> fill, TakeRowChange take) {
  filled_.clear();
  fill(Side::kBefore);
  const Rows before = std::exchange(filled_, {});
  fill(Side::kAfter);
  for (const auto& old : before) {
    const auto key = std::span(old.second).first(old.first->first_field);
    const auto replaces = [&](const auto& one) {
      return one.first == old.first && std::equal(key.begin(), key.end(), one.second.begin());
    };
    if (std::ranges::none_of(filled_, replaces)) take(*old.first, old.second, RowChange::kDelete);
  }
  for (const auto& one : filled_) {
    if (std::ranges::find(before, one) == before.end())
      take(*one.first, one.second, RowChange::kPut);
  }
}

void FollowedEntries::CompareMaps(ShardId shard, const ActorId& owner,
                                  const std::set<uint64_t>& changed, TakeRowChange take) {
  if (changed.empty()) return;
  CompareStoredMaps(
      [&](uint64_t row) {
        return Shown(Side::kBefore, shard, RowId{owner, row}.Encode());
      },
      [&](uint64_t row) {
        return Shown(Side::kAfter, shard, RowId{owner, row}.Encode());
      },
      changed,
      [&](const StoredMapEntry* before, const StoredMapEntry* after) {
        const auto fill = [&](Side side) {
          if (const auto* entry = side == Side::kBefore ? before : after)
            filler_.TakeEntry(owner, *entry);
        };
        CompareRows(fill, take);
      });
}

void FollowedEntries::ReadRows(TakeRowChange take) {
  ShardId owners_shard = 0;
  ActorId owner;
  std::set<uint64_t> pages;  // The changed ones of `owner`.
  for (SqlStatement ids = database_.Statement("select id from former order by id"); ids.Next();) {
    const std::string stored_id = std::get<std::string>(ids.ValueOf(0));
    const auto shard = static_cast<ShardId>(FromBigEndian(stored_id.substr(0, 8)));
    const ActorId id{FromBigEndian(stored_id.substr(8, 8)), stored_id.substr(16)};
    if (const auto row = RowId::Decode(id)) {
      if (row->owner != owner) CompareMaps(owners_shard, owner, std::exchange(pages, {}), take);
      owners_shard = shard;
      owner = row->owner;
      pages.insert(row->id);
      continue;
    }
    const auto fill = [&](Side side) {
      if (const Row state = Shown(side, shard, id)) filler_.TakeState(id, *state);
    };
    CompareRows(fill, take);
  }
  CompareMaps(owners_shard, owner, pages, take);
}

}  // namespace troupe
