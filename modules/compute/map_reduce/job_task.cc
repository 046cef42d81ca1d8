#include "troupe/compute/map_reduce/job_task.h"

#include "troupe/compute/bag.h"
#include "troupe/compute/blob_files.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/host.h"

namespace troupe::map_reduce {
namespace {

constexpr size_t kReadsAhead = 8;  // Enough to hide the round trips to the other nodes.
constexpr size_t kTaskBlobsMax = (kTaskBytesMax - sizeof(Report)) / sizeof(Blob);

Task<std::optional<SharedBytes>> UnlessLost(Task<SharedBytes> read) {
  auto outcome = co_await Settled(read);
  if (outcome.ok()) co_return std::move(outcome.value());
  if (!IsBlobLost(outcome.error())) co_await Fail(kj::mv(outcome.error()));
  co_return std::nullopt;
}

}  // namespace

SharedBytes JobTask::Get(const BlobRange& range) const {
  return context.Wait(GetPatiently(context.blobs(), context.thread().host().timer(), range));
}

SharedBytes JobTask::GetSection(const Blob& blob, uint32_t section) const {
  using Ends = std::array<SectionOffset, 2>;
  const auto [begin, end] =
      FromBytes<Ends>(Get({blob, section * sizeof(SectionOffset), sizeof(Ends)}).text());
  return Get({blob, begin, end - begin});
}

ReadAhead JobTask::StartReads(std::vector<BlobRange> ranges) const {
  return {context.blobs(), context.thread().host().timer(), std::move(ranges), kReadsAhead};
}

std::optional<SharedBytes> JobTask::NextUnlessLost(ReadAhead& reads) const {
  return context.Wait(UnlessLost(reads.Next()));
}

void JobTask::Put(SharedBytes bytes, int replicas) const {
  if (context.stopped()) Throw(Failed("the task was stopped"));
  settings.memory.Check("all pairs of one task", (made.size() + 1) * settings.memory.Eighths(1),
                        kTaskBlobsMax);
  const auto put = [&] { return context.blobs().Put(bytes, settings.Replicas(replicas)); };
  made.push_back(context.Wait(Patiently(context.thread().host().timer(), put)));
}

std::string JobTask::ResultWith(Report report) const {
  report.made = made.at(0);
  return ToBytes(report) + ToBytes(made).substr(sizeof(Blob));
}

SharedBytes JoinSections(std::vector<std::string> sections, Sections how) {
  uint64_t end = (sections.size() + 1) * sizeof(SectionOffset);
  std::vector<SectionOffset> offsets = {SectionOffset(end)};
  for (const std::string& section : sections) offsets.push_back(end += section.size());
  if (end > std::numeric_limits<SectionOffset>::max()) throw std::bad_alloc();
  const std::shared_ptr<std::byte> buffer = NewByteBuffer(end);
  if (buffer == nullptr) throw std::bad_alloc();
  std::memcpy(buffer.get(), offsets.data(), offsets[0]);
  for (size_t i = 0; i < sections.size(); ++i) {
    if (how == Sections::kSorted) {
      internal::SortedPairs(std::move(sections[i])).CopyTo(buffer.get() + offsets[i]);
    } else {
      std::memcpy(buffer.get() + offsets[i], sections[i].data(), sections[i].size());
    }
  }
  return {{buffer.get(), end}, buffer};
}

static std::string RunStep(const JobTask& task, Step step) {
  std::exception_ptr error;
  LostRun lost{};
  try {
    if (step == Step::kPlan) return RunPlanTask(task);
    if (step == Step::kMap) return RunMapTask(task);
    return step == Step::kIndex ? RunIndexTask(task) : RunReduceTask(task);
  } catch (const LostRun& run) {
    lost = run;
  } catch (const ThreadStopped&) {
    throw;
  } catch (...) {
    error = std::current_exception();
  }
  // If this fails, the nodes erase the blobs later, because nobody reads them.
  kj::runCatchingExceptions([&] {
    for (const Blob& blob : task.made) task.context.Wait(task.context.blobs().Erase(blob));
  });
  if (error) std::rethrow_exception(error);
  return ToBytes(Report{}) + ToBytes(lost.number);
}

static std::string RunJobTask(internal::JobShape shape, internal::MakeJob make,
                              TaskContext& context, std::string_view input) {
  const auto settings = HeadOf<Settings>(context.common());
  if (settings.shape != shape) {
    Throw(
        Failed("the class that the node has registered under this function name has other types "
               "than the class in MapReduce<>"));
  }
  const TaskName name = TaskName::Of(context.number());
  const JobTask task{context, settings, FromBytes<Order>(input), name.index,
                     make(std::string_view(context.common()).substr(sizeof(Settings)))};
  return RunStep(task, name.step);
}

}  // namespace troupe::map_reduce

troupe::TaskFunction troupe::internal::MapReduceTasks(JobShape shape, MakeJob make) {
  return std::bind_front(map_reduce::RunJobTask, shape, make);
}
