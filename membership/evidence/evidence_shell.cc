#include "troupe/membership/evidence/evidence_shell.h"

#include <algorithm>
#include <utility>

#include "capnp/dynamic.h"
#include "troupe/membership/control.capnp.h"

namespace troupe {
namespace {

namespace control = wire::control;

// How many dials must fail before a node is reported as unlinked. One is not enough, because it may
// have begun during a network partition that has just ended.
constexpr int kFailedDialsOfUnlinked = 2;
// The same report is not repeated within this time.
constexpr absl::Duration kReportAgain = absl::Milliseconds(50);
// If a node on this machine seems dead, the coordinator waits this long for proof that the node's
// process has exited, before it proposes to mark the node down. With proof, no new primary has to
// wait until the read leases (P4) of the dead node end.
constexpr absl::Duration kProofWait = absl::Milliseconds(20);
// If this node's health score is above this limit (0 is the best score), its own network is
// probably at fault, and not the other nodes. So it does not report their lost links then. It still
// makes the reports that count only if many nodes make them: when several nodes vanish at once,
// all the others have a bad score.
constexpr int kHealthMax = 2;
// How many members to probe at once when one member is suspected. Routine probes reach the others
// later.
constexpr size_t kLookAroundMax = 32;
constexpr absl::Duration kAbsenceLook = absl::Milliseconds(200);  // How often LookForAbsent() runs.

// Returns true for the kinds of evidence that reporters send to the voters (evidence.capnp).
bool IsSentToVoters(Evidence kind) { return kind <= Evidence::CUT_OFF; }

EvidenceOptions OptionsOf(const Self& self) {
  EvidenceOptions options;
  options.trust_refused = self.options.trust_refused;
  options.window = self.options.times.evidence;
  options.silence = self.options.times.silence;
  options.wait_links = self.options.times.dial;
  options.wait_silent = self.options.swim.suspicion_mult * self.options.swim.probe_interval;
  // `stranded` is how long a node may be out of contact with a majority of the voters before it is
  // marked down. This time grows with the gossip timeouts, because long timeouts are chosen for
  // busy machines, on which the voters answer late. The extra time that the node itself waits with
  // such timeouts, before it says that it is stranded, is subtracted.
  const absl::Duration waited = self.options.times.answer - FailureTimes().answer;
  options.stranded = std::max(options.stranded, options.wait_silent - options.stranded - waited);
  return options;
}

}  // namespace

EvidenceShell::EvidenceShell(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                             RegisterShell& shell, Owner& owner)
    : self_(self),
      links_(links),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      owner_(owner),
      board_(OptionsOf(self), [this] { return shell_.ProposalTime(); }),
      alarm_(self.host, [this] { Cut(); }),
      absence_alarm_(self.host, [this] { LookForAbsent(); }),
      tasks_(self.log(), "evidence task failed") {}

Boot EvidenceShell::Current(const std::string& node, Boot boot) const {
  if (maps_.map() == nullptr || node == self_.name()) return 0;
  const NodeEntry* entry = maps_.map()->FindNode(node);
  return entry != nullptr && entry->boot == boot && entry->alive() ? boot : 0;
}

absl::Time EvidenceShell::LastSign(const std::string& node) const {
  const NodeEntry* entry = maps_.map()->FindNode(node);
  if (entry == nullptr) return absl::InfinitePast();
  return gossip_.swim().LastSignOf(node, entry->nonce);
}

EvidenceBoard::LastSign EvidenceShell::Signs() const {
  return [this](const std::string& node) { return LastSign(node); };
}

// ---- Events that this node sees.

void EvidenceShell::OnPeer(const Introduction& peer) {
  if (peer.role != Role::kNode || peer.process.pid == 0) return;
  if (watched_.contains({peer.node, peer.nonce})) return;
  auto exit = self_.machine.WatchExit(peer.process);
  if (!exit) return;
  watched_.insert({peer.node, peer.nonce});
  tasks_.add(exit->then([this, node = peer.node, nonce = peer.nonce] {
    watched_.erase({node, nonce});
    const NodeEntry* entry = maps_.FindProcess(node, nonce);
    if (entry == nullptr) return;
    if (Current(node, entry->boot) != 0) Report(node, entry->boot, Evidence::EXITED);
  }));
}

void EvidenceShell::OnLost(const std::string& node, Boot boot, LinkEnd end) {
  if (Current(node, boot) == 0) return;
  const NodeEntry entry = *maps_.map()->FindNode(node);
  Probe(node, entry.nonce);
  if (end == LinkEnd::kSilent) return;  // Lost packets say nothing about the process.
  // If another link to the process still works, the process is alive. If it dies later, all its
  // links end, and this node reports the end of the last one.
  if (links_.HasLinkOf(node, entry.nonce)) return;
  if (gossip_.swim().health() > kHealthMax) return;
  Report(node, boot, Evidence::LOST);
  DialAgain(entry);
}

// Probes a node at once, directly and through other nodes. One lost link is only weak evidence.
void EvidenceShell::Probe(const std::string& node, const Id128& nonce) {
  gossip_.Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
    swim.OnLinkLost(now, node, nonce, actions);
  });
}

void EvidenceShell::OnUnreachable(const std::string& node, Boot boot) {
  if (Current(node, boot) != 0) Probe(node, maps_.map()->FindNode(node)->nonce);
}

void EvidenceShell::OnVanished(const std::string& node, Boot boot) {
  OnUnreachable(node, boot);
  if (Current(node, boot) == 0) return;
  Report(node, boot, Evidence::VANISHED);
  if (checking_links_.insert(node).second) CheckLinks(node, boot, kFailedDialsOfUnlinked);
}

// Dials a node whose link has stopped working, up to `dials` times, and reports it if all dials
// time out. That is faster than waiting for the link to be replaced, which takes a second or more.
void EvidenceShell::CheckLinks(const std::string& node, Boot boot, int dials) {
  const NodeEntry* entry = Current(node, boot) == 0 ? nullptr : maps_.map()->FindNode(node);
  if (entry == nullptr || entry->addresses.empty()) return (void)checking_links_.erase(node);
  auto probed = links_.ProbeAddress(entry->addresses.front(), self_.options.times.answer);
  tasks_.add(probed.then([this, node, boot, dials](Visit&& visit) {
    const auto member = gossip_.swim().Find(node);
    const bool fails =
        visit.outcome == DialOutcome::kTimedOut && member && member->state == MemberState::kAlive;
    if (fails && dials > 1) return CheckLinks(node, boot, dials - 1);
    checking_links_.erase(node);
    if (fails) OnUnlinked(node, boot);
  }));
}

void EvidenceShell::OnUnlinked(const std::string& node, Boot boot) {
  if (Current(node, boot) == 0) return;
  const bool heard = LastSign(node) > self_.Now() - self_.options.times.answer;
  Report(node, boot, heard ? Evidence::UNLINKED : Evidence::CUT_OFF);
}

// Dials the node with a new socket, to see whether the node's port refuses connections. An error of
// an old socket may be out of date.
void EvidenceShell::DialAgain(const NodeEntry& node) {
  if (node.addresses.empty() || !dialing_.insert(node.name).second) return;
  const absl::Time begun = self_.Now();
  auto dialed = self_.host.network().Dial(node.addresses.front(), self_.options.times.dial);
  tasks_.add(dialed.then(
      [this, name = node.name, boot = node.boot, nonce = node.nonce, begun](Dialed&& dialed) {
        dialing_.erase(name);
        if (dialed.outcome != DialOutcome::kRefused) return;
        if (gossip_.swim().LastSignOf(name, nonce) > begun) return;
        gossip_.Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
          swim.OnPeerRefused(now, name, nonce, actions);
        });
        OnRefused(name, boot);
      }));
}

void EvidenceShell::OnRefused(const std::string& node, Boot boot) {
  if (Current(node, boot) == 0 || gossip_.swim().health() > kHealthMax) return;
  Report(node, boot, Evidence::REFUSED);
}

bool EvidenceShell::IsAbsent(const std::string& node, const Id128& nonce) const {
  auto member = gossip_.swim().Find(node);
  return !member || member->id.nonce != nonce || !member->IsHere();
}

// Called when gossip has declared a node dead. The node that started this rumour may itself be cut
// off. So before this function reports a death, it asks the node for a sign of life, and checks
// that gossip still takes the node for dead. A wrong report might never be withdrawn. If the
// coordinator counted living voters as dead, it might see no majority and stop working.
void EvidenceShell::OnDied(const std::string& node, Boot boot) {
  if (Current(node, boot) == 0) return;
  const Id128 nonce = maps_.map()->FindNode(node)->nonce;
  auto asked = links_.Probe(node, self_.options.times.probe);
  tasks_.add(asked.then([this, node, boot, nonce](ControlLinks::Probed probed) {
    if (probed.nonce == nonce || Current(node, boot) == 0 || !IsAbsent(node, nonce)) return;
    Report(node, boot, Evidence::DEAD);
  }));
}

void EvidenceShell::OnSuspected(const std::string& node, const Id128& nonce) {
  const NodeEntry* entry = maps_.FindProcess(node, nonce);
  if (entry == nullptr) return;
  board_.Add(self_.Now(), *maps_.map(), {self_.name(), node, entry->boot, Evidence::SUSPECTED});
  alarm_.SetNoLaterThan(board_.wake());
  LookAround(node);
}

// Probes members that were not heard lately, without waiting for their turn. These members may have
// failed together with the suspect. Then all should be marked down in the same change of the map.
void EvidenceShell::LookAround(const std::string& suspect) {
  const absl::Time now = self_.Now();
  const absl::Duration interval = self_.options.swim.probe_interval;
  if (now - looked_around_ < 2 * interval || gossip_.swim().health() > kHealthMax) return;
  if (!owner_.Coordinates()) return;
  looked_around_ = now;
  const SharedMap map = maps_.map();
  std::vector<const NodeEntry*> unheard;
  for (const NodeEntry& node : map->nodes) {
    if (node.name == suspect || Current(node.name, node.boot) == 0) continue;
    if (now - LastSign(node.name) > interval) unheard.push_back(&node);
  }
  std::ranges::stable_sort(unheard, {}, [this](const auto* one) { return LastSign(one->name); });
  if (unheard.size() > kLookAroundMax) unheard.resize(kLookAroundMax);
  for (const NodeEntry* node : unheard) Probe(node->name, node->nonce);
}

void EvidenceShell::OnAlive(const std::string& node, const Id128& nonce) {
  if (maps_.FindProcess(node, nonce) != nullptr) board_.Refute(node);
}

void EvidenceShell::OnStranded(const std::string& node, const Id128& nonce, bool stranded) {
  const NodeEntry* entry = maps_.FindProcess(node, nonce);
  if (entry == nullptr) return;
  if (!stranded) return board_.Rescue(node);
  board_.Add(self_.Now(), *maps_.map(), {self_.name(), node, entry->boot, Evidence::STRANDED});
  alarm_.SetNoLaterThan(board_.wake());
}

// Adds evidence that this node has seen to its own board, and sends it to the voters.
void EvidenceShell::Report(const std::string& node, Boot boot, Evidence kind) {
  const absl::Time now = self_.Now();
  auto& [last_boot, last_time] = reported_[{node, kind}];
  const bool again = last_boot == boot && now - last_time < kReportAgain;
  last_boot = boot;
  if (again) return;
  last_time = now;
  self_.log().Debug("evidence", {{"about", node}, {"boot", boot}, {"what", kj::str(kind).cStr()}});
  board_.Add(now, *maps_.map(), {self_.name(), node, boot, kind});
  alarm_.SetNoLaterThan(board_.wake());
  if (IsSentToVoters(kind)) Tell(node, boot, kind);
  owner_.OnVerdict();
}

void EvidenceShell::Tell(const std::string& node, Boot boot, Evidence kind) {
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<control::EvidenceReport>();
  out.setSubject(node.c_str());
  out.setBoot(boot);
  out.setKind(kind);
  std::set<std::string> voters;
  for (const auto* set : {&maps_.map()->voters, &maps_.map()->pending}) {
    for (const VoterId& voter : *set) voters.insert(voter.node);
  }
  for (const std::string& voter : voters) {
    if (voter != node && voter != self_.name()) {
      links_.Send(voter, control::KIND_EVIDENCE, message);
    }
  }
}

// ---- Reports from other nodes.

void EvidenceShell::OnReport(const Introduction& peer, Frame& frame) {
  auto in = frame.header<control::EvidenceReport>();
  if (!IsSentToVoters(in.getKind())) return;
  if (frame.transit() > self_.options.times.answer) return;  // The report is out of date.
  const NodeEntry* reporter = maps_.FindProcess(peer.node, peer.nonce);
  if (reporter == nullptr) return;
  const std::string subject(in.getSubject().cStr());
  if (subject == self_.name()) return;  // This node knows that it is alive.
  board_.Add(self_.Now(), *maps_.map(), {peer.node, subject, in.getBoot(), in.getKind()});
  alarm_.SetNoLaterThan(board_.wake());
  owner_.OnVerdict();
}

void EvidenceShell::OnCrash(const Bug& bug) {
  board_.AddCrash(self_.Now(), *maps_.map(), bug);
  alarm_.SetNoLaterThan(board_.wake());
  owner_.OnVerdict();
}

bool EvidenceShell::IsGone(const std::string& node) const {
  if (maps_.map() == nullptr || node == self_.name()) return false;
  return board_.Judge(self_.Now(), *maps_.map(), node, Signs()) != EvidenceBoard::Verdict::kNothing;
}

void EvidenceShell::OnNewMap() {
  board_.OnMap(*maps_.map());
  // A process that has not joined yet counts as stranded itself, and so does not judge other
  // stranded nodes.
  const bool joined = maps_.FindProcess(self_.name(), self_.nonce) != nullptr;
  if (self_.boot == 0) board_.SetStranded(self_.Now(), !joined);
  std::erase_if(
      said_, [this](const auto& entry) { return maps_.map()->FindNode(entry.first) == nullptr; });
  std::erase_if(shown_since_, [this](const auto& entry) {
    return Current(entry.first, entry.second.first) == 0;
  });
  std::erase_if(reported_, [this](const auto& entry) {
    return Current(entry.first.first, entry.second.first) == 0;
  });
  if (!absence_alarm_.is_set()) absence_alarm_.Set(self_.Now() + kAbsenceLook);
}

// Proposes the MarkDown commands that are due, if this node is the coordinator.
void EvidenceShell::Cut() {
  if (maps_.map() == nullptr) return;
  auto cut = board_.TakeCut(self_.Now(), *maps_.map(), Signs());
  alarm_.SetNoLaterThan(board_.wake());
  const char* event = "marking a dead node down";
  if (cut.empty() && gossip_.swim().health() <= kHealthMax) {
    const auto one = board_.OneOfUnlinkedPair(self_.Now(), *maps_.map(), self_.name());
    if (one) cut.push_back(*one);
    event = "marking down one of two nodes that cannot reach each other";
  }
  if (cut.empty() || !owner_.Coordinates()) return;
  std::erase_if(
      cut, [this](const Command& command) { return AwaitsProof(std::get<MarkDown>(command)); });
  for (const Command& command : cut) {
    const std::string& node = std::get<MarkDown>(command).node;
    auto& said = said_[node];
    if (said == Describe(command)) continue;
    said = Describe(command);
    // After a restart of the whole cluster, the map has processes that this one has never met.
    const auto member = gossip_.swim().Find(node);
    if (member && maps_.FindProcess(node, member->id.nonce) != nullptr) {
      self_.log().Warning(event, {{"command", said}});
    } else {
      self_.LogAbsence(event, {{"command", said}});
    }
  }
  shell_.Propose(std::move(cut));
}

// Returns true if the MarkDown should wait a moment for proof of death. See kProofWait.
bool EvidenceShell::AwaitsProof(const MarkDown& mark_down) {
  const NodeEntry* node = maps_.map()->FindNode(mark_down.node);
  const bool watched = node != nullptr && watched_.contains({node->name, node->nonce});
  if (mark_down.grounds == MarkDown::Grounds::kProofOfDeath || !watched) return false;
  const absl::Time now = self_.Now();
  auto& [boot, since] = shown_since_[mark_down.node];
  if (boot != mark_down.boot) {
    boot = mark_down.boot;
    since = now;
  }
  if (now - since >= kProofWait) return false;
  alarm_.SetNoLaterThan(since + kProofWait);
  board_.Again(since + kProofWait);
  return true;
}

// Finds nodes that are up in the map but unknown to gossip. This happens if the whole cluster is
// restarted without one node. Gossip does not probe nodes that it does not know. So a node that
// stays unknown for as long as a suspicion lasts is reported as dead. If the node's process is
// started later, it joins as a new process.
void EvidenceShell::LookForAbsent() {
  const absl::Time now = self_.Now();
  absence_alarm_.Set(now + kAbsenceLook);
  const SwimOptions& swim = self_.options.swim;
  const absl::Duration patience = swim.suspicion_mult * swim.probe_interval;
  if (self_.boot == 0 || !owner_.Coordinates()) return absent_since_.clear();
  for (const NodeEntry& node : maps_.map()->nodes) {
    if (!IsAbsent(node.name, node.nonce) || Current(node.name, node.boot) == 0) {
      absent_since_.erase(node.name);
      continue;
    }
    auto [at, fresh] = absent_since_.insert({node.name, now});
    if (now - at->second > patience) OnDied(node.name, node.boot);
  }
}

// ---- Processes that want a name which is in use.

kj::Promise<std::vector<Command>> EvidenceShell::MarkDownIfDead(const NodeEntry& node) {
  const MarkDown mark_down{node.name, node.boot, node.readmissions, MarkDown::Grounds::kEvidence};
  std::vector<Command> dead{mark_down};
  if (Current(node.name, node.boot) == 0) return std::vector<Command>();
  auto verdict = board_.Judge(self_.Now(), *maps_.map(), node.name, Signs());
  if (verdict == EvidenceBoard::Verdict::kProven) {
    std::get<MarkDown>(dead.front()).grounds = MarkDown::Grounds::kProofOfDeath;
  }
  auto member = gossip_.swim().Find(node.name);
  const bool died = member && member->id.nonce == node.nonce && !member->IsHere();
  if (verdict != EvidenceBoard::Verdict::kNothing || died) return kj::mv(dead);
  if (node.addresses.empty()) return std::vector<Command>();
  return links_.ProbeAddress(node.addresses.front(), self_.options.times.probe)
      .then([this, dead = std::move(dead), node](Visit&& visit) mutable {
        const bool another = !visit.peer.nonce.IsZero() && visit.peer.nonce != node.nonce;
        if (another || visit.outcome == DialOutcome::kRefused) return std::move(dead);
        self_.log().Warning("a process wants the name of a running node",
                            {{"name", node.name}, {"boot", node.boot}});
        return std::vector<Command>();
      });
}

}  // namespace troupe
