#include "troupe/membership/evidence/evidence_board.h"

#include <algorithm>
#include <set>

#include "troupe/membership/map/placement.h"

namespace troupe {
namespace {

const NodeEntry* FindLiving(const ClusterState& map, const std::string& name, Boot boot) {
  const NodeEntry* node = map.FindNode(name);
  return node != nullptr && node->boot == boot && node->alive() ? node : nullptr;
}

// Returns the machine that a node runs on, judging by its address.
std::string MachineOf(const NodeEntry& node) {
  if (node.addresses.empty()) return node.name;
  const std::string& address = node.addresses.front();
  return address.substr(0, address.rfind(':'));
}

// Returns true if the cluster could go on without `node`: a majority of the nodes would be left,
// and each shard of `node` would keep an in-sync replica and have enough nodes for min_isr.
bool CanDoWithout(const ClusterState& map, const NodeEntry& node) {
  const auto is_member = [](const NodeEntry& one) { return one.state != NodeState::kLeft; };
  const ptrdiff_t left = std::ranges::count_if(map.nodes, &NodeEntry::alive) - 1;
  if (2 * left <= std::ranges::count_if(map.nodes, is_member)) return false;
  ClusterState without = map;
  std::ranges::find(without.nodes, node.name, &NodeEntry::name)->state = NodeState::kDown;
  const std::vector<size_t> possible = ReplicasWanted(without, ReplicaNodes(without));
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ReplicaSet& isr = map.shards[id].isr;
    if (!Contains(isr, node.boot)) continue;
    if (isr.size() < 2 || possible[map.RoleOf(id)] < map.min_isr(id)) return false;
  }
  return true;
}

}  // namespace

void EvidenceBoard::Add(absl::Time now, const ClusterState& map, const EvidenceReport& report) {
  if (FindLiving(map, report.subject, report.boot) == nullptr) return;
  const NodeEntry* reporter = map.FindNode(report.reporter);
  if (reporter == nullptr || report.reporter == report.subject) return;
  // A reporter that is marked down may itself be cut off, so its reports count in only three cases.
  // It has proof of death. It repeats what the subject says about itself. Or only two nodes are
  // left and cannot link to each other, so that nobody else can say which of them is at fault.
  const bool sure = report.kind == Evidence::EXITED || report.kind == Evidence::STRANDED;
  const bool breaks_tie =
      report.kind == Evidence::UNLINKED && std::ranges::count_if(map.nodes, &NodeEntry::alive) == 2;
  if (!reporter->alive() && !sure && !breaks_tie) return;
  Subject& subject = subjects_[report.subject];
  if (subject.boot != report.boot) {
    subject = Subject{};
    subject.boot = report.boot;
  }
  if (now - subject.last > options_.window) subject.first = now;
  subject.last = now;
  switch (report.kind) {
    case Evidence::LOST:
      subject.lost[report.reporter] = now;
      break;
    case Evidence::REFUSED:
      subject.refused[report.reporter] = now;
      break;
    case Evidence::VANISHED:
      subject.vanished[report.reporter] = now;
      break;
    case Evidence::UNLINKED:
      subject.unlinked[report.reporter] = now;
      [[fallthrough]];
    case Evidence::CUT_OFF:
      subject.cut_off[report.reporter] = now;
      break;
    case Evidence::EXITED:
      subject.exited = true;
      break;
    case Evidence::DEAD:
      subject.dead = true;
      break;
    case Evidence::SUSPECTED:
      subject.suspected = true;
      if (subject.vanished.empty()) return;  // A suspicion is not enough to mark a node down.
      break;
    case Evidence::STRANDED:
      subject.stranded = std::min(subject.stranded, now);
      wake_ = std::min(wake_, subject.stranded + options_.stranded);
      return;
    case Evidence::SILENT:
    case Evidence::UNREACHABLE:
      return;  // Weak evidence counts for nothing here.
  }
  // Decide once the time `gather` has passed since the first report, or at once if it has already.
  wake_ = std::min(wake_, std::max(now, subject.first + options_.gather));
}

void EvidenceBoard::AddCrash(absl::Time now, const ClusterState& map, const Bug& bug) {
  if (FindLiving(map, bug.node, bug.boot) == nullptr) return;
  Subject& subject = subjects_[bug.node];  // OnMap() has dropped the reports about earlier boots.
  subject.boot = bug.boot;
  subject.crash = bug;
  wake_ = std::min(wake_, now + options_.gather);
}

// Returns true if at least two other nodes have lost their links to the node. One is enough if
// there is only one other node. Nodes on the same machine count as one, unless all nodes are on
// that machine.
bool EvidenceBoard::AgreedByReporters(absl::Time now, const ClusterState& map,
                                      const std::string& node, const Subject& subject) const {
  std::set<std::string> all_machines, machines;
  size_t others = 0, reporters = 0;
  for (const NodeEntry& other : map.nodes) {
    if (other.state == NodeState::kLeft) continue;
    all_machines.insert(MachineOf(other));
    if (other.name == node || other.state == NodeState::kDown) continue;
    if (subjects_.contains(other.name) && subjects_.at(other.name).exited) continue;
    ++others;
    auto at = subject.lost.find(other.name);
    if (at == subject.lost.end() || now - at->second > options_.window) continue;
    ++reporters;
    machines.insert(MachineOf(other));
  }
  const size_t counted = all_machines.size() == 1 ? reporters : machines.size();
  return others > 0 && counted >= std::min<size_t>(2, others);
}

// Returns true if three nodes, or a majority in a smaller cluster, have reported lately, and not
// before `since`.
bool EvidenceBoard::ManySay(absl::Time now, const ClusterState& map,
                            const std::map<std::string, absl::Time>& reports,
                            absl::Time since) const {
  if (reports.empty()) return false;
  const auto reporters = std::ranges::count_if(reports, [&](const auto& seen) {
    return seen.second >= since && now - seen.second <= options_.window;
  });
  return reporters >=
         std::min<ptrdiff_t>(3, std::ranges::count_if(map.nodes, &NodeEntry::alive) / 2 + 1);
}

// Returns true if gossip suspects the node, and its kernel has answered nobody since `sign`, its
// last message. The node then needs no time to refute the suspicion: a process that is only stopped
// or throttled has a kernel that answers.
bool EvidenceBoard::HasVanished(absl::Time now, const ClusterState& map, const Subject& subject,
                                absl::Time sign) const {
  return subject.suspected && ManySay(now, map, subject.vanished, sign);
}

// Returns true if links to most nodes were lost. Then the network or this node is at fault, and not
// the nodes that seem lost.
bool EvidenceBoard::MostAreLost(absl::Time now, const ClusterState& map) const {
  size_t living = 0, lost = 0;
  for (const NodeEntry& node : map.nodes) {
    if (!node.alive()) continue;
    ++living;
    auto at = subjects_.find(node.name);
    if (at == subjects_.end() || at->second.boot != node.boot || at->second.exited) continue;
    lost += std::any_of(at->second.lost.begin(), at->second.lost.end(),
                        [&](const auto& seen) { return now - seen.second <= options_.window; });
  }
  return lost > 1 && 2 * lost > living - 1;
}

// A node is stranded if no majority of the voters answers it. Returns true if this node or at least
// half of all nodes are stranded. Then no single node is at fault: the voters answer nobody, or
// have only just begun to answer again.
bool EvidenceBoard::MostAreStranded(const ClusterState& map) const {
  if (stranded_) return true;
  size_t living = 0, stranded = 0;
  for (const NodeEntry& node : map.nodes) {
    if (!node.alive()) continue;
    ++living;
    auto at = subjects_.find(node.name);
    stranded += at != subjects_.end() && at->second.boot == node.boot &&
                at->second.stranded != absl::InfiniteFuture();
  }
  return 2 * stranded >= living;
}

EvidenceBoard::Verdict EvidenceBoard::Judge(absl::Time now, const ClusterState& map,
                                            const std::string& node,
                                            const LastSign& last_sign) const {
  auto at = subjects_.find(node);
  if (at == subjects_.end()) return Verdict::kNothing;
  const Subject& subject = at->second;
  if (FindLiving(map, node, subject.boot) == nullptr) return Verdict::kNothing;
  if (subject.exited) return Verdict::kProven;
  if (subject.dead || subject.crash) return Verdict::kShown;
  if (now >= subject.stranded + GraceOfStranded() && !MostAreStranded(map)) return Verdict::kShown;
  if (ManySay(now, map, subject.unlinked, absl::InfinitePast())) return Verdict::kShown;
  const absl::Time sign = last_sign(node);
  if (now >= sign + options_.silence && HasVanished(now, map, subject, sign))
    return Verdict::kShown;
  bool refused = std::any_of(subject.refused.begin(), subject.refused.end(), [&](const auto& seen) {
    return seen.second >= sign && now - seen.second <= options_.window;
  });
  if (!refused || MostAreLost(now, map)) return Verdict::kNothing;
  if (!AgreedByReporters(now, map, node, subject)) return Verdict::kNothing;
  return options_.trust_refused ? Verdict::kProven : Verdict::kShown;
}

// Returns the kind of evidence against a node: proof of death, silence in gossip, or broken links.
// The kind decides how long the coordinator waits before it marks the node down. The wait gives it
// time to detect other nodes that have failed in the same way at the same moment.
EvidenceBoard::Grounds EvidenceBoard::GroundsOf(Verdict verdict, const Subject& subject) {
  if (verdict == Verdict::kProven) return Grounds::kProof;
  return subject.dead ? Grounds::kSilence : Grounds::kLinks;
}

absl::Duration EvidenceBoard::WaitFor(Grounds grounds) const {
  switch (grounds) {
    case Grounds::kProof:
      return absl::ZeroDuration();
    case Grounds::kLinks:
      return options_.wait_links;
    case Grounds::kSilence:
      return options_.wait_silent;
  }
  return absl::ZeroDuration();
}

// Returns true if marking a node down should wait, because there is some evidence against
// another node, but not enough yet. A moment later, both nodes may be marked down together. Ignores
// old evidence, and nodes that were heard after the evidence against them.
bool EvidenceBoard::MustWait(absl::Time now, const ClusterState& map, Grounds grounds,
                             const LastSign& last_sign) const {
  if (grounds == Grounds::kProof) return false;
  return std::any_of(subjects_.begin(), subjects_.end(), [&](const auto& entry) {
    const auto& [name, subject] = entry;
    if (Judge(now, map, name, last_sign) != Verdict::kNothing) return false;
    if (FindLiving(map, name, subject.boot) == nullptr) return false;
    if (grounds == Grounds::kSilence && subject.suspected) return true;
    const bool reported = !subject.lost.empty() || !subject.vanished.empty();
    const bool broken = reported && now - subject.last <= options_.window;
    return broken && now - subject.first < options_.wait_links && last_sign(name) < subject.last;
  });
}

std::vector<Command> EvidenceBoard::TakeCut(absl::Time now, const ClusterState& map,
                                            const LastSign& last_sign) {
  std::vector<Command> cut;
  if (now < wake_) return cut;
  wake_ = absl::InfiniteFuture();
  // Stores the results of MustWait(), because each call of MustWait() looks at every node.
  std::map<Grounds, bool> must_wait;
  for (auto& [name, subject] : subjects_) {
    const Verdict verdict = Judge(now, map, name, last_sign);
    if (verdict == Verdict::kNothing) {
      subject.shown = absl::InfiniteFuture();
      if (const absl::Time sign = last_sign(name); HasVanished(now, map, subject, sign)) {
        wake_ = std::min(wake_, std::max(sign + options_.silence, now + options_.gather));
      }
      const absl::Time stranded_for_long = subject.stranded + GraceOfStranded();
      if (stranded_for_long <= now || stranded_for_long == absl::InfiniteFuture()) continue;
      // Check again soon, because the grace period shrinks when the voters become fast again.
      wake_ = std::min({wake_, stranded_for_long, now + options_.stranded});
      continue;
    }
    subject.shown = std::min(subject.shown, now);
    const Grounds grounds = GroundsOf(verdict, subject);
    const absl::Time limit = subject.shown + WaitFor(grounds);
    auto [waits, unknown] = must_wait.try_emplace(grounds, false);
    if (unknown) waits->second = MustWait(now, map, grounds, last_sign);
    if (now < limit && waits->second) {
      wake_ = std::min({wake_, limit, now + options_.gather});
      continue;
    }
    cut.push_back(MarkDown{name, subject.boot, map.FindNode(name)->readmissions,
                           grounds == Grounds::kProof ? MarkDown::Grounds::kProofOfDeath
                                                      : MarkDown::Grounds::kEvidence,
                           subject.crash});
  }
  if (!cut.empty()) wake_ = std::min(wake_, now + options_.again);
  return cut;
}

// The node with the most broken links goes first, because its own network is probably at fault.
std::optional<MarkDown> EvidenceBoard::OneOfUnlinkedPair(absl::Time now, const ClusterState& map,
                                                         const std::string& self) const {
  std::set<std::pair<std::string, std::string>> reports;  // The reporter, and the subject.
  std::map<std::string, int> broken;
  for (const auto& [name, subject] : subjects_) {
    for (const auto& [reporter, at] : subject.cut_off) {
      const NodeEntry* entry = map.FindNode(reporter);
      if (now - at > options_.window || entry == nullptr || !entry->alive()) continue;
      reports.insert({reporter, name});
      ++broken[reporter];
      ++broken[name];
    }
  }
  const NodeEntry* worst = nullptr;
  for (const auto& [reporter, name] : reports) {
    // Both nodes must report the broken link. If one of them is this node, its own report is
    // enough, because it gets no reports about itself.
    if (reporter != self && !reports.contains({name, reporter})) continue;
    if (worst != nullptr && broken[name] <= broken[worst->name]) continue;
    const NodeEntry* node = FindLiving(map, name, subjects_.at(name).boot);
    if (node != nullptr && CanDoWithout(map, *node)) worst = node;
  }
  if (worst == nullptr) return std::nullopt;
  return MarkDown{worst->name, worst->boot, worst->readmissions, MarkDown::Grounds::kEvidence};
}

void EvidenceBoard::Refute(const std::string& node) {
  auto at = subjects_.find(node);
  if (at == subjects_.end() || at->second.exited || at->second.crash) return;
  if (at->second.stranded == absl::InfiniteFuture()) {
    subjects_.erase(at);
    return;
  }
  Subject heard;
  heard.boot = at->second.boot;
  heard.stranded = at->second.stranded;
  at->second = heard;
}

void EvidenceBoard::Rescue(const std::string& node) {
  auto at = subjects_.find(node);
  if (at != subjects_.end()) at->second.stranded = absl::InfiniteFuture();
}

void EvidenceBoard::SetStranded(absl::Time now, bool stranded) {
  stranded_ = stranded;
  for (auto& [name, subject] : subjects_) {
    if (subject.stranded == absl::InfiniteFuture()) continue;
    subject.stranded = now;
    wake_ = std::min(wake_, now + options_.stranded);
  }
}

void EvidenceBoard::OnMap(const ClusterState& map) {
  std::erase_if(subjects_, [&](const auto& entry) {
    return FindLiving(map, entry.first, entry.second.boot) == nullptr;
  });
}

}  // namespace troupe
