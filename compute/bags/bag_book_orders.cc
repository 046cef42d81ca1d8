// The part of BagBook that hands tasks out.
#include <algorithm>

#include "troupe/compute/bags/bag_book.h"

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
// Before the first result, the typical time is unknown. A volunteer's task then gets a copy at this
// age, or one volunteer could keep all tasks for ever.
constexpr absl::Duration kFirstStragglerAge = absl::Minutes(1);
// A task that has failed waits once to twice this long for a worker that has not tried it, or
// longer if the tasks of the bag are slow. All threads of that worker may hang.
constexpr absl::Duration kOtherWorkersAwaited = absl::Minutes(10);
// A worker that gives tasks back gets none for this long, so that other workers can take them.
constexpr absl::Duration kPauseAfterReturn = absl::Milliseconds(250);
// A worker gets no further task while the inputs of its tasks have this size. So they fit into one
// answer, and one turn can take them all back.
constexpr size_t kLeasedBytesMax = 4 << 20;
// One turn looks at this many tasks that it cannot give to the worker, and at this many bytes.
constexpr size_t kSkippedTasksMax = 2048;
constexpr size_t kSkippedBytesMax = 8 << 20;
constexpr size_t kEndedTasksMax = 64;  // Of these, it ends this many. Each changes several pages.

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
  // Returns false if the turn has done enough work.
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

void BagBook::NoteOverdueTasks(absl::Time now) {
  if (now - marked_at_ < std::max(head_.typical * kStragglerFactor, kOtherWorkersAwaited)) return;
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
    // The last worker that has not tried the task may be gone by now.
    if (auto end = EndIfHopeless(record, options_, WhoHasTried(record))) {
      EndTask(number, record, *std::move(end));
      if (!out.End(record)) return out.AskAgainIn(absl::ZeroDuration());
    } else if (MayRun(out.worker, number, record)) {
      Give(out, number, record, record.suspect);
      // A task that needs further workers keeps its place in the queue.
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
    auto [number, last] = *range;
    tables_.fresh.Erase(number);
    for (; number <= last && out.wants(); ++number) {
      TaskRecord record = OpenTask(number);
      Give(out, number, record, false);
      if (options_.votes > 1) Store(number, record);
    }
    if (number <= last) tables_.fresh.Put(number, last);
  }
}

// A copy always runs in a child process, because the first run may be about to crash its node.
void BagBook::GiveCopies(Handout& out) {
  const bool first = head_.typical == absl::ZeroDuration();
  if (first && !has_volunteers()) return;
  const absl::Duration slow =
      first ? kFirstStragglerAge : std::max(head_.typical * kStragglerFactor, kStragglerAgeMin);
  for (const auto& [ticket, held] : leases_.by_ticket()) {
    if (!out.wants()) return;
    if (held.worker == &out.worker || (first && !held.worker->id.volunteer)) continue;
    if (out.now - held.since < slow) return out.AskAgainIn(held.since + slow - out.now);
    const TaskRecord record = OpenTask(held.number);
    if (leases_.TicketsOf(held.number).size() <= RunsNeeded(record, options_) &&
        !leases_.Holds(out.worker.id, held.number) &&
        !std::ranges::count(record.runs, out.worker.id, &PastRun::worker)) {
      Give(out, held.number, record, record.suspect || !out.worker.id.volunteer);
    } else if (!out.Skip(record)) {
      return;
    }
  }
}

void BagBook::Give(Handout& out, uint64_t number, const TaskRecord& record, bool isolate) {
  const uint64_t ticket = leases_.Grant(
      out.now, out.worker, {number, static_cast<uint32_t>(record.input.size()), isolate});
  out.orders.tasks.push_back({ticket, number, record.input, isolate});
}

// For a task in the queue BagTables::again.
bool BagBook::MayRun(const Worker& worker, uint64_t number, const TaskRecord& record) const {
  if (leases_.Holds(worker.id, number)) return false;
  const auto own = std::ranges::find(record.runs, worker.id, &PastRun::worker);
  if (own == record.runs.end()) return true;
  if (options_.votes > 1 && own->kind != RunOutcome::Kind::kUnable) return false;
  return record.queued <= overdue_ || WhoHasTried(record) != TriedBy::kNotAll;
}

// With votes, several nodes run a task at the same time. While there are suspects, the bag may have
// further tasks that crash. The cluster can lose any number of volunteers, so they take the risk.
bool BagBook::IsolatesAll(const WorkerId& id) const {
  if (options_.isolate || head_.crashed) return true;
  return !id.volunteer && (options_.votes > 1 || head_.suspects > 0);
}

}  // namespace troupe
