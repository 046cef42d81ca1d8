// LinkKeeper: keeps a control link to every other node, and watches how well the links work.
//
// Measures the round trip of each new link, and remembers which links have stopped working, for
// `troupe status`. Threads: use it only on the control loop.
#pragma once

#include <map>
#include <string>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// Remembers which nodes' links have stopped working lately, for `troupe status`.
//
// A link that stops working is replaced. But if this happens again and again, the network between
// the nodes is at fault.
class SilentLinks {
 public:
  void Add(absl::Time now, const std::string& node);
  // Returns a text for the operator about links that have stopped working. Empty if there were none
  // in the last minute, or only one incident, which is over.
  std::string Tell(absl::Time now) const;

 private:
  struct Entry {
    int count = 0;
    absl::Time first, last;
  };
  std::map<std::string, Entry> of_node_;
};

class LinkKeeper {
 public:
  LinkKeeper(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
             RegisterShell& shell);
  KJ_DISALLOW_COPY(LinkKeeper);

  // Call when gossip or the map has changed. Keeps links to all members that gossip sees and to all
  // nodes of the map. Nodes that are down get links, too, because they may come back.
  void Update();
  // Call this when this node has dialed `node` and the link is established.
  void OnDialedUp(const std::string& node);
  // Returns true if dials to `node` keep failing, although gossip has found it alive all the time.
  bool OnDialFailed(const std::string& node, DialOutcome outcome);
  // Returns true if datagrams of `node` arrive here, but dials to it time out.
  bool IsUnlinked(const std::string& node) const;
  // Answers the probe of another node.
  void OnProbe(const Introduction& peer, wire::control::ProbeAnswer::Builder out);

  // Call this when a control link or a data link to `node` was closed, because nothing arrived on
  // it any more.
  void OnSilent(const std::string& node);
  // Names the living nodes to which no link comes up, or else those whose links have stopped
  // working in the last minute. Empty if there are none.
  std::string Trouble() const;

 private:
  struct FailedDials {
    absl::Time since;
    bool lasting = false;  // True once dials have failed for a whole `connect` time.
    int heard = 0;  // How many dials in a row have timed out while datagrams of the node arrived.
  };

  Self& self_;
  ControlLinks& links_;
  GossipShell& gossip_;
  MapStore& maps_;
  RegisterShell& shell_;
  SilentLinks silent_;
  std::map<std::string, FailedDials> failed_;  // By node.
  Tasks tasks_;
};

}  // namespace troupe
