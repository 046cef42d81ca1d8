// The part of BagBook that hands tasks out.
#include <algorithm>

#include "troupe/compute/bags/bag_book.h"
#include "troupe/compute/bags/bag_limits.h"

namespace troupe {
namespace {

// A worker reports this often if nothing happens. Nodes also get a call when there is news. Nobody
// can call a volunteer, so it reports more often.
constexpr absl::Duration kNodeReportsEvery = absl::Seconds(2);
constexpr absl::Duration kVolunteerReportsEvery = absl::Seconds(1);
constexpr absl::Duration kReportAgainMin = absl::Milliseconds(50);
// A task gets a second copy once it has taken this many times as long as the typical task, and at
// least kStragglerAgeMin. Shorter delays are normal on a busy computer.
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
    orders.tasks.push_back({ticket, lease.number, OpenTask(lease.number).input, lease.isolate});
  }
  orders.isolate_all = IsolatesAll(worker.id);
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
      Give(out, number, record, record.suspect);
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
      Give(out, number, record, false);
      if (options_.votes > 1) Store(number, record);
    }
    if (number <= last) tables_.fresh.Put(last, number);
  }
}

// Gives the worker duplicate runs of tasks that take long at other workers. A node runs such a
// duplicate in a child process, so that a task that crashes cannot kill a second node.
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
      Give(out, number, record, record.suspect || !out.worker.id.volunteer);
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

void BagBook::Give(Handout& out, uint64_t number, const TaskRecord& record, bool isolate) {
  const uint64_t ticket = leases_.Grant(
      out.now, out.worker, {number, static_cast<uint32_t>(record.input.size()), isolate});
  out.orders.tasks.push_back({ticket, number, record.input, isolate});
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

// Returns true if the worker must run all tasks in child processes. A node must do so if results
// are voted on, because several nodes then run the same task at once. It must also do so while any
// task is suspected of having killed a worker. These two rules do not apply to volunteers, because
// their deaths do not harm the cluster.
bool BagBook::IsolatesAll(const WorkerId& id) const {
  if (options_.isolate || head_.crashed) return true;
  if (options_.time_limit != absl::InfiniteDuration()) return true;  // A thread cannot be killed.
  return !id.volunteer && (options_.votes > 1 || head_.suspects > 0);
}

}  // namespace troupe
