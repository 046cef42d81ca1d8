// EvidenceShell: reports signs that other nodes are dead. If this node is the coordinator, also
// proposes to mark dead nodes down.
//
// When a link ends, this node dials the other node again, to see whether that node's port refuses
// connections. This node also notices when another node's process on the same machine exits. This
// node reports such signs to every voter. The coordinator proposes a MarkDown for each node that is
// dead according to the EvidenceBoard.
//
// Threads: use it only on the control loop. Rules: docs/protocol.md P5.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "kj/async.h"
#include "troupe/membership/evidence/evidence_board.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class EvidenceShell {
 public:
  class Owner {
   public:
    virtual bool Coordinates() = 0;
    // Called when there is new evidence that a node is dead. If the dead node was the coordinator,
    // another voter takes over this role.
    virtual void OnVerdict() = 0;

   protected:
    ~Owner() = default;
  };

  EvidenceShell(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                RegisterShell& shell, Owner& owner);
  KJ_DISALLOW_COPY(EvidenceShell);

  // ---- Events that this node sees.
  // Watches for the exit of the peer's process, if it runs on this machine.
  void OnPeer(const Introduction& peer);
  void OnLost(const std::string& node, Boot boot, LinkEnd end);
  void OnRefused(const std::string& node, Boot boot);
  void OnUnreachable(const std::string& node, Boot boot);
  void OnVanished(const std::string& node, Boot boot);  // Its kernel acknowledges nothing.
  void OnUnlinked(const std::string& node, Boot boot);  // Dials to it keep failing.
  void OnDied(const std::string& node, Boot boot);      // Gossip found the node dead.
  void OnSuspected(const std::string& node, const Id128& nonce);  // Gossip suspects the node.
  void OnAlive(const std::string& node, const Id128& nonce);  // The node has refuted the suspicion.
  void SetStranded(bool stranded) { board_.SetStranded(self_.Now(), stranded); }
  // `stranded` is true if the node itself says that no majority of the voters answers it.
  void OnStranded(const std::string& node, const Id128& nonce, bool stranded);

  // ---- Reports from other nodes.
  void OnReport(const Introduction& peer, Frame& frame);
  void OnCrash(const Bug& bug);

  void OnNewMap();
  void OnNewOrder() { alarm_.SetNoLaterThan(board_.wake()); }
  // Returns true if there is enough evidence to mark `node` down.
  bool IsGone(const std::string& node) const;
  // Resolves to the command that marks `node` down if that node is dead. Resolves to nothing if the
  // node is alive or cannot be judged. Probes the node if the present evidence is not enough
  // (P1.2).
  kj::Promise<std::vector<Command>> MarkDownIfDead(const NodeEntry& node);

 private:
  // Returns `boot` if it is the node's current boot number and the node is up or draining in the
  // map; else 0.
  Boot Current(const std::string& node, Boot boot) const;
  // Returns true if gossip sees this process neither as alive nor as suspect.
  bool IsAbsent(const std::string& node, const Id128& nonce) const;
  void Report(const std::string& node, Boot boot, Evidence kind);
  void Tell(const std::string& node, Boot boot, Evidence kind);
  void DialAgain(const NodeEntry& node);
  void CheckLinks(const std::string& node, Boot boot, int dials);
  void Cut();
  bool AwaitsProof(const MarkDown& mark_down);
  void LookForAbsent();
  void LookAround(const std::string& suspect);
  absl::Time LastSign(const std::string& node) const;
  void Probe(const std::string& node, const Id128& nonce);
  EvidenceBoard::LastSign Signs() const;

  Self& self_;
  ControlLinks& links_;
  GossipShell& gossip_;
  MapStore& maps_;
  RegisterShell& shell_;
  Owner& owner_;
  EvidenceBoard board_;
  std::set<std::string> dialing_;                    // The nodes that DialAgain() is dialing.
  std::set<std::pair<std::string, Id128>> watched_;  // Processes whose exit this node will see.
  std::set<std::string> checking_links_;             // The nodes that CheckLinks() is dialing.
  std::map<std::string, absl::Time> absent_since_;   // See LookForAbsent().
  // When this node last reported each kind of evidence about each node, and for which boot.
  std::map<std::pair<std::string, Evidence>, std::pair<Boot, absl::Time>> reported_;
  // Since when the MarkDown of each node has been waiting for proof of death.
  std::map<std::string, std::pair<Boot, absl::Time>> shown_since_;
  std::map<std::string, std::string> said_;  // For each node, the last MarkDown logged.
  absl::Time looked_around_ = absl::InfinitePast();
  Alarm alarm_;
  Alarm absence_alarm_;
  Tasks tasks_;
};

}  // namespace troupe
