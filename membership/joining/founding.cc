#include "troupe/membership/joining/founding.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/control.codec.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/codec.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr absl::Duration kFoundingAskLimit = absl::Milliseconds(500);
// A node that has accepted the proposed first map of a cluster waits this long, and then asks the
// other nodes what became of the proposal. Asking too early would make the proposal fail: a node
// that is asked before the proposal has reached it must refuse the proposal for good.
constexpr absl::Duration kFoundingPatience = absl::Seconds(1);
// How long to look for an existing cluster before creating one. If there is a cluster that this
// node should join, the node hears of it within this time.
constexpr absl::Duration kLookAround = absl::Seconds(1);
// If there is still no cluster after this time, this node logs what is missing. Nodes that have the
// same seeds need less time to create their cluster.
constexpr absl::Duration kAgreeLimit = absl::Seconds(5);
// Failed attempts to create a cluster become warnings when they have gone on for this long. Nodes
// that merely have not heard of each other yet need a second or two, even on a busy machine.
constexpr absl::Duration kFailuresTolerated = absl::Seconds(30);
// A failure after such a pause begins a new series. This exceeds the founder's longest back-off.
constexpr absl::Duration kFailuresForgotten = absl::Minutes(1);
constexpr size_t kRefusedMax = 64;  // How many refused founding values a node remembers.

absl::StatusOr<ValuePtr> ReadMap(capnp::Data::Reader data) {
  auto* begin = reinterpret_cast<const std::byte*>(data.begin());
  auto value = ValueOf(Bytes(begin, begin + data.size()));
  if (!value.ok()) return value;
  // Decode the whole value, to check it.
  if (auto state = StateOf(**value); !state.ok()) return state.status();
  return value;
}

bool HostsNothing(const Founder& founder) { return founder.types.empty(); }

std::string WouldHostNothing(const std::vector<Founder>& founders) {
  const std::string who = absl::StrJoin(
      founders, ", ", [](std::string* out, const Founder& one) { absl::StrAppend(out, one.name); });
  return absl::StrCat("no cluster is founded: ", who, founders.size() > 1 ? " host" : " hosts",
                      " no types, so no node could hold a shard: start the cluster with a node "
                      "that hosts types, or let this node join one (--join)");
}

}  // namespace

Founding::Founding(Self& self, ControlLinks& links, MapStore& maps, RegisterShell& shell,
                   Owner& owner)
    : self_(self),
      links_(links),
      maps_(maps),
      shell_(shell),
      owner_(owner),
      alarm_(self.host, [this] { Tick(); }),
      tasks_(self.log(), "founding task failed") {}

// Resumes a cluster creation that a restart has interrupted. The data directory may hold a proposed
// first cluster map that this node has accepted. If this node proposed the map itself, the cluster
// exists, because the proposer accepts last. Otherwise this node must ask the others what became of
// it.
void Founding::Start() {
  started_ = self_.Now();
  const AcceptorState& kept = shell_.voter().state();
  if (maps_.map() == nullptr && kept.value != nullptr) {
    auto state = StateOf(*kept.value);
    const bool founding = state.ok() && kept.accepted.round == 1 &&
                          kept.accepted.nonce == state->cluster && kept.chosen == nullptr;
    if (founding && kept.accepted.node == self_.name()) return owner_.OnFounded(kept.value);
    if (founding) Bind(kept.accepted.node, *state, kept.value);
  }
  alarm_.Set(self_.Now());
}

void Founding::Tick() {
  if (!started() || maps_.map() != nullptr) return;
  alarm_.Set(self_.Now() + kTick);
  if (bound_) return AskAround();
  if (!self_.cluster.IsZero() || self_.leaving) return;  // There is a cluster: join it.
  if (self_.options.joins_only) return;
  if (self_.options.expect == 1 && owner_.MayFoundAlone()) return FoundAlone();
  if (attempt_) return attempt_->value != nullptr && !attempt_->counts ? Offer() : void();
  if (self_.Now() < not_before_) return;
  // A node without --expect looks for an existing cluster first.
  if (self_.options.expect == 1 && self_.Now() < started_ + kLookAround) return;
  const std::vector<Member> founders = Choice().founders();
  const bool long_since = self_.Now() > started_ + kAgreeLimit && self_.options.expect == 1;
  if (founders.empty() || long_since) SayWhatIsMissing();
  if (founders.empty()) return;
  if (founders.front().id.name != self_.name()) return;
  for (const Member& member : founders) {
    const Introduction* peer = links_.PeerOf(member.id.name);
    // Without a link to each founder, wait for the next Tick().
    if (member.id.name != self_.name() && peer == nullptr) return;
  }
  BeginAttempt(founders);
}

// Returns the nodes that are in no cluster and expect the same number of founders as this one.
std::vector<Member> Founding::Candidates() const {
  auto seen = owner_.Seen();
  std::erase_if(seen, [&](const Member& member) {
    return !member.IsHere() || member.id.boot != 0 || ExpectOf(member) != self_.options.expect;
  });
  return seen;
}

FounderChoice Founding::Choice() const {
  return {self_.name(), self_.options.expect, owner_.OtherSeeds(), Candidates()};
}

std::string Founding::Trouble() const {
  if (bound_) return absl::StrCat("waiting for ", bound_->founder, " to finish the founding");
  const std::string met = MetNames();
  const uint32_t expect = self_.options.expect;
  const FounderChoice choice = Choice();
  const std::string silent = absl::StrJoin(choice.silent(), ", ");
  if (expect > 1 && (Candidates().size() < expect || silent.empty())) {
    return absl::StrCat(
        "--expect ", expect, ", but only ", met,
        " have met: start more nodes, or check that they reach the addresses in --join");
  }
  if (expect > 1) {
    return absl::StrCat("waiting for ", silent, ", which --join names, because a cluster may be ",
                        "running there; --expect ", expect, "; met ", met,
                        ": start the node there, or take its address out of --join if it is gone "
                        "for good");
  }
  const std::string what =
      !silent.empty()             ? absl::StrCat("waiting for ", silent)
      : !choice.IsCertain()       ? "a host name in --join has several addresses, which may change"
      : choice.founders().empty() ? "the addresses of --join have not all been tried"
                                  : "the nodes of --join do not all list the same nodes";
  return absl::StrCat(
      "no cluster to join yet: ", what,
      "; a new cluster starts when all nodes in --join run and have no cluster, or, with --expect "
      "N on each node, as soon as N nodes have found each other; found so far: ",
      met);
}

// Logs why there is no cluster yet, because clients get no answers until there is one.
void Founding::SayWhatIsMissing() {
  if (self_.Now() - said_at_ <= absl::Seconds(10)) return;
  said_at_ = self_.Now();
  if (self_.options.expect == 1) {
    return self_.LogAbsence("not in a cluster yet", {{"why", Trouble()}});
  }
  self_.log().Info("waiting for more nodes to found a cluster with, or for a cluster to join",
                   {{"why", Trouble()}});
}

// An attempt can fail although nothing is wrong: a node refuses an offer that names a founder of
// which gossip has not told it yet. The next attempt then succeeds. So only a series of failures
// needs an operator.
void Founding::LogFailedAttempt(std::string_view event, std::initializer_list<LogField> fields) {
  const absl::Time now = self_.Now();
  if (now > last_failure_ + kFailuresForgotten) first_failure_ = now;
  last_failure_ = now;
  if (now < first_failure_ + kFailuresTolerated) return self_.log().Info(event, fields);
  self_.log().Warning(event, fields);
}

std::string Founding::MetNames() const {
  return absl::StrJoin(Candidates(), ", ", [](std::string* out, const Member& member) {
    absl::StrAppend(out, member.id.name);
  });
}

void Founding::Refuse(const Id128& cluster) {
  if (std::ranges::count(refused_, cluster) > 0) return;
  refused_.push_back(cluster);
  if (refused_.size() > kRefusedMax) refused_.pop_front();
}

// ---- This node after it has accepted a founding value.

void Founding::Bind(const std::string& founder, const ClusterState& state, const ValuePtr& value) {
  // A node takes part in one founding at a time, or it could help to create two clusters (P2.11).
  TROUPE_INVARIANT(!bound_ && !attempt_, founder);
  bound_ = Bound{state.cluster, founder, state, value, self_.Now() + kFoundingPatience};
}

void Founding::AskAround() {
  if (self_.Now() < bound_->ask_at) return;
  if (self_.Now() - said_at_ > absl::Seconds(10)) {
    said_at_ = self_.Now();
    self_.log().Info("waiting for the founding to be finished", {{"founder", bound_->founder}});
  }
  for (const NodeEntry& node : bound_->state.nodes) {
    if (node.name == self_.name()) continue;
    auto ask = [cluster = bound_->cluster](control::Founding::Builder out) {
      WriteId(cluster, out.initAsk());
    };
    tasks_.add(
        Ask(node.name, ask).then([this, name = node.name, cluster = bound_->cluster](Said&& said) {
          OnAsked(cluster, name, said);
        }));
  }
}

void Founding::OnAsked(const Id128& cluster, const std::string& node, const Said& said) {
  if (!bound_ || bound_->cluster != cluster || maps_.map() != nullptr) return;
  if (said.kind == Said::Kind::kChosen) {
    auto state = StateOf(*said.value);
    if (state.ok() && state->cluster == cluster) owner_.OnFounded(said.value);
    return;
  }
  if (said.kind == Said::Kind::kRefused) Release(absl::StrCat(node, ": ", said.text));
}

void Founding::Release(const std::string& why) {
  LogFailedAttempt(
      "the attempt to start a cluster has failed; this node can take part in another one",
      {{"founder", bound_->founder}, {"reason", why}});
  Refuse(bound_->cluster);
  tasks_.add(shell_.voter().ForgetFounding().then([this](bool) { bound_.reset(); }));
}

// ---- Requests and answers.

kj::Promise<Founding::Said> Founding::Ask(const std::string& node,
                                          kj::Function<void(control::Founding::Builder)> fill) {
  auto request = links_.To(node).foundRequest();
  request.setExpect(self_.options.expect);
  fill(request);
  return links_.Call(node, request, kFoundingAskLimit)
      .then([](auto&& answer) { return Read(answer); })
      .catch_([](kj::Exception&& e) {
        Said said;
        said.text = Words(e);
        return said;
      });
}

Founding::Said Founding::Read(control::FoundingAnswer::Reader in) {
  Said said;
  switch (in.which()) {
    case control::FoundingAnswer::CANDIDATE: {
      auto candidate = codec::Read<Founder>(in.getCandidate());
      if (!candidate.ok()) break;
      said.kind = Said::Kind::kCandidate;
      said.candidate = *std::move(candidate);
      break;
    }
    case control::FoundingAnswer::ACCEPTED:
      said.kind = Said::Kind::kAccepted;
      break;
    case control::FoundingAnswer::REFUSED:
      said.kind = Said::Kind::kRefused;
      said.text = std::string(in.getRefused().cStr());
      break;
    case control::FoundingAnswer::CHOSEN: {
      auto value = ReadMap(in.getChosen());
      if (!value.ok()) break;
      said.kind = Said::Kind::kChosen;
      said.text = "it has a cluster already";
      said.value = *std::move(value);
      break;
    }
  }
  return said;
}

kj::Promise<void> Founding::OnRequest(const Introduction& peer, control::Founding::Reader in,
                                      control::FoundingAnswer::Builder out) {
  if (!started() && maps_.map() == nullptr) return Overloaded("it waits for its data directory");
  if (in.isWithdraw()) {
    if (bound_ && bound_->cluster == ReadId(in.getWithdraw()) && peer.node == bound_->founder) {
      Release("withdrawn by its founder");
    }
    out.setAccepted();
  } else if (in.isUnfit()) {
    out.setAccepted();
    if (maps_.map() == nullptr && !bound_) owner_.OnUnfit(in.getUnfit().cStr());
  } else if (in.isAsk()) {
    OnAsk(ReadId(in.getAsk()), out);
  } else if (maps_.map() != nullptr) {
    out.setChosen(codec::AsKj(maps_.value()->contents));
  } else if (in.getExpect() != self_.options.expect) {
    out.setRefused(
        absl::StrCat("expects ", self_.options.expect, " nodes, not ", in.getExpect()).c_str());
  } else if (in.isOffer()) {
    return OnOffer(peer, in, out);
  } else if (bound_ || attempt_) {
    out.setRefused("takes part in another founding");
  } else {
    Write(self_.AsFounder(), out.initCandidate());
  }
  return kj::READY_NOW;
}

kj::Promise<void> Founding::OnOffer(const Introduction& peer, control::Founding::Reader in,
                                    control::FoundingAnswer::Builder out) {
  auto refuse = [&](const std::string& why) -> kj::Promise<void> {
    out.setRefused(why.c_str());
    return kj::READY_NOW;
  };
  auto value = ReadMap(in.getOffer());
  if (!value.ok()) return refuse(std::string(value.status().message()));
  auto state = *StateOf(**value);
  const std::string founder = state.nodes.empty() ? "" : state.nodes.front().name;
  const NodeEntry* listed = state.FindNode(self_.name());
  const bool again = bound_ && bound_->cluster == state.cluster;
  if (!again) {
    const bool refused = std::ranges::count(refused_, state.cluster) > 0;
    std::string why;
    if (refused) why = "that founding was given up here";
    if (bound_ || attempt_) why = "takes part in another founding";
    if (listed == nullptr || listed->nonce != self_.nonce) why = "is another process than listed";
    std::vector<std::string> founders;
    for (const NodeEntry& node : state.nodes) founders.push_back(node.name);
    if (!Choice().Allows(founders)) {
      why = absl::StrCat("its --join demands other founders than ", absl::StrJoin(founders, ", "));
    }
    if (peer.node != founder) why = absl::StrCat("a founding by ", founder, ", from ", peer.node);
    if (!why.empty()) {
      Refuse(state.cluster);
      return refuse(why);
    }
    Bind(founder, state, *value);
  }
  auto accepted = shell_.voter().AcceptFounding(BallotOf(founder, state.cluster), *value);
  // The outcome must be noted even if the link ends meanwhile.
  auto noted = accepted.then([this, cluster = state.cluster](bool accepted) {
    if (accepted) return true;
    Refuse(cluster);
    if (IsBoundTo(cluster)) bound_.reset();
    return false;
  });
  return RunIn(tasks_, kj::mv(noted)).then([out](bool accepted) mutable {
    accepted ? out.setAccepted() : out.setRefused("has promised another founding");
  });
}

// Answers what became of a founding value (the proposed first map of a cluster). "Refused" means
// that this node will never accept the value. Then the value will never become a cluster map.
void Founding::OnAsk(const Id128& cluster, control::FoundingAnswer::Builder out) {
  if (maps_.map() != nullptr && maps_.map()->cluster == cluster) {
    return out.setChosen(codec::AsKj(maps_.value()->contents));
  }
  if (bound_ && bound_->cluster == cluster) return out.setAccepted();
  if (attempt_ && attempt_->cluster == cluster) return out.setAccepted();
  Refuse(cluster);
  out.setRefused("knows nothing of it, or has given it up");
}

// ---- This node as the founder.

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
  auto finish = [this, value](bool accepted) {
    if (accepted) return owner_.OnFounded(value);
    self_.log().Error("the founding value was not accepted here");
    attempt_.reset();
    alone_under_way_ = false;
  };
  // The disk has failed. The value may be on it all the same, so the attempt cannot be given up.
  auto try_again = [this, value](kj::Exception&&) {
    tasks_.add(self_.host.timer().afterDelay(KjWait(kTick)).then([this, value] {
      if (maps_.map() == nullptr) Accepted(value);
    }));
  };
  tasks_.add(accepted.then(kj::mv(finish), kj::mv(try_again)));
}

void Founding::BeginAttempt(const std::vector<Member>& seen) {
  // A node leads a founding only while it takes part in no other (P2.11).
  TROUPE_INVARIANT(!bound_ && !attempt_);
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
// Tick() retries the offer until every node has answered, because the nodes that have accepted the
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
  if (said.kind == Said::Kind::kNothing) return;  // No answer came: Tick() retries the offer.
  if (said.kind != Said::Kind::kAccepted) return GiveUp(absl::StrCat(node, ": ", said.text));
  auto& agreed = attempt_->agreed;
  auto at = std::lower_bound(agreed.begin(), agreed.end(), node);
  if (at == agreed.end() || *at != node) agreed.insert(at, node);
  if (agreed.size() < attempt_->others.size()) return;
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
