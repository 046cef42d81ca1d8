#include "troupe/compute/bags/bag_link.h"

#include "absl/strings/str_cat.h"
#include "bags/bag.troupe.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/bags/bag_codec.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

constexpr absl::Duration kBagCallLimit = absl::Seconds(30);
constexpr absl::Duration kBagCallAgain = absl::Milliseconds(250);  // After a call that failed.
constexpr absl::Duration kAskAfterRefusal = absl::Seconds(5);
// A task that has waited this long for a thread goes back to the bag, for a worker that is free.
constexpr absl::Duration kTaskJamAfter = absl::Milliseconds(250);

Task<capnp::Response<compute::BagOrders>> SendReportToBag(Client& client, const std::string& name,
                                                          const WorkerReport& report) {
  const auto bag = client.Get<compute::TaskBag>(name, {.deadline = kBagCallLimit});
  auto fill = [&report](compute::BagReport::Builder out) { ToWire(report, out); };
  return report.worker.volunteer ? bag.VolunteerWith(fill) : bag.WorkWith(fill);
}

}  // namespace

BagLink::BagLink(Owner& owner, Client& client, TaskThreads& threads, std::string bag)
    : owner_(owner),
      client_(client),
      threads_(threads),
      bag_(std::move(bag)),
      volunteer_(owner.Introduce().worker.volunteer),
      wakeup_(ClientAccess(client).timer()),
      running_(kj::evalLater([this] { return Run().AsPromise(); })
                   .catch_([this](kj::Exception&& error) {
                     ClientAccess(client_).host().log().Error(
                         "this worker runs no more tasks of a bag",
                         {{"bag", bag_}, {"reason", Words(error)}});
                   })
                   .fork()) {}

BagLink::~BagLink() noexcept { DropAll(); }

void BagLink::Poke() {
  poked_ = true;
  Wake();
}

Task<void> BagLink::Run() {
  while (true) {
    if (Now() >= JamAt()) ReturnWaiting();
    const absl::Time next_overdue = StopOverdue();
    if (const absl::Time due = NextReport(); due > Now()) {
      auto sleep = wakeup_.Sleep(std::min({due, JamAt(), next_overdue}) - Now());
      co_await sleep;
      continue;
    }
    WorkerReport report = MakeReport();
    const bool leaving = report.leaving;
    if (leaving) DropAll();
    auto reporting = Report(std::move(report));
    const bool answered = co_await reporting;
    if (leaving) co_return;
    if (answered) continue;
    poked_ = true;
    auto pause = ClientAccess(client_).timer().afterDelay(ToKj(kBagCallAgain));
    co_await pause;
  }
}

// Returns false if the call has failed.
Task<bool> BagLink::Report(WorkerReport report) {
  if (std::exchange(poked_, false)) bag_has_more_ = true;
  asked_ = report.more;
  auto calling = SendReportToBag(client_, bag_, report);
  auto answer = co_await Settled(calling);
  asked_ = 0;
  if (!answer.ok()) {
    // A failover may lose a large answer. That is no refusal, and the next report makes up for it.
    if (ErrorCodeOf(answer.error()) != ErrorCode::kResultGone) OnRefusal(Words(answer.error()));
  } else if (!report.leaving) {
    Obey(report, FromWire(answer.value()));
  }
  owner_.OnThreadsFreed(*this);
  co_return answer.ok();
}

size_t BagLink::Target() const {
  return size_.For(owner_.ThreadsFor(*this), volunteer_ ? kVolunteerLeasesMax : kNodeLeasesMax);
}

// Returns the time of the worker's next report to the bag. With short tasks, the worker reports and
// asks for more as soon as it holds no more than half of its target number of tasks.
absl::Time BagLink::NextReport() const {
  if (poked_) return absl::InfinitePast();
  const size_t target = Target();
  const bool low = size_.long_tasks() || open_.size() <= target / 2;
  if (low && (!finished_.empty() || (bag_has_more_ && open_.size() < target))) {
    return absl::InfinitePast();
  }
  if (finished_.empty()) return report_at_;
  return std::min(report_at_, first_finished_ + BatchSize::kWorkAhead);
}

WorkerReport BagLink::MakeReport() const {
  WorkerReport report = owner_.Introduce();
  report.bag = bag_id_;
  for (const auto& [ticket, task] : open_) report.held.push_back(ticket);
  size_t bytes = 0;
  for (const auto& [ticket, outcome] : finished_) {
    if (bytes < kBagBatchBytes) {
      report.finished.push_back({ticket, outcome});
      bytes += outcome.bytes.size();
    } else {
      report.held.push_back(ticket);
    }
  }
  const size_t target = bag_id_ == 0 ? 0 : Target();
  report.more = target - std::min(target, open_.size());
  return report;
}

void BagLink::Obey(const WorkerReport& report, WorkerOrders orders) {
  if (orders.refusal.empty() && orders.bag != bag_id_ && !owner_.CanRun(orders.function)) {
    orders.refusal = absl::StrCat("this program has no task function \"", orders.function, "\"");
  }
  if (!orders.refusal.empty()) {
    DropAll();
    bag_has_more_ = false;
    report_at_ = Now() + kAskAfterRefusal;
    // A worker learns of a bag only after it was opened. So kBagNotOpen means that the bag was
    // erased, which is normal and needs no warning.
    if (volunteer_ && orders.refusal != kBagNotOpen) OnRefusal(orders.refusal);
    return;
  }
  if (orders.bag != bag_id_) {
    DropAll();
    bag_id_ = orders.bag;
    shared_.reset(new SharedByTasks{bag_, std::move(orders.function), std::move(orders.common),
                                    orders.time_limit});
    size_ = {};
    poked_ = true;
    return;
  }
  for (const auto& finished : report.finished) finished_.erase(finished.ticket);
  if (orders.tasks.size() < report.more) bag_has_more_ = false;
  if (orders.tasks.size() >= std::max<size_t>(report.more, 1)) bag_has_more_ = true;
  report_at_ = Now() + orders.ask_again;
  Drop(orders.dropped);
  Accept(std::move(orders.tasks));
}

void BagLink::OnRefusal(const std::string& refusal) {
  if (std::exchange(refusal_, refusal) == refusal) return;
  ClientAccess(client_).host().log().Warning("a bag gives no tasks",
                                             {{"bag", bag_}, {"reason", refusal}});
}

void BagLink::Accept(std::vector<WorkerOrders::Given> tasks) {
  HeldTasks accepted;
  const absl::Time now = Now();
  for (WorkerOrders::Given& given : tasks) {
    auto task = std::make_shared<HeldTask>();
    task->shared = shared_;
    task->ticket = given.ticket;
    task->number = given.number;
    task->input = std::move(given.input);
    task->arrived = now;
    if (open_.emplace(given.ticket, task).second) accepted.push_back(std::move(task));
  }
  threads_.Add(accepted);
}

void BagLink::OnDone(const HeldTask& task) {
  if (task.stopped) return;
  if (task.outcome.kind < RunOutcome::Kind::kReturned) size_.OnRun(task.took);
  Finish(task.ticket, task.outcome);
}

void BagLink::Finish(uint64_t ticket, RunOutcome outcome) {
  open_.erase(ticket);
  if (finished_.empty()) first_finished_ = Now();
  finished_.emplace(ticket, std::move(outcome));
}

void BagLink::Drop(const std::vector<uint64_t>& tickets) {
  if (tickets.empty()) return;
  for (const uint64_t ticket : tickets) {
    finished_.erase(ticket);
    if (auto task = open_.extract(ticket)) task.mapped()->stopped = true;
  }
  threads_.TakeBack([](const HeldTask& task) { return task.stopped.load(); });
}

void BagLink::DropAll() {
  std::vector<uint64_t> tickets;
  for (const auto& [ticket, task] : open_) tickets.push_back(ticket);
  Drop(tickets);
  finished_.clear();
}

// Returns the time at which the oldest waiting task will have waited too long for a thread.
absl::Time BagLink::JamAt() const {
  for (const auto& [ticket, task] : open_) {
    if (!task->started) return task->arrived + kTaskJamAfter;
  }
  return absl::InfiniteFuture();
}

// Stops the tasks that have reached their time limit. Returns when the next running task will.
absl::Time BagLink::StopOverdue() {
  absl::Time next = absl::InfiniteFuture();
  if (open_.empty() || shared_->time_limit == absl::InfiniteDuration()) return next;
  for (auto entry = open_.begin(); entry != open_.end();) {
    HeldTask& task = *entry++->second;
    if (!task.started) continue;
    if (const absl::Time end = task.started_at + shared_->time_limit; end > Now()) {
      next = std::min(next, end);
      continue;
    }
    task.stopped = true;
    Finish(task.ticket, {RunOutcome::Kind::kThrew, "it ran longer than its time limit of " +
                                                       absl::FormatDuration(shared_->time_limit)});
  }
  return next;
}

void BagLink::ReturnWaiting() {
  size_.OnJam();
  const auto own = [this](const HeldTask& task) { return task.shared == shared_; };
  for (const auto& task : threads_.TakeBack(own)) {
    Finish(task->ticket, threads_.OutcomeOfWaiting());
  }
}

}  // namespace troupe
