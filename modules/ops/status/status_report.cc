#include "troupe/ops/status/status_report.h"

#include <algorithm>
#include <set>

#include "troupe/actors/call.capnp.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr const char* kNotAsked = "not asked";
constexpr size_t kBugsShown = 5;
// Within this time, a supervisor has started a crashed node again, and gossip has spread the news.
constexpr absl::Duration kRestartTakes = absl::Seconds(30);
// A method is failing on a node if at least so many, and such a share, of its recent calls have
// failed there. Each node is judged by itself, so that many good ones do not hide a bad one.
constexpr uint64_t kFailuresMin = 3;
constexpr uint64_t kFailingPercent = 10;

int Badness(const std::string& seen) {
  if (seen == "down" || seen == "starting") return 3;
  if (seen == "suspect") return 2;
  return seen == "alive" ? 1 : 0;
}

std::string WorstSeen(const std::string& node, const std::vector<NodeAnswer>& answers) {
  std::string worst = "unknown";
  for (const auto& answer : answers) {
    auto it = answer.members.find(node);
    if (it != answer.members.end() && Badness(it->second) > Badness(worst)) worst = it->second;
  }
  return worst;
}

std::string MostSay(const std::vector<NodeAnswer>& answers) {
  std::map<std::string, size_t> votes;
  for (const auto& answer : answers) {
    if (!answer.coordinator.empty()) ++votes[answer.coordinator];
  }
  auto most = std::max_element(votes.begin(), votes.end(),
                               [](auto& a, auto& b) { return a.second < b.second; });
  return most == votes.end() ? "" : most->first;
}

std::vector<std::string> NamesOf(const std::vector<uint64_t>& types, const ClusterState& map) {
  std::vector<std::string> names;
  for (uint64_t id : types) {
    if (const HostedType* type = map.FindType(id)) names.push_back(type->name);
  }
  std::sort(names.begin(), names.end());
  return names;
}

NodeRow MakeRow(const NodeEntry& node, const ClusterState& map,
                const std::vector<NodeAnswer>& answers) {
  NodeRow row;
  row.name = node.name;
  row.boot = node.boot;
  row.state = Name(node.state);
  row.seen = WorstSeen(node.name, answers);
  row.address = node.addresses.empty() ? "" : node.addresses.front();
  row.zone = node.zone;
  row.build = node.build;
  row.troupe_version = Printable(node.troupe_version);
  row.known_level = node.known_level;
  row.stopped = node.will_return;
  for (const auto& shard : map.shards) {
    row.primaries += shard.primary == node.boot;
    row.replicas += Contains(shard.isr, node.boot);
    row.reserved += Contains(shard.reserved, node.boot);
    row.learners += Contains(shard.learners, node.boot) && !Contains(shard.forked, node.boot);
  }
  row.types = NamesOf(node.types, map);
  for (const Bug& bug : map.bugs) {
    if (bug.boot != node.boot || (bug.forgiven && !bug.is_crash())) continue;
    row.bug = Describe(bug, map);
    row.blocked = !bug.is_crash();
  }
  row.answer.trouble = kNotAsked;
  for (const auto& answer : answers) {
    if (answer.node == node.name) row.answer = answer;
  }
  row.disk_is_low = node.disk_is_low || row.answer.disk_is_low;
  return row;
}

void CountShards(const ClusterState& map, StatusReport& report) {
  for (const auto& node : map.nodes) {
    const auto is_forked = [&](const auto& shard) { return Contains(shard.forked, node.boot); };
    if (std::ranges::any_of(map.shards, is_forked)) report.forked_nodes.push_back(node.name);
    report.nodes_up += node.state == NodeState::kUp;
    report.hosting_nodes_up += node.state == NodeState::kUp && node.hosts();
  }
  const std::vector<size_t> wanted = ReplicasWanted(map, ReplicaNodes(map));
  report.replicas_possible = map.config.replicas;
  for (const size_t replicas : wanted) {
    report.replicas_possible = std::min<uint64_t>(report.replicas_possible, replicas);
  }
  report.shards = map.shards.size();
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const auto& shard = map.shards[id];
    if (shard.state == ShardState::kNoPrimary) report.waiting_shards.push_back(id);
    if (shard.state == ShardState::kLost) report.lost_shards.push_back(id);
    report.no_primary += shard.state == ShardState::kNoPrimary;
    report.lost += shard.state == ShardState::kLost;
    ++report.isr_sizes[shard.isr.size()];
    if (!shard.forked.empty()) {  // No replica is being made for it.
      report.forked_shards.push_back(id);
      continue;
    }
    report.under_replicated += shard.isr.size() < wanted[map.RoleOf(id)];
    report.awaiting += shard.isr.size() < wanted[map.RoleOf(id)] && shard.learners.empty() &&
                       !shard.reserved.empty();
    if (shard.primary != 0 && shard.isr.size() < map.min_isr(id))
      ++(wanted[map.RoleOf(id)] < map.min_isr(id) ? report.unwritable : report.catching_up);
  }
}

// Follows ShardSpace::WhyDisksAreLow().
void CountShardsOutOfDisk(const ClusterState& map, StatusReport& report) {
  ReplicaSet low;
  for (const NodeRow& row : report.nodes) {
    if (row.disk_is_low) Insert(low, row.boot);
  }
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ReplicaSet& isr = map.shards[id].isr;
    const size_t with_room =
        std::ranges::count_if(isr, [&low](ReplicaId one) { return !Contains(low, one); });
    report.out_of_disk +=
        map.IsDurable(id) && with_room < isr.size() && with_room < map.min_isr(id);
  }
}

// A write needs all in-sync replicas. So without new maps, a shard serves writes only as long as
// its primary reaches all of them, which is possible in a cluster of five or more.
void CountFrozenShards(const ClusterState& map, const ReplicaSet& gone, StatusReport& report) {
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ShardEntry& shard = map.shards[id];
    const auto primary = std::ranges::find(report.nodes, shard.primary, &NodeRow::boot);
    const auto is_missing = [&](ReplicaId replica) {
      const NodeEntry* node = map.FindBoot(replica);
      if (node == nullptr || Contains(gone, replica)) return true;
      const auto seen = primary->answer.members.find(node->name);
      return seen != primary->answer.members.end() && seen->second != "alive";
    };
    report.frozen += primary == report.nodes.end() || shard.isr.size() < map.min_isr(id) ||
                     std::ranges::any_of(shard.isr, is_missing);
  }
}

void FindGone(const ClusterState& map, StatusReport& report) {
  size_t voters_gone = 0;
  ReplicaSet boots;  // Boot numbers of the nodes that are gone for other nodes, too.
  for (const auto& row : report.nodes) {
    const bool counts = row.state == "up" || row.state == "draining";
    const bool silent = !row.answer.trouble.empty() && row.answer.trouble != kNotAsked;
    if (row.answer.is_stranded) voters_gone += std::ranges::count(report.voters, row.name);
    // A node that answers this program is alive, whatever other nodes say.
    if (row.answer.trouble.empty() || (row.seen != "down" && !silent)) continue;
    // Count this node even if the cluster has marked it down, because such a node stays a voter
    // until another node replaces it. A node that other nodes hear still votes, even if it is too
    // busy to answer here, or this program cannot reach it.
    if (row.seen != "alive") voters_gone += std::ranges::count(report.voters, row.name);
    if (!counts) continue;
    report.gone.push_back(row.name);
    if (row.seen != "alive") Insert(boots, row.boot);  // Else others may well get answers from it.
  }
  if (report.blind()) return;  // Only a node can tell that another one is dead.
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ShardEntry& shard = map.shards[id];
    const size_t there = std::count_if(shard.isr.begin(), shard.isr.end(), [&](ReplicaId replica) {
      return !Contains(boots, replica);
    });
    const bool few = there < std::min<size_t>(map.min_isr(id), shard.isr.size());
    if (Contains(boots, shard.primary) || few) report.unled.push_back(id);
  }
  report.stands_still =
      voters_gone > 0 && 2 * (report.voters.size() - voters_gone) <= report.voters.size();
  if (report.stands_still) CountFrozenShards(map, boots, report);
}

void ListCrashes(const ClusterState& map, StatusReport& report) {
  std::vector<absl::Time> clocks;
  for (const NodeRow& node : report.nodes) {
    if (node.answer.trouble.empty()) clocks.push_back(node.answer.clock);
  }
  if (clocks.empty()) return;
  std::ranges::sort(clocks);
  const absl::Time now = clocks[clocks.size() / 2];  // One wrong clock must not hide the crashes.
  for (const Bug& bug : map.bugs) {
    if (!bug.IsRecentCrash(now)) continue;
    report.crashes.push_back({bug.node, bug.crashed_at(),
                              std::max(now - bug.crashed_at(), absl::ZeroDuration()),
                              Printable(Describe(bug, map)), bug.boot, bug.build});
  }
}

void ListFailingMethods(StatusReport& report) {
  for (const NodeRow& node : report.nodes) {
    for (const auto& [method, calls] : node.answer.methods) {
      const CallCounts& recent = calls.recent;
      report.recent_calls += recent;
      if (recent.failed < kFailuresMin || 100 * recent.failed < kFailingPercent * recent.calls)
        continue;
      const std::string name = NameOfMethod(method, report.types);
      auto row = std::ranges::find(report.failing, name, &FailingMethod::name);
      if (row == report.failing.end())
        row = report.failing.insert(row, {name, {}, {}, calls.last_failure});
      if (row->nodes.empty() || row->nodes.back() != node.name) row->nodes.push_back(node.name);
      row->recent += recent;
    }
  }
  std::ranges::stable_sort(report.failing, std::ranges::greater(),
                           [](const FailingMethod& method) { return method.recent.failed; });
}

// All views of the status get their texts from here. Callers have chosen parts of many.
std::string ShownText(capnp::Text::Reader text) { return Printable({text.begin(), text.size()}); }

// A node that has just died is only missed at the time limit, and the other nodes have answered
// before they could notice. So these are asked again.
kj::Promise<kj::Array<NodeAnswer>> RenewIfAnyIsSilent(Client& client, const ClusterState& map,
                                                      kj::Array<NodeAnswer> all,
                                                      absl::Duration limit) {
  const auto is_silent = [&map](const NodeAnswer& answer) {
    return !answer.trouble.empty() && map.FindNode(answer.node)->alive();
  };
  if (std::ranges::none_of(all, is_silent)) return kj::mv(all);
  kj::Vector<kj::Promise<NodeAnswer>> questions;
  for (NodeAnswer& answer : all) {
    questions.add(answer.trouble.empty() ? AskForStatus(client, answer.node, limit)
                                         : kj::Promise<NodeAnswer>(std::move(answer)));
  }
  return kj::joinPromises(questions.releaseAsArray());
}

}  // namespace

NodeAnswer ReadAnswer(const Payload& payload) {
  capnp::FlatArrayMessageReader reader(payload.words());
  auto frame = reader.getRoot<wire::StatusFrame>();
  NodeAnswer answer;
  answer.node = ShownText(frame.getNode());
  answer.boot = frame.getBoot();
  answer.notice = ShownText(frame.getNotice());
  answer.coordinator = ShownText(frame.getCoordinator());
  answer.map_version = frame.getMapVersion();
  answer.actors = frame.getActors();
  answer.stored_actors = frame.getStoredActors();
  answer.serving = frame.getServing();
  answer.calls = frame.getCalls();
  answer.suspended = frame.getSuspended();
  for (auto actor : frame.getSuspendedActors()) answer.suspended_actors.push_back(ShownText(actor));
  for (auto member : frame.getMembers()) {
    answer.members[ShownText(member.getName())] = ShownText(member.getState());
    if (member.getTrouble().size() > 0)
      answer.troubles[ShownText(member.getName())] = ShownText(member.getTrouble());
  }
  for (auto shard : frame.getStalled()) {
    answer.stalled.push_back({shard.getShard(), absl::Milliseconds(shard.getMilliseconds())});
  }
  const auto checkup = frame.getCheckup();
  answer.version = ShownText(checkup.getVersion());
  answer.clock = absl::FromUnixMillis(checkup.getWallClock());
  answer.checks_rights = checkup.getChecksRights();
  answer.trust = checkup.getTrust();
  answer.steady_for = absl::Milliseconds(checkup.getSteadyMs());
  answer.workers = checkup.getWorkers();
  answer.figures.open_files = checkup.getOpenFiles();
  answer.figures.files_max = checkup.getFilesMax();
  answer.figures.resident_bytes = checkup.getMemory();
  answer.figures.memory_max = checkup.getMemoryMax();
  answer.figures.disk_free = checkup.getDiskFree();
  answer.figures.disk_size = checkup.getDiskSize();
  answer.figures.disk_room =
      checkup.getDiskFree() - std::min(checkup.getDiskFree(), checkup.getDiskReserve());
  answer.figures.recent_kills = checkup.getRecentKills();
  answer.disk_is_low = checkup.getDiskIsLow();
  answer.memory_is_full = checkup.getMemoryIsFull();
  answer.is_stranded = checkup.getIsStranded();
  answer.losses = checkup.getLosses();
  if (checkup.getCertificatesEnd() != 0) {
    answer.figures.certificates_end = absl::FromUnixSeconds(checkup.getCertificatesEnd());
  }
  for (auto event : frame.getEvents()) {
    answer.events.push_back({absl::Milliseconds(event.getAgo()), ShownText(event.getSubject()),
                             ShownText(event.getText()), event.getIsTrouble()});
  }
  answer.blocked = absl::Milliseconds(frame.getBlockedMs());
  const auto read_tally = [](wire::StatusFrame::Tally::Reader in) {
    Tally out{in.getCount()};
    for (const auto example : in.getExamples()) out.examples.push_back(ShownText(example));
    return out;
  };
  answer.paused_runs = read_tally(frame.getPausedRuns());
  answer.dead_letters = read_tally(frame.getDeadLetters());
  for (auto entry : frame.getTop())
    answer.top.push_back(
        {TopEntry::Kind{entry.getKind()}, ShownText(entry.getName()), entry.getValue()});
  for (auto turn : frame.getLongTurns()) {
    answer.long_turns.push_back(
        {ShownText(turn.getText()), absl::Milliseconds(turn.getMilliseconds())});
  }
  for (auto figures : frame.getCallFigures()) {
    MethodCalls& method = answer.methods[{figures.getType(), ShownText(figures.getMethod())}];
    method.recent = {figures.getRecentCalls(), figures.getRecentFailed(),
                     figures.getRecentRefused()};
    method.last_failure = ShownText(figures.getLastFailure());
    CallTotals& calls = method.totals;
    const auto took = figures.getTook();
    for (size_t i = 0; i < std::min<size_t>(took.size(), calls.took.size()); ++i) {
      calls.took[i] = took[static_cast<unsigned>(i)];
    }
    calls.failed = figures.getFailed();
    calls.refused = figures.getRefused();
    calls.unanswered = figures.getUnanswered();
    answer.call_figures[figures.getType()].Add(calls);
  }
  for (auto one : frame.getLastingWork())
    answer.workflows[ShownText(one.getMethod())] = {one.getEnded(), one.getFailed(),
                                                    one.getGotStuck()};
  answer.new_dead_letters = frame.getNewDeadLetters();
  answer.worsening = ShownText(frame.getWorsening());
  return answer;
}

kj::Promise<NodeAnswer> AskForStatus(Client& client, const std::string& node,
                                     absl::Duration limit) {
  return ClientAccess(client)
      .Status(node, limit)
      .then([node](Payload&& payload) {
        auto answer = ReadAnswer(payload);
        answer.node = node;
        return answer;
      })
      .catch_([node](kj::Exception&& e) {
        NodeAnswer answer;
        answer.node = node;
        answer.trouble = Printable(Words(e));
        return answer;
      });
}

kj::Promise<StatusReport> AskForStatus(Client& client, absl::Duration limit) {
  const SharedMap map = ClientAccess(client).map();
  kj::Vector<kj::Promise<NodeAnswer>> questions;
  for (const auto& node : map->nodes) {
    if (node.state != NodeState::kLeft) questions.add(AskForStatus(client, node.name, limit));
  }
  return kj::joinPromises(questions.releaseAsArray())
      .then([&client, map, limit](kj::Array<NodeAnswer>&& all) {
        return RenewIfAnyIsSilent(client, *map, kj::mv(all), limit);
      })
      .then([&client, map](kj::Array<NodeAnswer>&& all) {
        // While a node did not answer, others may have taken over. But new nodes were not asked.
        const SharedMap newer = ClientAccess(client).map();
        const bool same = newer && std::ranges::equal(newer->nodes, map->nodes, {},
                                                      &NodeEntry::boot, &NodeEntry::boot);
        return MakeStatusReport(same ? *newer : *map, {all.begin(), all.end()});
      });
}

bool StatusReport::IsRestarting(const NodeRow& node) const {
  if (node.answer.trouble.empty() && node.answer.boot != node.boot) return true;
  return std::ranges::any_of(crashes, [&node](const CrashRow& crash) {
    return crash.node == node.name && crash.ago < kRestartTakes;
  });
}

bool StatusReport::RunsSteadily(const NodeRow& node) const {
  return node.answer.trouble.empty() && !IsRestarting(node) &&
         node.answer.steady_for >= kGossipHeals;
}

std::string NameOfMethod(const CallsByMethod::key_type& method,
                         const std::vector<HostedType>& types) {
  if (!method.second.empty()) return method.second;
  const auto type = std::ranges::find(types, method.first, &HostedType::id);
  return type == types.end() ? "an unknown type" : type->name;
}

bool StatusReport::blind() const {
  const auto answered = [](const NodeRow& node) { return node.answer.trouble.empty(); };
  return !gone.empty() && std::ranges::none_of(nodes, answered);
}

std::vector<TopEntry> StatusReport::TopOf(TopEntry::Kind kind) const {
  std::vector<TopEntry> top;
  for (const NodeRow& node : nodes) AddToTop(node.answer.top, top);
  std::erase_if(top, [kind](const TopEntry& entry) { return entry.kind != kind; });
  return top;
}

StatusReport MakeStatusReport(const ClusterState& map, const std::vector<NodeAnswer>& answers) {
  StatusReport report;
  report.cluster = map.cluster.ToString();
  report.version = map.version;
  report.format_level = map.format_level;
  report.restoration = Restoration::Of(map);
  report.coordinator = MostSay(answers);
  for (const auto& voter : map.voters) report.voters.push_back(voter.node);
  report.config = map.config;
  for (const auto& node : map.nodes) {
    if (node.state != NodeState::kLeft) report.nodes.push_back(MakeRow(node, map, answers));
  }
  const ReplicaNodes replica_nodes(map);
  for (NodeRow& node : report.nodes) node.keeps_crashing = replica_nodes.KeepsCrashing(node.boot);
  report.types = map.types;
  report.roles = map.roles;
  std::set<std::string> hosted;
  for (const auto& node : report.nodes) hosted.insert(node.types.begin(), node.types.end());
  report.hosted.assign(hosted.begin(), hosted.end());
  for (const Bug& bug : map.bugs) {
    if (bug.is_proven() && !bug.forgiven) report.bugs.push_back(Describe(bug, map));
    if (report.bugs.size() > kBugsShown) report.bugs.erase(report.bugs.begin());
  }
  ListCrashes(map, report);
  ListFailingMethods(report);
  CountShards(map, report);
  CountShardsOutOfDisk(map, report);
  FindMoves(map, report);
  FindGone(map, report);
  for (const auto& node : report.nodes) {
    report.suspended += node.answer.suspended;
    report.paused_runs.Add(node.answer.paused_runs);
    report.dead_letters.Add(node.answer.dead_letters);
    const auto& events = node.answer.events;
    if (!events.empty() &&
        (report.events.empty() || events.front().ago > report.events.front().ago)) {
      report.events = events;
    }
    if (node.state == "down") continue;  // It may not know yet that others have its shards.
    if (node.answer.trouble.empty())
      report.starting += node.primaries - std::min(node.primaries, node.answer.serving);
    const auto& stalled = node.answer.stalled;
    report.stalled.insert(report.stalled.end(), stalled.begin(), stalled.end());
  }
  std::sort(report.stalled.begin(), report.stalled.end(),
            [](const auto& a, const auto& b) { return a.shard < b.shard; });
  std::set<ShardId> told;  // Shards that the primaries have reported as stalled.
  for (const StalledShard& shard : report.stalled) told.insert(shard.shard);
  std::erase_if(report.unled, [&](ShardId shard) { return told.contains(shard); });
  return report;
}

}  // namespace troupe
