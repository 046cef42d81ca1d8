// JoinCheck: checks a process that wants to become a member, before this voter proposes its
// Join command.
//
// Asks the old process of the same name whether it is still alive. Also dials the new process,
// because the other nodes will have to dial that process, too (docs/protocol.md P1.2, P1.5, P1.10).
//
// Threads: use it only on the control loop. Each check ends within two seconds.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/membership/evidence/evidence_shell.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/register_shell.h"

namespace troupe {

class JoinCheck {
 public:
  JoinCheck(Self& self, ControlLinks& links, MapStore& maps, EvidenceShell& evidence)
      : self_(self), links_(links), maps_(maps), evidence_(evidence) {}
  KJ_DISALLOW_COPY(JoinCheck);

  // Finds out whether this voter may propose `command`. Call this only when there is a map.
  kj::Promise<RegisterShell::Judgement> Judge(Join command);

 private:
  kj::Promise<RegisterShell::Judgement> JudgeOld(Join command);
  // Resolves to true if the process that `node` describes still answers at its address.
  kj::Promise<bool> Answers(const NodeEntry& node);
  // Returns the entry of the process that the command would replace; null if there is none.
  const NodeEntry* OldOf(const Join& command) const;
  using Refusal = std::optional<std::string>;
  kj::Promise<Refusal> DialBack(const Join& command);

  Self& self_;
  ControlLinks& links_;
  MapStore& maps_;
  EvidenceShell& evidence_;
};

}  // namespace troupe
