// GossipShell: sends and receives messages for the failure detector (Swim), and runs its timers.
//
// Swim decides, and this class does the I/O. The gossip socket has the same address and port as the
// TCP listener. Nodes exchange their whole lists of members (views) over control links. For an
// exchange with a seed, this class opens a link just for that exchange. With gossip keys, datagrams
// and exchanges are encrypted (gossip_seal.h). Messages that cannot be decrypted are counted and
// dropped, and logged now and then.
//
// Threads: use it only on the control loop. After each event, this class first sends what Swim
// wants to send, then passes Swim's notices to the owner.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/membership/gossip/gossip_seal.h"
#include "troupe/membership/gossip/swim.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/self.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// A node's gossip metadata is "stranded" while no majority of the voters answers it. Otherwise it
// is "expect=N", with the value of its flag --expect, by which founders find each other.
bool SaysStranded(const Member& member);
uint32_t ExpectOf(const Member& member);  // 0 if the metadata has no such number.

class GossipShell {
 public:
  class Owner {
   public:
    virtual void OnNotice(const SwimNotice& notice) = 0;
    // Crashing processes send their notes to the gossip socket. Anybody may have sent `note`.
    virtual void OnCrashNote(const CrashNote& note) = 0;
    // Called when a node, usually a seed, has answered an exchange of member lists. `address` is
    // where this node has dialed it, and `node` is its name.
    virtual void OnSeedAnswer(const std::string& address, const std::string& node) = 0;
    // Called when an exchange of member lists with the node at `address`, usually a seed, has
    // failed.
    virtual void OnSeedProblem(const std::string& address, const Visit& visit) = 0;

   protected:
    ~Owner() = default;
  };

  GossipShell(Self& self, ControlLinks& links, Owner& owner);
  KJ_DISALLOW_COPY(GossipShell);

  // Errors: as Network::Bind(), and InvalidArgument if Swim::Check() fails.
  absl::Status Start(const std::string& bind);
  // Starts a rumour that says whether this node is stranded (evidence/stranded.h).
  void SayStranded(bool stranded);

  // Runs `event` on the Swim object, and then carries out the actions that it has added.
  using Event = std::function<void(Swim& swim, absl::Time now, SwimActions& actions)>;
  void Tell(const Event& event);
  const Swim& swim() const { return *swim_; }

  // Replaces the gossip keys, from the next datagram on. Refuses to turn encryption on or off,
  // because that takes a restart with another GossipSecrecy.
  absl::Status SetKeys(GossipKeys keys);
  const GossipSeal& seal() const { return *seal_; }
  // Call this if `node` answers on its link, but not by datagram, as it has for `in_a_row` probes.
  void OnNoDatagrams(const std::string& node, int in_a_row);
  // Says which datagrams were dropped or lost lately. Empty if there were none.
  std::string Trouble() const;

  // Answers a node that wants to exchange member lists over a control link.
  void OnPushPull(const Introduction& peer, std::span<const std::byte> sealed,
                  wire::control::ExchangeAnswer::Builder out);

 private:
  kj::Promise<void> Receive();
  void Perform(SwimActions actions);
  void PushPullWith(const SwimActions::StartPushPull& wanted);
  void Merge(uint64_t exchange, wire::control::ExchangeAnswer::Reader answer);
  std::optional<std::vector<std::byte>> Open(GossipSeal::Carrier carrier, std::string_view from,
                                             std::span<const std::byte> bytes);
  void PingOverLink(const SwimActions::StartLinkPing& ping);

  Self& self_;
  ControlLinks& links_;
  Owner& owner_;
  kj::Own<DatagramSocket> socket_;
  std::unique_ptr<GossipSeal> seal_;
  std::string drop_;  // The last dropped message: from whom, and why.
  absl::Time dropped_at_ = absl::InfinitePast();
  absl::Time say_dropped_ = absl::InfinitePast();  // When to log a dropped message again.
  // When OnNoDatagrams() was first and last called for each node, in an unbroken series of calls.
  std::map<std::string, std::pair<absl::Time, absl::Time>> deaf_;
  std::unique_ptr<Swim> swim_;
  Alarm alarm_;
  Tasks tasks_;
};

}  // namespace troupe
