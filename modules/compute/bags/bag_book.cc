#include "troupe/compute/bags/bag_book.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/compute/bags/bag_limits.h"

namespace troupe {
namespace {

constexpr uint64_t kTaskNumberMax = uint64_t{1} << 63;
constexpr size_t kBagNodesMax = 1000;  // Close to the most nodes that an actor can watch.
constexpr size_t kBagVolunteersMax = 10'000;
// Limit for the sessions of one volunteer (a client that runs tasks). Each start of the volunteer
// opens a session, which lasts until it has been silent for some time. Without this limit, one
// volunteer could use up kBagVolunteersMax and take all tasks.
constexpr size_t kVolunteerSessionsMax = 16;
// A volunteer (a client that runs tasks) gets no more tasks once it has this many strikes. A wrong
// result gives it all strikes at once. An exception in a task that succeeds elsewhere gives it only
// one, because that may have been bad luck.
constexpr uint64_t kStrikesMax = 3;
constexpr size_t kSetAsideListedMax = 10'000;

std::string WhyOutOfRange(const char* name, int value, int most) {
  if (value >= 1 && value <= most) return "";
  return absl::StrCat("BagOptions::", name, " must be 1 to ", most, ", got ", value);
}

// A worker reports this often if nothing happens. Nodes also get a call when there is news. Nobody
// can call a volunteer, so it reports more often.
constexpr absl::Duration kNodeReportsEvery = absl::Seconds(2);
constexpr absl::Duration kVolunteerReportsEvery = absl::Seconds(1);
constexpr absl::Duration kReportAgainMin = absl::Milliseconds(50);
// A task gets a second copy once it has taken this many times as long as the typical task, and at
// least kStragglerAgeMin. Shorter delays are normal on a busy machine.
constexpr int kStragglerFactor = 3;
constexpr absl::Duration kStragglerAgeMin = absl::Seconds(1);
// Until the first result arrives, the typical duration of a task is unknown. In that time, a task
// that a volunteer holds gets a duplicate run at this age. Without this limit, one volunteer could
// keep all tasks for ever.
constexpr absl::Duration kFirstStragglerAge = absl::Minutes(1);
// A task that a volunteer holds gets a duplicate run at this age at the latest. Normally that age
// follows the typical duration of tasks. But a volunteer could raise this duration without limit,
// by taking a little longer for each result.
constexpr absl::Duration kVolunteerStragglerAgeMax = absl::Hours(1);
// After a failed run, a task waits for a worker that has not tried it. The wait lasts one to two
// times this long, or longer if the tasks of the bag are slow. It has a limit because all threads
// of that worker may hang.
constexpr absl::Duration kOtherWorkersAwaited = absl::Minutes(10);
// A worker that gives tasks back gets none for this long, so that other workers can take them.
constexpr absl::Duration kPauseAfterReturn = absl::Milliseconds(250);
// While it looks for tasks for one worker, the bag skips those that it cannot give to this worker.
// To keep the call short, it stops after this many skipped tasks or bytes of their inputs.
constexpr size_t kSkippedTasksMax = 2048;
constexpr size_t kSkippedBytesMax = 8 << 20;
// One search of the retry queue ends at most this many tasks as failed, because ending a task
// changes several pages of the actor's state.
constexpr size_t kEndedTasksMax = 64;

// These two return how long a task may run before the bag starts a duplicate run on another worker.
// One is for tasks that a node holds, the other for tasks that a volunteer holds.
absl::Duration StragglerAgeAtNode(absl::Duration typical) {
  if (typical == absl::ZeroDuration()) return absl::InfiniteDuration();
  return std::max(typical * kStragglerFactor, kStragglerAgeMin);
}
absl::Duration StragglerAgeAtVolunteer(absl::Duration typical) {
  if (typical == absl::ZeroDuration()) return kFirstStragglerAge;
  return std::min(StragglerAgeAtNode(typical), kVolunteerStragglerAgeMax);
}

enum class OwnRun : uint8_t { kNone, kMayRepeat, kVoted };
OwnRun OwnRunOf(const WorkerId& id, const TaskRecord& record, const BagOptions& options) {
  const auto own = std::ranges::find(record.runs, id, &PastRun::worker);
  if (own == record.runs.end()) return OwnRun::kNone;
  const bool voted = options.votes > 1 && own->kind != RunOutcome::Kind::kUnable;
  return voted ? OwnRun::kVoted : OwnRun::kMayRepeat;
}

bool GivesTasksBack(const WorkerReport& report) {
  return std::ranges::any_of(report.finished, [](const WorkerReport::Finished& finished) {
    return finished.outcome.kind >= RunOutcome::Kind::kReturned;
  });
}

}  // namespace

std::string WhyWrong(const BagOptions& options) {
  if (auto why = WhyOutOfRange("votes", options.votes, 7); !why.empty()) return why;
  if (auto why = WhyOutOfRange("tries", options.tries, 100); !why.empty()) return why;
  if (options.common.size() > kTaskBytesMax) {
    return absl::StrCat("BagOptions::common may have ", kTaskBytesMax, " bytes, got ",
                        options.common.size(), ": put large data into a blob");
  }
  if (options.function.size() > 1024) return "BagOptions::function may have 1024 bytes";
  if (options.workers > BagOptions::Workers::kAll) return "BagOptions::workers is unknown";
  if (options.time_limit <= absl::ZeroDuration()) return "BagOptions::time_limit must be positive";
  if (options.volunteer_silence < absl::Seconds(1) || options.volunteer_silence > absl::Hours(1)) {
    return absl::StrCat("BagOptions::volunteer_silence must be 1s to 1h, got ",
                        absl::FormatDuration(options.volunteer_silence));
  }
  return "";
}

std::string WhyWrongInput(uint64_t number, std::string_view input) {
  if (number >= kTaskNumberMax) {
    return absl::StrCat("the number of a task must be below 2^63, got ", number);
  }
  if (input.size() <= kTaskBytesMax) return "";
  return absl::StrCat("the input of task ", number, " may have ", kTaskBytesMax, " bytes, got ",
                      input.size(), ": put large data into a blob");
}

std::string BagBook::WhyOtherInput(uint64_t first, std::span<const std::string_view> inputs,
                                   SameInput same) const {
  if (same == SameInput::kAny) return "";
  for (auto task = tables_.tasks.From(first); task && task->first - first < inputs.size();
       task = tables_.tasks.From(task->first + 1)) {
    const uint64_t known = task->second.SumOfInput();
    if (known == 0 || known == SumOfTaskInput(inputs[task->first - first], same)) continue;
    return absl::StrCat("task ", task->first,
                        " exists with another input: give new inputs new numbers, as in "
                        "Map(inputs, first), or erase the bag");
  }
  return "";
}

std::string BagBook::Add(uint64_t first, std::span<const std::string_view> inputs, SameInput same) {
  for (size_t i = 0; i < inputs.size(); ++i) {
    if (std::string why = WhyWrongInput(first + i, inputs[i]); !why.empty()) return why;
  }
  if (std::string why = WhyOtherInput(first, inputs, same); !why.empty()) return why;
  const uint64_t end = first + inputs.size();
  for (uint64_t from = first; from < end;) {  // Adds the tasks up to the next one that exists.
    const auto existing = tables_.tasks.From(from);
    const uint64_t until = existing ? std::min(existing->first, end) : end;
    for (uint64_t number = from; number < until; ++number) {
      TaskRecord record{std::string(inputs[number - first])};
      if (same == SameInput::kBlob) record.input_sum = SumOfTaskInput(record.input, same);
      tables_.tasks.Put(number, record);
    }
    if (until > from) {
      tables_.fresh.Put(until - 1, from);
      head_.tasks += until - from;
      new_work_ = true;
    }
    from = until + 1;
  }
  EndTurn();
  return "";
}

uint64_t BagBook::Cancel(uint64_t first, uint64_t count) {
  uint64_t passed = 0;
  for (size_t bytes = 0; passed < count && bytes < kDismissBytesPerTurn;) {
    const auto task = tables_.tasks.From(first + passed);
    if (!task || task->first - first >= count) {
      passed = count;
      break;
    }
    const auto& [number, record] = *task;
    passed = number - first + 1;
    bytes += record.input.size() + kBytesPerChangedTask;
    if (record.end) continue;
    TakeFromFresh(number);
    EndTask(number, record, {.failed = true, .result = "", .error = "cancelled", .workers = {}});
  }
  EndTurn();
  return passed;
}

void BagBook::TakeFromFresh(uint64_t number) {
  const auto range = tables_.fresh.From(number);
  if (!range || range->second > number) return;
  const auto [last, first] = *range;
  tables_.fresh.Erase(last);
  if (first < number) tables_.fresh.Put(number - 1, first);
  if (number < last) tables_.fresh.Put(last, number + 1);
}

WorkerOrders BagBook::OnReport(absl::Time now, WorkerReport report) {
  WorkerOrders orders;
  orders.refusal = WhyRefused(report);
  if (!orders.refusal.empty()) return orders;
  orders.bag = head_.id;
  if (report.bag != head_.id) {
    orders.function = options_.function;
    orders.common = options_.common;
    orders.time_limit = options_.time_limit;
    return orders;
  }
  Worker& worker = Admit(now, report);
  for (auto& finished : report.finished) {
    if (!IsSetAside(worker.id)) TakeOutcome(now, worker, std::move(finished));
  }
  if (IsSetAside(worker.id)) orders.refusal = "this volunteer has lost votes, and is set aside";
  if (report.leaving || !orders.refusal.empty()) {
    Dismiss(worker);
  } else {
    GiveOrders(now, worker, report, orders);
  }
  EndTurn();
  return orders;
}

std::string BagBook::WhyRefused(const WorkerReport& report) {
  using Workers = BagOptions::Workers;
  const Worker* known = leases_.Find(report.worker, report.session);
  if (report.worker.volunteer) {
    if (options_.workers == Workers::kNodes) return "this bag allows no volunteers";
    if (known == nullptr && leases_.worker_count() - leases_.node_count() >= kBagVolunteersMax) {
      return absl::StrCat("this bag has ", kBagVolunteersMax, " volunteers already");
    }
    if (known == nullptr && leases_.SessionsOf(report.worker) >= kVolunteerSessionsMax) {
      return absl::StrCat("this bag has ", kVolunteerSessionsMax,
                          " volunteers with this name already: choose another name");
    }
    return WhyNoVolunteerName(report.worker.name);
  }
  if (options_.workers == Workers::kVolunteers) return "this bag is only for volunteers";
  if (report.worker.name.empty() || report.worker.name.size() > 256) {
    return "the name of a node must have 1 to 256 bytes";
  }
  if (known == nullptr && leases_.node_count() >= kBagNodesMax) {
    return absl::StrCat("this bag has ", kBagNodesMax, " nodes already");
  }
  if (known != nullptr && known->session > report.session) return "the node has started again";
  return "";
}

BagBook::Worker& BagBook::Admit(absl::Time now, const WorkerReport& report) {
  if (!report.worker.volunteer && std::exchange(nodes_, report.nodes) != report.nodes) ++scan_;
  if (Worker* known = leases_.Find(report.worker, report.session)) {
    known->heard = now;
    if (known->session == report.session) return *known;
    Dismiss(*known);  // The node is back before the notice of its death.
  }
  if (!report.worker.volunteer) {
    effects_.watch_nodes.push_back(report.worker.name);
    ++scan_;  // The node may have tried tasks in an earlier boot.
  }
  return leases_.AddWorker(now, report.worker, report.session);
}

void BagBook::OnNodeGone(const std::string& node) {
  if (Worker* worker = leases_.Find({node}, 0)) Dismiss(*worker);
  EndTurn();
}

bool BagBook::DismissSilent(absl::Time now) {
  size_t bytes = 0;
  auto& workers = leases_.workers();
  for (auto next = workers.begin(); next != workers.end() && bytes < kDismissBytesPerTurn;) {
    Worker& worker = next++->second;
    if (!worker.id.volunteer || now - worker.heard < options_.volunteer_silence) continue;
    bytes += PageBytesOfDismissal(worker.input_bytes, worker.leases.size());
    Dismiss(worker);
  }
  EndTurn();
  return bytes < kDismissBytesPerTurn;
}

void BagBook::Dismiss(Worker& worker) {
  while (!worker.leases.empty()) {
    const uint64_t number = leases_.GiveUp(worker.leases.begin()->first).number;
    TaskRecord record = OpenTask(number);
    Store(number, record);
  }
  if (ScansAgain(worker.id)) ++scan_;  // Tasks may have waited for this worker.
  leases_.RemoveWorker(worker);
}

void BagBook::TakeOutcome(absl::Time now, Worker& worker, WorkerReport::Finished finished) {
  using Kind = RunOutcome::Kind;
  if (!worker.leases.contains(finished.ticket)) return;
  RunOutcome& outcome = finished.outcome;
  const bool has_run = outcome.kind < Kind::kReturned;
  const LeaseList::Held held =
      has_run ? leases_.Revoke(finished.ticket) : leases_.GiveUp(finished.ticket);
  if (has_run) leases_.ForgetGiveUps(held.number);
  TaskRecord record = OpenTask(held.number);
  // If a worker was unable to start the task, note this in the task's record only if the worker is
  // a node. Volunteers (clients that run tasks) come and go.
  const bool unable_node = outcome.kind == Kind::kUnable && !worker.id.volunteer;
  if (!has_run && !unable_node) return Store(held.number, record);
  if (outcome.bytes.size() > kTaskBytesMax) outcome = {Kind::kThrew, "the result is too large"};
  if (outcome.kind == Kind::kResult) {
    const absl::Duration took = std::max(now - held.since, absl::Nanoseconds(1));
    head_.typical += head_.typical == absl::ZeroDuration() ? took : (took - head_.typical) / 8;
  }
  auto end = AddRun(record, worker.id, std::move(outcome), options_);
  if (!end) end = EndIfHopeless(record, options_, WhoHasTried(record));
  if (!end) return Store(held.number, record);
  EndTask(held.number, record, *std::move(end));
}

void BagBook::EndTask(uint64_t number, const TaskRecord& record, TaskEnd end) {
  end.number = number;
  for (const uint64_t ticket : leases_.TicketsOf(number)) {
    if (!leases_.Revoke(ticket).worker->id.volunteer) effects_.call_nodes = true;
  }
  leases_.ForgetGiveUps(number);
  if (record.queued != 0) tables_.again.Erase(record.queued);
  ++head_.ended;
  ended_now_.push_back(number);
  if (end.failed) {
    tables_.failed.Put(number, 0);
    effects_.failed.push_back(end);
  } else if (options_.votes > 1) {
    StrikeLosers(record);
  }
  tables_.tasks.Put(number, {.end = std::move(end), .input_sum = record.SumOfInput()});
}

// Gives strikes to the volunteers whose outcome differs from the accepted result, which is in the
// last run of `record`. A volunteer with too many strikes gets no more tasks. Nodes get no strikes,
// because volunteers that agree on a wrong result could otherwise get all nodes banned.
void BagBook::StrikeLosers(const TaskRecord& record) {
  for (const PastRun& run : record.runs) {
    if (!run.worker.volunteer || run.digest == record.runs.back().digest) continue;
    const uint64_t strikes = tables_.strikes.Get(run.worker.name).value_or(0) +
                             (run.kind == RunOutcome::Kind::kResult ? kStrikesMax : 1);
    tables_.strikes.Put(run.worker.name, strikes);
    if (strikes >= kStrikesMax) effects_.set_aside.push_back(run.worker.name);
  }
}

// Returns whether all present workers have tried the task, and if so, whether all were unable to
// start it. A node in the cluster map counts as a worker even if it has not reported to the bag
// yet.
TriedBy BagBook::WhoHasTried(const TaskRecord& record) const {
  std::set<std::pair<bool, std::string_view>> tried;
  size_t unable = 0;
  for (const PastRun& run : record.runs) {
    if (leases_.SessionsOf(run.worker) == 0) continue;
    tried.emplace(run.worker.volunteer, run.worker.name);
    unable += run.kind == RunOutcome::Kind::kUnable;
  }
  const size_t workers = std::max(nodes_, leases_.node_count()) + leases_.volunteer_names();
  if (tried.size() < workers) return TriedBy::kNotAll;
  return unable < workers ? TriedBy::kAll : TriedBy::kAllUnable;
}

bool BagBook::IsSetAside(const WorkerId& id) const {
  return id.volunteer && tables_.strikes.Get(id.name).value_or(0) >= kStrikesMax;
}

// Returns the record of the task `number`, which must not have ended. Leaves out the runs of
// volunteers that were banned for wrong results.
TaskRecord BagBook::OpenTask(uint64_t number) const {
  TaskRecord record = tables_.tasks.Get(number).value();
  std::erase_if(record.runs, [this](const PastRun& run) { return IsSetAside(run.worker); });
  return record;
}

// Saves the task's record, and appends the task to the queue `again` if it needs more runs. Each
// worker reads this queue from its own position, so only at the end is the task sure to be seen by
// every worker.
void BagBook::Store(uint64_t number, TaskRecord& record) {
  if (record.queued != 0) tables_.again.Erase(std::exchange(record.queued, 0));
  if (RunsNeeded(record, options_) > leases_.TicketsOf(number).size()) {
    record.queued = ++head_.counter;
    tables_.again.Put(record.queued, number);
    new_work_ = true;
  }
  tables_.tasks.Put(number, record);
}

void BagBook::EndTurn() {
  leases_.Save();
  if (!ended_now_.empty()) tables_.ends.Put(head_.ended - 1, std::exchange(ended_now_, {}));
  if (std::exchange(new_work_, false) && std::exchange(idle_nodes_, false)) {
    effects_.call_nodes = true;
  }
}

BagStatus BagBook::Status() const {
  const uint64_t failed = tables_.failed.size();
  BagStatus status{head_.tasks,          head_.ended - failed,   failed,
                   leases_.tasks_held(), leases_.worker_count(), {}};
  auto entry = tables_.strikes.From("");
  for (size_t i = 0; entry && i < kSetAsideListedMax; ++i) {
    if (entry->second >= kStrikesMax) status.set_aside.push_back(entry->first);
    entry = tables_.strikes.From(entry->first + '\0');
  }
  return status;
}

// ---- The part of BagBook that hands tasks out.

struct BagBook::Handout {
  bool wants() const {
    return worker.leases.size() < limit && worker.input_bytes < kLeasedBytesMax;
  }
  void AskAgainIn(absl::Duration time) {
    orders.ask_again = std::min(orders.ask_again, std::max(time, kReportAgainMin));
  }
  // Counts a task that the worker cannot get. Returns false if so many tasks or bytes were skipped
  // that the search should stop for now.
  bool Skip(const TaskRecord& record) {
    skipped_bytes += record.input.size();
    return ++skipped < kSkippedTasksMax && skipped_bytes < kSkippedBytesMax;
  }
  bool End(const TaskRecord& record) { return Skip(record) && ++ended < kEndedTasksMax; }

  const absl::Time now;
  Worker& worker;
  WorkerOrders& orders;
  const size_t limit;  // How many leases the worker may have afterwards.
  size_t skipped = 0;
  size_t skipped_bytes = 0;
  size_t ended = 0;
};

void BagBook::GiveOrders(absl::Time now, Worker& worker, const WorkerReport& report,
                         WorkerOrders& orders) {
  std::set<uint64_t> held;
  for (const uint64_t ticket : report.held) {
    if (worker.leases.contains(ticket)) {
      held.insert(held.end(), ticket);
    } else {
      orders.dropped.push_back(ticket);
    }
  }
  for (const auto& [ticket, lease] : worker.leases) {
    if (held.contains(ticket)) continue;
    orders.tasks.push_back({ticket, lease.number, OpenTask(lease.number).input});
  }
  orders.ask_again = worker.id.volunteer
                         ? std::min(kVolunteerReportsEvery, options_.volunteer_silence / 4)
                         : kNodeReportsEvery;
  const size_t most = worker.id.volunteer ? kVolunteerLeasesMax : kNodeLeasesMax;
  Handout out{now, worker, orders, std::min(held.size() + std::min(report.more, most), most)};
  if (GivesTasksBack(report)) return out.AskAgainIn(kPauseAfterReturn);
  NoteOverdueTasks(now);
  GiveAgain(out);
  GiveFresh(out);
  if (options_.second_copies) GiveCopies(out);
  if (out.wants() && !worker.id.volunteer) idle_nodes_ = true;
}

absl::Duration BagBook::OtherWorkersAwaited() const {
  return std::max(head_.typical * kStragglerFactor, kOtherWorkersAwaited);
}

void BagBook::NoteOverdueTasks(absl::Time now) {
  if (now - marked_at_ < OtherWorkersAwaited()) return;
  overdue_ = std::exchange(marked_, head_.counter);
  marked_at_ = now;
  ++scan_;
}

void BagBook::GiveAgain(Handout& out) {
  if (ScansAgain(out.worker.id) && std::exchange(out.worker.scan, scan_) != scan_) {
    out.worker.cursor = 0;
  }
  for (uint64_t from = out.worker.cursor; out.wants();) {
    const auto entry = tables_.again.From(from);
    if (!entry) return;
    const auto [key, number] = *entry;
    from = key + 1;
    TaskRecord record = OpenTask(number);
    // Check again whether the task can still succeed: the only worker that had not tried it may
    // have left. If all workers were merely unable to start the task, that alone does not fail it
    // here, because they may be able to start it by now.
    const TriedBy tried = WhoHasTried(record);
    if (auto end =
            EndIfHopeless(record, options_, tried == TriedBy::kAllUnable ? TriedBy::kAll : tried)) {
      EndTask(number, record, *std::move(end));
      if (!out.End(record)) return out.AskAgainIn(absl::ZeroDuration());
    } else if (MayRun(out, number, record)) {
      Give(out, number, record);
      // Store() updates the task's entry in the retry queue. Skip that while the task needs more
      // runs than are under way, so that it keeps its place in the queue.
      if (RunsNeeded(record, options_) <= leases_.TicketsOf(number).size()) Store(number, record);
    } else if (!out.Skip(record)) {
      leases_.MoveCursor(out.worker, from);
      return out.AskAgainIn(absl::ZeroDuration());
    }
    leases_.MoveCursor(out.worker, from);
  }
}

void BagBook::GiveFresh(Handout& out) {
  while (out.wants()) {
    const auto range = tables_.fresh.From(0);
    if (!range) return;
    auto [last, number] = *range;
    tables_.fresh.Erase(last);
    for (; number <= last && out.wants(); ++number) {
      TaskRecord record = OpenTask(number);
      Give(out, number, record);
      if (options_.votes > 1) Store(number, record);
    }
    if (number <= last) tables_.fresh.Put(last, number);
  }
}

// Gives the worker duplicate runs of tasks that take long at other workers.
void BagBook::GiveCopies(Handout& out) {
  const absl::Duration age_min =
      has_volunteers() ? StragglerAgeAtVolunteer(head_.typical) : StragglerAgeAtNode(head_.typical);
  const auto& by_age = leases_.by_age();
  for (auto next = by_age.begin(); next != by_age.end() && out.wants();) {
    const auto [since, number] = *next++;  // Give() may move this entry to the end.
    if (leases_.Holds(out.worker.id, number)) continue;
    const absl::Duration age = out.now - since;
    if (age < age_min) return out.AskAgainIn(age_min - age);
    const TaskRecord record = OpenTask(number);
    if (const absl::Duration due = CopyAge(out.worker.id, number, record); age >= due) {
      Give(out, number, record);
    } else {
      out.AskAgainIn(due - age);
      if (!out.Skip(record)) return;
    }
  }
}

absl::Duration BagBook::CopyAge(const WorkerId& id, uint64_t number,
                                const TaskRecord& record) const {
  const size_t leases = leases_.TicketsOf(number).size();
  const size_t volunteers = leases_.VolunteersHolding(number);
  absl::Duration age =
      volunteers > 0 ? StragglerAgeAtVolunteer(head_.typical) : StragglerAgeAtNode(head_.typical);
  for (size_t copy = RunsNeeded(record, options_); copy < leases; ++copy) age *= 2;
  const OwnRun own = OwnRunOf(id, record, options_);
  if (own == OwnRun::kNone) return age;
  // This worker has run the task before. If it delivered a result (a vote), it gets no duplicate
  // run. Otherwise its run failed, and another failure could use up the task's tries. So it gets no
  // duplicate while a node runs the task. If only untrusted volunteers do, it gets one late.
  if (own == OwnRun::kVoted || volunteers < leases) return absl::InfiniteDuration();
  return std::max(age, OtherWorkersAwaited());
}

void BagBook::Give(Handout& out, uint64_t number, const TaskRecord& record) {
  const uint64_t ticket =
      leases_.Grant(out.now, out.worker, {number, static_cast<uint32_t>(record.input.size())});
  out.orders.tasks.push_back({ticket, number, record.input});
}

// Returns true if the worker may run this task from the queue BagTables::again.
bool BagBook::MayRun(const Handout& out, uint64_t number, const TaskRecord& record) const {
  if (leases_.Holds(out.worker.id, number)) return false;
  const OwnRun own = OwnRunOf(out.worker.id, record, options_);
  if (own != OwnRun::kMayRepeat) return own == OwnRun::kNone;
  // This worker has failed at the task before. It may retry once the task has waited very long, or
  // once all workers have tried it. The queue key (`queued`) may understate the wait, because it is
  // renewed whenever a volunteer gives the task up. So check the task's age too.
  return record.queued <= overdue_ || leases_.AgeOf(out.now, number) >= OtherWorkersAwaited() ||
         WhoHasTried(record) != TriedBy::kNotAll;
}

}  // namespace troupe
