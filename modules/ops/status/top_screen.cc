#include "troupe/ops/status/top_screen.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "troupe/ops/status/findings.h"

namespace troupe {
namespace {

constexpr size_t kFindingsMax = 4;

struct ScreenLine {
  std::string text;
  Grade grade = Grade::kGood;
};
using ScreenLines = std::vector<ScreenLine>;

bool IsInsideCharacter(char byte) { return (static_cast<unsigned char>(byte) & 0xc0) == 0x80; }

// Returns the first `columns` characters of a text. Replaces control characters, which could change
// the terminal.
std::string CutLine(std::string text, size_t columns) {
  for (char& c : text) {
    if (static_cast<unsigned char>(c) < ' ' || c == '\x7f') c = '?';
  }
  size_t end = 0;
  for (; end < text.size(); ++end) {
    if (!IsInsideCharacter(text[end]) && columns-- == 0) break;
  }
  return text.substr(0, end);
}

// Adds a text in as many lines as it needs. All lines but the first are indented.
void Wrap(const std::string& text, size_t columns, Grade grade, ScreenLines& out) {
  std::string line;
  const std::vector<std::string> words = absl::StrSplit(text, ' ');
  for (const std::string& word : words) {
    if (!line.empty() && line.size() + 1 + word.size() > columns) {
      out.push_back({std::exchange(line, "  "), grade});
    }
    absl::StrAppend(&line, line.empty() || line == "  " ? "" : " ", word);
  }
  out.push_back({line, grade});
}

std::string ShortTime(absl::Duration time) {
  const double ms = absl::ToDoubleMilliseconds(time);
  if (ms == 0) return "-";
  return ms < 10 ? absl::StrFormat("%.2f ms", ms) : absl::StrFormat("%.0f ms", ms);
}

std::string PerSecond(double rate) {
  return rate > 0 && rate < 10 ? absl::StrFormat("%.1f", rate) : absl::StrFormat("%.0f", rate);
}

struct ScreenRow {
  std::vector<std::string> cells;
  Grade grade = Grade::kGood;
};

// Adds a table with as many columns as fit. `align` has the letter l or r for each column, which is
// then aligned left or right. If there are more than `most` rows, the last line says how many are
// left out.
void AddTable(const std::vector<ScreenRow>& rows, std::string_view align, size_t most,
              size_t columns, ScreenLines& out) {
  std::vector<size_t> widths(rows.front().cells.size());
  for (const ScreenRow& row : rows) {
    for (size_t i = 0; i < widths.size(); ++i) {
      widths[i] = std::max(widths[i], row.cells[i].size());
    }
  }
  size_t fitting = 0;
  for (size_t width = 0; fitting < widths.size(); ++fitting) {
    width += widths[fitting] + (fitting == 0 ? 0 : 2);
    if (width > columns) break;
  }
  fitting = std::max<size_t>(fitting, 1);
  const size_t shown = rows.size() <= most ? rows.size() : std::max<size_t>(most, 2) - 1;
  for (size_t r = 0; r < shown; ++r) {
    std::string line;
    for (size_t i = 0; i < fitting; ++i) {
      const int width = static_cast<int>(widths[i]);
      absl::StrAppend(&line, i == 0 ? "" : "  ",
                      align[i] == 'l' ? absl::StrFormat("%-*s", width, rows[r].cells[i])
                                      : absl::StrFormat("%*s", width, rows[r].cells[i]));
    }
    out.push_back({line, rows[r].grade});
  }
  if (shown < rows.size()) out.push_back({absl::StrCat("... ", rows.size() - shown, " more")});
}

ScreenRow RowOf(const NodeRow& node, const CallRate& rate, bool coordinates) {
  const bool silent = !node.answer.trouble.empty();
  const bool down = node.state == "down";
  const bool slow = node.seen == "suspect" || node.state == "draining";
  const std::string state = silent && !down ? "does not answer" : node.state;
  const auto told = [&](std::string text) { return silent || down ? "-" : text; };
  return {{absl::StrCat(node.name, coordinates ? "*" : ""), state, told(PerSecond(rate.calls)),
           told(ShortTime(rate.p99)), told(absl::StrCat(rate.unanswered)),
           told(absl::StrCat(node.answer.actors)), absl::StrCat(node.primaries),
           absl::StrCat(node.replicas), node.address, node.zone},
          silent || down ? Grade::kBad
          : slow         ? Grade::kWarning
                         : Grade::kGood};
}

std::vector<ScreenRow> NodesOf(const StatusReport& report, const CallRates& rates) {
  std::vector<ScreenRow> rows = {{{"NODE", "STATE", "CALLS/S", "P99", "IN PROGRESS", "ACTORS",
                                   "SERVES", "REPLICAS", "ADDRESS", "ZONE"}}};
  for (const NodeRow& node : report.nodes) {
    rows.push_back(RowOf(node, rates.OfNode(node.name), node.name == report.coordinator));
  }
  return rows;
}

// Lists the types, the busiest first.
std::vector<ScreenRow> TypesOf(const StatusReport& report, const CallRates& rates) {
  std::vector<std::pair<double, ScreenRow>> sorted;
  for (const auto& [id, rate] : rates.ByType()) {
    const auto type = std::ranges::find(report.types, id, &HostedType::id);
    if (type == report.types.end()) continue;
    const double errors = rate.failed + rate.refused;
    sorted.push_back({-rate.calls,
                      {{type->name, PerSecond(rate.calls), ShortTime(rate.median),
                        ShortTime(rate.p99), absl::StrCat(rate.unanswered), PerSecond(errors)},
                       errors > 0 ? Grade::kWarning : Grade::kGood}});
  }
  std::ranges::stable_sort(sorted, {}, [](const auto& entry) { return entry.first; });
  std::vector<ScreenRow> rows = {{{"TYPE", "CALLS/S", "MEDIAN", "P99", "IN PROGRESS", "ERRORS/S"}}};
  for (auto& [calls, row] : sorted) rows.push_back(std::move(row));
  return rows;
}

std::string AmountOf(const TopEntry& entry) {
  const uint64_t n = entry.value;
  if (entry.kind == TopEntry::Kind::kBusiest) return absl::StrCat(n, "/s");
  if (entry.kind == TopEntry::Kind::kSlowest) return absl::StrCat(n, " ms");
  return n < 10'000       ? absl::StrCat(n, " B")
         : n < 10'000'000 ? absl::StrCat(n / 1000, " kB")
                          : absl::StrCat(n / 1'000'000, " MB");
}

// Adds one line for each kind, with as many entries as fit.
void AddTopEntries(const StatusReport& report, size_t columns, ScreenLines& out) {
  using enum TopEntry::Kind;
  const size_t before = out.size();
  for (const auto& [kind, title] : {std::pair(kBusiest, "BUSIEST"), std::pair(kLargest, "LARGEST"),
                                    std::pair(kSlowest, "SLOWEST")}) {
    std::string line;
    for (const TopEntry& entry : report.TopOf(kind)) {
      const std::string more = absl::StrCat(line.empty() ? title : "", line.empty() ? "  " : ", ",
                                            AmountOf(entry), " ", entry.name);
      if (!line.empty() && line.size() + more.size() > columns) break;
      line += more;
    }
    if (line.empty()) continue;
    if (out.size() == before) out.push_back({});
    out.push_back({line});
  }
}

const char* ColourFor(Grade grade) {
  return grade == Grade::kBad ? "31" : grade == Grade::kWarning ? "33" : "";
}

}  // namespace

std::string ToScreen(const StatusReport& report, const CallRates& rates, const ClusterLog& log,
                     absl::Time now, const Screen& screen) {
  ScreenLines lines;
  const std::vector<Finding> findings = FindingsOf(report);
  for (size_t i = 0; i < std::min(findings.size(), kFindingsMax); ++i) {
    Wrap(findings[i].text, screen.columns, findings[i].grade, lines);
  }
  const CallRate all = rates.OfAll();
  lines.push_back({});
  Wrap(absl::StrCat(PerSecond(all.calls), " calls/s, ", PerSecond(all.failed + all.refused),
                    " errors/s, median ", ShortTime(all.median), ", p99 ", ShortTime(all.p99), ", ",
                    all.unanswered, " in progress"),
       screen.columns, Grade::kGood, lines);
  lines.push_back({});
  AddTable(NodesOf(report, rates), "llrrrrrrll", screen.rows / 2, screen.columns, lines);
  lines.push_back({});
  AddTable(TypesOf(report, rates), "lrrrrr", std::max<size_t>(screen.rows / 4, 3), screen.columns,
           lines);
  AddTopEntries(report, screen.columns, lines);
  if (!log.events().empty()) lines.push_back({});
  for (auto event = log.events().rbegin(); event != log.events().rend(); ++event) {
    const auto seconds = absl::ToInt64Seconds(now - event->at);
    const std::string ago =
        seconds < 120 ? absl::StrCat(seconds, " s") : absl::StrCat(seconds / 60, " min");
    lines.push_back({absl::StrFormat("%8s ago  %s", ago, event->text), event->grade});
  }
  std::string out;
  for (size_t i = 0; i < std::min(lines.size(), screen.rows); ++i) {
    const std::string text = CutLine(lines[i].text, screen.columns);
    const std::string colour = screen.paint == Paint::kColours ? ColourFor(lines[i].grade) : "";
    absl::StrAppend(
        &out, colour.empty() ? text : absl::StrCat("\x1b[", colour, "m", text, "\x1b[0m"), "\n");
  }
  return out;
}

}  // namespace troupe
