#include "operator.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/runtime/fail.h"

namespace troupe::life {
namespace {

// Adds up the parts of a node's notice that say "WHAT keeps failing, and is retried: COUNT".
void CountFailingWork(const std::string& notice, Survey& survey) {
  constexpr std::string_view kKeepsFailing = " keeps failing, and is retried: ";
  for (size_t at = 0; (at = notice.find(kKeepsFailing, at)) != notice.npos;) {
    const bool is_reminder = notice.substr(0, at).ends_with("a reminder of Clerk");
    at += kKeepsFailing.size();
    (is_reminder ? survey.failing_reminders : survey.failing_steps) +=
        std::stoul(notice.substr(at));
  }
}

}  // namespace

Operator::Operator(sim::Cluster& cluster, Ledger& ledger, Outside& outside, Random random)
    : cluster_(cluster),
      client_(cluster.AddClient("operator")),
      ledger_(ledger),
      outside_(outside),
      random_(random) {
  cluster.Await(client_.Connected(absl::Seconds(10)));
}

void Operator::BeginHastyRepair() {
  const RepairRequest requests[] = {{RepairSubject::kDeadLetters, RepairAction::kRetry},
                                    {RepairSubject::kRuns, RepairAction::kRetry},
                                    {RepairSubject::kRuns, RepairAction::kAccept}};
  const RepairRequest& request = requests[random_.Below(std::size(requests))];
  tasks_.add(kj::evalNow([&] { return Repair(client_, request).AsPromise().ignoreResult(); }));
}

RepairReport Operator::Ask(RepairSubject subject, RepairAction action, const std::string& which) {
  RepairReport report = cluster_.Await(Repair(client_, {subject, action, which}));
  if (!report.errors.empty()) Throw(report.errors.front());
  return report;
}

// ---- Looking

// Counts the cents last, so that they are final for all work that the survey shows as ended.
std::optional<Survey> Operator::Look(std::string& why_not) {
  Survey survey;
  survey.ledger = ledger_;
  for (const auto& [name, entry] : survey.ledger) {
    if (IsOrder(entry.payment.way)) ListWorkflows(name, survey);
    if (entry.payment.way == Way::ORDER_BY_CHILD) ListWorkflows(KeyOfChild(name), survey);
  }
  survey.dead_letters = Ask(RepairSubject::kDeadLetters, RepairAction::kShow).entries;
  survey.paused_runs = Ask(RepairSubject::kRuns, RepairAction::kList).entries;
  std::erase_if(survey.paused_runs, [](const RepairEntry& run) { return run.trouble.empty(); });
  why_not = ReadStatus(survey);
  if (!why_not.empty()) return std::nullopt;
  CountCents(survey);
  for (auto& [name, entry] : survey.ledger) {
    // A refusal may fail a workflow, which then gives the cents back.
    if (IsOrder(entry.payment.way) && entry.claim == Claim::kPaid && outside_.HasRefused(name))
      entry.claim = Claim::kEither;
  }
  return survey;
}

void Operator::ListWorkflows(const std::string& key, Survey& survey) {
  const auto listed = cluster_.Await(client_.Get<Order>(key).ListWorkflows());
  for (const auto workflow : listed.getWorkflows()) {
    if (workflow.getStatus() == WorkflowStatus::RUNNING)
      survey.running[key] = workflow.getDetail().cStr();
    if (workflow.getStatus() == WorkflowStatus::STUCK)
      survey.stuck[key] = workflow.getDetail().cStr();
  }
}

void Operator::CountCents(Survey& survey) {
  for (uint64_t number = 0; number < kAccounts; ++number) {
    const std::string key = AccountKey(number);
    for (const Booking::Value& booking : cluster_.Await(client_.Get<Account>(key).Show()))
      survey.cents[booking.payment][key] += booking.cents;
  }
  for (const auto& [payment, cents] : outside_.paid_out()) survey.cents[payment][kProvider] = cents;
  for (auto& [payment, cents] : survey.cents)
    std::erase_if(cents, [](const auto& place) { return place.second == 0; });
}

// Returns what `status` fails to show, or an empty text.
std::string Operator::ReadStatus(Survey& survey) {
  const StatusReport status = cluster_.Await(AskForStatus(client_, absl::Seconds(5)));
  survey.status = ToTable(status, Paint::kPlain);
  bool shows_stuck = false;
  for (const NodeRow& node : status.nodes) {
    const NodeAnswer& answer = node.answer;
    CountFailingWork(answer.notice, survey);
    shows_stuck |= absl::StrContains(answer.notice, " stuck");
    std::ranges::copy(answer.suspended_actors, std::back_inserter(survey.suspended));
  }
  if (status.dead_letters.count == survey.dead_letters.size() &&
      status.paused_runs.count == survey.paused_runs.size() &&
      (shows_stuck || survey.stuck.empty()))
    return "";
  return absl::StrCat("there are ", survey.dead_letters.size(), " dead letters, ",
                      survey.paused_runs.size(), " paused runs and ", survey.stuck.size(),
                      " stuck workflows, but `status` says:\n", survey.status);
}

// ---- Repairing

void Operator::Mend(const Survey& survey) {
  for (const auto& [name, entry] : survey.ledger) MendByHand(survey, entry);
  Ask(RepairSubject::kDeadLetters, RepairAction::kRetry);
  for (const RepairEntry& run : survey.paused_runs) {
    constexpr RepairAction kActions[] = {RepairAction::kRetry, RepairAction::kAccept,
                                         RepairAction::kEnd};
    const RepairAction action = kActions[random_.Below(std::size(kActions))];
    if (Ask(RepairSubject::kRuns, action, run.id).count == 0 || action != RepairAction::kEnd)
      continue;
    for (auto& [name, entry] : ledger_) entry.is_half_done |= Names(run, name);
  }
  for (const auto& [key, detail] : survey.stuck)
    cluster_.Await(client_.Get<Order>(key).RetryStuckWorkflow(key.substr(0, key.find('-'))));
  for (const std::string& actor : survey.suspended) {
    const size_t key_at = actor.find('/') + 1;
    const ActorId clerk{capnp::typeId<Clerk>(), actor.substr(key_at, actor.find(':') - key_at)};
    // It fails if the suspension has just ended by itself.
    cluster_.Await(
        client_.Unsuspend(clerk, absl::Seconds(5)).AsPromise().catch_([](kj::Exception&&) {}));
  }
}

// Finishes or undoes a payment that is half done, once troupe can do no more for it.
void Operator::MendByHand(const Survey& survey, const Entry& entry) {
  const std::string& name = entry.payment.name;
  std::vector<RepairEntry> letters = survey.dead_letters;
  std::erase_if(letters, [&](const RepairEntry& dead) { return !Names(dead, name); });
  if (letters.empty() && !entry.is_half_done) return;
  const auto can_be_retried = [](const RepairEntry& dead) { return dead.effects.empty(); };
  if (entry.is_open || HasOpenWorkflow(survey, name) ||
      std::ranges::any_of(letters, can_be_retried))
    return;

  const Cents found = CentsOf(survey, name);
  if (!IsAsClaimed(entry, found)) {
    Cents missing = entry.claim == Claim::kPaid ? CentsIfPaid(entry.payment) : Cents();
    for (const auto& [place, cents] : found) missing[place] -= cents;
    outside_.paid_out()[name] += std::exchange(missing[kProvider], 0);
    for (const auto& [key, cents] : missing) {
      if (cents != 0) cluster_.Await(client_.Get<Account>(key).Book(name, cents));
    }
    ledger_.at(name).story += "\n  mended by hand";
  }
  ledger_.at(name).is_half_done = false;
  for (const RepairEntry& dead : letters)
    Ask(RepairSubject::kDeadLetters, RepairAction::kEnd, dead.id);
}

}  // namespace troupe::life
