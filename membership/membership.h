// Membership: makes this node a member of the cluster, and keeps the newest cluster map.
//
// Connects the classes that decide (Swim, RegisterAcceptor, RegisterProposer, Coordinator) with the
// network, timers and the data directory. Also sends this node's commands, which change the map, to
// the coordinator.
//
// Threads: use it only on the control loop. Rules: docs/protocol.md P1, P2, P5.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/membership/evidence.capnp.h"
#include "troupe/membership/failure_times.h"
#include "troupe/membership/gossip/gossip_seal.h"
#include "troupe/membership/gossip/swim_options.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/host.h"

namespace troupe {

struct MembershipOptions {
  std::string cluster_name = "troupe";
  std::string node;    // Name of this node, unique in the cluster.
  std::string listen;  // host:port of the TCP listener and of the gossip socket.
  // The address that other nodes dial. If empty, the listener's address.
  std::string advertise;
  std::vector<std::string> seeds;  // host:port. If empty, this node creates a cluster alone.
  // The flag --expect: how many nodes must come together to create a new cluster. With the default,
  // 1, this node and all nodes in `seeds` must come together.
  uint32_t expect = 1;
  bool joins_only = false;  // If true, only joins a cluster and never creates one.
  std::string zone;
  std::vector<std::string> roles;
  // Actor types that this node hosts, sorted by id. A node that hosts no actor types gets no
  // replicas of shards.
  std::vector<HostedType> types;
  // The flag --retire: names of types that this node no longer hosts, and whose actors are given
  // up.
  std::vector<std::string> retires;
  ClusterConfig config;  // Settings of the cluster, if this node creates it.
  uint64_t build = 0;    // Tells one build of the program from another (runtime/program_build.h).
  uint16_t workers = 1;  // For the cluster map. A Node sets it from NodeOptions::workers.
  SwimOptions swim;
  FailureTimes times;  // If you change `swim`, use FailureTimes::For(swim).
  // The flag --forget-after: for how long a node must be down until the coordinator forgets it, if
  // no new node has replaced it (P2.14). That is longer than a reboot, and long enough for an alert
  // to reach somebody. With InfiniteDuration(), only an operator removes nodes.
  absl::Duration forget_after = absl::Minutes(15);
  // The flag --rebuild-after: for how long a node must be down until other nodes get new replicas
  // in place of its durable ones (P2.15). That is longer than an update or a reboot.
  absl::Duration rebuild_after = absl::Minutes(5);
  // When the clocks jump, the cluster's time follows only after they have kept the new time for
  // this long (P9). Zero is for tests that skip time by moving all clocks: each node then uses its
  // own clock as it is, compares it with no other, and never holds expiry.
  absl::Duration clock_patience = absl::Seconds(30);
  GossipKeys gossip_keys;  // If empty, gossip is neither encrypted nor authenticated.
  GossipSecrecy gossip_secrecy = GossipSecrecy::kRequired;  // Used only if there are keys.
  // The flag --trust-refused: a node counts as proven dead when its links have broken and its port
  // refuses new connections (P5).
  bool trust_refused = false;
  // Returns why a client with this certificate may not send the requests of an operator, or an
  // empty string if it may. The argument is empty if the client has no certificate. If the function
  // is not set, every client may send such requests.
  std::function<std::string(const std::string& certificate)> why_no_operator = nullptr;
  // Called when an operator tells this node to end. If the function is not set, such requests are
  // refused.
  std::function<void()> end = nullptr;
};

// What gossip knows of a member, for `troupe status`.
struct MemberView {
  std::string name;
  Boot boot = 0;
  std::string state;  // alive, suspect, down or left.
  std::string address;
  bool unlinked = false;  // The member answers gossip, but no link to it comes up.
};

class Membership {
 public:
  // Membership tells its owner about events through this interface. The functions are called on the
  // control loop, in the order of the events, and must not throw.
  class Watcher {
   public:
    // Called for each newer cluster map. If the map shows this node as down, the node must stop its
    // actors.
    virtual void OnMap(const SharedMap& map) = 0;
    // Called when this process has become a member of the cluster, at most once per Membership
    // object. `boot` is the boot number that the process has got.
    virtual void OnJoined(Boot boot) = 0;
    // Says why this process must rejoin: it is no longer a member, or it has created a cluster
    // alone although it belongs to another one. The owner ends this Membership, calls
    // ForgetCluster() unless it keeps_vote(), and joins again through `addresses`.
    struct Outcast {
      enum class Kind : uint8_t {
        kPutOut,  // The cluster was recovered without this process, which seemed lost (P2.12).
        // This node created a cluster alone, but nodes of another cluster try to reach it (P2.11).
        // The owner ignores kAlone if the node has actors or has answered calls.
        kAlone,
        // The cluster has forgotten this node, which seemed dead (P2.14). The node must keep its
        // vote. Membership repeats this every second, so the owner may ignore it until it is ready
        // to act.
        kForgotten,
        kDamaged,  // The owner itself has found its files damaged (P3.31).
      } kind = Kind::kPutOut;
      std::string why;
      std::vector<std::string> addresses;

      // Returns true if the node stays in the same generation of the register. Its voter must then
      // remember what it has promised (P2.3).
      bool keeps_vote() const { return kind == Kind::kForgotten || kind == Kind::kDamaged; }
    };
    virtual void OnOutcast(const Outcast& outcast) = 0;
    // Called if this process can never be a member, because its actor types do not fit those of the
    // other nodes (P1.7). `why` is an error message that explains this. Membership no longer tries
    // to join, and the owner must end the process.
    virtual void OnUnfit(const std::string& why) = 0;
    // Called when another node says that it has crashed. The crash also enters the cluster map, but
    // only if a majority of the voters is left.
    virtual void OnCrash(const Bug&) {}
    // Called when the ClusterClock of the control loop has got a new setting.
    virtual void OnClock() {}

   protected:
    ~Watcher() = default;
  };

  // `machine` and `watcher` must outlive this object.
  Membership(Machine& machine, MembershipOptions options, Watcher& watcher);
  ~Membership() noexcept(false);

  // Starts gossip, and begins to join or create a cluster. `address` is where this node's TCP
  // listener is bound; the gossip socket gets the same address and port. Errors: AlreadyExists if
  // the port is in use, InvalidArgument for options that contradict each other, DataLoss for a
  // damaged data directory, FailedPrecondition for the data directory of another node. Joining has
  // no time limit; OnJoined() is called when this process is a member.
  //
  // Start() calls `open_disk` once it knows that the data directory belongs to this node. That
  // function returns an error that makes Start() fail, or else an empty text, or why the node
  // cannot use its disk yet. It then votes, but joins only after OnDiskReady() (P3.31).
  using OpenDisk = std::function<absl::StatusOr<std::string>()>;
  absl::Status Start(const std::string& address, const OpenDisk& open_disk = nullptr);
  void OnDiskReady();

  // Changes the numeric address that other nodes dial. Does nothing once this process is a member.
  void SetAddress(const std::string& address);

  // Takes over a control link (a connection for the messages of membership) that another node has
  // opened, after both nodes have introduced themselves.
  void OnControlLink(kj::Own<Link> link);
  // Returns how this node introduces itself in the hello, the first message on every link.
  Introduction Introduce() const;
  // Returns the reason if a peer that says hello must be refused, or nothing if the peer may
  // connect. Refuses a process if its node has a newer process by now, and a process that uses this
  // node's name (P1.6).
  std::optional<RefusalReason> JudgePeer(const Introduction& theirs);

  SharedMap map() const;  // Null before the first map.
  // Returns true while no majority of the voters answers this node. It takes about a second until
  // this node notices that.
  bool IsStranded() const;
  Boot boot() const;  // 0 until this process has joined.
  // The name of the coordinator, or empty if it is not known.
  std::string coordinator() const;
  // Return the id of this node's voter in the register, and the state of that voter.
  VoterId voter() const;
  const AcceptorState& acceptor() const;
  std::vector<MemberView> members() const;

  // Sends a command to the coordinator. If the coordinator does not answer, asks other voters, too
  // (P2.7). Resolves once map() shows the command's effect. Rejects with the reason if the command
  // is refused, or after `limit`.
  kj::Promise<void> Submit(Command command, absl::Duration limit = absl::Seconds(10));

  // Resolves once the ClusterClock of the control loop has the cluster's time. Call it once, after
  // OnJoined(), and run no actors until then.
  kj::Promise<void> AwaitClusterTime();
  // Returns a warning for the operator if this node's clock is far off, or if no actors expire
  // because the clock has jumped. Otherwise returns an empty text.
  std::string ClockTrouble() const;

  // If this node's last process has crashed, resolves once map() says so. Otherwise resolves at
  // once. Call it after OnJoined(), and run no actors until then.
  kj::Promise<void> ReportLastCrash();
  // Asks a quorum of the voters to confirm the newest map, in a round that begins after this call
  // (P4.2). Resolves to the confirmed map. Calls that come during a running round share the next
  // round.
  kj::Promise<SharedMap> Confirm();

  // Report what the workers see on their own links to the process `boot` of `node`, so that
  // Membership can find out whether it is dead (P5). A worker can see the evidence LOST, REFUSED,
  // VANISHED, SILENT and UNREACHABLE. OnTraffic() says that a message has arrived.
  void OnEvidence(const std::string& node, Boot boot, Evidence evidence);
  void OnTraffic(const std::string& node, Boot boot);

  // Replaces the gossip keys. gossip_keys.h says how to change a key without losing messages.
  // Returns FailedPrecondition if the change would turn encryption on or off, because that takes a
  // restart.
  absl::Status SetGossipKeys(GossipKeys keys);
  const GossipKeys& gossip_keys() const;
  GossipSealCounters gossip_seal() const;

  // Takes this node out of the voters, the map and gossip (P2.13). Resolves when the voters have
  // agreed, or when no other node is left to ask. Until then this node stays a member and answers
  // calls. If leaving takes longer than `patience`, the log and notice() say why.
  kj::Promise<void> Leave(absl::Duration patience);
  // Stops a node that will be back: hands its vote to another node, if one can take it, and has
  // this node marked down. Resolves within `limit`, unless this node has the last replica of a
  // memory-only shard.
  kj::Promise<void> Stop(absl::Duration limit);
  // Returns true if this node has the last replica of a memory-only shard, that is, if no other
  // electable replica is on a node that seems to run.
  bool HasLastReplicaInMemory() const;
  // Returns true if no other node is left that could take over from this one. Call only when there
  // is a map.
  bool IsAlone() const;
  // Call this repeatedly while this node has been told to shut down but cannot yet. Shows the
  // reason `why` in notice(), and logs it now and then.
  void SayStays(const std::string& why);

  // Returns what the operator should know, for `troupe status`. Empty if there is nothing.
  std::string notice() const;
  void SetNotice(std::string notice);
  // Names the nodes whose links have stopped working in the last minutes, and those whose gossip
  // cannot be decrypted. Empty if there are none.
  std::string LinkTroubles() const;
  // Deletes what the data directory knows about the cluster, but keeps the node's identity. Call
  // only after a Membership has ended and before the next one starts.
  static kj::Promise<void> ForgetCluster(Machine& machine);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace troupe
