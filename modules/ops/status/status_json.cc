// ToJson(): writes a StatusReport as one line of JSON.
#include "troupe/ops/status/status_report.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/ops/status/findings.h"
#include "troupe/runtime/program_build.h"

namespace troupe {
namespace {

const char* NameOfReason(MoveRow::Why why) {
  switch (why) {
    case MoveRow::Why::kBalance:
      return "balance";
    case MoveRow::Why::kDrain:
      return "drain";
    case MoveRow::Why::kRepair:
      return "repair";
  }
  return "";
}

Json JsonOf(const NodeRow& row) {
  Json out = Json::Object({{"name", row.name},
                           {"boot", row.boot},
                           {"state", row.state},
                           {"seen", row.seen},
                           {"stopped", row.stopped},
                           {"address", row.address},
                           {"zone", row.zone},
                           {"types", row.types},
                           {"primaries", row.primaries},
                           {"replicas", row.replicas},
                           {"learners", row.learners},
                           {"build", NameOfBuild(row.build)},
                           {"troupe_version", row.troupe_version},
                           {"known_format_level", row.known_level},
                           {"keeps_crashing", row.keeps_crashing},
                           {"worsening", row.answer.worsening}});
  const auto& answer = row.answer;
  if (!answer.trouble.empty()) {
    return out.Add({{"answered", false}, {"trouble", answer.trouble}});
  }
  std::vector<Json> long_turns;
  for (const LongTurn& turn : answer.long_turns) {
    long_turns.push_back(
        Json::Object({{"turn", turn.text}, {"seconds", absl::ToDoubleSeconds(turn.since)}}));
  }
  if (!answer.notice.empty()) out.Add({{"notice", answer.notice}});
  Json figures = Json::Object({});
  for (const TopEntry& entry : answer.top) {
    if (entry.kind == TopEntry::Kind::kFigure) figures.Add({{entry.name, entry.value}});
  }
  if (figures.text() != "{}") out.Add({{"figures", figures}});
  return out.Add({{"answered", true},
                  {"version", answer.version},
                  {"memory", answer.figures.resident_bytes},
                  {"memory_max", answer.figures.memory_max},
                  {"open_files", answer.figures.open_files},
                  {"disk_free", answer.figures.disk_free},
                  {"disk_size", answer.figures.disk_size},
                  {"disk_room", answer.figures.disk_room},
                  {"recent_kills", answer.figures.recent_kills},
                  {"map_version", answer.map_version},
                  {"actors", answer.actors},
                  {"stored_actors", answer.stored_actors},
                  {"calls", answer.calls},
                  {"suspended", answer.suspended},
                  {"suspended_actors", answer.suspended_actors},
                  {"long_turns", long_turns},
                  {"blocked_seconds", absl::ToDoubleSeconds(answer.blocked)}});
}

Json JsonOf(const HostedType& type) {
  return Json::Object({{"id", absl::StrFormat("0x%016x", type.id)},
                       {"name", type.name},
                       {"role", type.role},
                       {"durable", type.durable},
                       {"starts_empty", type.starts_empty},
                       {"retired", type.retired}});
}

Json JsonOf(const RoleEntry& role) {
  return Json::Object({{"name", role.name},
                       {"shards", role.shards},
                       {"min_isr", role.min_isr},
                       {"durable", role.durable},
                       {"starts_empty", role.starts_empty}});
}

Json JsonOf(const MoveRow& row) {
  return Json::Object({{"what", row.what == MoveRow::What::kReplicas ? "replicas" : "primaries"},
                       {"why", NameOfReason(row.why)},
                       {"to", row.to},
                       {"count", row.count}});
}

Json JsonOf(const PastEvent& event) {
  return Json::Object({{"ago_ms", static_cast<uint64_t>(absl::ToInt64Milliseconds(event.ago))},
                       {"subject", event.subject},
                       {"text", event.text},
                       {"trouble", event.is_trouble}});
}

Json JsonOf(const CrashRow& crash) {
  return Json::Object(
      {{"node", crash.node}, {"at", absl::ToUnixSeconds(crash.at)}, {"text", crash.text}});
}

Json JsonOf(const CallCounts& counts) {
  return Json::Object(
      {{"calls", counts.calls}, {"failed", counts.failed}, {"refused", counts.refused}});
}

Json JsonOf(const FailingMethod& method) {
  return JsonOf(method.recent)
      .Add({{"method", method.name}, {"nodes", method.nodes}, {"example", method.example}});
}

template <typename Row>
Json JsonOfRows(const std::vector<Row>& rows) {
  std::vector<Json> out;
  for (const Row& row : rows) out.push_back(JsonOf(row));
  return out;
}

Json JsonOfTop(const StatusReport& report) {
  const auto list = [&report](TopEntry::Kind kind, const char* what, const char* unit) {
    std::vector<Json> out;
    for (const TopEntry& entry : report.TopOf(kind))
      out.push_back(Json::Object({{what, entry.name}, {unit, entry.value}}));
    return out;
  };
  using enum TopEntry::Kind;
  return Json::Object({{"busiest", list(kBusiest, "actor", "turns_per_second")},
                       {"largest", list(kLargest, "actor", "bytes")},
                       {"slowest", list(kSlowest, "method", "longest_ms")}});
}

Json JsonOfShards(const StatusReport& report) {
  std::vector<ShardId> stalled = report.unled;
  for (const auto& shard : report.stalled) stalled.push_back(shard.shard);
  std::sort(stalled.begin(), stalled.end());
  Json sizes = Json::Object({});
  for (const auto& [size, count] : report.isr_sizes) sizes.Add({{absl::StrCat(size), count}});
  return Json::Object({{"total", report.shards},
                       {"unwritable", report.unwritable},
                       {"frozen", report.frozen},
                       {"catching_up", report.catching_up},
                       {"out_of_disk", report.out_of_disk},
                       {"no_primary", report.no_primary},
                       {"lost", report.lost},
                       {"waiting_shards", report.waiting_shards},
                       {"lost_shards", report.lost_shards},
                       {"forked_shards", report.forked_shards},
                       {"forked_nodes", report.forked_nodes},
                       {"stalled_shards", stalled},
                       {"starting", report.starting},
                       {"under_replicated", report.under_replicated},
                       {"isr_sizes", sizes}});
}

}  // namespace

std::string ToJson(const StatusReport& report) { return JsonOf(report).text() + "\n"; }

Json JsonOf(const StatusReport& report) {
  uint64_t actors = 0;
  for (const auto& node : report.nodes) actors += node.answer.actors;
  const auto tally = [](const Tally& of) {
    return Json::Object({{"count", of.count}, {"examples", of.examples}});
  };
  const Json config = Json::Object({{"replicas", report.config.replicas},
                                    {"min_isr", report.roles.empty() ? 0 : report.roles[0].min_isr},
                                    {"shards", report.config.shards},
                                    {"roles", JsonOfRows(report.roles)}});
  return Json::Object({{"cluster", report.cluster},
                       {"version", report.version},
                       {"format_level", report.format_level},
                       {"held", report.restoration.held()},
                       {"copy", report.restoration.is_copy},
                       {"summary", Summary(report)},
                       {"grade", NameOf(FindingsOf(report).front().grade)},
                       {"coordinator", report.coordinator},
                       {"voters", report.voters},
                       {"healthy", report.healthy()},
                       {"nodes_up", report.nodes_up},
                       {"hosts_up", report.hosting_nodes_up},
                       {"types", JsonOfRows(report.types)},
                       {"actors", actors},
                       {"suspended", report.suspended},
                       {"bugs", report.bugs},
                       {"crashes", JsonOfRows(report.crashes)},
                       {"recent_calls", JsonOf(report.recent_calls)},
                       {"failing_methods", JsonOfRows(report.failing)},
                       {"config", config},
                       {"shards", JsonOfShards(report)},
                       {"moves", JsonOfRows(report.moves)},
                       {"replicas_to_move", report.replicas_to_move},
                       {"paused_runs", tally(report.paused_runs)},
                       {"dead_letters", tally(report.dead_letters)},
                       {"events", JsonOfRows(report.events)},
                       {"top", JsonOfTop(report)},
                       {"nodes", JsonOfRows(report.nodes)}});
}

}  // namespace troupe
