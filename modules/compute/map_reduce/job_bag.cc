#include "troupe/compute/map_reduce/job_bag.h"

#include <array>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/map_reduce/patience.h"
#include "troupe/compute/map_reduce/splits.h"
#include "troupe/runtime/fail.h"

namespace troupe::map_reduce {
namespace {

// Erasing is worth only a short wait, because the nodes erase unread blobs anyway.
constexpr kj::Duration kEraseLimit = 10 * kj::SECONDS;
constexpr size_t kErasesAtOnce = 16;

std::string DescribeFailure(const TaskEnd& end) {
  const TaskName name = TaskName::Of(end.number);
  const std::string task = name.step == Step::kPlan    ? "the plan task"
                           : name.step == Step::kIndex ? "the index task"
                           : name.step == Step::kMap   ? absl::StrCat("map task ", name.index)
                                                       : absl::StrCat("reduce task ", name.index);
  return absl::StrCat(task, " failed on ", absl::StrJoin(end.workers, ", "), ": ", end.error);
}

}  // namespace

JobBag::JobBag(Client& client, const std::string& job_name)
    : timer_(ClientAccess(client).timer()), blobs_(client), bag_(client, BagNameOf(job_name)) {}

Task<void> JobBag::Open(const BagOptions& options) {
  return Patiently(timer_, [this, options] { return bag_.Open(options); });
}

Task<void> JobBag::Add(TaskName first, size_t count, const Order& order) {
  return Patiently(timer_, [this, first, count, order] {
    // A driver that has started again has stored its lists in new blobs.
    return bag_.Add(first.Number(), std::vector(count, order), SameInput::kAny);
  });
}

Task<Blob> JobBag::Put(SharedBytes bytes, PutOptions options) {
  auto putting = Patiently(timer_, [&] { return blobs_.Put(bytes, options); });
  const Blob blob = co_await putting;
  scratch_.insert(blob);
  co_return blob;
}

Task<std::vector<TaskName>> JobBag::ReadMore() {
  auto reading = Patiently(timer_, [this] { return bag_.Next(cursor_); });
  std::vector<TaskEnd> ends = co_await reading;
  if (ends.empty()) co_await Fail("another driver has erased the job");
  cursor_ += ends.size();
  std::vector<TaskName> names;
  for (TaskEnd& end : ends) {
    names.push_back(TaskName::Of(end.number));
    Note(std::move(end));
  }
  co_return names;
}

void JobBag::Note(TaskEnd end) {
  if (end.failed) {
    if (!failure_.empty()) return;
    failure_ = DescribeFailure(end);
    if (const TaskName name = TaskName::Of(end.number); name.step == Step::kMap) {
      failed_map_ = name.index;
    }
    return;
  }
  const auto report = HeadOf<Report>(end.result);
  const bool is_output = TaskName::Of(end.number).step == Step::kReduce;
  for (const Blob& blob : BlobsOf(end.result)) (is_output ? outputs_ : scratch_).insert(blob);
  if (report.list) scratch_.insert(report.list);
  results_[end.number] = std::move(end.result);
}

// Adds the input of the failed map task to the error message. A task that has crashed cannot name
// its input itself, so this function looks it up in the job's plan.
Task<void> JobBag::AddInputToFailure(Blob plan) {
  if (!failed_map_) co_return;
  using Ends = std::array<SectionOffset, 2>;
  auto reading_ends = blobs_.Get(plan, (*failed_map_ + 1) * sizeof(SectionOffset), sizeof(Ends));
  const SharedBytes end_bytes = co_await reading_ends;
  const Ends ends = FromBytes<Ends>(end_bytes.text());
  auto reading_split = blobs_.Get(plan, ends[0], ends[1] - ends[0]);
  const SharedBytes split = co_await reading_split;
  absl::StrAppend(&failure_, " (the task's input: ", DescribeSplit(DecodePieces(split.text())),
                  ")");
}

const std::string* JobBag::ResultOf(TaskName name) const {
  const auto it = results_.find(name.Number());
  return it == results_.end() ? nullptr : &it->second;
}

Task<void> JobBag::EraseScratch() {
  return EraseEach({scratch_.begin(), scratch_.end()})
      .AsPromise()
      .exclusiveJoin(timer_.afterDelay(kEraseLimit));
}

Task<void> JobBag::EraseEach(std::vector<Blob> blobs) {
  for (std::deque<Task<void>> erases; !blobs.empty() || !erases.empty(); erases.pop_front()) {
    for (; !blobs.empty() && erases.size() < kErasesAtOnce; blobs.pop_back()) {
      erases.push_back(blobs_.Erase(blobs.back()));
    }
    co_await Settled(erases.front());
  }
}

// Erases the bag before the blobs, so that no driver finds a finished job whose output is gone.
Task<void> JobBag::EraseAll() {
  auto asking = Patiently(timer_, [this] { return bag_.Status(); });
  auto status = co_await Settled(asking);
  if (!status.ok() && status.error().getType() != kj::Exception::Type::FAILED) {
    co_await Fail(kj::mv(status.error()));
  }
  while (status.ok() && cursor_ < status.value().done + status.value().failed) {
    auto reading = ReadMore();
    if (auto more = co_await Settled(reading); !more.ok()) break;
  }
  auto erasing_bag = Patiently(timer_, [this] { return bag_.Erase(); });
  co_await erasing_bag;
  scratch_.merge(outputs_);
  auto erasing_blobs = EraseScratch();
  co_await erasing_blobs;
}

}  // namespace troupe::map_reduce
