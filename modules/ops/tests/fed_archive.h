// FedArchive: an archiver that keeps its newest point in memory, and compares each point with the
// replicas of a simulated cluster (modules/archive/README.md A3 to A5).
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/names/varint.h"
#include "troupe/ops/backup/cluster_feed.h"
#include "troupe/ops/backup/merged_shard.h"
#include "troupe/ops/backup/worker_hold.h"
#include "troupe/rpc/status.h"
#include "troupe/storm/replica_invariants.h"

namespace troupe {

class FedArchive final : private FeedSink {
 public:
  struct Entry {
    std::string state, books;
    friend bool operator==(const Entry&, const Entry&) = default;
  };
  using Entries = std::map<ActorId, Entry>;
  struct Point {
    CutHead head;
    std::map<ShardId, std::shared_ptr<const Entries>> shards;

    bool Has(const ActorId& id) const {
      return std::ranges::any_of(shards, [&](auto& shard) { return shard.second->contains(id); });
    }
    StoredBackup backup() const;  // It owns its pages.
  };
  using Report = std::function<void(const std::string& what_is_wrong)>;

  // Goes on from `last`, as after a restart. `client` must have a map.
  FedArchive(sim::Cluster& cluster, Client& client, FedShards which, Report report, Point last)
      : cluster_(cluster),
        report_(std::move(report)),
        point_(std::move(last)),
        feed_(client, *this, which, point_.head) {}

  // Reads the changes, and makes a cut if it may. Returns true if point() is new.
  Task<bool> TryPoint() {
    auto trying = ReadAndCut();
    auto tried = co_await Settled(trying);
    if (!tried.ok()) why_no_point_ = Words(tried.error());
    co_return tried.value();
  }
  Task<void> Cut();
  void OnNextCut(kj::Own<kj::PromiseFulfiller<void>> begins) { next_cut_ = kj::mv(begins); }

  ClusterFeed& feed() { return feed_; }
  const Point& point() const { return point_; }
  const std::string& why_no_point() const { return why_no_point_; }
  uint64_t changed_bytes() const { return changed_bytes_; }  // Of all runs so far.

  static Entries EntriesOf(const StoredBackup& backup, ShardId shard) {
    Entries entries;
    for (const auto next = backup.open(shard); const auto page = next();) {
      for (const ActorUpdate& image : *page)
        entries[ActorId(image.actor)] = {std::string(image.state), std::string(image.books)};
    }
    return entries;
  }

 private:
  using Layer = std::vector<Updates>;
  struct Pending {
    bool is_scanned = false;
    std::vector<Layer> layers;  // The scan, if there is one, and then the runs.
  };
  using Batches = std::map<ShardId, std::pair<uint64_t, Version>>;  // Each with its lineage.

  void BeginScan(ShardId shard) override { pending_[shard] = {true, {Layer()}}; }
  void BeginRun(ShardId shard) override { pending_[shard].layers.emplace_back(); }
  void TakeScanned(ShardId shard, const Updates& page) override {
    pending_.at(shard).layers.front().push_back(page.Owned());
  }
  void TakeChanges(ShardId shard, const Updates& page) override {
    changed_bytes_ += page.bytes().size();
    pending_.at(shard).layers.back().push_back(page.Owned());
  }

  Task<bool> ReadAndCut() {
    auto reading = feed_.Read();
    co_await reading;
    why_no_point_ = feed_.WhyNoCut();
    if (!why_no_point_.empty()) co_return false;
    auto cutting = Cut();
    co_await cutting;
    co_return true;
  }
  template <typename Look>
  void ForEachReplica(Look look) {
    for (const std::string& node : cluster_.names()) {
      if (!cluster_.has(node)) continue;
      cluster_.node(node).ForEachReplica([&](const ShardReplica& one) { look(node, one); });
    }
  }
  void Wrong(ShardId shard, const ActorId& entry, const char* what) {
    report_(absl::StrCat("shard ", shard, ", ", entry.ToString(), ": ", what));
  }
  ChannelLog::Segments SegmentsOf(ShardId shard) const {
    ChannelLog::Segments segments;
    for (const auto& [id, entry] : *point_.shards.at(shard)) {
      if (ChannelLog::IsSegment(id)) segments[id] = entry.books;
    }
    return segments;
  }
  void Lay(ShardId shard, const Layer& layer, Entries& entries);
  void Compare(const std::string& node, const ShardReplica& replica);
  void CheckCauses(const ShardReplica& primary, const std::map<ShardId, ChannelLog>& logs);
  void Check(const Batches& safe_before);

  sim::Cluster& cluster_;
  const Report report_;
  Point point_;
  std::map<ShardId, Pending> pending_;
  std::string why_no_point_;
  uint64_t changed_bytes_ = 0;
  kj::Own<kj::PromiseFulfiller<void>> next_cut_;
  ClusterFeed feed_;
};

inline StoredBackup FedArchive::Point::backup() const {
  BackupInfo info{.id = {1, static_cast<uint64_t>(absl::ToUnixMillis(head.at))},
                  .cluster = head.cluster,
                  .made_at = head.at,
                  .types = head.types,
                  .format_level = head.format_level,
                  .restoration = head.restoration};
  for (const auto& [shard, position] : head.shards) info.lineages[shard] = position.lineage;
  return {std::move(info), [all = shards](ShardId shard) -> StoredBackup::Pages {
            return [entries = all.at(shard), at = all.at(shard)->begin()]() mutable {
              std::string page;
              for (; at != entries->end() && page.size() < kChunkBytes; ++at) {
                const auto& [id, entry] = *at;
                ActorUpdate{.actor = id, .state = entry.state, .books = entry.books}.AppendTo(page);
              }
              return page.empty() ? std::nullopt : std::optional(Updates(std::move(page)));
            };
          }};
}

inline Task<void> FedArchive::Cut() {
  if (next_cut_.get() != nullptr) std::exchange(next_cut_, {})->fulfill();
  Batches safe_before;
  ForEachReplica([&](const std::string&, const ShardReplica& replica) {
    auto& safe = safe_before[replica.shard()];
    if (replica.serving()) safe = std::max(safe, {replica.state().lineage, replica.complete()});
  });
  auto cutting = feed_.Cut();
  CutHead head = co_await cutting;
  if (head.at <= point_.head.at) report_("the time of the points does not rise");
  point_.head = std::move(head);
  for (const auto& [shard, pending] : std::exchange(pending_, {})) {
    Entries entries = pending.is_scanned ? Entries() : *point_.shards.at(shard);
    for (const Layer& layer : pending.layers) Lay(shard, layer, entries);
    point_.shards[shard] = std::make_shared<const Entries>(std::move(entries));
  }
  std::erase_if(point_.shards,
                [this](auto& one) { return !point_.head.shards.contains(one.first); });
  Check(safe_before);
}

inline void FedArchive::Lay(ShardId shard, const Layer& layer, Entries& entries) {
  std::optional<ActorId> last;
  for (const Updates& page : layer) {
    for (const ActorUpdate& update : page) {
      const ActorId id(update.actor);
      if (std::exchange(last, id) >= id) Wrong(shard, id, "it is out of order");
      if (update.kind == ActorUpdate::Kind::kTombstone) {
        entries.erase(id);
        continue;
      }
      Entry& entry = entries[id];
      if (OffsetOfPiece(update) == 0) entry.books.clear();
      if (OffsetOfPiece(update) != entry.books.size()) Wrong(shard, id, "its piece does not fit");
      entry.state = update.state;
      entry.books += update.books;
    }
  }
}

inline void FedArchive::Check(const Batches& safe_before) {
  std::map<ShardId, ChannelLog> logs;
  for (const auto& [shard, position] : point_.head.shards) {
    const auto safe = safe_before.find(shard);
    if (safe != safe_before.end() && safe->second > std::pair(position.lineage, position.batch))
      report_(absl::StrCat("shard ", shard, " lacks a batch that was safe before the cut began"));
    if (logs.try_emplace(shard, shard, 0).first->second.Load(SegmentsOf(shard)).malformed)
      report_(absl::StrCat("the log of shard ", shard, " is malformed"));
  }
  ForEachReplica([&](const std::string& node, const ShardReplica& replica) {
    const auto at = point_.head.shards.find(replica.shard());
    const ReplicaState& state = replica.state();
    if (at == point_.head.shards.end() || state.lineage != at->second.lineage ||
        !state.is_at_position || state.damaged() || state.position < at->second.batch)
      return;
    if (replica.serving() || state.position == at->second.batch) Compare(node, replica);
    if (replica.serving() && state.position > at->second.batch) CheckCauses(replica, logs);
  });
}

// The replica has applied the point's batch. Only the entries that it has changed since may differ.
inline void FedArchive::Compare(const std::string& node, const ShardReplica& replica) {
  const ShardId shard = replica.shard();
  const Version batch = point_.head.shards.at(shard).batch;
  const Entries& entries = *point_.shards.at(shard);
  const std::optional<ActorStore> whole = sim::ReadWhole(cluster_, node, replica, {});
  if (!whole) return;
  whole->Scan({}, [&](const ActorId& id, const StoredActor& stored) {
    if (stored.tombstone() || stored.version > batch || !IsWorthCopying(id)) return true;
    const auto found = entries.find(id);
    if (found == entries.end()) {
      Wrong(shard, id, "the point lacks it");
    } else if (found->second.state != *stored.state ||
               found->second.books != std::string_view(stored.books)) {
      Wrong(shard, id, "the point has another value");
    }
    return true;
  });
  // Tombstones go soon, so only the notes know what was erased after the point.
  std::vector<ActorId> later;
  if (replica.position() > batch) {
    const ChangeNotes* const notes = replica.store().notes();
    if (notes == nullptr || !notes->Reaches(batch)) return;
    notes->ForEachAfter(batch, [&later](const ChangeNotes::Note& note) {
      later.push_back(note.entry);
      return true;
    });
  }
  for (const auto& [id, entry] : entries) {
    if (!whole->Has(id) && std::ranges::count(later, id) == 0)
      Wrong(shard, id, "the point has it, but it was erased");
  }
}

// No shard of the point may have taken a letter that `primary` has logged only after the point.
inline void FedArchive::CheckCauses(const ShardReplica& primary,
                                    const std::map<ShardId, ChannelLog>& logs) {
  constexpr uint64_t kRemoval = 2;  // ChannelLog::EntryKind::kRemoved.
  const ShardId shard = primary.shard();
  // Loads a log with the letters that were removed, and returns those to other shards.
  const auto sent_in = [shard](const ChannelLog::Segments& whole) {
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): the loop changes it.
    ChannelLog::Segments segments = whole;
    std::deque<std::string> kept;
    for (auto& [row, bytes] : segments) {
      std::string& out = kept.emplace_back();
      for (VarintReader in(bytes); !in.rest().empty();) {
        const std::string_view entry = in.rest();
        const uint64_t kind = in.Number();
        in.Number();  // The key.
        in.Bytes(in.Number());
        if (kind != kRemoval) out += entry.substr(0, entry.size() - in.rest().size());
      }
      bytes = out;
    }
    ChannelLog log(shard, 0);
    std::map<LetterNumber, Letter::Postmark> sent;
    for (const HeldLetter* letter : log.Load(segments).letters) {
      const Letter::Postmark& mark = letter->postmark();
      if (letter->travels() && mark.sender == log.sender() && mark.to != shard)
        sent[mark.number] = mark;
    }
    return sent;
  };
  const auto before = sent_in(SegmentsOf(shard));
  for (const auto& [number, mark] : sent_in(ChannelLog::Find(primary.store()))) {
    const auto receiver = logs.find(mark.to);
    if (before.contains(number) || receiver == logs.end() ||
        receiver->second.TakenFrom(mark.sender) < number)
      continue;
    report_(absl::StrCat("shard ", mark.to, " has taken a letter that shard ", shard,
                         " has sent only after the cut"));
  }
}

}  // namespace troupe
