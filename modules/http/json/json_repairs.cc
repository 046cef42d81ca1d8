#include "troupe/http/json/json_repairs.h"

#include <map>
#include <memory>
#include <utility>

#include "troupe/rpc/message_bytes.h"
#include "troupe/runtime/fail.h"

namespace troupe {

kj::Promise<RepairReport> WithParamsAsJson(JsonCalls& calls, RepairReport from) {
  const auto report = std::make_shared<RepairReport>(std::move(from));
  std::map<uint64_t, std::vector<std::pair<RepairEntry*, std::string>>> by_type;
  for (RepairEntry& entry : report->entries) {
    if (!entry.params.empty())
      by_type[entry.type].emplace_back(&entry, std::exchange(entry.params, {}));
  }
  kj::Vector<kj::Promise<void>> converted;
  for (auto& [type, entries] : by_type) {
    auto convert = [&calls, entries = std::move(entries)](JsonCalls::SharedSchema schema) {
      for (const auto& [entry, params] : entries) {
        if (const auto* method = schema->Find(entry->interface_id, entry->method_id))
          entry->params = calls.Show(method->schema.getParamType(), DataOf(params));
      }
    };
    converted.add(calls.SchemaOf(type).then(std::move(convert)).catch_([](kj::Exception&&) {}));
  }
  return kj::joinPromises(converted.releaseAsArray()).then([report] { return std::move(*report); });
}

Json JsonOfRepair(RepairSubject subject, const RepairReport& report) {
  const bool of_runs = subject == RepairSubject::kRuns;
  std::vector<Json> rows;
  for (const RepairEntry& entry : report.entries) {
    Json row = Json::Object({{"id", entry.id}, {"actor", entry.actor}, {"what", entry.what}});
    const std::string since =
        absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", entry.since, absl::UTCTimeZone());
    if (of_runs) {
      row.Add({{"since", since},
               {"paused", !entry.trouble.empty()},
               {"why_paused", entry.trouble},
               {"waits_for", entry.waits_for}});
    } else {
      row.Add({{"failed_at", since}, {"caller", entry.caller}, {"error", entry.trouble}});
    }
    row.Add({{"effects", entry.effects}});
    if (!entry.params.empty()) row.Add({{"params", Json::Raw(entry.params)}});
    rows.push_back(std::move(row));
  }
  std::vector<std::string> errors;
  for (const kj::Exception& error : report.errors) errors.push_back(Words(error));
  return Json::Object({{of_runs ? "runs" : "dead_letters", rows},
                       {"count", report.count},
                       {"skipped", report.skipped},
                       {"errors", errors}});
}

}  // namespace troupe
