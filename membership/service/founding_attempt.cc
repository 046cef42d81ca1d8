// Founding, part two: what this node does as the founder, which leads the creation of a cluster.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/service/founding.h"
#include "troupe/rpc/codec.h"
#include "troupe/rpc/wire_id.h"

namespace troupe {
namespace {

namespace control = wire::control;

bool HostsNothing(const Founder& founder) { return founder.types.empty(); }

std::string WouldHostNothing(const std::vector<Founder>& founders) {
  const std::string who = absl::StrJoin(
      founders, ", ", [](std::string* out, const Founder& one) { absl::StrAppend(out, one.name); });
  return absl::StrCat("no cluster is founded: ", who, founders.size() > 1 ? " host" : " hosts",
                      " no types, so no node could hold a shard: start the cluster with a node "
                      "that hosts types, or let this node join one (--join)");
}

}  // namespace

// Returns the ballot under which `founder` proposes the first map of `cluster`. The ballot contains
// the cluster id as its nonce, so no two proposed first maps share a ballot.
Ballot Founding::BallotOf(const std::string& founder, const Id128& cluster) {
  return {1, founder, cluster};
}

void Founding::FoundAlone() {
  if (alone_under_way_) return;
  alone_under_way_ = true;
  const std::vector<Founder> founders = {self_.AsFounder()};
  if (HostsNothing(founders.front())) return owner_.OnUnfit(WouldHostNothing(founders));
  ClusterState nobody;
  nobody.config = self_.options.config;
  absl::Status fits = CheckStorage(self_.name(), self_.options.types, self_.storage);
  if (fits.ok()) fits = CheckFits(nobody, self_.name(), self_.options.types);
  if (!fits.ok()) return owner_.OnUnfit(std::string(fits.message()));
  Accepted(ValueOf(Found(self_.host.RandomId(), self_.options.config, founders)));
}

// Accepts the founding value (the proposed first map) on this node, after all other founders have
// accepted this value.
void Founding::Accepted(ValuePtr value) {
  auto state = StateOf(*value);
  auto accepted = shell_.voter().AcceptFounding(BallotOf(self_.name(), state->cluster), value);
  tasks_.add(accepted.then([this, value](bool accepted) {
    if (!accepted) {
      self_.log().Error("the founding value was not accepted here");
      attempt_.reset();
      alone_under_way_ = false;
      return;
    }
    owner_.OnFounded(value);
  }));
}

void Founding::BeginAttempt(const std::vector<Member>& seen) {
  attempt_ = Attempt();
  attempt_->number = ++attempts_;
  for (const Member& member : seen) {
    if (member.id.name != self_.name()) attempt_->others.push_back(member.id.name);
  }
  attempt_->candidates = {self_.AsFounder()};
  self_.log().Info("founding a cluster", {{"with", absl::StrJoin(attempt_->others, ",")}});
  for (const std::string& node : attempt_->others) {
    auto invite = [](control::Founding::Builder out) { out.setInvite(); };
    tasks_.add(Ask(node, invite).then([this, node, number = attempt_->number](Said&& said) {
      if (!attempt_ || attempt_->number != number) return;
      if (said.kind == Said::Kind::kChosen) return owner_.OnFounded(said.value);
      if (said.kind != Said::Kind::kCandidate || said.candidate.name != node) {
        return GiveUp(absl::StrCat(node, ": ", said.text));
      }
      attempt_->candidates.push_back(std::move(said.candidate));
      if (attempt_->candidates.size() > attempt_->others.size()) Compose();
    }));
  }
}

// Called when all candidates have answered. Builds the founding value (the proposed first map), if
// the actor types of the candidates fit together.
void Founding::Compose() {
  auto& founders = attempt_->candidates;
  std::ranges::sort(founders, {}, &Founder::name);
  if (std::all_of(founders.begin(), founders.end(), HostsNothing)) {
    const std::string why = WouldHostNothing(founders);
    GiveUp(why);
    return owner_.OnUnfit(why);
  }
  ClusterState together;  // A map with the founders checked so far.
  together.config = self_.options.config;
  for (const Founder& founder : founders) {
    absl::Status fits = CheckTypes(founder.name, founder.types);
    if (fits.ok()) fits = CheckStorage(founder.name, founder.types, founder.storage);
    if (fits.ok()) fits = CheckFits(together, founder.name, founder.types);
    if (!fits.ok()) return GiveUpAs(founder.name, std::string(fits.message()));
    NodeEntry& node = together.nodes.emplace_back();
    node.name = founder.name;
    node.types = IdsOf(founder.types);
    TakeTypesAndShardSets(together, founder.types);
  }
  attempt_->cluster = self_.host.RandomId();
  attempt_->value = ValueOf(Found(attempt_->cluster, self_.options.config, founders));
  Offer();
}

// Gives up this attempt to create a cluster, because the actor types of node `unfit` do not fit
// those of the other nodes. Tells `unfit`, whose process then ends. The other nodes wait until
// another node takes its place.
void Founding::GiveUpAs(const std::string& unfit, const std::string& why) {
  if (unfit == self_.name()) {
    GiveUp(why);
    return owner_.OnUnfit(why);
  }
  auto tell = [why](control::Founding::Builder out) { out.setUnfit(why.c_str()); };
  tasks_.add(Ask(unfit, tell).then([](Said&&) {}));
  GiveUp(why);
}

// Offers the founding value (the proposed first map) to all nodes that have not accepted it yet.
// Tick() repeats the offer until every node has answered, because the nodes that have accepted the
// value may take part in no other founding meanwhile.
void Founding::Offer() {
  for (const std::string& node : attempt_->others) {
    if (std::binary_search(attempt_->agreed.begin(), attempt_->agreed.end(), node)) continue;
    auto offer = [value = attempt_->value](control::Founding::Builder out) {
      out.setOffer(codec::AsKj(value->contents));
    };
    tasks_.add(Ask(node, offer).then([this, node, number = attempt_->number](Said&& said) {
      OnOffered(number, node, said);
    }));
  }
}

void Founding::OnOffered(uint64_t attempt, const std::string& node, const Said& said) {
  if (!attempt_ || attempt_->number != attempt || attempt_->counts) return;
  if (said.kind == Said::Kind::kNothing) return;  // No answer came: Tick() repeats the offer.
  if (said.kind != Said::Kind::kAccepted) return GiveUp(absl::StrCat(node, ": ", said.text));
  auto& agreed = attempt_->agreed;
  auto at = std::lower_bound(agreed.begin(), agreed.end(), node);
  if (at == agreed.end() || *at != node) agreed.insert(at, node);
  const bool enough =
      self_.mutations.founding_without_all && 2 * (agreed.size() + 1) > attempt_->others.size() + 1;
  if (agreed.size() < attempt_->others.size() && !enough) return;
  attempt_->counts = true;
  Accepted(attempt_->value);
}

void Founding::GiveUp(const std::string& why) {
  if (attempt_->counts) return;
  LogFailedAttempt("founding given up, to be tried again", {{"reason", why}});
  auto given_up = *std::exchange(attempt_, std::nullopt);
  not_before_ = self_.Now() + kTick * (1 + self_.host.random().Below(5));
  // Wait longer after each failed attempt. If the nodes have different seeds, no attempt can
  // succeed until somebody restarts them.
  if (self_.options.expect == 1) not_before_ += kTick * std::min(300, 10 * ++given_up_);
  if (given_up.value == nullptr) return;
  Refuse(given_up.cluster);  // Nodes that ask about this cluster later get a refusal.
  for (const std::string& node : given_up.others) {
    auto withdraw = [cluster = given_up.cluster](control::Founding::Builder out) {
      WriteId(cluster, out.initWithdraw());
    };
    tasks_.add(Ask(node, withdraw).then([](Said&&) {}));
  }
}

}  // namespace troupe
