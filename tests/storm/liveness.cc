#include "troupe/storm/liveness.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/storm/shard_keys.h"

namespace troupe::sim {
namespace {

constexpr char kMachine[] = "patient";
// Pause between two calls to the same shard.
constexpr absl::Duration kPatientPause = absl::Milliseconds(50);
constexpr absl::Duration kPatientDeadline = absl::Seconds(20);
constexpr absl::Duration kLookAtShardsEvery = absl::Milliseconds(10);
constexpr absl::Duration kStatusLimit = absl::Seconds(1);
// Two nodes count as reaching each other only if the link between them has at most this latency and
// loss.
constexpr absl::Duration kLatencyMax = absl::Milliseconds(50);
constexpr double kLossMax = 0.02;

constexpr absl::Duration kReplaced = absl::Seconds(1);
constexpr size_t kStoryMax = 25;

// Appends a line with the time and `what`, unless the last line already says `what`. Drops the
// oldest line when there are more than kStoryMax.
void Note(std::vector<std::string>& story, absl::Time now, const std::string& what) {
  if (!story.empty() && story.back().ends_with(absl::StrCat("  ", what))) return;
  if (story.size() == kStoryMax) story.erase(story.begin());
  story.push_back(absl::StrCat(
      absl::FormatDuration(absl::Trunc(now - absl::UnixEpoch(), absl::Milliseconds(1))), "  ",
      what));
}

std::pair<std::string, std::string> Pair(const std::string& a, const std::string& b) {
  return std::minmax(a, b);
}

}  // namespace

[[gnu::weak]] kj::Promise<std::string> StatusIfAllIsWell(Client&, absl::Duration) {
  return std::string();
}

Liveness::Liveness(SimTestbed& bed)
    : Workload("liveness", bed, Random(0)),
      cluster_(bed.cluster()),
      client_(bed.AddClientOn(bed.AddMachine(kMachine), kMachine)) {}

// ---- Calls

void Liveness::Start() {
  const auto map = cluster_.NewestMap();
  for (const auto& [shard, key] : KeysOfAllShards(capnp::typeId<Cell>(), *map, "patient")) {
    shards_.emplace(shard, Shard{key, cluster_.world().Now(), {}, ""});
    Call(shard);
  }
}

void Liveness::Call(ShardId shard) {
  auto request =
      client_.Get<Cell>(shards_.at(shard).key, {.deadline = kPatientDeadline}).addRequest();
  request.setBy(1);
  ++open_;
  tasks_.add(request.send().then(
      [this, shard](auto&&) {
        shards_.at(shard).exists = true;
        OnAnswer(shard);
      },
      [this, shard](kj::Exception&& e) {
        Shard& called = shards_.at(shard);
        called.last_error = Words(e);
        // A node whose memory is full refuses a new actor. Later calls make nothing grow.
        const bool full = absl::StrContains(called.last_error, "so actors cannot grow");
        full && !called.exists ? OnAnswer(shard) : Again(shard);
      }));
}

void Liveness::OnAnswer(ShardId shard) {
  EndOutage(shard, shards_.at(shard));
  shards_.at(shard).answered = cluster_.world().Now();
  Again(shard);
}

void Liveness::Again(ShardId shard) {
  --open_;
  if (stopped_) return;
  tasks_.add(ClientAccess(client_).timer().afterDelay(ToKj(kPatientPause)).then([this, shard] {
    if (!stopped_) Call(shard);
  }));
}

// ---- Which nodes reach each other

// Returns all faults that the node has now.
Liveness::Names Liveness::FaultsOf(const std::string& node) {
  if (!cluster_.has(node)) return {"down"};
  Names faults;
  if (cluster_.paused(node)) faults.insert("paused");
  if (cluster_.node(node).blocked()) faults.insert("blocked");
  if (cluster_.leaving(node)) faults.insert("leaving");
  if (!cluster_.world().disk(node).sound()) faults.insert("bad disk");
  return faults;
}

// Returns true if messages from one node surely reach the other now. Returns false for a while
// after a partition has ended, because a connection may stay silent for as long as the partition
// lasted, until TCP retransmits or a new connection replaces it. Also returns false for a while
// after the link was slow, because earlier messages may still delay later ones.
bool Liveness::Reach(const std::string& from, const std::string& to) {
  const auto route = cluster_.world().Route(from, to);
  const absl::Time now = cluster_.world().Now();
  Way& way = ways_[{from, to}];
  if (!route || route->loss > kLossMax || route->packet_max != SIZE_MAX) {
    way.cut = std::min(way.cut, now);
    return way.carries = false;
  }
  if (way.cut != absl::InfiniteFuture()) way.clear = now + std::min(now - way.cut, kReplaced);
  way.cut = absl::InfiniteFuture();
  if (route->latency_max > kLatencyMax) way.clear = now + route->latency_max;
  way.clear = std::max(way.clear, cluster_.world().LastForgotten(from, to) + kReplaced);
  return way.carries = now >= way.clear;
}

// All that one look finds counts as one fault, such as the many cut links of a network partition.
void Liveness::NoteFault(const std::string& node, absl::Time now) {
  struck_[node] = now;
  if (now > last_fault_) overlap_ = now <= std::exchange(last_fault_, now) + kOverlap;
}

void Liveness::LookAtPairs(absl::Time now) {
  const auto& names = cluster_.names();
  for (const auto& name : names) {
    const Names before = std::exchange(faults_[name], FaultsOf(name));
    if (!std::ranges::includes(before, faults_[name])) NoteFault(name, now);
  }
  for (const auto& a : names) {
    for (const auto& b : names) {
      if (a > b) continue;
      auto& since = together_.try_emplace(Pair(a, b), absl::InfiniteFuture()).first->second;
      const bool went_there = ways_[{a, b}].carries, went_back = ways_[{b, a}].carries;
      const bool there = Reach(a, b);
      const bool back = Reach(b, a);
      const bool together = faults_[a].empty() && faults_[b].empty() && there && back;
      // A partition is a new fault even for a node with a bad disk, which may have served until
      // now.
      const bool cut = (went_there && !there) || (went_back && !back);
      const bool parted = since != absl::InfiniteFuture() && !together;
      if (cut || parted) {
        NoteFault(a, now);
        NoteFault(b, now);
      }
      since = together ? std::min(since, now) : absl::InfiniteFuture();
    }
  }
}

bool Liveness::TogetherSince(const std::string& a, const std::string& b, absl::Time since) const {
  const auto it = together_.find(Pair(a, b));
  return it != together_.end() && it->second <= since;
}

// Returns sets of nodes in which all nodes have reached each other since the time `since`. Each
// set has more than half of all nodes, and more than half of all voters. Builds only one set
// around each node, so it may miss some sets.
std::vector<Liveness::Names> Liveness::Majorities(const ClusterState& map, absl::Time since) const {
  std::vector<Names> found;
  for (const auto& first : cluster_.names()) {
    if (!TogetherSince(first, first, since)) continue;
    Names together = {first};
    for (const auto& next : cluster_.names()) {
      const bool all = std::all_of(together.begin(), together.end(), [&](const auto& other) {
        return TogetherSince(next, other, since);
      });
      if (all) together.insert(next);
    }
    const auto voters = std::count_if(map.voters.begin(), map.voters.end(), [&](const auto& voter) {
      return together.contains(voter.node) &&
             cluster_.node(voter.node).membership().voter() == voter;
    });
    if (together.size() * 2 <= cluster_.names().size()) continue;
    if (static_cast<size_t>(voters) * 2 <= map.voters.size()) continue;
    found.push_back(std::move(together));
  }
  return found;
}

bool Liveness::CanServe(const ShardEntry& shard, const ClusterState& map, const Names& majority) {
  if (shard.state == ShardState::kLost) return false;
  const auto there = [&](ReplicaId holder) {
    const NodeEntry* node = map.FindBoot(holder);
    return node != nullptr && majority.contains(node->name) &&
           cluster_.node(node->name).membership().boot() == holder;
  };
  const auto first = std::ranges::find_if(shard.isr, there);
  if (first == shard.isr.end()) return false;
  const auto id = static_cast<ShardId>(&shard - map.shards.data());
  if (shard.isr.size() + shard.elr.size() == 1) return true;
  if (std::ranges::count_if(shard.isr, there) + std::ranges::count_if(shard.elr, there) > 1) {
    return true;
  }
  // A replica that was read from a disk needs a second one (P3.27).
  bool unchecked = false;
  cluster_.node(map.FindBoot(*first)->name).ForEachReplica([&](const ShardReplica& replica) {
    unchecked |= replica.shard() == id && replica.unchecked();
  });
  return !unchecked;
}

// ---- Checks

void Liveness::Step() {
  const absl::Time now = cluster_.world().Now();
  if (stopped_ || now < next_look_) return;
  next_look_ = now + kLookAtShardsEvery;
  LookAtPairs(now);
  const auto map = cluster_.NewestMap();
  if (!map) return;
  Note(story_, now, DescribeNodes());
  const auto present = Majorities(*map, now);
  const auto lasting = Majorities(*map, now - kSilence);
  const absl::Duration allowed = overlap_ ? kSilenceInOverlap : kSilence;
  for (auto& [id, shard] : shards_) {
    const ShardEntry& entry = map->shards[id];
    Note(shard.story, now, DescribeShard(entry, *map));
    const auto serves = [&](const Names& majority) { return CanServe(entry, *map, majority); };
    if (std::none_of(present.begin(), present.end(), serves)) shard.hopeless = now;
    const absl::Time from = std::max(shard.answered, shard.hopeless);
    const absl::Time struck = std::max(from, LastStruck(entry, *map));
    if (now - struck <= allowed && now - from <= kSilenceInAll) continue;
    const auto majority = std::find_if(lasting.begin(), lasting.end(), serves);
    if (majority != lasting.end()) Tell(id, *majority);
  }
}

std::string Liveness::DescribeNodes() {
  std::string text;
  const auto& names = cluster_.names();
  for (const auto& name : names) {
    for (const auto& fault : faults_[name]) absl::StrAppend(&text, name, " ", fault, "; ");
    for (const auto& other : names) {
      if (name != other && !ways_[{name, other}].carries)
        absl::StrAppend(&text, name, "-/->", other, " ");
    }
  }
  return text.empty() ? "all is well" : text;
}

std::string Liveness::DescribeShard(const ShardEntry& shard, const ClusterState& map) {
  const auto names = [&](const std::vector<ReplicaId>& replicas) {
    return absl::StrJoin(replicas, ",", [&](std::string* out, ReplicaId holder) {
      const NodeEntry* node = map.FindBoot(holder);
      absl::StrAppend(out, node == nullptr ? "?" : node->name);
    });
  };
  const NodeEntry* primary = map.FindBoot(shard.primary);
  return absl::StrCat("epoch ", shard.epoch, " primary ", primary == nullptr ? "-" : primary->name,
                      " isr ", names(shard.isr), " elr ", names(shard.elr), " learners ",
                      names(shard.learners));
}

// Returns the last time at which a fault (a cut link, a stopped node or a bad disk) struck a voter,
// or a node whose replica of the shard could be primary.
absl::Time Liveness::LastStruck(const ShardEntry& shard, const ClusterState& map) const {
  absl::Time last = absl::InfinitePast();
  const auto look = [&](const std::string& node) {
    const auto at = struck_.find(node);
    if (at != struck_.end()) last = std::max(last, at->second);
  };
  for (const auto* replicas : {&shard.isr, &shard.elr}) {
    for (ReplicaId holder : *replicas) {
      if (const NodeEntry* node = map.FindBoot(holder)) look(node->name);
    }
  }
  for (const VoterId& voter : map.voters) look(voter.node);
  return last;
}

void Liveness::Tell(ShardId id, const Names& majority) {
  Shard& shard = shards_.at(id);
  if (!shard.outage.empty()) return;
  shard.outage = absl::StrCat(" though ", absl::StrJoin(majority, " "), " reach each other");
  shard.silent_since = std::max(shard.answered, shard.hopeless);
  AskForTruth(id);
}

// Reports an outage of the shard. Called when the outage is over, so that the report says how long
// it lasted.
void Liveness::EndOutage(ShardId id, Shard& shard) {
  if (shard.outage.empty()) return;
  const absl::Duration silence = cluster_.world().Now() - shard.silent_since;
  Report(absl::StrCat("shard ", id, " has answered nobody for ", absl::FormatDuration(silence),
                      std::exchange(shard.outage, ""), "; last error: ", shard.last_error, "\n    ",
                      absl::StrJoin(shard.story, "\n    "), "\n  nodes and links:\n    ",
                      absl::StrJoin(story_, "\n    "), "\n", cluster_.Describe()));
}

void Liveness::Stop() {
  if (std::exchange(stopped_, true)) return;
  for (auto& [id, shard] : shards_) EndOutage(id, shard);
}

void Liveness::AskForTruth(ShardId id) {
  if (asking_ || ClientAccess(client_).map() == nullptr) return;
  asking_ = true;
  const absl::Time answered = shards_.at(id).answered;
  tasks_.add(
      StatusIfAllIsWell(client_, kStatusLimit).then([this, id, answered](std::string&& says) {
        asking_ = false;
        const bool still = !stopped_ && shards_.at(id).answered == answered;
        if (!still || says.empty()) return;
        bed_.problem("truth", absl::StrCat("shard ", id, " has answered nobody since ",
                                           absl::FormatDuration(answered - absl::UnixEpoch()),
                                           ", and troupe status says:\n", says));
      }));
}

}  // namespace troupe::sim
