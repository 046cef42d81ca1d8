// EvidenceBoard: collects reports about nodes that seem dead, and decides which of these nodes to
// mark down.
//
// No I/O; not thread-safe. Every voter has an EvidenceBoard. The board gathers reports for a moment
// before it decides. If other nodes are under suspicion, the MarkDown of a dead node waits a
// little longer. So if a whole rack fails, all its nodes are marked down in one change of the
// cluster map. A link that breaks only now and then does not change the map. Source:
// docs/protocol.md P5; after Suresh et al., "Stable and Consistent Membership at Scale with Rapid",
// 2018. Rapid's low and high watermarks are 1 and 2 here.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/evidence.capnp.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

struct EvidenceReport {
  std::string reporter;
  std::string subject;
  Boot boot = 0;  // Boot number of `subject`, the node that the report is about.
  Evidence kind = Evidence::LOST;
};

struct EvidenceOptions {
  // How long to gather reports after the first one.
  absl::Duration gather = absl::Milliseconds(10);
  absl::Duration window = absl::Seconds(2);  // Reports older than this do not count.
  // How long to wait before a MarkDown is proposed again, if it was not chosen.
  absl::Duration again = absl::Milliseconds(200);
  // How long the MarkDown of a node with broken links waits for other nodes whose links broke too,
  // so that all are marked down together. A reporter needs this time to dial the other nodes again.
  absl::Duration wait_links = absl::Milliseconds(100);
  // How long the MarkDown of a node that gossip declared dead waits for other suspects. This is
  // the shortest time from a suspicion until gossip declares the suspect dead.
  absl::Duration wait_silent = absl::Milliseconds(600);
  // How long a node must say that it is stranded (no majority of the voters answers it) before it
  // is marked down. The network may work again before this time is over.
  absl::Duration stranded = absl::Milliseconds(300);
  // How long this node itself must have heard nothing from a node that others report as vanished.
  absl::Duration silence = absl::Milliseconds(300);
  bool trust_refused = false;  // See MembershipOptions::trust_refused.
};

class EvidenceBoard {
 public:
  // Returns the time at which this node last received anything from `node`.
  using LastSign = std::function<absl::Time(const std::string& node)>;
  // Returns how long the voters may need at present to change the map. The grace period of a node
  // that reports no answers from the voters is at least that long, because they may only be slow.
  using ProposalTime = std::function<absl::Duration()>;

  explicit EvidenceBoard(EvidenceOptions options = {},
                         ProposalTime proposal_time = absl::ZeroDuration)
      : options_(options), proposal_time_(std::move(proposal_time)) {}

  // Adds a report. Ignores the report unless its `boot` is the subject's current boot number, and
  // the subject is up or draining.
  void Add(absl::Time now, const ClusterState& map, const EvidenceReport& report);

  // What the reports say about a node. kShown: there is enough evidence to mark the node down.
  // kProven: there is proof of death.
  enum class Verdict : uint8_t { kNothing, kShown, kProven };
  Verdict Judge(absl::Time now, const ClusterState& map, const std::string& node,
                const LastSign& last_sign) const;

  // Adds the note of a crashed process. It is enough to mark the process down, but no proof of
  // death, because the process still runs its handler.
  void AddCrash(absl::Time now, const ClusterState& map, const Bug& bug);

  // Returns the MarkDown commands to propose now, which Rapid calls a cut. Returns none while
  // reports are being gathered, or while the MarkDown of a node waits for other suspected nodes. A
  // MarkDown with proof of death does not wait for other nodes. If the map does not show a MarkDown
  // after a while, returns it again.
  std::vector<Command> TakeCut(absl::Time now, const ClusterState& map, const LastSign& last_sign);
  // Returns the MarkDown of one of two nodes that cannot link to each other, if there are such
  // nodes and the cluster can do without one. `self` is this node, which is never chosen.
  std::optional<MarkDown> OneOfUnlinkedPair(absl::Time now, const ClusterState& map,
                                            const std::string& self) const;
  // Returns the time at which TakeCut() must be called next. Before that, it returns no commands.
  absl::Time wake() const { return wake_; }
  // Makes wake() return `at` or an earlier time. Call this if a command that TakeCut() has returned
  // was not proposed yet.
  void Again(absl::Time at) { wake_ = std::min(wake_, at); }

  // Drops reports about nodes that the map shows as down, gone or replaced.
  void OnMap(const ClusterState& map);
  // Call this when `node` was heard after all. Drops all reports about the node, except its own
  // report that no majority of the voters answers it. Drops nothing if the process has exited or
  // crashed.
  void Refute(const std::string& node);
  // Call this when `node` says that a majority of the voters answers it again.
  void Rescue(const std::string& node);
  // Call this when this node loses contact with the majority of the voters (`stranded` is true), or
  // regains it. Any other node that reports such a loss is marked down after a grace period.
  // This call restarts those grace periods, because a node that is cut off cannot judge others.
  void SetStranded(absl::Time now, bool stranded);

 private:
  struct Subject {
    Boot boot = 0;
    // When the first report of the present series came. After the time `window` without reports, a
    // new series begins.
    absl::Time first = absl::InfinitePast();
    std::map<std::string, absl::Time> lost;  // When each reporter lost its link to the node.
    std::map<std::string, absl::Time> refused;
    std::map<std::string, absl::Time> vanished;
    std::map<std::string, absl::Time> unlinked;
    std::map<std::string, absl::Time> cut_off;  // Includes `unlinked`.
    // When the last report came.
    absl::Time last = absl::InfinitePast();
    // The time since which there has been enough evidence to mark the node down.
    absl::Time shown = absl::InfiniteFuture();
    // The time since which the node has been reporting that no majority of the voters answers it.
    absl::Time stranded = absl::InfiniteFuture();
    std::optional<Bug> crash;  // Set if the process has sent a crash note.
    bool exited = false;
    bool dead = false;
    bool suspected = false;
  };
  // The kind of evidence against a node. It decides how long the MarkDown of the node waits for
  // other suspected nodes.
  enum class Grounds : uint8_t { kProof, kLinks, kSilence };
  static Grounds GroundsOf(Verdict verdict, const Subject& subject);
  absl::Duration GraceOfStranded() const { return std::max(options_.stranded, proposal_time_()); }
  absl::Duration WaitFor(Grounds grounds) const;
  bool MustWait(absl::Time now, const ClusterState& map, Grounds grounds,
                const LastSign& last_sign) const;

  bool AgreedByReporters(absl::Time now, const ClusterState& map, const std::string& node,
                         const Subject& subject) const;
  bool HasVanished(absl::Time now, const ClusterState& map, const Subject& subject,
                   absl::Time sign) const;
  bool ManySay(absl::Time now, const ClusterState& map,
               const std::map<std::string, absl::Time>& reports, absl::Time since) const;
  bool MostAreLost(absl::Time now, const ClusterState& map) const;
  bool MostAreStranded(const ClusterState& map) const;

  const EvidenceOptions options_;
  const ProposalTime proposal_time_;
  // What was reported about each node, by the node's name. Only nodes of the map have an entry.
  std::map<std::string, Subject> subjects_;
  absl::Time wake_ = absl::InfiniteFuture();
  bool stranded_ = false;
};

}  // namespace troupe
