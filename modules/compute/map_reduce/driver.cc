// The driver of a MapReduce job: adds the tasks to the job's bag, round by round (messages.h).
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/map_reduce.h"
#include "troupe/compute/map_reduce/job_bag.h"
#include "troupe/compute/map_reduce/patience.h"
#include "troupe/compute/map_reduce/splits.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/rpc/status.h"

namespace troupe::map_reduce {
namespace {

constexpr int kJobTaskTries = 3;  // An error may be that of one node, such as a missing mount.
constexpr uint32_t kJobRoundsMax = 200;  // A death takes one or two rounds.
constexpr uint32_t kRecordBytesMax = 16 << 20;
constexpr size_t kJobArgumentBytesMax = 60 << 10;
constexpr uint64_t kTaskBytesMaxLimit = uint64_t{2} << 30;  // Offsets in tables have 32 bits.

// Returns what is wrong with the options, or an empty text.
std::string ProblemOf(const MapReduceOptions& options) {
  const auto above = [](const char* name, uint64_t value, uint64_t limit) {
    return value > limit ? absl::StrCat(name, " must be at most ", limit, ", got ", value) : "";
  };
  if (options.files.empty() && options.blobs.empty()) return "it has no input. Set files or blobs";
  if (std::ranges::count(options.files, "")) return "an element of files is empty";
  if (std::ranges::count(options.blobs, Id128{}, &Blob::id))
    return "an element of blobs names no blob";
  if (options.keep_unread < absl::Minutes(1)) return "keep_unread must be at least one minute";
  if (options.task_bytes_max < 64 << 10) return "task_bytes_max must be at least 64 KiB";
  for (const std::string& problem :
       {above("parts", options.parts, kPartsMax),
        above("record_bytes", options.record_bytes, kRecordBytesMax),
        above("task_bytes_max", options.task_bytes_max, kTaskBytesMaxLimit),
        above("the size of argument", options.argument.size(), kJobArgumentBytesMax)}) {
    if (!problem.empty()) return problem;
  }
  return "";
}

std::vector<Piece> InputsOf(const MapReduceOptions& options) {
  std::vector<Piece> inputs;
  for (const std::string& path : options.files) inputs.push_back({path});
  for (size_t i = 0; const Blob& blob : options.blobs) {
    inputs.push_back({absl::StrCat("blob ", i++), blob, blob.size});
  }
  return inputs;
}

Settings SettingsOf(internal::JobShape shape, const MapReduceOptions& options) {
  return {shape,
          options.record_bytes,
          options.sorted,
          options.parts,
          options.split_bytes,
          {options.task_bytes_max},
          absl::ToInt64Milliseconds(options.keep_unread),
          internal::KeyDigest(EncodePieces(InputsOf(options))).Hash()};
}

class JobDriver {
 public:
  JobDriver(Client& client, JobBag& bag, Settings settings, const MapReduceOptions& options)
      : client_(client), bag_(bag), settings_(settings), options_(options) {}

  Task<MapReduceResult> Run() {
    auto planning = Plan();
    co_await planning;
    for (; !Missing(result_.parts).empty(); ++round_) {
      if (round_ == kJobRoundsMax) {
        failure_ = absl::StrCat("outputs of map tasks were lost in ", round_, " rounds");
        co_await Fail(failure_);
      }
      auto round = RunRound();
      co_await round;
    }
    for (const Blob& run : ListRuns()) result_.shuffled_bytes += run.size;
    co_return result_;
  }
  // Not empty if the job can never finish.
  const std::string& failure() const { return failure_.empty() ? bag_.failure() : failure_; }

 private:
  Task<void> Plan() {
    std::vector<Piece> inputs = InputsOf(options_);
    for (Piece& input : inputs) {
      if (!input.blob) input.name = std::filesystem::absolute(input.name);
    }
    auto putting = bag_.Put(EncodePieces(inputs), settings_.Replicas(kControlReplicas));
    const Blob list = co_await putting;
    const uint32_t nodes =
        ClientAccess(client_).map() ? ComputeNodes(*ClientAccess(client_).map()).size() : 1;
    auto planning = RunTasks(Step::kPlan, {0}, {.list = list, .nodes = nodes});
    co_await planning;
    const Report plan = ReportOf(Step::kPlan, 0);
    if (plan.maps > kMapsMax || plan.parts > kPartsMax) internal::ThrowBadPairs();
    plan_ = plan.made;
    result_.input_bytes = plan.count;
    result_.maps = plan.maps;
    result_.parts.resize(plan.parts);
    outputs_.resize(plan.maps);
    to_map_ = Missing(outputs_);
  }

  Task<void> RunRound() {
    const uint32_t parts = result_.parts.size();
    auto mapping = RunTasks(Step::kMap, to_map_, {.table = plan_, .parts = parts});
    co_await mapping;
    for (uint32_t map : to_map_) outputs_[map] = BlobsOf(ResultOf(Step::kMap, map));
    if (round_ > 0) result_.maps_rerun += to_map_.size();

    auto putting = bag_.Put(ListRuns(), settings_.Replicas(kControlReplicas));
    const Blob list = co_await putting;
    auto indexing = RunTasks(Step::kIndex, {0}, {.list = list, .parts = parts});
    co_await indexing;
    const Report index = ReportOf(Step::kIndex, 0);
    NoteLostOutputs();
    if (!to_map_.empty()) co_return;

    const std::vector<uint32_t> to_reduce = Missing(result_.parts);
    auto reducing = RunTasks(Step::kReduce, to_reduce, {index.list, index.made, parts});
    co_await reducing;
    for (uint32_t part : to_reduce) NoteReduced(part);
  }

  std::vector<Blob> ListRuns() {
    std::vector<Blob> runs;
    map_of_run_.clear();
    for (uint32_t map = 0; map < outputs_.size(); ++map) {
      runs.insert(runs.end(), outputs_[map].begin(), outputs_[map].end());
      map_of_run_.resize(runs.size(), map);
    }
    return runs;
  }
  void NoteLostOutputs() {
    const std::string_view lost = TailOf(Step::kIndex, 0);
    for (size_t run = 0; run / 8 < lost.size(); ++run) {
      if (lost[run / 8] >> run % 8 & 1) outputs_[map_of_run_.at(run)].clear();
    }
    to_map_ = Missing(outputs_);
  }
  // Records the result of the reduce task for `part`. If the task reports that a map output is
  // lost, marks that output as missing, but does not rerun the map task yet. The next round first
  // looks for all lost outputs (its index task), so that their map tasks can rerun in parallel.
  void NoteReduced(uint32_t part) {
    const Report report = ReportOf(Step::kReduce, part);
    result_.parts[part] = BlobsOf(ResultOf(Step::kReduce, part));
    result_.pairs += report.count;
    if (report.made) return;
    outputs_[map_of_run_.at(FromBytes<uint32_t>(TailOf(Step::kReduce, part)))].clear();
  }

  // Adds the tasks, unless an earlier driver has, and waits for their results. `indexes` is sorted.
  Task<void> RunTasks(Step step, std::vector<uint32_t> indexes, Order order) {
    if (indexes.empty()) co_return;
    for (size_t begin = 0, end; begin < indexes.size(); begin = end) {
      for (end = begin + 1; end < indexes.size() && indexes[end] == indexes[end - 1] + 1;) ++end;
      auto adding = bag_.Add({round_, step, indexes[begin]}, end - begin, order);
      co_await adding;
    }
    size_t made = 0;
    size_t open = indexes.size();
    const auto count = [&](TaskName name) {
      const std::string* result = bag_.ResultOf(name);
      if (result == nullptr || name.round != round_ || name.step != step) return;
      --open;
      made += bool(HeadOf<Report>(*result).made);
    };
    for (uint32_t index : indexes) count({round_, step, index});
    while (true) {
      if (!failure().empty()) {
        auto explaining = bag_.AddInputToFailure(plan_);
        co_await Settled(explaining);
        co_await Fail(failure());
      }
      ShowProgress(step, indexes.size() - made);
      if (open == 0) break;
      auto reading = bag_.ReadMore();
      const std::vector<TaskName> ended = co_await reading;
      for (TaskName name : ended) count(name);
    }
  }

  void ShowProgress(Step step, uint32_t missing) const {
    if (!options_.on_progress || (step != Step::kMap && step != Step::kReduce)) return;
    using Phase = MapReduceProgress::Phase;
    const uint32_t tasks = step == Step::kMap ? outputs_.size() : result_.parts.size();
    options_.on_progress(
        {step == Step::kMap ? Phase::kMap : Phase::kReduce, tasks - missing, tasks});
  }

  Report ReportOf(Step step, uint32_t index) const { return HeadOf<Report>(ResultOf(step, index)); }
  std::string_view TailOf(Step step, uint32_t index) const {
    return ResultOf(step, index).substr(sizeof(Report));
  }
  std::string_view ResultOf(Step step, uint32_t index) const {
    const std::string* result = bag_.ResultOf({round_, step, index});
    if (result == nullptr) Throw(Failed("the job's bag has foreign tasks"));
    return *result;
  }
  static std::vector<uint32_t> Missing(const std::vector<std::vector<Blob>>& blobs) {
    std::vector<uint32_t> missing;
    for (uint32_t i = 0; i < blobs.size(); ++i) {
      if (blobs[i].empty()) missing.push_back(i);
    }
    return missing;
  }

  Client& client_;
  JobBag& bag_;
  const Settings settings_;
  const MapReduceOptions& options_;
  uint32_t round_ = 0;
  Blob plan_;
  std::vector<std::vector<Blob>> outputs_;  // The runs of each map task. None if one is missing.
  std::vector<uint32_t> map_of_run_;        // For the last result of ListRuns().
  std::vector<uint32_t> to_map_;            // The map tasks of the next round.
  MapReduceResult result_;
  std::string failure_;
};

}  // namespace
}  // namespace troupe::map_reduce

namespace troupe::internal {

Task<MapReduceResult> RunMapReduce(Client& client, std::string name, JobShape shape,
                                   MapReduceOptions options) {
  const std::string prefix = absl::StrCat("MapReduce job \"", name, "\": ");
  const std::string problem = map_reduce::ProblemOf(options);
  if (!problem.empty()) co_await Fail(Failed(prefix + problem));
  const map_reduce::Settings settings = map_reduce::SettingsOf(shape, options);
  map_reduce::JobBag bag(client, name);
  auto opening = bag.Open({.function = options.function.empty() ? name : options.function,
                           .common = ToBytes(settings) + options.argument,
                           .tries = map_reduce::kJobTaskTries,
                           .time_limit = options.task_time_limit});
  co_await opening;

  map_reduce::JobDriver driver(client, bag, settings, options);
  auto running = driver.Run();
  auto outcome = co_await Settled(running);
  if (outcome.ok()) {
    auto erasing = bag.EraseScratch();
    co_await erasing;
    co_return std::move(outcome.value());
  }
  if (!driver.failure().empty()) {
    auto erasing = bag.EraseAll();
    co_await Settled(erasing);
  }
  co_await Fail(WithPrefix(prefix, outcome.error()));
  KJ_UNREACHABLE;
}

Task<void> EraseMapReduce(Client& client, std::string name) {
  map_reduce::JobBag bag(client, name);
  auto erasing = bag.EraseAll();
  co_await erasing;
}

Task<void> ReadParts(Client& client, std::vector<std::vector<Blob>> parts,
                     std::function<void(SharedBytes)> use) {
  std::vector<map_reduce::BlobRange> ranges;
  for (const auto& part : parts) {
    for (const Blob& blob : part) ranges.push_back({blob, 0, blob.size});
  }
  kj::Timer& timer = ClientAccess(client).timer();
  map_reduce::ReadAhead reads(Blobs{client}, timer, std::move(ranges), 1);
  while (!reads.done()) {
    auto reading = reads.Next();
    SharedBytes bytes = co_await reading;
    use(std::move(bytes));
  }
}

}  // namespace troupe::internal
