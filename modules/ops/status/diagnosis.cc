#include "troupe/ops/status/diagnosis.h"

#include <algorithm>
#include <functional>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "troupe/ops/status/findings.h"
#include "troupe/runtime/tls/certificate_notices.h"

namespace troupe {
namespace {

using Results = std::vector<CheckResult>;

constexpr absl::Duration kClocksApart = absl::Seconds(1);
constexpr uint64_t kFilesLeast = 4096;
constexpr double kNearlyFull = 0.9;
// A small disk is nearly full earlier, as for the alert TroupeDiskNearlyFull.
constexpr uint64_t kRoomShare = 5;
constexpr uint64_t kRoomBytes = 1 << 30;
constexpr double kMemoryLowShare = 0.65;  // Where MemoryLevel::kLow begins.

std::vector<const NodeRow*> Answering(const StatusReport& report) {
  std::vector<const NodeRow*> out;
  for (const NodeRow& node : report.nodes) {
    if (node.answer.trouble.empty()) out.push_back(&node);
  }
  return out;
}

std::string Size(uint64_t bytes) {
  return bytes < (uint64_t{1} << 30) ? absl::StrFormat("%.0f MB", static_cast<double>(bytes) / 1e6)
                                     : absl::StrFormat("%.1f GB", static_cast<double>(bytes) / 1e9);
}

constexpr char kIfItDoesNotAnswer[] =
    "Check that the node runs and is not blocked by a method (its log says so), and that no "
    "firewall "
    "is in between. If a certificate has expired or is of another authority, run `troupe certs` "
    "again";

void CheckNodes(const StatusReport& report, Results& out) {
  for (const NodeRow& node : report.nodes) {
    if (node.state == "down" || node.answer.trouble.empty()) continue;
    out.push_back({Grade::kBad, "ports",
                   absl::StrCat(node.name, " does not answer at ", node.address,
                                " (TCP): ", node.answer.trouble, ". ", kIfItDoesNotAnswer)});
  }
  // A node that answers this program is alive. If other nodes still take it for dead, its gossip
  // traffic is probably blocked.
  for (const NodeRow* node : Answering(report)) {
    if (node->state != "up" || node->seen == "alive" || node->seen == "unknown") continue;
    // A node that has just started or was paused misjudges others, and is misjudged.
    const auto is_evidence = [&](const NodeRow& judge) {
      const auto seen = judge.answer.members.find(node->name);
      return seen != judge.answer.members.end() && seen->second == node->seen &&
             report.RunsSteadily(judge);
    };
    if (!report.RunsSteadily(*node) || std::ranges::none_of(report.nodes, is_evidence)) continue;
    out.push_back({Grade::kBad, "ports",
                   absl::StrCat(node->name, " answers here, but seems ", node->seen,
                                " to other nodes. Check that they can reach ", node->address,
                                " by TCP and by UDP")});
  }
  for (const NodeRow* node : Answering(report)) {
    if (node->answer.notice.empty()) continue;
    out.push_back({Grade::kWarning, "nodes", absl::StrCat(node->name, ": ", node->answer.notice)});
  }
  if (out.empty()) {
    out.push_back(
        {Grade::kGood, "ports",
         absl::StrCat("all ", report.nodes_up, " nodes answer here, and hear each other")});
  }
}

void CheckClocks(const StatusReport& report, absl::Time here, Results& out) {
  std::vector<absl::Duration> ahead;
  for (const NodeRow* node : Answering(report)) ahead.push_back(node->answer.clock - here);
  if (ahead.empty()) return;
  std::sort(ahead.begin(), ahead.end());
  const absl::Duration middle = ahead[ahead.size() / 2];
  const size_t before = out.size();
  auto words = [](absl::Duration apart) {
    return absl::StrFormat("%.1f s %s", absl::ToDoubleSeconds(absl::AbsDuration(apart)),
                           apart > absl::ZeroDuration() ? "ahead of" : "behind");
  };
  constexpr const char* kSync = ". Turn on time synchronisation there, such as chrony";
  for (const NodeRow* node : Answering(report)) {
    const absl::Duration apart = node->answer.clock - here - middle;
    if (absl::AbsDuration(apart) < kClocksApart) continue;
    out.push_back({Grade::kBad, "clocks",
                   absl::StrCat("the clock of ", node->name, " is ", words(apart),
                                " the clocks of other nodes", kSync)});
  }
  if (absl::AbsDuration(middle) >= kClocksApart) {
    out.push_back({Grade::kWarning, "clocks",
                   absl::StrCat("the clock of this machine is ", words(-middle),
                                " the clocks of the nodes")});
  }
  if (out.size() == before) out.push_back({Grade::kGood, "clocks", "all clocks agree within 1 s"});
}

// Adds the problems that `judge` finds in the nodes that answer. If it finds none, adds the text
// `good`.
void CheckEach(const StatusReport& report, const char* check, const std::string& good,
               const std::function<CheckResult(const NodeRow&)>& judge, Results& out) {
  const size_t before = out.size();
  for (const NodeRow* node : Answering(report)) {
    CheckResult found = judge(*node);
    found.check = check;
    if (found.grade != Grade::kGood) out.push_back(std::move(found));
  }
  if (out.size() == before) out.push_back({Grade::kGood, check, good});
}

CheckResult JudgeFiles(const NodeRow& node) {
  const MachineFigures& figures = node.answer.figures;
  if (figures.files_max == 0) return {};
  const auto most = static_cast<double>(figures.files_max);
  if (static_cast<double>(figures.open_files) > kNearlyFull * most) {
    return {Grade::kBad, "",
            absl::StrCat(node.name, " has opened ", figures.open_files, " of ", figures.files_max,
                         " files, and will refuse new connections. Raise the limit (LimitNOFILE= "
                         "in a systemd unit, or ulimit -n)")};
  }
  if (figures.files_max >= kFilesLeast) return {};
  return {Grade::kWarning, "",
          absl::StrCat(node.name, " may open only ", figures.files_max,
                       " files, and needs one for each connection. Raise the limit (LimitNOFILE= "
                       "in a systemd unit, or ulimit -n)")};
}

CheckResult JudgeMemory(const NodeRow& node) {
  const MachineFigures& figures = node.answer.figures;
  if (static_cast<double>(figures.resident_bytes) <
      kMemoryLowShare * static_cast<double>(figures.memory_max)) {
    return {};
  }
  if (figures.memory_max == 0) return {};
  return {Grade::kBad, "",
          absl::StrCat(node.name, " uses ", Size(figures.resident_bytes), " of ",
                       Size(figures.memory_max),
                       " of memory. Add nodes, or give this one more memory")};
}

CheckResult JudgeDisk(const NodeRow& node) {
  const MachineFigures& figures = node.answer.figures;
  if (figures.disk_size == 0) return {};
  const double full =
      1 - static_cast<double>(figures.disk_free) / static_cast<double>(figures.disk_size);
  if (full < kNearlyFull) {
    if (figures.disk_room >= std::min(figures.disk_size / kRoomShare, kRoomBytes)) return {};
    return {Grade::kWarning, "",
            absl::StrCat("the disk of ", node.name, " has room for only ", Size(figures.disk_room),
                         " more. The node needs the rest to rewrite its files, so its actors then "
                         "cannot grow. Enlarge the disk")};
  }
  return {Grade::kBad, "",
          absl::StrCat("the disk of ", node.name, " has only ", Size(figures.disk_free), " of ",
                       Size(figures.disk_size),
                       " left. Calls to durable actors fail when it is full. Free some space")};
}

CheckResult JudgeCertificates(const NodeRow& node, absl::Time here) {
  const absl::Duration left = node.answer.figures.certificates_end - here;
  if (left > kRenewBefore) return {};
  const int64_t days = absl::ToInt64Hours(left) / 24;
  return {left < absl::ZeroDuration() ? Grade::kBad : Grade::kWarning, "",
          absl::StrCat("a certificate of ", node.name,
                       left < absl::ZeroDuration()
                           ? std::string(" has expired")
                           : absl::StrCat(" expires in ", days, days == 1 ? " day" : " days"),
                       ". Renew it, as by `troupe certs`, and copy the new files to the nodes")};
}

// Checks that something has the same value on all nodes.
void CheckSame(const StatusReport& report, const char* check, const char* what,
               const std::string& advice, const std::function<std::string(const NodeRow&)>& value,
               Results& out) {
  std::map<std::string, std::vector<std::string>> nodes;  // By value.
  for (const NodeRow* node : Answering(report)) nodes[value(*node)].push_back(node->name);
  if (nodes.empty()) return;
  if (nodes.size() == 1) {
    out.push_back({Grade::kGood, check,
                   absl::StrCat("all nodes have the same ", what, ": ", nodes.begin()->first)});
    return;
  }
  std::vector<std::string> parts;
  for (const auto& [which, names] : nodes) {
    parts.push_back(absl::StrCat(which, " on ", absl::StrJoin(names, ", ")));
  }
  out.push_back({Grade::kWarning, check,
                 absl::StrCat("the nodes do not have the same ", what, ": ",
                              absl::StrJoin(parts, "; "), ". ", advice)});
}

// A good result holds only for the nodes that have answered, and must say so.
void NameUnchecked(const StatusReport& report, Results& out) {
  std::vector<std::string> unchecked;
  for (const NodeRow& node : report.nodes) {
    if (!node.answer.trouble.empty()) unchecked.push_back(node.name);
  }
  if (unchecked.empty()) return;
  const auto is_good = [](const CheckResult& result) { return result.grade == Grade::kGood; };
  if (unchecked.size() == report.nodes.size()) std::erase_if(out, is_good);
  for (CheckResult& result : out) {
    if (!is_good(result)) continue;
    result.text =
        absl::StrCat("without ", absl::StrJoin(unchecked, ", "), " (not reached): ", result.text);
  }
}

}  // namespace

std::vector<CheckResult> Diagnose(const StatusReport& report, absl::Time here) {
  Results out;
  CheckNodes(report, out);
  CheckClocks(report, here, out);
  CheckEach(report, "files", "all nodes may open enough files", JudgeFiles, out);
  CheckEach(report, "memory", "all nodes have memory left", JudgeMemory, out);
  CheckEach(report, "disks", "no disk is nearly full", JudgeDisk, out);
  CheckEach(
      report, "certificates", "no certificate expires soon",
      [here](const NodeRow& node) { return JudgeCertificates(node, here); }, out);
  CheckSame(
      report, "versions", "version of troupe",
      "This is all right during an update. Afterwards, restart the older nodes",
      [](const NodeRow& node) { return node.answer.version; }, out);
  CheckSame(
      report, "workers", "number of workers (--workers)",
      "That works, but with equal numbers, replication is faster and load is balanced better",
      [](const NodeRow& node) { return absl::StrCat(node.answer.workers); }, out);
  NameUnchecked(report, out);
  out.push_back({FindingsOf(report).front().grade, "cluster", Summary(report)});
  return out;
}

}  // namespace troupe
