// Founding: lets the nodes that create a cluster agree on the first cluster map, the founding
// value. One of these nodes, the founder, leads.
//
//   founder                                 each other node
//   invite   ->                             candidate: its name, address and types
//   offer    -> (the value)                 accepted, and on disk; bound from now on
//   accepts the value last; then the value is the cluster map, and all nodes get it
//
// FounderChoice decides which nodes create the cluster. Of these, the node with the lowest name is
// the founder. A node that has accepted a founding value is bound: it may accept no other founding
// value. A bound node asks the other nodes whether its value has become the cluster map. A bound
// node is released when the founder says that the founding has failed, or when another listed node
// says that it will never accept the value (docs/protocol.md P2.11). A node with --expect 1 and no
// seeds creates a cluster alone. With seeds, it creates a cluster together with all nodes that the
// seeds name, once each of these nodes is there, is in no cluster and lists the same nodes.
//
// Threads: use it only on the control loop. Founding ends when this node has its first map, no
// matter which node created the cluster.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/gossip/member.h"
#include "troupe/membership/joining/founder_choice.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/voting/register_shell.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Founding {
 public:
  class Owner {
   public:
    // Returns all members that gossip knows, and this node, sorted by name.
    virtual std::vector<Member> Seen() const = 0;
    virtual bool MayFoundAlone() const = 0;                 // True if --join names no other node.
    virtual std::vector<SeedPlace> OtherSeeds() const = 0;  // The --join list without this node.
    virtual void OnFounded(const ValuePtr& value) = 0;      // Called with this node's first map.
    // Called if this node's actor types do not fit those of the other founders, or if no founder
    // hosts any actor type (P1.7).
    virtual void OnUnfit(const std::string& why) = 0;

   protected:
    ~Owner() = default;
  };

  Founding(Self& self, ControlLinks& links, MapStore& maps, RegisterShell& shell, Owner& owner);
  KJ_DISALLOW_COPY(Founding);

  void Start();
  void OnNewView() { alarm_.SetNoLaterThan(self_.Now()); }
  // Says why this node has no cluster map yet, and what to do.
  std::string Trouble() const;
  bool bound() const { return bound_.has_value(); }
  bool IsBoundTo(const Id128& cluster) const { return bound_ && bound_->cluster == cluster; }
  kj::Promise<void> OnRequest(const Introduction& peer, wire::control::Founding::Reader in,
                              wire::control::FoundingAnswer::Builder out);

 private:
  // A founding value (the proposed first map of a cluster) that this node has accepted. This value
  // may still become the cluster map.
  struct Bound {
    Id128 cluster;
    std::string founder;
    ClusterState state;
    ValuePtr value;
    // When to ask the other nodes about the value. Before that time, they may not have received the
    // offer yet.
    absl::Time ask_at;
  };
  // An attempt of this node to create a cluster, as the founder.
  struct Attempt {
    uint64_t number = 0;
    std::vector<std::string> others;
    std::vector<Founder> candidates;
    Id128 cluster;
    ValuePtr value;                   // Null while nodes are being invited.
    std::vector<std::string> agreed;  // Other nodes that have accepted the value, sorted.
    // True once all others have accepted. The attempt can no longer be given up.
    bool counts = false;
  };
  // Another node's answer. kNothing means that no usable answer has come.
  struct Said {
    enum class Kind { kNothing, kCandidate, kAccepted, kRefused, kChosen } kind = Kind::kNothing;
    std::string text;
    Founder candidate;
    ValuePtr value;
  };

  static constexpr absl::Duration kTick = absl::Milliseconds(100);

  static Ballot BallotOf(const std::string& founder, const Id128& cluster);
  // Requests can arrive before Start(), when this node knows neither its seeds nor the value that
  // it may have accepted before a restart.
  bool started() const { return started_ != absl::InfiniteFuture(); }
  void Tick();
  void FoundAlone();
  void Accepted(ValuePtr value);
  void LogFailedAttempt(std::string_view event, std::initializer_list<LogField> fields);

  // These functions are for the founder, the node that leads the creation of the cluster.
  std::vector<Member> Candidates() const;
  FounderChoice Choice() const;
  void SayWhatIsMissing();
  std::string MetNames() const;
  void BeginAttempt(const std::vector<Member>& seen);
  void Compose();
  void GiveUpAs(const std::string& unfit, const std::string& why);
  void Offer();
  void OnOffered(uint64_t attempt, const std::string& node, const Said& said);
  void GiveUp(const std::string& why);

  // After this node has accepted a founding value, these functions find out whether the value
  // became the first cluster map.
  void Bind(const std::string& founder, const ClusterState& state, const ValuePtr& value);
  void AskAround();
  void OnAsked(const Id128& cluster, const std::string& node, const Said& said);
  void Release(const std::string& why);

  kj::Promise<Said> Ask(const std::string& node,
                        kj::Function<void(wire::control::Founding::Builder)> fill);
  static Said Read(wire::control::FoundingAnswer::Reader in);
  kj::Promise<void> OnOffer(const Introduction& peer, wire::control::Founding::Reader in,
                            wire::control::FoundingAnswer::Builder out);
  void OnAsk(const Id128& cluster, wire::control::FoundingAnswer::Builder out);
  void Refuse(const Id128& cluster);

  Self& self_;
  ControlLinks& links_;
  MapStore& maps_;
  RegisterShell& shell_;
  Owner& owner_;
  std::optional<Bound> bound_;
  std::optional<Attempt> attempt_;
  uint64_t attempts_ = 0;
  int given_up_ = 0;
  std::deque<Id128> refused_;  // Ids of clusters whose founding values this node refuses for good.
  // The earliest time for the next attempt.
  absl::Time not_before_ = absl::InfinitePast();
  absl::Time started_ = absl::InfiniteFuture();
  absl::Time said_at_ = absl::InfinitePast();
  // The latest series of failed attempts in which this node has taken part.
  absl::Time first_failure_ = absl::InfinitePast();
  absl::Time last_failure_ = absl::InfinitePast();
  bool alone_under_way_ = false;
  Alarm alarm_;
  Tasks tasks_;
};

}  // namespace troupe
