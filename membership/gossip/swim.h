// Swim: finds out which members of the cluster are alive, by gossip with the other nodes.
//
// A pure state machine. The owner reports each event with a method call, then carries out the
// SwimActions that follow from the event. The owner calls OnTimer() at the time that NextDeadline()
// returns. Swim opens no socket, reads no clock, and takes random numbers only from the Random in
// its constructor. So the same events lead to the same actions.
//
//   every probe interval   ping the next member of a shuffled ring
//     no ack in time       ask helpers to ping the member, and try the link
//       still nothing      suspect the member, and tell everybody
//         not refuted      declare the member dead, and tell everybody
//   every gossip interval  pass rumours on, while there are any
//   now and then           exchange the whole view with one member (push/pull)
//
// One failed ping is not enough to declare a member dead. A suspected member learns of the
// suspicion from the next ping, and refutes it with a higher incarnation. A node whose own network
// is bad is slower to suspect others (prober.h, suspicion.h). What Swim finds out is only
// evidence. The cluster map, on which the voters agree, says which nodes are members.
//
// Swim decides which rumours to believe, and what follows from them. The parts of Swim do the rest:
//   ClusterView      knows this node and the other members
//   GossipSender     composes datagrams, and adds rumours to them
//   Prober           finds out which members answer, and how healthy this node itself is
//   ViewExchanges    chooses with whom to exchange views, and what to send
//
// Not thread-safe: runs on the control loop. Malformed datagrams are counted, but never answered
// with an error.
// Source: Das, Gupta, Motivala, "SWIM", 2002; Dadgar, Phillips, Currey, "Lifeguard", 2017. The
// message format is in gossip.capnp, all numbers are in swim_options.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/membership/gossip/cluster_view.h"
#include "troupe/membership/gossip/description.h"
#include "troupe/membership/gossip/gossip_codec.h"
#include "troupe/membership/gossip/gossip_sender.h"
#include "troupe/membership/gossip/member.h"
#include "troupe/membership/gossip/prober.h"
#include "troupe/membership/gossip/swim_actions.h"
#include "troupe/membership/gossip/swim_options.h"
#include "troupe/membership/gossip/view_exchanges.h"
#include "troupe/runtime/random.h"

namespace troupe {

// Describes this node when it starts.
struct SwimSelf {
  std::string name;
  Id128 nonce;
  Boot boot = 0;
  std::string rpc_address;
  std::string gossip_address;
  std::string metadata;
  Id128 cluster;  // Id of the node's cluster. Zero if not known yet.
};

class Swim {
 public:
  // `self` and `options` must pass Check(). `random` must be used by nobody else. `shared`, if
  // given, is a pool of descriptions for all Swim objects of this process, and must outlive them.
  Swim(SwimOptions options, SwimSelf self, Random random, absl::Time now,
       DescriptionPool* shared = nullptr);
  static absl::Status Check(const SwimOptions& options, const SwimSelf& self);

  // ---- Time. Any other call may change NextDeadline() to an earlier time, even to one in the
  // past. Then call OnTimer() at once.
  absl::Time NextDeadline() const;
  void OnTimer(absl::Time now, SwimActions& actions);

  // ---- Datagrams.
  void OnDatagram(absl::Time now, std::string_view from, std::span<const std::byte> bytes,
                  SwimActions& actions);
  // Reports a datagram that could not be sent. kLocal (no buffers or descriptors) is this node's
  // own problem and accuses nobody. kUnreachable is weak evidence against the receiver.
  enum class SendFailure { kLocal, kUnreachable };
  void OnSendFailed(absl::Time now, std::string_view to, SendFailure failure, SwimActions& actions);
  enum class LinkPing { kAnswered, kFailed };
  void OnLinkPing(absl::Time now, uint64_t probe, LinkPing outcome, SwimActions& actions);

  // ---- Push/pull: two nodes exchange their whole views (lists of members) over a reliable
  // connection.
  std::vector<std::byte> MakePushPull(uint64_t exchange) const;
  // Merges the view in another node's request, and returns the answer. Errors: InvalidArgument if
  // the request is malformed. FailedPrecondition if the node is of another cluster or speaks
  // another protocol version. In this case, `actions` also contains a notice.
  absl::StatusOr<std::vector<std::byte>> AnswerPushPull(absl::Time now, std::string_view from,
                                                        std::span<const std::byte> request,
                                                        SwimActions& actions);
  absl::StatusOr<PushPull> AnswerPushPull(absl::Time now, std::string_view from,
                                          const PushPull& request, SwimActions& actions);
  absl::Status MergePushPull(absl::Time now, uint64_t exchange, std::span<const std::byte> answer,
                             SwimActions& actions);
  void OnPushPullFailed(absl::Time now, uint64_t exchange, SwimActions& actions);

  // ---- Evidence from links (connections between nodes). After a lost link, or a refused
  // connection or datagram, this node probes the member at once, directly and through helpers.
  void OnLinkLost(absl::Time now, std::string_view name, const Id128& nonce, SwimActions& actions);
  void OnPeerRefused(absl::Time now, std::string_view name, const Id128& nonce,
                     SwimActions& actions);
  void OnDatagramRefused(absl::Time now, std::string_view address, SwimActions& actions);
  // Call this when a message from a process has arrived on a link. This node then need not probe
  // the process now, and does not suspect it. But suspicions that other nodes have spread remain.
  // If this node believes that the process is dead, it asks the process for its list of members at
  // once: the network may work again, or the process was never dead.
  void OnTraffic(absl::Time now, std::string_view name, const Id128& nonce, SwimActions& actions);
  // Returns the time at which this node last received anything from the process with this name and
  // nonce. A refused connection is evidence that the process is dead only if it was refused later.
  absl::Time LastSignOf(std::string_view name, const Id128& nonce) const;

  // ---- This node itself.

  // Sets the seeds: addresses of nodes through which this node finds the cluster. This node tries
  // to exchange views with each seed until the seed has answered once, and again when no live
  // member has the seed's address any more. With an empty list, no seed is tried any more. At most
  // 256 seeds are kept.
  void Join(absl::Time now, std::vector<std::string> seeds);
  // Begins to leave the cluster. From now on this node refutes no rumours about itself. After the
  // notice kLeaveDone, the owner may end the process.
  void Leave(absl::Time now, SwimActions& actions);
  absl::Status SetMetadata(absl::Time now, std::string metadata);
  // Sets the address at which others reach this node from now on, by link and by datagram. Returns
  // InvalidArgument if CheckAddress() fails.
  absl::Status SetAddress(absl::Time now, const std::string& address);
  // How to tell others that this node has a new cluster map. kAnnounce sends a rumour. Voters use
  // kAnnounce, because other nodes compare the map versions of the voters. kInHeaders puts the
  // version only into the headers of messages that are sent anyway. All other nodes use kInHeaders:
  // if every member sent a rumour, each change of the map would cost every member as many rumours
  // as there are members.
  enum class MapNews { kAnnounce, kInHeaders };
  void SetMapVersion(absl::Time now, uint64_t map_version, MapNews news);
  void SetBoot(absl::Time now, Boot boot);  // Call when this process has joined.
  void SetCluster(const Id128& cluster);    // Forgets all members if the cluster has changed.

  // ---- The view. Members() is sorted by name and includes this node.
  std::vector<Member> Members() const { return view_.Everybody(); }
  std::optional<Member> Find(std::string_view name) const { return view_.Describe(name); }
  const Member& self() const { return view_.self; }
  const Id128& cluster() const { return view_.cluster; }
  // Returns this node's health score. 0 is healthy. Above 2, do not trust this node's evidence.
  int health() const { return prober_.health(); }
  const SwimCounters& counters() const { return counters_; }

 private:
  // ---- Time, and this node itself.
  SwimTurn Begin(absl::Time now, SwimActions& actions);
  void FinishLeaving(SwimTurn& turn);

  // ---- Rumours.
  enum class Accused { kNo, kYes };
  // How a rumour has reached this node. kAsRumour: in a datagram, or from this node's own probes.
  // kInExchange: in an exchange of views. kOnArrival: also in an exchange of views, but this node
  // knew no members before, and has just got the whole view of a large cluster.
  enum class Heard { kAsRumour, kInExchange, kOnArrival };
  // Handles a rumour. Returns kYes if the rumour says that this node is suspect, dead or has left.
  Accused TakeIn(SwimTurn& turn, const Member& rumour, Heard heard = Heard::kAsRumour);
  Accused TakeInAboutSelf(SwimTurn& turn, const Member& rumour);
  void TakeInAboutName(SwimTurn& turn, const Member& rumour);
  void Act(SwimTurn& turn, const Merged& merged, const Member& rumour, Heard heard);
  void BuryExpired(SwimTurn& turn);
  bool Admits(SwimTurn& turn, const GossipHeader& header, std::string_view from, bool meant_for_us);

  // ---- The views of other nodes.
  void TakeInPushPull(SwimTurn& turn, std::string_view from, const PushPull& push_pull);
  void TakeInPushed(SwimTurn& turn, const Member& pushed, Heard heard);

  const SwimOptions options_;
  Random random_;
  SwimCounters counters_;
  // The parts of Swim draw from random_ when they are created. So the order of these fields decides
  // which part gets which random number.
  ClusterView view_;
  GossipSender gossip_;
  Prober prober_;
  ViewExchanges exchanges_;

  // If a member that seemed dead sends a message on a link, this node asks the member for its list
  // of members. next_revival_ is the earliest time to ask again.
  absl::Time next_revival_ = absl::InfinitePast();
  // Time limit for telling all members that this node leaves. Infinite unless it leaves.
  absl::Time leave_until_ = absl::InfiniteFuture();
  // The earliest time to announce this node again because another process has its name. Two
  // processes that claim one name must not flood the cluster with rumours.
  absl::Time announce_again_ = absl::InfinitePast();
  Id128 name_holder_;  // The process with this node's name that the owner was last told about.
  absl::Time last_event_;
  bool joined_ = false;
};

}  // namespace troupe
