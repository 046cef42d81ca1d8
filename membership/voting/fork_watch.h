// ForkWatch: notices that other nodes have gone on from an older cluster map than this node's, and
// makes this node join them again if their history wins (docs/protocol.md P2.16).
//
// Threads: use it only on the control loop.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/map/history.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class ForkWatch {
 public:
  // `has_majority` returns MapStanding::has_majority of this node.
  ForkWatch(Self& self, ControlLinks& links, MapStore& maps, RegisterShell& shell,
            Announcer& announcer, std::function<bool()> has_majority);
  KJ_DISALLOW_COPY(ForkWatch);

  void OnDialedUp(const std::string& node) { Compare(node); }
  void OnMapRefused() { has_refused_map_ = true; }
  // Compares again while there is a sign of a fork, because one may begin after the links are up.
  void EverySecond();
  void Answer(wire::MapStanding::Reader in, wire::MapStanding::Builder out);

 private:
  MapStanding Standing() const;
  void Compare(const std::string& node);

  Self& self_;
  ControlLinks& links_;
  MapStore& maps_;
  RegisterShell& shell_;
  Announcer& announcer_;
  const std::function<bool()> has_majority_;
  bool skips_ = false;  // A command SkipVersions is under way.
  bool has_refused_map_ = false;
  std::set<std::string> asked_;  // The nodes whose answers are awaited.
  Tasks tasks_;
};

}  // namespace troupe
