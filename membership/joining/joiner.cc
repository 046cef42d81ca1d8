#include "troupe/membership/joining/joiner.h"

#include <utility>

namespace troupe {

Joiner::Joiner(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
               RegisterShell& shell, Announcer& announcer, Owner& owner)
    : self_(self),
      gossip_(gossip),
      maps_(maps),
      announcer_(announcer),
      owner_(owner),
      requester_(self, gossip, maps, shell, announcer),
      founding_(self, links, maps, shell, static_cast<Founding::Owner&>(*this)),
      readmission_(self, links, gossip, maps, shell, announcer),
      seeds_(self,
             [this](std::vector<std::string> addresses) {
               gossip_.Tell([&](Swim& swim, absl::Time now, SwimActions&) {
                 swim.Join(now, std::move(addresses));
               });
               founding_.OnNewView();
             }),
      lone_(self, maps, announcer),
      tasks_(self.log(), "membership task failed") {}

void Joiner::Start() {
  tasks_.add(requester_.Prepare().then([this] { Begin(); }));
}

void Joiner::Begin() {
  std::vector<std::string> known;
  if (maps_.map() != nullptr) {
    known = AddressesOfNodes(*maps_.map(), self_.name());
    self_.log().Info("the data directory knows a cluster",
                     {{"cluster", self_.cluster.ToString()}, {"version", maps_.version()}});
  }
  seeds_.Start(std::move(known));
  owner_.OnPrepared();
  if (maps_.map() == nullptr) founding_.Start();
}

std::string Joiner::Trouble() const {
  if (maps_.map() == nullptr) return founding_.Trouble();
  return requester_.trouble().empty() ? "joining" : requester_.trouble();
}

// A node that has agreed to help create a new cluster accepts only a first map of that cluster. If
// it misses that map, it gets it later by asking the other creating nodes.
bool Joiner::MayTake(std::span<const std::byte> first_map) const {
  if (!founding_.bound()) return true;
  auto state = DecodeClusterState(first_map);
  return state.ok() && founding_.IsBoundTo(state->cluster);
}

void Joiner::OnNewMap() {
  if (requester_.OnNewMap()) {
    seeds_.Stop();
    gossip_.Tell(
        [this](Swim& swim, absl::Time now, SwimActions&) { swim.SetBoot(now, self_.boot); });
    announcer_.TellJoined();
  }
  readmission_.OnNewMap();  // Even the first map may show this process as down.
}

void Joiner::OnSeedProblem(const std::string& address, const Visit& visit) {
  seeds_.OnProblem(address, visit);
  if (visit.refused == wire::Refusal::Reason::CLUSTER_ID) self_.met_other_cluster = self_.Now();
  if (visit.refused == wire::Refusal::Reason::GENERATION) {
    announcer_.OnOutdated(visit.problem);
  }
}

}  // namespace troupe
