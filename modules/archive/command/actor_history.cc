#include "actor_history.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "troupe/actors/activation/savepoint.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/rpc/status.h"
#include "troupe/state_map/untyped_state_map.h"

namespace troupe {
namespace {

// One run of rclone fetches so many files, which are then open and take room on the disk.
constexpr size_t kHistoryFilesAtOnce = 64;

bool IsPageOfMap(uint64_t row) { return TableOfRow(row & ~kColdRow) == StateMaps::kTable; }

uint64_t HashOfPage(uint64_t id, std::string_view bytes) {
  return std::hash<std::string_view>()(bytes) * (2 * id + 1);
}

}  // namespace

struct ActorHistory::Stored {
  struct Page {
    uint64_t hash = 0;
    size_t size = 0;
    Row bytes;  // Null once the maps have been too large.
  };

  void Take(const ActorUpdate& entry);
  void TakePage(uint64_t id, const Row& bytes);
  ActorVersion Settle(absl::Time at) const;

  Id128 point;
  std::shared_ptr<const std::string> catalog;
  std::string state;
  bool has_workflows = false;
  std::map<uint64_t, Row> savepoint;
  std::map<uint64_t, Page> pages;
  uint64_t hash_of_pages = 0;
  size_t page_bytes = 0;
  bool keeps_pages = true;
};

void ActorHistory::Stored::Take(const ActorUpdate& entry) {
  if (entry.actor.type != kRowType) {  // A tombstone has neither state nor books.
    state = entry.state;
    has_workflows = BooksSummary::Of(entry.books).agenda.labels != 0;
    return;
  }
  const auto row = RowId::Decode(ActorId(entry.actor));
  if (!row) return;
  const Row bytes = entry.kind == ActorUpdate::Kind::kTombstone
                        ? nullptr
                        : std::make_shared<const std::string>(entry.state);
  if (IsPageOfMap(row->id)) return TakePage(row->id, bytes);
  // The highest bit marks the old value of a row (names/row_id.h).
  if (TableOfRow(row->id) != kSavepointTable && row->id >> 63 == 0) return;
  savepoint.erase(row->id);
  if (bytes != nullptr) savepoint[row->id] = bytes;
}

void ActorHistory::Stored::TakePage(uint64_t id, const Row& bytes) {
  if (const auto old = pages.extract(id)) {
    hash_of_pages -= old.mapped().hash;
    page_bytes -= old.mapped().size;
  }
  keeps_pages |= pages.empty();
  if (bytes == nullptr) return;
  const Page& page =
      pages[id] = {HashOfPage(id, *bytes), bytes->size(), keeps_pages ? bytes : nullptr};
  hash_of_pages += page.hash;
  page_bytes += page.size;
  if (!keeps_pages || page_bytes <= kKeptPageBytes) return;
  keeps_pages = false;
  for (auto& [its_id, its] : pages) its.bytes = nullptr;
}

ActorVersion ActorHistory::Stored::Settle(absl::Time at) const {
  ActorRows rows(~TableSet(), [this](uint64_t id) {
    const auto found = savepoint.find(id);
    return found == savepoint.end() ? nullptr : found->second;
  });
  const std::unique_ptr<Savepoint> before = Savepoint::Load(rows);
  ActorVersion out{at, catalog, std::nullopt, std::nullopt, hash_of_pages, before != nullptr};
  std::map<uint64_t, Row> kept;
  if (keeps_pages) {
    for (const auto& [id, page] : pages) kept.emplace_hint(kept.end(), id, page.bytes);
  }
  if (before != nullptr) {
    before->PutRowsBack(rows);
    for (const uint64_t id : before->changed) {
      if (!IsPageOfMap(id)) continue;
      if (const auto now = pages.find(id); now != pages.end())
        out.hash_of_pages -= now->second.hash;
      kept.erase(id);
      if (const Row old = rows.Read(id)) out.hash_of_pages += HashOfPage(id, *(kept[id] = old));
    }
  }
  if (keeps_pages) out.pages = std::move(kept);
  const std::string& settled = before != nullptr ? *before->state : state;
  if (!settled.empty() || out.hash_of_pages != 0 || has_workflows) out.state = settled;
  return out;
}

ActorHistory::ActorHistory(const ArchiveReader& reader, const ArchivePoint& last, ActorId actor)
    : reader_(reader), last_(last), actor_(std::move(actor)) {}

ActorVersion ActorHistory::Read(ArchiveIndex index, absl::Time since, Take take) {
  for (;;) {
    try {
      Follow(MakePlan(index, std::max(since, version_.at)), take);
      return version_;
    } catch (const kj::Exception&) {
      // The archiver keeps deleting the oldest seconds. Longer steps then lead past them.
      if (opening_.empty()) throw;
      index = reader_.ReadIndex();
      const auto is_listed = [&index](const ArchiveName& name) {
        return std::ranges::count(index.FilesTo(name.to), name) > 0;
      };
      if (std::ranges::all_of(std::exchange(opening_, {}), is_listed)) throw;
    }
  }
}

// The way to the first point has the fewest files. Each later point gets its shortest step, so that
// no further base is fetched.
ActorHistory::Plan ActorHistory::MakePlan(const ArchiveIndex& index, absl::Time since) const {
  const std::vector<absl::Time> whole = index.WholePoints();
  const auto end = std::ranges::upper_bound(whole, last_.manifest().at);
  auto begin = std::upper_bound(whole.begin(), end, since);
  if (begin != whole.begin()) --begin;
  if (begin == end) Throw(Failed(reader_.location() + " has no points of that time any more"));
  Plan plan{{}, {}, *begin};
  for (std::set<absl::Time> open(begin, end); !open.empty();) {
    const absl::Time point = open.extract(std::prev(open.end())).value();
    ArchiveName file = *index.LastFileOf(point);
    for (const ArchiveName& shorter : index.FilesTo(point)) {
      if (shorter.from >= plan.first && std::ranges::binary_search(whole, shorter.from))
        file = shorter;
    }
    plan.files.push_back(file);
    if (file.is_base()) continue;
    open.insert(file.from);
    ++plan.uses[file.from];
  }
  std::ranges::reverse(plan.files);
  return plan;
}

void ActorHistory::Follow(Plan plan, Take take) {
  std::map<absl::Time, Stored> awaited;  // At the points on which later files build.
  for (std::span<const ArchiveName> left = plan.files; !left.empty();) {
    const size_t count = std::min(left.size(), kHistoryFilesAtOnce);
    for (const auto& file : OpenBatch(std::exchange(left, left.subspan(count)).first(count))) {
      const ArchiveName& name = file->name();
      Stored stored;
      if (!name.is_base()) {
        stored = --plan.uses.at(name.from) > 0 ? Stored(awaited.at(name.from))
                                               : std::move(awaited.extract(name.from).mapped());
      }
      Apply(file, stored);
      if (name.to >= plan.first && name.to > version_.at) {
        const ActorVersion former = std::exchange(version_, stored.Settle(name.to));
        if (version_.state != former.state || version_.hash_of_pages != former.hash_of_pages)
          take(version_);
      }
      if (plan.uses.contains(name.to)) awaited[name.to] = std::move(stored);
    }
  }
}

// Does not fetch again what the last point has open, such as its base.
PointFiles ActorHistory::OpenBatch(std::span<const ArchiveName> names) {
  PointFiles files;
  for (const ArchiveName& name : names) {
    const auto open = std::ranges::find(last_.files(), name, &PointFile::name);
    open != last_.files().end() ? files.push_back(*open) : opening_.push_back(name);
  }
  std::ranges::move(reader_.Open(opening_), std::back_inserter(files));
  opening_.clear();
  std::ranges::sort(files, {}, [](const auto& file) { return file->name().to; });
  return files;
}

void ActorHistory::Apply(const std::shared_ptr<const PointFile>& file, Stored& stored) const {
  const PointManifest& manifest = file->manifest();
  if (manifest.parent != std::exchange(stored.point, manifest.id)) {
    Throw(Failed(file->path() +
                 " does not build on the file before it: one of them is from another archive"));
  }
  if (!manifest.catalog.empty()) stored.catalog = std::make_shared<std::string>(manifest.catalog);
  // The archiver may hear of a new type a moment after its first actors.
  const auto& homes =
      manifest.homes.contains(actor_.type) ? manifest.homes : last_.manifest().homes;
  const auto home = homes.find(actor_.type);
  if (home == homes.end()) return;
  const std::vector<ShardLayer> layers = LayersOf({&file, 1}, home->second.ShardOf(actor_));
  for (const IdRange& range : {IdRange::RowsOf(actor_), IdRange::Only(actor_)}) {
    for (MergedShard shard(layers, MergedShard::Result::kChanges, range.first);
         shard.get() != nullptr && ActorView::Less()(shard.get()->actor, range.end); shard.Next())
      stored.Take(*shard.get());
  }
}

}  // namespace troupe
