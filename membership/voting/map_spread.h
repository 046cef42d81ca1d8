// MapSpread: sends newly chosen cluster maps to all nodes, and fetches maps that this node has
// missed.
//
// If a node's proposal is chosen, the node sends the change of the map to all nodes to which it has
// a link. A node that hears of a newer map than its own asks for that map. Before it asks, it waits
// a short time in which the map may arrive anyway (P2.10).
//
// Threads: use it only on the control loop.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "kj/async.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class MapSpread {
 public:
  class Owner {
   public:
    // Stores a cluster map that another node has sent, and acts on the new map. If `base` is 0,
    // `bytes` is a whole map. Otherwise `bytes` has only the changes since map version `base`.
    virtual void TakeNews(uint64_t base, std::span<const std::byte> bytes) = 0;

   protected:
    ~Owner() = default;
  };

  MapSpread(Self& self, ControlLinks& links, MapStore& maps, Owner& owner);
  KJ_DISALLOW_COPY(MapSpread);

  void TellAll();  // Sends the newest map, which was chosen just now, to all nodes.
  // How soon to fetch a newer map.
  enum class Patience { kAtOnce, kAMoment };
  // Call this when `node` has, or knows of, a map of this version. Fetches the map if it is newer
  // than this node's.
  void Heard(const std::string& node, uint64_t version, Patience patience);
  // Call this if a difference did not fit this node's map. The next pull asks for a whole map.
  void WantWhole() { wants_whole_ = true; }
  void OnNewMap();
  void OnDialedUp(const std::string& node);

  void OnNews(const Introduction& peer, Frame& frame);
  // Writes the newest map for a node that has the version `have`.
  void WriteNews(uint64_t have, wire::control::MapNews::Builder out);

 private:
  void Pull();
  void TellWhole(const std::string& node);

  Self& self_;
  ControlLinks& links_;
  MapStore& maps_;
  Owner& owner_;
  // For each node that is said to have a newer cluster map than this node: the version of that map.
  std::map<std::string, uint64_t> newer_;
  std::set<std::string> asked_;  // The nodes that have not answered a pull yet.
  // Until then, a running pull gets time to answer.
  absl::Time ask_another_ = absl::InfinitePast();
  bool wants_whole_ = false;
  Alarm alarm_;
  Tasks tasks_;
};

}  // namespace troupe
