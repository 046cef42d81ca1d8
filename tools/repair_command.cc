#include "repair_command.h"

#include <iostream>

#include "absl/strings/str_cat.h"
#include "connection.h"
#include "troupe/actors/client_access.h"
#include "troupe/http/json/json_repairs.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

bool Changes(const RepairRequest& request) { return request.action > RepairAction::kShow; }

// Returns what the operator must confirm, or null.
const char* RiskOf(const RepairRequest& request) {
  if (request.action == RepairAction::kAccept)
    return "the run goes on as if it had made the recorded effects, which may differ from its own";
  if (request.action != RepairAction::kEnd) return nullptr;
  return request.subject == RepairSubject::kRuns
             ? "an ended run is left half done: its own changes are undone, and its effects stay"
             : "a discarded call never runs";
}

absl::Status ReadRepairWords(std::vector<std::string> words, bool confirmed, RepairRequest& out) {
  if (!words.empty() && !IsRepairTarget(words.front())) {
    const auto action = RepairActionNamed(out.subject, words.front());
    if (!action.ok()) return action.status();
    out.action = *action;
    words.erase(words.begin());
  }
  if (words.size() > 1 || (words.empty() ? Changes(out) : !IsRepairTarget(words.front())))
    return absl::InvalidArgumentError("expected one id, TYPE/KEY, or its beginning and *");
  if (!words.empty()) out.which = words.front();
  if (RiskOf(out) == nullptr || confirmed) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(RiskOf(out), "; add --yes to confirm this"));
}

std::string RepairEntryAsText(const RepairEntry& entry, bool is_run) {
  std::string out = absl::StrCat(entry.id, "  ", Printable(entry.what), "\n");
  const auto add = [&out](const char* label, const std::string& text) {
    if (!text.empty()) absl::StrAppend(&out, "  ", label, Printable(text), "\n");
  };
  add(is_run ? "since:     " : "failed at: ",
      absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", entry.since, absl::UTCTimeZone()));
  add("caller:    ", entry.caller);
  add("params:    ", entry.params);
  add(is_run ? "paused:    " : "error:     ", entry.trouble);
  if (entry.trouble.empty()) add("waits for: ", entry.waits_for);
  for (const std::string& effect : entry.effects) add("effect:    ", effect);
  return out;
}

std::string RepairAsText(const RepairRequest& request, const RepairReport& report) {
  const bool of_runs = request.subject == RepairSubject::kRuns;
  std::string out;
  if (!Changes(request)) {
    for (const RepairEntry& entry : report.entries) out += RepairEntryAsText(entry, of_runs);
    if (const uint64_t more = report.count - report.entries.size(); more > 0)
      absl::StrAppend(&out, "and ", more, " more\n");
    return out;
  }
  absl::StrAppend(&out,
                  request.action != RepairAction::kEnd ? "retried"
                  : of_runs                            ? "ended"
                                                       : "discarded",
                  ": ", report.count, "\n");
  if (report.skipped == 0) return out;
  return absl::StrCat(out, "left alone: ", report.skipped,
                      !of_runs ? ", which have had effects that a retry would duplicate\n"
                      : request.action == RepairAction::kEnd
                          ? ", which are not paused; to end one all the same, give its id\n"
                          : ", which are not paused\n");
}

}  // namespace

int RunRepairCommand(const std::string& name, const std::vector<std::string>& arguments) {
  RepairRequest request{name == "runs" ? RepairSubject::kRuns : RepairSubject::kDeadLetters};
  ClusterAccess cluster;
  std::vector<std::string> words;
  bool confirmed = false;
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Switch("yes", confirmed, "Confirms accept, end and discard.");
  flags.Words("", [&words](const std::string& word) {
    words.push_back(word);
    return true;
  });
  if (auto read = flags.Read(arguments); !read.ok()) return RefuseArguments(read);
  if (auto read = ReadRepairWords(words, confirmed, request); !read.ok())
    return RefuseArguments(absl::InvalidArgumentError(absl::StrCat(name, ": ", read.message())));

  Connection connection(cluster);
  Client& client = connection.client;
  JsonCalls calls(
      ClientAccess(client).Origin(), [&client] { return ClientAccess(client).map(); }, nullptr);
  RepairReport report = Repair(client, request).Wait(connection.wait_scope());
  report = WithParamsAsJson(calls, std::move(report)).wait(connection.wait_scope());
  std::cout << (cluster.json ? JsonOfRepair(request.subject, report).text() + "\n"
                             : RepairAsText(request, report))
            << std::flush;
  if (!report.errors.empty()) {
    throw Failed(
        absl::StrCat(report.errors.size(), " shards are left out: ", Words(report.errors.front())));
  }
  if (!Changes(request) || report.count > 0) return 0;
  throw Failed(absl::StrCat("nothing was done for ", request.which, ": see `troupe ", name, "`"));
}

}  // namespace troupe
