#include "troupe/ops/status/rollout_judge.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/program_build.h"

namespace troupe {
namespace {

uint64_t ErrorsOf(const CallCounts& counts) { return counts.failed + counts.refused; }

// Returns the builds that are worse than another one, by the strongest sign that tells them apart.
// If no build is better than the others, their errors are the usual ones.
std::set<uint64_t> FindBadBuilds(const StatusReport& report) {
  std::set<uint64_t> all, crashing, failing, worse, crashed;
  for (const NodeRow& node : report.nodes) {
    const auto fails_here = [&node](const FailingMethod& method) {
      return std::ranges::count(method.nodes, node.name) > 0;
    };
    all.insert(node.build);
    if (node.keeps_crashing) crashing.insert(node.build);
    if (std::ranges::any_of(report.failing, fails_here)) failing.insert(node.build);
    if (!node.answer.worsening.empty()) worse.insert(node.build);
    if (std::ranges::count(report.crashes, node.build, &CrashRow::build) > 0)
      crashed.insert(node.build);
  }
  for (const auto* builds : {&crashing, &failing, &worse, &crashed}) {
    if (!builds->empty() && *builds != all) return *builds;
  }
  return {};
}

}  // namespace

RolloutJudge::RolloutJudge(StatusReport before) : before_(std::move(before)) {
  bad_builds_ = FindBadBuilds(before_);
  for (const NodeRow& node : before_.nodes) {
    if (IsKnownToBeBad(node)) continue;
    for (const auto& [method, calls] : node.answer.methods) usual_[method] += calls.recent;
    usual_work_.Add(node.answer);
  }
}

bool RolloutJudge::NeedsPresentRates() const {
  return usual_work_.new_dead_letters > 0 ||
         std::ranges::any_of(usual_work_.workflows, [](const auto& named) {
           return named.second.failed + named.second.got_stuck > 0;
         });
}

void RolloutJudge::OnPresentRates(const StatusReport& now) { present_work_ = WorkSinceBefore(now); }

WorkDone RolloutJudge::WorkSinceBefore(const StatusReport& now) const {
  WorkDone work;
  for (const NodeRow& node : now.nodes) {
    if (IsKnownToBeBad(node) || !node.answer.trouble.empty()) continue;
    const auto then = std::ranges::find(before_.nodes, node.answer.boot, &NodeRow::boot);
    if (then == before_.nodes.end()) {
      work.Add(node.answer);
    } else if (then->answer.trouble.empty()) {
      work.Add(node.answer, then->answer);
    }
  }
  return work;
}

std::vector<std::string> RolloutJudge::Order() const {
  std::vector<NodeRow> nodes = before_.nodes;
  // The coordinator is last, so that the nodes have to agree on a new one only once.
  std::ranges::stable_sort(nodes, {}, [this](const NodeRow& node) {
    return std::pair(!IsKnownToBeBad(node), node.name == before_.coordinator);
  });
  std::vector<std::string> names;
  for (const NodeRow& node : nodes) names.push_back(node.name);
  return names;
}

bool RolloutJudge::IsKnownToBeBad(const NodeRow& node) const {
  return bad_builds_.contains(node.build) && !restarts_.contains(node.name);
}

void RolloutJudge::OnEnding(const NodeRow& node) {
  restarts_[node.name] = {.ended = node.boot};
  last_ = node.name;
}

void RolloutJudge::OnBack(const StatusReport& now) {
  for (const NodeRow& node : now.nodes) {
    if (node.answer.trouble.empty()) when_back_[node.answer.boot] = node.answer.methods;
  }
  // What the new process has run so far does count. Only its refusals may come from the restart.
  const auto node = std::ranges::find(now.nodes, last_, &NodeRow::name);
  if (node == now.nodes.end()) return;
  for (auto& [method, calls] : when_back_[node->boot]) {
    calls.totals.took = {};
    calls.totals.failed = 0;
  }
}

std::optional<std::string> RolloutJudge::FindCrash(const StatusReport& now) {
  for (const CrashRow& crash : now.crashes) {
    if (std::ranges::count(before_.crashes, crash.boot, &CrashRow::boot) > 0) continue;
    const auto restart = restarts_.find(crash.node);
    // A build that has crashed before must not keep its cure from the other nodes.
    const bool is_old_trouble =
        restart != restarts_.end()
            ? crash.boot <= restart->second.ended
            : bad_builds_.contains(crash.build) ||
                  std::ranges::count(before_.crashes, crash.build, &CrashRow::build) > 0;
    if (!is_old_trouble) return crash.text;
  }
  for (const NodeRow& node : now.nodes) {
    const auto restart = restarts_.find(node.name);
    if (restart == restarts_.end() || node.boot == restart->second.ended) continue;
    Boot& started = restart->second.started;
    if (started == 0) started = node.boot;
    // A process that is killed, for example for its memory, leaves no record of a crash.
    if (node.boot != started) return absl::StrCat(node.name, " has exited again; see its log");
    if (node.keeps_crashing) {
      return absl::StrCat(node.name, " runs build ", NameOfBuild(node.build),
                          ", which keeps crashing");
    }
  }
  return std::nullopt;
}

std::optional<std::string> RolloutJudge::FindHarm(const StatusReport& now) const {
  for (const NodeRow& node : now.nodes) {
    if (restarts_.contains(node.name) && node.state == "down")
      return node.bug.empty() ? absl::StrCat(node.name, " has stopped answering") : node.bug;
  }
  if (auto errors = FindRisingErrors(now)) return errors;
  if (std::ranges::any_of(now.nodes, [this](auto& node) { return IsKnownToBeBad(node); }))
    return std::nullopt;  // What follows may be the work of that node.
  std::vector<const WorkDone*> usual = {&usual_work_};
  if (present_work_) usual.push_back(&*present_work_);
  if (auto worse = FindWorseBackgroundWork(usual, WorkSinceBefore(now))) return worse->text;
  if (now.paused_runs.count > before_.paused_runs.count)
    return "more runs are paused than before; see `troupe runs`";
  if (now.suspended > before_.suspended)
    return "more actors are suspended than before; `troupe status` has the reasons";
  return std::nullopt;
}

std::optional<std::string> RolloutJudge::FindSlowness(const StatusReport& now) const {
  for (const NodeRow& node : now.nodes) {
    if (!restarts_.contains(node.name)) continue;
    WorkDone work;
    work.Add(node.answer);
    if (auto worse = FindSlowerCalls(usual_work_, work))
      return absl::StrCat("on ", node.name, ", ", worse->text);
  }
  return std::nullopt;
}

CallCounts RolloutJudge::SinceBack(const NodeRow& node,
                                   const CallsByMethod::value_type& method) const {
  const CallCounts total = method.second.totals.counts();
  const auto process = when_back_.find(node.answer.boot);
  if (process == when_back_.end()) return method.second.recent;
  const auto then = process->second.find(method.first);
  return then == process->second.end() ? total : total - then->second.totals.counts();
}

// Looks at all nodes together. An actor whose calls always fail may move to the restarted node,
// which is no fault of its build, and a new build may also make calls on other nodes fail.
std::optional<std::string> RolloutJudge::FindRisingErrors(const StatusReport& now) const {
  std::map<Method, MethodCalls> since;
  for (const NodeRow& node : now.nodes) {
    if (IsKnownToBeBad(node)) continue;
    for (const auto& method : node.answer.methods)
      since[method.first].Add({{}, SinceBack(node, method), method.second.last_failure});
  }
  for (const auto& [method, calls] : since) {
    const auto known = usual_.find(method);
    const CallCounts usual = known == usual_.end() ? CallCounts() : known->second;
    if (!HasRisen({ErrorsOf(usual), usual.calls}, {ErrorsOf(calls.recent), calls.recent.calls}))
      continue;
    return absl::StrCat(
        ErrorsOf(calls.recent), " of ", calls.recent.calls, " calls of ",
        NameOfMethod(method, now.types), " have ",
        calls.recent.failed >= calls.recent.refused ? "failed" : "been refused or timed out",
        " since ", last_, " is back, but ", ErrorsOf(usual), " of ", usual.calls, " before",
        calls.last_failure.empty() ? "" : ". For example ", calls.last_failure);
  }
  return std::nullopt;
}

CallCounts RolloutJudge::CallsOfNewProcess(const StatusReport& now) const {
  CallCounts sum;
  for (const NodeRow& node : now.nodes) {
    if (node.name != last_) continue;
    for (const auto& method : node.answer.methods) sum += SinceBack(node, method);
  }
  return sum;
}

}  // namespace troupe
