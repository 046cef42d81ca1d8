// SwimActions: what the owner of a Swim must do after an event, and what Swim tells the owner.
//
// Plain data. Swim and its parts only append to the lists.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/gossip/member.h"

namespace troupe {

// Tells the owner what happened. `member` is the member concerned, as this node sees it from now
// on.
struct SwimNotice {
  enum class Kind : uint8_t {
    // Changes of the membership.
    kJoined,      // A new member, or one that is back after it was dead or had left.
    kReplaced,    // Another process has the name now. `previous` is the old process.
    kUpdated,     // The member's addresses, boot number or metadata have changed.
    kMapVersion,  // The member has a newer cluster map now.
    kSuspected,
    kRefuted,  // The member was suspect and says that it is alive.
    kDied,     // `accusers` says how many members are known to have accused `member`.
    kLeft,     // The member says that it has left.
    // `member` is a process that has not joined, and claims the name of another live process.
    kConflict,
    // Notices that show whether a member is alive.

    // The member's port refuses connections. `detail` is "tcp" or "udp".
    kRefused,
    // The member is alive: it answered a probe that was started because of evidence against the
    // member. `round_trip` is set.
    kProbeAnswered,
    kProbeFailed,  // The member did not answer a probe that evidence against it had started.
    // The member answers on its link, but datagrams do not get through. `in_a_row` is set.
    kNoDatagrams,
    // Notices about this node itself.
    kAccused,  // `member.accuser` says that this node is suspect or dead. This node refutes that.
    // `member` is another process with this node's name. To join, this node must replace that
    // process.
    kNameHeld,
    // Another process, `member`, has joined under this node's name. This process must stop.
    kSuperseded,
    // This node has exchanged views (lists of members) with another node for the first time.
    // `address` is that node's address.
    kJoinedCluster,
    kClusterLearned,  // This node has learned the id of its cluster from `member`.
    kSeedFailed,      // The seed at `address` did not answer. `detail` says when it is tried again.
    kLeaveDone,       // All members were told that this node leaves, or the time limit is over.
    // Notices about nodes that are not members.
    kWrongCluster,  // The node `member.id` at `address` is of another cluster.
    kWrongVersion,  // The node `member.id` at `address` speaks another protocol version.
  };
  Kind kind;
  Member member;
  Member previous;
  int accusers = 0;
  int in_a_row = 0;  // For how many probes that has been so.
  absl::Duration round_trip;
  std::string address;
  std::string detail;
};

// What the owner must do now. The order in each list matters. Swim only appends to the lists.
struct SwimActions {
  struct SendDatagram {
    std::string to;
    std::vector<std::byte> bytes;
  };
  // Start an exchange of views: send MakePushPull(exchange) to `address`, and pass the answer to
  // MergePushPull(). If no answer comes, call OnPushPullFailed().
  struct StartPushPull {
    uint64_t exchange;
    std::string address;
    std::string name;  // Empty for a seed, whose name is not known.
  };
  // Ask `member` for an answer over its link, and report the result with OnLinkPing(). A successful
  // connect does not prove that `member` runs, because the kernel accepts connections even for a
  // stopped process.
  struct StartLinkPing {
    uint64_t probe;
    Member member;
    absl::Duration limit;
  };
  std::vector<SendDatagram> datagrams;
  std::vector<StartPushPull> push_pulls;
  std::vector<StartLinkPing> link_pings;
  std::vector<SwimNotice> notices;
};

struct SwimCounters {
  uint64_t malformed = 0;      // Dropped messages that were malformed or beyond a limit.
  uint64_t wrong_cluster = 0;  // Dropped messages from nodes of another cluster.
  uint64_t not_for_us = 0;     // Pings meant for another process at this address.
  uint64_t stray_acks = 0;     // Acks that came late, or from a process that was not asked.
  uint64_t implausible = 0;    // Rumours that cannot be true.
  uint64_t refutations = 0;
};

// An event that is being handled: its time, and the actions that follow from it.
struct SwimTurn {
  absl::Time now;
  SwimActions& actions;

  // Adds a notice and returns it, so that the caller can fill in more fields. The next notice makes
  // the reference invalid.
  SwimNotice& Notify(SwimNotice::Kind kind, const Member& member) {
    SwimNotice& notice = actions.notices.emplace_back();
    notice.kind = kind;
    notice.member = member;
    return notice;
  }
};

}  // namespace troupe
