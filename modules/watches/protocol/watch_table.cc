#include "troupe/watches/protocol/watch_table.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/watches/watches.capnp.h"

namespace troupe {
namespace {

template <typename List, typename Matches>
auto FindIf(List& list, Matches matches) {
  return std::find_if(list.begin(), list.end(), matches);
}

template <typename Builder>
void WriteWatch(const ActorId& actor, Id128 id, Builder out) {
  out.setType(actor.type);
  out.setKey(DataOf(actor.key));
  out.setIdHi(id.hi);
  out.setIdLo(id.lo);
}

absl::Status CheckBytes(const WatchLists& lists, size_t more) {
  const size_t bytes = lists.bytes() + more;
  if (bytes <= kWatchesBytesMax) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the keys that this actor stores for watches would take ", bytes,
                   " bytes; at most ", kWatchesBytesMax, " are allowed: use shorter keys"));
}

}  // namespace

const char* Name(Notice::Why why) {
  switch (why) {
    case Notice::Why::kErased:
      return "erased";
    case Notice::Why::kStopped:
      return "stopped";
    case Notice::Why::kSuspended:
      return "suspended";
    case Notice::Why::kStateLost:
      return "state lost";
    case Notice::Why::kNodeGone:
      return "node gone";
    case Notice::Why::kRefused:
      return "refused";
  }
  return "unknown";
}

bool WatchLists::HasDue() const {
  return std::ranges::any_of(watched, [](const auto& watch) { return watch.ended.has_value(); });
}

size_t WatchLists::bytes() const {
  size_t out = 0;
  for (const auto& watch : watched) out += watch.bytes();
  for (const auto& watcher : watchers) out += watcher.bytes();
  return out;
}

void WatchTable::Take(WatchLists lists) {
  lists_ = lists.empty() ? nullptr : std::make_shared<const WatchLists>(std::move(lists));
}

std::string WatchTable::Encode() const {
  if (empty()) return "";
  MessageOut<wire::Watches> out;
  WriteId(lists_->cluster, out->initCluster());
  auto watched = out->initWatched(static_cast<unsigned>(lists_->watched.size()));
  for (unsigned i = 0; i < watched.size(); ++i) {
    const Watched& watch = lists_->watched[i];
    WriteWatch(watch.target, watch.id, watched[i]);
    watched[i].setShard(watch.shard);
    watched[i].setSince(watch.since);
    if (watch.ended) watched[i].setEnded(static_cast<uint8_t>(1 + static_cast<int>(*watch.ended)));
    if (!watch.text.empty()) watched[i].setText(DataOf(watch.text));
  }
  auto watchers = out->initWatchers(static_cast<unsigned>(lists_->watchers.size()));
  for (unsigned i = 0; i < watchers.size(); ++i) {
    WriteWatch(lists_->watchers[i].actor, lists_->watchers[i].id, watchers[i]);
  }
  return out.ToBytes();
}

WatchTable WatchTable::Decode(const std::string& row) {
  const MessageIn<wire::Watches> in(row);
  KJ_REQUIRE(in->getWatched().size() <= kWatchedMax && in->getWatchers().size() <= kWatchersMax,
             "too many watches");
  WatchLists out;
  out.cluster = ReadId(in->getCluster());
  for (auto watch : in->getWatched()) {
    const unsigned ended = watch.getEnded();
    KJ_REQUIRE(ended <= 1 + static_cast<unsigned>(Notice::Why::kRefused) &&
                   watch.getText().size() <= kNoticeTextMax,
               "a notice of an unknown kind");
    out.watched.push_back(
        {{watch.getType(), TextOf(watch.getKey())},
         {watch.getIdHi(), watch.getIdLo()},
         watch.getShard(),
         watch.getSince(),
         ended == 0 ? std::nullopt : std::optional(static_cast<Notice::Why>(ended - 1)),
         TextOf(watch.getText())});
  }
  for (auto watcher : in->getWatchers()) {
    out.watchers.push_back(
        {{watcher.getType(), TextOf(watcher.getKey())}, {watcher.getIdHi(), watcher.getIdLo()}});
  }
  KJ_REQUIRE(std::ranges::is_sorted(out.watched, {}, &Watched::target) &&
                 std::ranges::is_sorted(out.watchers, {}, &Watcher::actor),
             "watches out of their order");
  return WatchTable(std::make_shared<const WatchLists>(std::move(out)));
}

void WatchTable::MoveTo(const ClusterState& map) {
  if (lists_ == nullptr || lists_->cluster == map.cluster) return;
  WatchLists lists = Copy();
  if (!std::exchange(lists.cluster, map.cluster).IsZero()) {
    for (Watched& watch : lists.watched) {
      if (watch.since == 0) continue;
      watch.shard = watch.is_node() ? 0 : ShardOf(watch.target, map);
      watch.since = watch.is_node() ? 0 : map.shards[watch.shard].lineage;
    }
  }
  Take(std::move(lists));
}

absl::Status WatchTable::Watch(Watched watch) {
  WatchLists lists = Copy();
  auto at = std::ranges::lower_bound(lists.watched, watch.target, {}, &Watched::target);
  if (at != lists.watched.end() && at->target == watch.target) {
    *at = std::move(watch);
    Take(std::move(lists));
    return absl::OkStatus();
  }
  if (lists.watched.size() >= kWatchedMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("an actor watches at most ", kWatchedMax, " others: unwatch one first"));
  }
  if (auto room = CheckBytes(lists, watch.bytes()); !room.ok()) return room;
  lists.watched.insert(at, std::move(watch));
  Take(std::move(lists));
  return absl::OkStatus();
}

std::optional<Watched> WatchTable::Unwatch(const ActorId& target) {
  if (Find(target) == nullptr) return std::nullopt;
  WatchLists lists = Copy();
  auto at = FindIf(lists.watched, [&](const auto& watch) { return watch.target == target; });
  std::optional<Watched> out = std::move(*at);
  lists.watched.erase(at);
  Take(std::move(lists));
  return out;
}

const Watched* WatchTable::Find(const ActorId& target) const {
  if (lists_ == nullptr) return nullptr;
  auto at = std::ranges::lower_bound(lists_->watched, target, {}, &Watched::target);
  return at == lists_->watched.end() || at->target != target ? nullptr : &*at;
}

const Watched* WatchTable::FindDue() const {
  if (lists_ == nullptr) return nullptr;
  auto at = FindIf(lists_->watched, [](const auto& watch) { return watch.ended.has_value(); });
  return at == lists_->watched.end() ? nullptr : &*at;
}

bool WatchTable::End(Id128 id, Notice::Why why, std::string_view text) {
  WatchLists lists = Copy();
  auto at = FindIf(lists.watched, [&](const auto& watch) { return watch.id == id; });
  if (at == lists.watched.end() || at->ended) return false;
  at->ended = why;
  // The watcher must get the notice in any case. If there is no room for the text, the notice comes
  // without it.
  const std::string words = NoticeText(text);
  if (CheckBytes(lists, words.size()).ok()) at->text = words;
  Take(std::move(lists));
  return true;
}

void WatchTable::Remove(Id128 id) {
  WatchLists lists = Copy();
  std::erase_if(lists.watched, [&](const auto& watch) { return watch.id == id; });
  Take(std::move(lists));
}

bool WatchTable::EndByMap(const ClusterState& map) {
  if (lists_ == nullptr) return false;
  std::vector<Id128> ended;
  for (const auto& watch : lists_->watched) {
    if (!watch.ended && EndShown(watch, map)) ended.push_back(watch.id);
  }
  for (const auto& id : ended) {
    const auto& watch = *FindIf(lists_->watched, [&](const auto& w) { return w.id == id; });
    const auto why = *EndShown(watch, map);
    if (why == Notice::Why::kStateLost) {
      End(id, why, absl::StrCat("all replicas of shard ", PlaceOf(watch, map).first, " were lost"));
    } else if (watch.since == 0) {
      End(id, why, absl::StrCat("node ", watch.target.key, " is not in the cluster"));
    } else {
      const auto* node = map.FindNode(watch.target.key);
      const bool again = node != nullptr && node->boot != watch.since;
      End(id, why,
          absl::StrCat("node ", watch.target.key, " (boot ", watch.since, ") ",
                       again             ? "was restarted"
                       : node == nullptr ? "has left"
                                         : absl::StrCat("is ", Name(node->state))));
    }
  }
  return !ended.empty();
}

absl::Status WatchTable::AddWatcher(const Watcher& watcher) {
  WatchLists lists = Copy();
  auto at = std::ranges::lower_bound(lists.watchers, watcher.actor, {}, &Watcher::actor);
  if (at != lists.watchers.end() && at->actor == watcher.actor) {
    *at = watcher;
    Take(std::move(lists));
    return absl::OkStatus();
  }
  if (lists.watchers.size() >= kWatchersMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("an actor is watched by at most ", kWatchersMax, " others"));
  }
  if (auto room = CheckBytes(lists, watcher.bytes()); !room.ok()) return room;
  lists.watchers.insert(at, watcher);
  Take(std::move(lists));
  return absl::OkStatus();
}

void WatchTable::RemoveWatcher(const Watcher& watcher) {
  WatchLists lists = Copy();
  std::erase(lists.watchers, watcher);
  Take(std::move(lists));
}

std::vector<Watcher> WatchTable::TakeWatchers() {
  WatchLists lists = Copy();
  auto out = std::exchange(lists.watchers, {});
  Take(std::move(lists));
  return out;
}

std::vector<Watched> WatchTable::TakeWatched() {
  WatchLists lists = Copy();
  auto out = std::exchange(lists.watched, {});
  Take(std::move(lists));
  return out;
}

std::pair<ShardId, uint64_t> PlaceOf(const Watched& watch, const ClusterState& map) {
  const HostedType* const type = map.FindType(watch.target.type);
  if (watch.since == 0 || type == nullptr) return {watch.shard, watch.since};
  const ShardId shard = ShardOf(watch.target, map);
  return {shard, shard == watch.shard ? watch.since : ShardEntry().lineage};
}

std::optional<Notice::Why> EndShown(const Watched& watch, const ClusterState& map) {
  if (watch.is_node()) {
    return map.IsAlive(watch.since) ? std::nullopt : std::optional(Notice::Why::kNodeGone);
  }
  const auto [shard, since] = PlaceOf(watch, map);
  if (since == 0 || shard >= map.shards.size()) return std::nullopt;
  const auto& entry = map.shards[shard];
  const bool lost =
      entry.lineage > since || (entry.lineage == since && entry.state == ShardState::kLost);
  return lost ? std::optional(Notice::Why::kStateLost) : std::nullopt;
}

std::string NoticeText(std::string_view text) {
  if (text.size() <= kNoticeTextMax) return std::string(text);
  static constexpr std::string_view kCut = "…";
  size_t end = kNoticeTextMax - kCut.size();
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xC0) == 0x80) --end;
  return absl::StrCat(std::string(text.substr(0, end)), std::string(kCut));
}

}  // namespace troupe
