#include "troupe/ops/status/findings.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "troupe/runtime/program_build.h"
#include "troupe/runtime/shell_word.h"

namespace troupe {
namespace {

std::string Count(uint64_t number, const char* noun) {
  return absl::StrCat(number, " ", noun, number == 1 ? "" : "s");
}

std::string JoinNames(const std::vector<std::string>& names) {
  if (names.size() < 2) return absl::StrJoin(names, "");
  const std::vector<std::string> first(names.begin(), names.end() - 1);
  return absl::StrCat(absl::StrJoin(first, ", "), " and ", names.back());
}

const char* Do(const std::vector<std::string>& names) {
  return names.size() == 1 ? " does" : " do";
}

std::vector<std::string> NodesWith(const StatusReport& report, auto holds) {
  std::vector<std::string> out;
  for (const NodeRow& node : report.nodes) {
    if (holds(node)) out.push_back(node.name);
  }
  return out;
}

std::vector<std::string> NodesIn(const StatusReport& report, const char* state) {
  return NodesWith(report, [state](const NodeRow& node) { return node.state == state; });
}

// Returns true if the cluster lacks this node, and no actor's code is to blame for that.
bool IsMissing(const StatusReport& report, const NodeRow& node) {
  return std::ranges::count(report.gone, node.name) > 0 ||
         (node.state == "down" && !node.blocked && !node.answer.trouble.empty());
}

std::string HaveNotJoined(const std::vector<std::string>& names) {
  return absl::StrCat(JoinNames(names), names.size() == 1 ? " runs, but has not joined"
                                                          : " run, but have not joined");
}

// Returns how long ago the present problem with `subject` was noticed. Returns nullopt if the last
// event about `subject` in the report is not a problem, or if there is no such event.
std::optional<absl::Duration> Since(const StatusReport& report, const std::string& subject) {
  const auto last = std::find_if(report.events.rbegin(), report.events.rend(),
                                 [&](const PastEvent& event) { return event.subject == subject; });
  if (last == report.events.rend() || !last->is_trouble) return std::nullopt;
  return last->ago;
}

std::string InWords(absl::Duration time) {
  const int64_t seconds = absl::ToInt64Seconds(time);
  if (seconds < 120) return absl::StrCat(seconds, " s");
  if (seconds < 2 * 3600) return absl::StrCat(seconds / 60, " min");
  if (seconds < 48 * 3600) return absl::StrCat(seconds / 3600, " h");
  return absl::StrCat(seconds / 86400, " days");
}

// The advice for a trouble for which no node gives a reason.
std::string AdviceWithoutCause(const StatusReport& report) {
  const auto restarts = [&report](const NodeRow& node) { return report.IsRestarting(node); };
  if (!report.crashes.empty() && std::ranges::any_of(report.nodes, restarts))
    return absl::StrCat(report.crashes.back().text, ", ", InWords(report.crashes.back().ago),
                        " ago");
  for (const NodeRow& node : report.nodes) {
    if (node.state == "down" && node.answer.trouble.empty() &&
        node.answer.steady_for < kGossipHeals)
      return absl::StrCat(node.name, " has just started or was paused. If this lasts, see its log");
  }
  return "The cause is unknown here: see the logs of the nodes";
}

// Finds nodes that hear nothing from some other node, although both nodes answer this program. That
// says nothing about the network if one of them has just been started again, or was paused.
void FindCuts(const StatusReport& report, std::vector<Finding>& out) {
  for (const NodeRow& node : report.nodes) {
    if (!node.answer.trouble.empty() || report.IsRestarting(node)) continue;
    std::vector<std::string> cut_off;
    for (const NodeRow& other : report.nodes) {
      const auto seen = node.answer.members.find(other.name);
      const bool unheard = seen != node.answer.members.end() && seen->second == "down";
      if (!unheard || !other.answer.trouble.empty() || report.IsRestarting(other)) continue;
      if (report.RunsSteadily(node) && report.RunsSteadily(other)) {
        cut_off.push_back(other.name);
        continue;
      }
      out.push_back({Grade::kWarning,
                     absl::StrCat(node.name, " sees ", other.name, " as down, and ",
                                  report.RunsSteadily(node) ? other.name : node.name,
                                  " has just started or was paused"),
                     "That should pass within seconds"});
    }
    if (cut_off.empty()) continue;
    out.push_back(
        {Grade::kBad,
         absl::StrCat(node.name, " hears nothing from ", JoinNames(cut_off),
                      ", although all of them answer here"),
         "None of them has just started or been paused, so look at the network between them"});
  }
}

// Finds nodes that run, but get no work because they are slow or cannot be linked to. Two nodes may
// say this of each other. Then the one is named of which more nodes say it.
void FindSlow(const StatusReport& report, std::vector<Finding>& out) {
  const auto accusers = [&](const NodeRow& subject) {
    return std::ranges::count_if(report.nodes, [&](const NodeRow& row) {
      return row.answer.troubles.contains(subject.name);
    });
  };
  for (const NodeRow& node : report.nodes) {
    const auto by = std::ranges::find_if(report.nodes, [&](const NodeRow& row) {
      // A node that is down decides about no shard, so nothing follows from what it finds.
      return row.state != "down" && row.answer.troubles.contains(node.name) &&
             (node.state == "down" || accusers(row) <= accusers(node));
    });
    if (by == report.nodes.end()) continue;
    // The node may know better, for example that its disk is not slow but full.
    const std::string& notice = node.answer.notice;
    out.push_back(
        {Grade::kWarning,
         absl::StrCat(node.name, " ", by->answer.troubles.at(node.name),
                      notice.empty() ? "" : "; it reports that ", notice),
         absl::StrCat("Shards go on without ", node.name,
                      " where they can. It gets its work back by itself when it is well")});
  }
}

constexpr char kAdviceForJoining[] =
    "A node that does not join within seconds says why in its log, and below the table of `troupe "
    "status`";

std::string WhichWritesFail(const StatusReport& report) {
  if (report.frozen == 0) return "";
  if (report.frozen == report.shards) return "No write is served. ";
  return absl::StrCat("No write is served in ", report.frozen, " of the ", report.shards,
                      " shards. ");
}

void FindNoMajority(const StatusReport& report, std::vector<Finding>& out) {
  if (!report.stands_still) return;
  std::vector<std::string> silent, joining, stranded;
  for (const NodeRow& node : report.nodes) {
    if (IsMissing(report, node)) (node.is_joining() ? joining : silent).push_back(node.name);
    if (node.answer.is_stranded) stranded.push_back(node.name);
  }
  std::string text = WhichWritesFail(report);
  if (silent.empty() && joining.empty()) {
    // If an actor blocks the missing voters, FindNodes() names it.
    if (stranded.empty() || std::ranges::any_of(report.nodes, &NodeRow::blocked)) return;
    absl::StrAppend(&text, "No majority of the voters ", JoinNames(report.voters), " answers ",
                    JoinNames(stranded));
    out.push_back(
        {Grade::kBad, text, "They run, so look at the network between them, and at their disks"});
    return;
  }
  if (!silent.empty()) absl::StrAppend(&text, JoinNames(silent), Do(silent), " not answer. ");
  if (!joining.empty()) absl::StrAppend(&text, HaveNotJoined(joining), ". ");
  absl::StrAppend(&text, "Too few of the voters ", JoinNames(report.voters),
                  " are left to decide who takes over");
  if (!silent.empty()) {
    const char* const them = silent.size() == 1 ? "it" : "them";
    absl::StrAppend(&text, ": start ", joining.empty() ? them : JoinNames(silent), " again");
  }
  // They may only be paused. After a minute, the other nodes advise `recover`.
  const auto adviser = std::ranges::find_if(
      report.nodes, [](const NodeRow& node) { return !node.answer.notice.empty(); });
  std::vector<std::string> advice;
  if (!silent.empty())
    advice.emplace_back("If a node runs but does not answer, look at the network");
  if (!joining.empty()) {
    advice.emplace_back(
        "A node with an empty or damaged data directory has lost its vote, and needs a majority to "
        "join. The log of each node says what it waits for");
  }
  if (adviser != report.nodes.end())
    advice.push_back(absl::StrCat(adviser->name, " reports that ", adviser->answer.notice));
  out.push_back({Grade::kBad, text, absl::StrJoin(advice, ". "),
                 Since(report, (silent.empty() ? joining : silent)[0])});
}

void FindNodes(const StatusReport& report, std::vector<Finding>& out) {
  std::vector<std::string> down, cut;
  for (const NodeRow& node : report.nodes) {
    if (node.state == "up" && node.blocked) {
      const bool calls_wait = !report.stalled.empty() || !report.unled.empty();
      out.push_back({calls_wait ? Grade::kBad : Grade::kWarning,
                     absl::StrCat(node.bug, ", which stays because shards need it"),
                     "They go on when that code ends, or the node exits"});
    }
    if (node.state != "down") continue;
    if (!node.bug.empty()) {
      out.push_back({Grade::kWarning, absl::StrCat(node.bug, ", which is down"),
                     node.blocked ? "It comes back when that code ends, or else exits"
                                  : "Start it again; its log has the stack trace",
                     Since(report, node.name)});
    }
    // A process that was stopped may answer for a moment longer.
    const bool runs =
        node.answer.trouble.empty() && !(node.stopped && node.answer.boot == node.boot);
    if (!node.blocked && !node.is_joining()) (runs ? cut : down).push_back(node.name);
  }
  if (!cut.empty()) {
    const std::string& notice =
        std::ranges::find(report.nodes, cut.front(), &NodeRow::name)->answer.notice;
    out.push_back(
        {Grade::kWarning,
         absl::StrCat(JoinNames(cut), cut.size() == 1 ? " runs" : " run",
                      ", but the cluster has marked ", cut.size() == 1 ? "it" : "them", " down"),
         notice.empty() ? AdviceWithoutCause(report)
                        : absl::StrCat(cut.front(), " reports that ", notice),
         Since(report, cut.front())});
  }
  const auto is_missing = [&report](const NodeRow& node) { return IsMissing(report, node); };
  if (report.stands_still && std::ranges::any_of(report.nodes, is_missing))
    return;  // FindNoMajority() has named them.
  // The table of `troupe status` has the reason why each node has not answered.
  const char* const kAwait = "If this lasts, look at the log of the node";
  if (!report.unled.empty()) {
    out.push_back({Grade::kBad,
                   absl::StrCat(JoinNames(report.gone), Do(report.gone), " not answer. Calls to ",
                                Count(report.unled.size(), "shard"),
                                " wait until it answers or other nodes take over"),
                   kAwait});
  } else if (!report.gone.empty()) {
    out.push_back({Grade::kWarning,
                   absl::StrCat(JoinNames(report.gone), Do(report.gone), " not answer here"),
                   kAwait});
  }
  FindCuts(report, out);
  const std::string replicas =
      report.replicas_possible > 0 && report.replicas_possible < report.config.replicas
          ? absl::StrCat("each shard has ", report.replicas_possible, " of ",
                         report.config.replicas, " replicas")
          : "";
  const bool served = report.serves_all();
  if (!down.empty()) {
    const std::string but =
        replicas.empty() ? "" : absl::StrCat(served ? ", but " : "; ", replicas);
    const bool stopped = std::ranges::all_of(report.nodes, [&down](const NodeRow& node) {
      return node.stopped || std::ranges::count(down, node.name) == 0;
    });
    const std::string waiting =
        report.awaiting == 0
            ? ""
            : absl::StrCat("; ", Count(report.awaiting, "shard"),
                           " will get new replicas when --rebuild-after has passed");
    out.push_back(
        {Grade::kWarning,
         absl::StrCat(JoinNames(down), down.size() == 1 ? " is" : " are",
                      stopped ? " stopped" : " down", served ? "; all actors are served" : "", but,
                      waiting),
         absl::StrCat("Start ", down.size() == 1 ? "it" : "them",
                      " again, on the same or another machine, with an empty directory if a disk "
                      "is gone. Only to make the cluster smaller: `troupe remove-node ",
                      down.size() == 1 ? QuoteForShell(down.front()) : "NAME", "`"),
         Since(report, down.front())});
  }
  for (const NodeRow& node : report.nodes) {
    if (node.state != "down" || !node.is_joining()) continue;
    out.push_back(
        {Grade::kWarning,
         absl::StrCat(HaveNotJoined({node.name}), served ? "; all actors are served" : ""),
         kAdviceForJoining, Since(report, node.name)});
  }
  const std::vector<std::string> leaving = NodesIn(report, "draining");
  if (!leaving.empty()) {
    out.push_back(
        {Grade::kWarning,
         absl::StrCat(JoinNames(leaving), leaving.size() == 1 ? " is" : " are", " draining")});
  }
}

// The notice of the node names the actors.
void FindLosses(const StatusReport& report, std::vector<Finding>& out) {
  for (const NodeRow& node : report.nodes) {
    if (node.state != "down" && node.answer.losses > 0)
      out.push_back({Grade::kBad, absl::StrCat(node.name, ": ", node.answer.notice)});
  }
}

void FindForks(const StatusReport& report, std::vector<Finding>& out) {
  if (report.forked_shards.empty()) return;
  const bool one = report.forked_shards.size() == 1;
  const std::string names = JoinNames(report.forked_nodes);
  out.push_back(
      {Grade::kBad,
       absl::StrCat(Count(report.forked_shards.size(), "shard"),
                    one ? " is forked, and refuses" : " are forked, and refuse",
                    " writes: the cluster went on from outdated disks, which lack answered calls "
                    "that are on ",
                    names),
       absl::StrCat("Both histories are kept. Choose one: `troupe resolve-fork --keep ",
                    QuoteForShell(absl::StrJoin(report.forked_nodes, ",")),
                    "` gives up the calls since the fork, and `--keep-current` those on ", names)});
}

void FindShards(const StatusReport& report, std::vector<Finding>& out) {
  if (report.lost > 0) {
    out.push_back({Grade::kBad, absl::StrCat(Count(report.lost, "shard"),
                                             " lost all replicas of the actors' state: see `troupe "
                                             "recover`")});
  }
  if (report.no_primary > 0) {
    std::vector<std::string> down, advice;
    for (const NodeRow& node : report.nodes) {
      if (node.state != "down") continue;
      if (node.is_joining()) {
        advice.push_back(HaveNotJoined({node.name}) + ", and its log says why");
      } else if (node.answer.notice.empty()) {
        down.push_back(node.name);
      } else {  // It runs, and knows why it cannot come back.
        advice.push_back(absl::StrCat(node.name, " reports that ", node.answer.notice));
      }
    }
    if (!down.empty() || advice.empty()) {
      advice.insert(advice.begin(),
                    absl::StrCat("start ", down.empty() ? "them" : JoinNames(down), " again"));
    }
    out.push_back({Grade::kBad,
                   absl::StrCat("The actors of ", Count(report.no_primary, "shard"),
                                " cannot be called, because their replicas are on nodes that are "
                                "down: ",
                                absl::StrJoin(advice, "; "))});
  }
  if (report.unwritable > 0) {
    out.push_back(
        {Grade::kBad,
         absl::StrCat("The actors of ", Count(report.unwritable, "shard"),
                      " cannot be changed, because too few nodes are up for their replicas"),
         "Start more nodes, or give up those that are down: `troupe remove-node NAME --yes`"});
  }
  // Only a shard that was called knows that it waits. FindNoMajority() has counted them all.
  if (report.stalled.size() > report.frozen) {
    std::string reported;
    for (const NodeRow& node : report.nodes) {
      if (!node.answer.notice.empty()) {
        absl::StrAppend(&reported, reported.empty() ? ": " : "; ", node.name, " reports that ",
                        node.answer.notice);
      }
    }
    out.push_back(
        {Grade::kBad,
         absl::StrCat("Calls to ", Count(report.stalled.size(), "shard"), " wait", reported),
         reported.empty() && report.unwritable == 0 ? AdviceWithoutCause(report) : ""});
  }
}

void FindRefusedWrites(const StatusReport& report, std::vector<Finding>& out) {
  if (report.catching_up > 0) {
    out.push_back({Grade::kBad,
                   absl::StrCat("The actors of ", Count(report.catching_up, "shard"),
                                " cannot be changed until another replica has caught up"),
                   "If this lasts, look for a node that is slow, or out of memory or disk"});
  }
  if (report.out_of_disk > 0) {
    const auto low = NodesWith(
        report, [](const NodeRow& node) { return node.disk_is_low && node.replicas > 0; });
    out.push_back({Grade::kBad,
                   absl::StrCat("The disk is full or nearly full on ", JoinNames(low), ", so ",
                                Count(report.out_of_disk, "shard"),
                                report.out_of_disk == 1 ? " refuses" : " refuse",
                                " calls that make actors grow"),
                   "Erase actors, add nodes, or enlarge the disks"});
  }
  const auto full = NodesWith(report, [](const NodeRow& node) {
    return node.answer.memory_is_full && node.state != "down" && node.replicas > 0;
  });
  if (!full.empty()) {
    // The notice has the figures and the advice.
    const NodeRow& first = *std::ranges::find(report.nodes, full.front(), &NodeRow::name);
    out.push_back({Grade::kBad,
                   absl::StrCat("The memory is full on ", JoinNames(full),
                                ", so calls that make actors grow are refused"),
                   absl::StrCat(first.name, " reports that ", first.answer.notice)});
  }
}

// FindNodes() says this with its cause if nodes are marked down.
void FindTooFewNodes(const StatusReport& report, std::vector<Finding>& out) {
  if (report.replicas_possible == 0 || report.replicas_possible >= report.config.replicas) return;
  if (!NodesIn(report, "down").empty()) return;
  out.push_back({Grade::kWarning,
                 absl::StrCat("There are too few nodes: each shard has ", report.replicas_possible,
                              " of ", report.config.replicas, " replicas"),
                 "Start more nodes"});
}

void FindAbandonedTypes(const StatusReport& report, std::vector<Finding>& out) {
  for (const HostedType& type : report.types) {
    if (type.retired || std::ranges::binary_search(report.hosted, type.name)) continue;
    out.push_back({Grade::kWarning,
                   absl::StrCat("No node hosts ", type.name, ", so calls to its actors fail"),
                   absl::StrCat("Start one that does, or any node with --retire ", type.name)});
  }
}

void FindActors(const StatusReport& report, std::vector<Finding>& out) {
  if (report.suspended > 0) {
    out.push_back(
        {Grade::kWarning,
         absl::StrCat(Count(report.suspended, "actor"), report.suspended == 1 ? " is" : " are",
                      " suspended"),
         "`troupe status` lists the reasons. Remove the cause, for example by a corrected "
         "program or more memory, or run `troupe resume TYPE/KEY`"});
  }
  const LongTurn* longest = nullptr;
  for (const NodeRow& node : report.nodes) {
    std::vector<std::string> alike;
    for (const NodeRow& other : report.nodes) {
      if (other.answer.notice == node.answer.notice) alike.push_back(other.name);
    }
    const bool is_told = node.state != "down" && node.answer.losses > 0;  // By FindLosses().
    if (!node.answer.notice.empty() && alike.front() == node.name && !is_told)
      out.push_back({Grade::kWarning, absl::StrCat(JoinNames(alike), ": ", node.answer.notice)});
    for (const LongTurn& turn : node.answer.long_turns) {
      if (longest == nullptr || turn.since > longest->since) longest = &turn;
    }
  }
  if (longest != nullptr) {
    out.push_back({Grade::kWarning, absl::StrFormat("%s has been running for %.0f s", longest->text,
                                                    absl::ToDoubleSeconds(longest->since))});
  }
}

void FindMissingReplicas(const StatusReport& report, std::vector<Finding>& out) {
  const auto knows_cause = [](const NodeRow& node) { return !node.answer.troubles.empty(); };
  const uint64_t repaired = report.under_replicated - report.awaiting;
  // Without a majority, no new replica can be added.
  if (repaired > 0 && !report.stands_still && std::ranges::none_of(report.nodes, knows_cause)) {
    out.push_back(
        {Grade::kWarning, absl::StrCat(Count(repaired, "shard"), repaired == 1 ? " has" : " have",
                                       " too few replicas; new ones are being made")});
  }
}

// Every new primary needs a moment. It reports a shard as stalled only if that lasts.
void FindStartingShards(const StatusReport& report, std::vector<Finding>& out) {
  if (report.starting == 0 || !report.stalled.empty()) return;
  out.push_back(
      {Grade::kWarning, absl::StrCat(Count(report.starting, "shard"),
                                     report.starting == 1 ? " is" : " are", " starting")});
}

void FindUnequalTrust(const StatusReport& report, std::vector<Finding>& out) {
  std::map<uint64_t, std::vector<std::string>> nodes;  // By fingerprint.
  for (const NodeRow& node : report.nodes) {
    if (node.answer.trust != 0) nodes[node.answer.trust].push_back(node.name);
  }
  if (nodes.size() < 2) return;
  std::vector<std::string> groups;
  for (const auto& [trust, names] : nodes) groups.push_back(JoinNames(names));
  std::ranges::sort(groups);
  out.push_back({Grade::kWarning,
                 "The nodes have different authorities or revocation lists: one set on " +
                     absl::StrJoin(groups, ", another on "),
                 "Copy the newest ca.crt and ca.crl to all nodes"});
}

// Nodes trust each other, so one such node lets anybody reach the actors of all.
void FindOpenNodes(const StatusReport& report, std::vector<Finding>& out) {
  std::vector<std::string> open;
  bool any_checks = false;
  for (const NodeRow& node : report.nodes) {
    any_checks |= node.answer.checks_rights;
    if (!node.answer.checks_rights && node.answer.trouble.empty()) open.push_back(node.name);
  }
  if (!any_checks || open.empty()) return;
  out.push_back(
      {Grade::kWarning,
       "Other nodes check permissions, but any caller gets past them through " + JoinNames(open),
       "Start all nodes with --permissions"});
}

// Returns the build of the nodes `names` if they share one and other nodes have another.
std::optional<uint64_t> OddBuildOf(const StatusReport& report,
                                   const std::vector<std::string>& names) {
  std::set<uint64_t> theirs, all;
  for (const NodeRow& node : report.nodes) {
    all.insert(node.build);
    if (std::ranges::count(names, node.name) > 0) theirs.insert(node.build);
  }
  return theirs.size() == 1 && all.size() > 1 ? std::optional(*theirs.begin()) : std::nullopt;
}

void FindFailingCalls(const StatusReport& report, std::vector<Finding>& out) {
  if (report.failing.empty()) return;
  // One bad node of three must count as bad, and a few calls that someone has tried must not.
  const CallCounts& all = report.recent_calls;
  const bool bad = all.failed >= 10 && 4 * all.failed >= all.calls;
  const FailingMethod& worst = report.failing.front();
  const auto build = OddBuildOf(report, worst.nodes);
  const size_t more = report.failing.size() - 1;
  out.push_back(
      {bad ? Grade::kBad : Grade::kWarning,
       absl::StrCat(worst.recent.failed, " of ", worst.recent.calls, " calls of ", worst.name,
                    " on ", JoinNames(worst.nodes),
                    build ? " (build " + NameOfBuild(*build) + ")" : "",
                    " have failed in the last ", InWords(kRecentCalls),
                    more == 0 ? "" : absl::StrCat(", like those of ", Count(more, "other method")),
                    worst.example.empty() ? "" : ". For example ", worst.example),
       absl::StrCat("The log of ", worst.nodes.front(), " has such errors. ",
                    build
                        ? "If that build is new, go back to the former one"
                        : "Correct the cause, or declare the errors that are expected outcomes")});
}

// A build that keeps crashing comes before the failovers and refusals that it causes.
void FindCrashingBuilds(const StatusReport& report, std::vector<Finding>& out) {
  std::map<uint64_t, std::vector<std::string>> nodes;  // By build.
  for (const NodeRow& node : report.nodes) {
    if (node.keeps_crashing) nodes[node.build].push_back(node.name);
  }
  for (const auto& [build, names] : nodes) {
    out.push_back(
        {Grade::kWarning,
         absl::StrCat("Build ", NameOfBuild(build), " keeps crashing, so ", JoinNames(names),
                      names.size() == 1 ? " runs" : " run", " actors only where no other node can"),
         absl::StrCat("Install the former build or a corrected one, and run `troupe "
                      "rolling-restart --only ",
                      absl::StrJoin(names, ","), "`")});
  }
}

void FindWorseBuilds(const StatusReport& report, std::vector<Finding>& out) {
  std::map<uint64_t, std::vector<const NodeRow*>> worse;  // By build.
  for (const NodeRow& node : report.nodes) {
    if (!node.answer.worsening.empty()) worse[node.build].push_back(&node);
  }
  for (const auto& [build, nodes] : worse) {
    std::vector<std::string> names;
    for (const NodeRow* node : nodes) names.push_back(node->name);
    out.push_back({Grade::kWarning,
                   absl::StrCat("Build ", NameOfBuild(build),
                                " does worse than the former build on ", JoinNames(names), ". On ",
                                names.front(), ", ", nodes.front()->answer.worsening),
                   "Unless the cause lies elsewhere, go back to the former build"});
  }
}

void FindCrashes(const StatusReport& report, std::vector<Finding>& out) {
  if (report.crashes.empty()) return;
  const size_t count = report.crashes.size();
  const CrashRow& last = report.crashes.back();
  out.push_back({Grade::kWarning,
                 absl::StrCat(count >= kUnprovenCrashesMax ? "At least " : "", count,
                              count == 1 ? " crash" : " crashes", " in the last hour. The last, ",
                              InWords(last.ago), " ago: ", last.text),
                 absl::StrCat("The log of ", last.node, " has the stack trace")});
}

// One loss of power costs each node one process, and is no pattern. TroupeNodesKilled has the same
// rule.
void FindKills(const StatusReport& report, std::vector<Finding>& out) {
  uint64_t all = 0;
  std::vector<std::string> names;
  for (const NodeRow& node : report.nodes) {
    all += node.answer.figures.recent_kills;
    if (node.answer.figures.recent_kills > 0) names.push_back(node.name);
  }
  if (all < 3 || all == names.size()) return;
  out.push_back(
      {Grade::kWarning,
       absl::StrCat(JoinNames(names), names.size() == 1 ? " was" : " were", " killed ", all,
                    " times in the last hour"),
       "A killed process logs nothing. Ask its supervisor and the kernel's log why: often "
       "it has exceeded a limit of memory"});
}

// A caller without the right to see them gets no examples.
std::string ExampleOf(const Tally& tally) {
  return tally.examples.empty()
             ? ""
             : absl::StrCat(tally.count == 1 ? ": " : ", such as ", tally.examples[0]);
}

// They come before the waits that they cause.
void FindPausedRuns(const StatusReport& report, std::vector<Finding>& out) {
  const Tally& paused = report.paused_runs;
  if (paused.count == 0) return;
  out.push_back({Grade::kBad,
                 absl::StrCat(Count(paused.count, "run"),
                              paused.count == 1 ? " is paused and holds its actor"
                                                : " are paused and hold their actors",
                              ExampleOf(paused)),
                 "Deploy a corrected program, or see `troupe runs`"});
}

void FindDeadLetters(const StatusReport& report, std::vector<Finding>& out) {
  const Tally& dead = report.dead_letters;
  if (dead.count == 0) return;
  out.push_back(
      {Grade::kWarning,
       absl::StrCat(Count(dead.count, "dead letter"), dead.count == 1 ? " waits" : " wait",
                    " for an operator", ExampleOf(dead)),
       "Correct the cause, then see `troupe dead-letters`"});
}

void FindUnfinishedRestore(const Restoration& restoration, std::vector<Finding>& out) {
  if (restoration.stage == Restoration::Stage::kFilling) {
    out.push_back({Grade::kBad, "A restore runs or was interrupted, so the cluster serves no calls",
                   "If `troupe restore` has ended, run it again"});
  }
}

// It is meant to be so, and therefore comes after everything else that is bad.
void FindHold(const Restoration& restoration, std::vector<Finding>& out) {
  if (restoration.held() && restoration.stage != Restoration::Stage::kFilling) {
    out.push_back({Grade::kBad,
                   "The cluster is held after a restore: it serves reads, but refuses writes, and "
                   "nothing wakes, expires or is sent",
                   restoration.is_copy ? "Run `troupe release --as-copy`"
                                       : "Run `troupe release` with --as-service or --as-copy"});
  }
}

void FindCopy(const Restoration& restoration, std::vector<Finding>& out) {
  if (!restoration.is_copy || restoration.held()) return;
  out.push_back({Grade::kGood, "This cluster is a copy, which reaches " +
                                   (restoration.hosts.empty()
                                        ? "no host outside"
                                        : "only " + absl::StrJoin(restoration.hosts, ", "))});
}

}  // namespace

std::vector<Finding> FindingsOf(const StatusReport& report) {
  if (report.blind()) {
    return {{Grade::kBad, "No node answers here, so the state of the cluster is unknown",
             "It may be well: check the way from this machine to the nodes"}};
  }
  std::vector<Finding> out;
  FindNoMajority(report, out);
  FindUnfinishedRestore(report.restoration, out);
  FindForks(report, out);
  FindSlow(report, out);
  FindUnequalTrust(report, out);  // It may cause the next warnings, some of which last for weeks.
  FindCrashingBuilds(report, out);
  FindNodes(report, out);
  FindOpenNodes(report, out);
  FindShards(report, out);
  FindLosses(report, out);
  FindRefusedWrites(report, out);
  FindPausedRuns(report, out);
  FindFailingCalls(report, out);
  FindHold(report.restoration, out);
  FindWorseBuilds(report, out);
  FindActors(report, out);
  FindMissingReplicas(report, out);  // After the notices of the nodes, which may name the cause.
  FindAbandonedTypes(report, out);
  FindCrashes(report, out);
  FindKills(report, out);
  FindDeadLetters(report, out);
  FindTooFewNodes(report, out);  // It is always true of a single node, and must not hide the rest.
  FindStartingShards(report, out);
  std::ranges::stable_sort(out, std::ranges::greater(), &Finding::grade);
  if (out.empty()) {
    out.push_back({Grade::kGood, absl::StrCat("All is well: ", Count(report.nodes_up, "node"),
                                              report.nodes_up == 1 ? " answers" : " answer",
                                              ", and each of the ", report.shards, " shards has ",
                                              report.replicas_possible, " replicas")});
  }
  FindCopy(report.restoration, out);
  return out;
}

std::string Summary(const StatusReport& report) {
  const Finding worst = FindingsOf(report).front();
  return absl::StrCat(worst.text,
                      worst.since ? absl::StrCat(" (for ", InWords(*worst.since), ")") : "", ".",
                      worst.advice.empty() ? "" : absl::StrCat(" ", worst.advice, "."));
}

}  // namespace troupe
