// DepotActor: a test actor with StateMaps, whose methods run functions that the test has written.
#pragma once

#include <deque>
#include <functional>
#include <string>

#include "depot.troupe.h"
#include "troupe/state_map/disk_map.h"

namespace troupe {

class DepotActor final : public Depot::Actor {
 public:
  using Step = std::function<Task<uint64_t>(DepotActor&)>;
  explicit DepotActor(const std::deque<Step>& steps) : steps_(steps) {}

  static void Declare(Declarations& declare) {
    declare.Map<Crate>("crates");
    declare.Map<Waybill>("waybills");
    declare.Map("counts");
    for (const char* name : {"prices", "n", "f"}) declare.Map(name);
  }

  using Depot::Actor::context;
  using Depot::Actor::Self;

  uint64_t rounds = 0;  // Written by Save().
  StateMap<int64_t, std::string> goods{*this, "goods"};
  DiskMap<int64_t, std::string> cellar{*this, "cellar"};
  ActorTimer timer;

 private:
  Task<uint64_t> Change(uint32_t step) override { return steps_[step](*this); }
  // Casts const away, so that tests see what troupe does if a read changes something.
  Task<uint64_t> Look(uint32_t step) const override {
    return steps_[step](const_cast<DepotActor&>(*this));
  }
  void Save(DepotState::Builder out) const override { out.setRounds(rounds); }
  void Load(DepotState::Reader in) override { rounds = in.getRounds(); }

  const std::deque<Step>& steps_;
};

}  // namespace troupe
