// ToTable(): writes a StatusReport as text for people.
#include "troupe/ops/status/status_report.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "troupe/ops/status/findings.h"
#include "troupe/runtime/program_build.h"

namespace troupe {
namespace {

constexpr const char* kRed = "31";
constexpr const char* kYellow = "33";
constexpr const char* kGreen = "32";

std::string Painted(const std::string& text, const char* colour, Paint paint) {
  return paint == Paint::kPlain ? text : absl::StrCat("\x1b[", colour, "m", text, "\x1b[0m");
}

const char* ColourOf(const NodeRow& row) {
  if (row.state == "down" || row.seen == "down") return kRed;
  return row.state == "draining" || row.seen == "suspect" ? kYellow : kGreen;
}

using Cells = std::vector<std::string>;

// Returns "none", "all", the names of up to three types, or how many types the node hosts.
std::string ShownTypes(const NodeRow& row, const StatusReport& report) {
  constexpr size_t kNamed = 3;
  if (row.types.empty()) return "none";
  if (row.types == report.hosted) return "all";
  return row.types.size() <= kNamed ? absl::StrJoin(row.types, ",")
                                    : absl::StrCat(row.types.size(), " of ", report.hosted.size());
}

Cells CellsOf(const NodeRow& row, const StatusReport& report) {
  const bool coordinates = row.name == report.coordinator;
  const auto& answer = row.answer;
  const bool told = answer.trouble.empty();
  auto number = [told](uint64_t n) { return told ? absl::StrCat(n) : std::string("-"); };
  return {absl::StrCat(row.name, coordinates ? " *" : ""),
          row.state,
          row.seen,
          row.address,
          row.zone.empty() ? "-" : row.zone,
          ShownTypes(row, report),
          absl::StrCat(row.primaries),
          absl::StrCat(row.replicas),
          absl::StrCat(row.learners),
          number(answer.actors),
          number(answer.stored_actors),
          number(answer.calls)};
}

std::string Aligned(const std::vector<Cells>& rows, const std::vector<const char*>& colours,
                    Paint paint) {
  constexpr size_t kFirstNumber = 6;  // From this column on, cells are numbers, aligned right.
  std::vector<size_t> widths(rows.front().size());
  for (const auto& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string out;
  for (size_t r = 0; r < rows.size(); ++r) {
    std::string line;
    for (size_t i = 0; i < rows[r].size(); ++i) {
      const int width = static_cast<int>(widths[i]);
      std::string cell = i < kFirstNumber ? absl::StrFormat("%-*s", width, rows[r][i])
                                          : absl::StrFormat("%*s", width, rows[r][i]);
      if (r > 0 && (i == 1 || i == 2)) cell = Painted(cell, colours[r], paint);
      absl::StrAppend(&line, i == 0 ? "" : "  ", cell);
    }
    absl::StrAppend(&out, line, "\n");
  }
  return out;
}

std::string ShardLine(const StatusReport& report, Paint paint) {
  std::string sizes;
  for (auto it = report.isr_sizes.rbegin(); it != report.isr_sizes.rend(); ++it) {
    absl::StrAppend(&sizes, sizes.empty() ? "" : ", ", it->second, " with ", it->first);
  }
  std::string out = absl::StrCat("shards   ", report.shards, "; replicas in sync: ", sizes, "\n");
  if (report.blind())
    return absl::StrCat(out, "health   ", Painted("unknown", kYellow, paint), "\n");
  if (report.shards_are_whole()) {
    const bool all = report.replicas_possible >= report.config.replicas;
    const std::string words =
        all ? "all shards serve with all replicas"
            : absl::StrCat(
                  "all shards serve, with ", report.replicas_possible, " of ",
                  report.config.replicas, " replicas: no more nodes ",
                  report.hosting_nodes_up < report.nodes_up || report.roles.size() > 1
                      ? "that could hold them "
                      : "",
                  "are up",
                  report.nodes_up < 3 ? "; the cluster may stop with the next one that dies" : "");
    return absl::StrCat(out, "health   ", Painted(words, all ? kGreen : kYellow, paint), "\n");
  }
  std::string troubles;
  auto add = [&](uint64_t n, const char* what) {
    if (n > 0) absl::StrAppend(&troubles, troubles.empty() ? "" : ", ", n, " ", what);
  };
  add(report.lost, "LOST");
  add(report.forked_shards.size(), "forked");
  add(report.no_primary, "without a primary");
  add(report.unwritable, "with too few replicas for changes");
  add(report.stalled.size() + report.unled.size(), "that answer nobody");
  if (report.stalled.empty()) add(report.starting, "that are starting");
  add(report.under_replicated, "with too few replicas");
  if (!report.gone.empty()) {
    absl::StrAppend(&troubles, troubles.empty() ? "" : ", ",
                    "nodes that the cluster map shows as up, but that do not answer: ",
                    absl::StrJoin(report.gone, " "));
  }
  if (report.stands_still) {
    // Say "until they are back" only if waiting for the voters is enough. That is assumed unless
    // some node reports a notice for the operator.
    const bool passes = std::none_of(report.nodes.begin(), report.nodes.end(),
                                     [](const auto& node) { return !node.answer.notice.empty(); });
    absl::StrAppend(&troubles, troubles.empty() ? "" : "; ",
                    "without a majority of the voters nothing is decided",
                    passes ? " until they are back" : "");
  }
  const bool down = !report.serves_all() || report.stands_still;
  auto list = [&](const std::vector<ShardId>& shards, const char* what, const std::string& why) {
    constexpr size_t kShownMax = 16;
    if (shards.empty()) return;
    const auto shown = static_cast<ptrdiff_t>(std::min(shards.size(), kShownMax));
    const std::vector<ShardId> first(shards.begin(), shards.begin() + shown);
    absl::StrAppend(&out, what, absl::StrJoin(first, " "), shards.size() > kShownMax ? " ..." : "",
                    "  (", why, ")\n");
  };
  list(report.lost_shards, "lost     ", "see troupe recover");
  list(report.forked_shards, "forked   ", "see troupe resolve-fork");
  list(report.waiting_shards, "waiting  ",
       "see troupe declare-lost, if the nodes that had them are lost");
  list(report.unled, "stalled  ", "too few of their replicas are there");
  std::vector<ShardId> stalled;
  absl::Duration longest;
  for (const auto& shard : report.stalled) {
    stalled.push_back(shard.shard);
    longest = std::max(longest, shard.since);
  }
  list(
      stalled, "stalled  ",
      absl::StrFormat("for up to %.1f s: their primaries wait for other replicas, or for a restore",
                      absl::ToDoubleSeconds(longest)));
  return absl::StrCat(out, "health   ", Painted(troubles, down ? kRed : kYellow, paint), "\n");
}

std::string ConfigLines(const StatusReport& report) {
  const auto at_least = [](const RoleEntry& role) {
    return absl::StrCat("at least ", role.min_isr, " to answer");
  };
  std::string out = absl::StrCat("config   ", report.config.replicas, " replicas");
  const bool plain = report.roles.size() == 1 && Describe(report.roles[0]) == report.roles[0].name;
  if (plain) return absl::StrCat(out, ", ", at_least(report.roles[0]), "\n");
  out += "\n";
  for (const auto& role : report.roles) {
    absl::StrAppend(&out, "role     ", Describe(role), ": ", role.shards, " shards, ",
                    at_least(role), "\n");
  }
  return out;
}

const char* WordsFor(MoveRow::Why why) {
  switch (why) {
    case MoveRow::Why::kBalance:
      return "so that each node has its share";
    case MoveRow::Why::kDrain:
      return "from draining nodes";
    case MoveRow::Why::kRepair:
      return "in place of replicas that are missing";
  }
  return "";
}

// Returns one line for each kind of move, such as "replicas: 4 to n4, 3 to n5, so that each node
// has its share".
std::string MoveLines(const StatusReport& report) {
  using Kind = std::pair<MoveRow::What, MoveRow::Why>;
  std::map<Kind, std::vector<std::string>> lines;
  for (const MoveRow& row : report.moves) {
    lines[{row.what, row.why}].push_back(absl::StrCat(row.count, " to ", row.to));
  }
  std::string out;
  for (const auto& [kind, targets] : lines) {
    const bool replicas = kind.first == MoveRow::What::kReplicas;
    absl::StrAppend(&out, "moves    ",
                    replicas ? "replicas: " : "primaries: ", absl::StrJoin(targets, ", "), ", ",
                    WordsFor(kind.second));
    const bool more =
        replicas && kind.second == MoveRow::Why::kBalance && report.replicas_to_move > 0;
    absl::StrAppend(
        &out, more ? absl::StrCat("; about ", report.replicas_to_move, " more follow") : "", "\n");
  }
  return out;
}

// Lists the types that nodes host now, then the types that no node hosts any more. Stored actors of
// the latter types cannot be called.
std::string TypesLine(const StatusReport& report) {
  std::vector<std::string> unhosted;
  for (const auto& type : report.types) {
    if (!std::binary_search(report.hosted.begin(), report.hosted.end(), type.name)) {
      unhosted.push_back(type.retired ? type.name + " (retired)" : type.name);
    }
  }
  std::sort(unhosted.begin(), unhosted.end());
  std::string out =
      absl::StrCat("types    ", report.hosted.empty() ? std::string("none")
                                                      : absl::StrJoin(report.hosted, ", "));
  if (!unhosted.empty()) {
    absl::StrAppend(&out, "; hosted by no node now: ", absl::StrJoin(unhosted, ", "));
  }
  return out + "\n";
}

// Returns a text like "3fa2c107 on n1; 90be44d2 on n2, n3", if `what` returns a node's build.
std::string OnWhichNodes(const StatusReport& report, std::string (*what)(const NodeRow&)) {
  std::map<std::string, std::vector<std::string>> nodes;
  for (const NodeRow& node : report.nodes) nodes[what(node)].push_back(node.name);
  std::vector<std::string> parts;
  for (const auto& [value, names] : nodes) {
    parts.push_back(
        absl::StrCat(value, " on ", nodes.size() == 1 ? "all nodes" : absl::StrJoin(names, ", ")));
  }
  return absl::StrJoin(parts, "; ");
}

std::string ProgramLines(const StatusReport& report) {
  std::string out = absl::StrCat(
      "builds   ", OnWhichNodes(report, [](const NodeRow& n) { return NameOfBuild(n.build); }),
      "\ntroupe   ", OnWhichNodes(report, [](const NodeRow& n) { return n.troupe_version; }),
      "; format level ", report.format_level);
  const auto oldest = std::ranges::min_element(report.nodes, {}, &NodeRow::known_level);
  if (oldest != report.nodes.end() && oldest->known_level > report.format_level)
    absl::StrAppend(&out, ", which `troupe raise-level` can raise to ", oldest->known_level);
  return out + "\n";
}

std::string FailingLines(const StatusReport& report, Paint paint) {
  std::string out = absl::StrCat(
      Painted("failed calls", kRed, paint), " in the last ", absl::ToInt64Seconds(kRecentCalls),
      " s: ", report.recent_calls.failed, " of ", report.recent_calls.calls, "\n");
  for (const FailingMethod& method : report.failing) {
    absl::StrAppend(&out, "  ", method.name, " on ", absl::StrJoin(method.nodes, ", "), ": ",
                    method.recent.failed, " of ", method.recent.calls,
                    method.example.empty() ? "" : ", such as ", method.example, "\n");
  }
  return out;
}

std::string SuspendedLines(const StatusReport& report, Paint paint) {
  std::string out = absl::StrCat(
      Painted("suspended", kRed, paint), " actors: ", report.suspended,
      " (correct the error that each reports; `troupe resume` lets an actor continue at once)\n");
  size_t shown = 0;
  for (const auto& node : report.nodes) {
    for (const auto& actor : node.answer.suspended_actors) {
      absl::StrAppend(&out, "  ", actor, ", on ", node.name, "\n");
      ++shown;
    }
  }
  return absl::StrCat(out, shown < report.suspended ? "  ...\n" : "");
}

std::string TallyLines(const Tally& tally, const char* name, const char* command, Paint paint) {
  if (tally.count == 0) return "";
  std::string out = absl::StrCat(Painted(name, kRed, paint), ": ", tally.count, " (see `troupe ",
                                 command, "`)\n");
  for (const std::string& example : tally.examples) absl::StrAppend(&out, "  ", example, "\n");
  return absl::StrCat(out, tally.examples.size() < tally.count ? "  ...\n" : "");
}

std::string CrashLines(const std::vector<CrashRow>& crashes, Paint paint) {
  constexpr size_t kShownMax = 5;
  std::string out =
      absl::StrCat(Painted("crashes", kRed, paint), " in the last hour: ", crashes.size(), "\n",
                   crashes.size() > kShownMax ? "  ...\n" : "");
  for (const CrashRow& crash : std::span(crashes).last(std::min(crashes.size(), kShownMax))) {
    absl::StrAppend(&out, "  ", absl::FormatTime("%H:%M:%SZ", crash.at, absl::UTCTimeZone()), " ",
                    crash.text, "\n");
  }
  return out;
}

// Has a line of its own, because a worse finding may take the headline.
std::string LineOfRestoration(const Restoration& restoration) {
  if (restoration.held()) return "restored held until `troupe release`\n";
  if (!restoration.is_copy) return "";
  const std::string hosts = absl::StrJoin(restoration.hosts, ", ");
  return absl::StrCat("restored as a copy, which reaches ",
                      hosts.empty() ? "no host outside" : "only " + hosts, "\n");
}

}  // namespace

std::string ToTable(const StatusReport& report, Paint paint) {
  const Grade grade = FindingsOf(report).front().grade;
  const char* colour = grade == Grade::kGood ? kGreen : grade == Grade::kWarning ? kYellow : kRed;
  std::string out = absl::StrCat(Painted(Summary(report), colour, paint), "\n\ncluster  ",
                                 report.cluster, ", cluster map version ", report.version, "\n");
  out += LineOfRestoration(report.restoration);
  absl::StrAppend(&out, "decides  ", report.coordinator.empty() ? "nobody now" : report.coordinator,
                  " coordinates; voters ", absl::StrJoin(report.voters, ", "), "\n");
  absl::StrAppend(&out, ConfigLines(report), TypesLine(report), ProgramLines(report));
  absl::StrAppend(&out, ShardLine(report, paint), MoveLines(report), "\n");
  std::vector<Cells> rows = {{"NODE", "STATE", "SEEN", "ADDRESS", "ZONE", "TYPES", "PRIMARY",
                              "REPLICAS", "LEARNING", "ACTIVE", "STORED", "CALLS"}};
  std::vector<const char*> colours = {""};
  for (const auto& node : report.nodes) {
    rows.push_back(CellsOf(node, report));
    colours.push_back(ColourOf(node));
  }
  absl::StrAppend(&out, Aligned(rows, colours, paint));
  for (const auto& node : report.nodes) {
    if (node.answer.notice.empty()) continue;
    absl::StrAppend(&out, Painted("notice", kRed, paint), " of ", node.name, ": ",
                    node.answer.notice, "\n");
  }
  if (!report.failing.empty()) absl::StrAppend(&out, FailingLines(report, paint));
  if (!report.crashes.empty()) absl::StrAppend(&out, CrashLines(report.crashes, paint));
  for (const auto& bug : report.bugs)
    absl::StrAppend(&out, Painted("bug", kRed, paint), ": ", bug, "\n");
  if (report.suspended > 0) absl::StrAppend(&out, SuspendedLines(report, paint));
  absl::StrAppend(&out, TallyLines(report.paused_runs, "paused runs", "runs", paint),
                  TallyLines(report.dead_letters, "dead letters", "dead-letters", paint));
  for (const auto& node : report.nodes) {
    if (node.answer.trouble.empty()) continue;
    absl::StrAppend(&out, "no answer from ", node.name, ": ", node.answer.trouble, "\n");
  }
  return out;
}

}  // namespace troupe
