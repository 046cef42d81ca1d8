#include "troupe/compute/map_reduce/job_task.h"

#include "absl/strings/str_cat.h"
#include "troupe/compute/map_file.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/host.h"

namespace troupe::map_reduce {
namespace {

constexpr size_t kReadsAhead = 8;  // Enough to hide the round trips to the other nodes.

class InputPieces final : public internal::PieceSource {
 public:
  InputPieces(const JobTask& task, const std::vector<Piece>& pieces)
      : task_(task), pieces_(pieces) {}

  std::optional<SharedBytes> Next() override {
    while (next_ < pieces_.size()) {
      const Piece& piece = pieces_[next_++];
      name_ = piece.name;
      if (task_.context.stopped()) kj::throwFatalException(Failed("the task was stopped"));
      SharedBytes bytes =
          ReadPiece(piece, task_.settings.record_bytes, [&](uint64_t offset, uint64_t size) {
            return piece.blob ? task_.Get({piece.blob, offset, size})
                              : MapInputFile(piece, offset, size);
          });
      if (bytes.size() > 0) return bytes;
    }
    name_ = {};
    return std::nullopt;
  }
  std::string_view name() const override { return name_; }

 private:
  static SharedBytes MapInputFile(const Piece& piece, uint64_t offset, uint64_t size) {
    const absl::StatusOr<SharedBytes> bytes = MapFile(piece.name, offset, size);
    if (!bytes.ok()) kj::throwFatalException(Failed(std::string(bytes.status().message())));
    if (bytes->size() == size) return *bytes;
    kj::throwFatalException(Failed(absl::StrCat("the file had ", piece.input_bytes,
                                                " bytes when the job began, but now less")));
  }

  const JobTask& task_;
  const std::vector<Piece>& pieces_;
  size_t next_ = 0;
  std::string_view name_;
};

Task<std::optional<SharedBytes>> UnlessLost(Task<SharedBytes> read) {
  auto outcome = co_await Settled(read);
  if (outcome.ok()) co_return std::move(outcome.value());
  if (!IsBlobLost(outcome.exception())) co_await Fail(kj::mv(outcome.exception()));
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

Blob JobTask::Put(SharedBytes bytes, PutOptions options) const {
  if (context.stopped()) kj::throwFatalException(Failed("the task was stopped"));
  return context.Wait(Patiently(context.thread().host().timer(),
                                [&] { return context.blobs().Put(bytes, options); }));
}

void JobTask::MapPieces(const std::vector<Piece>& pieces, internal::PartWriter& out) const {
  InputPieces in(*this, pieces);
  const auto fail = [&in](const std::string& why) {
    kj::throwFatalException(Failed(in.name().empty() ? why : std::string(in.name()) + ": " + why));
  };
  try {
    job->MapAll(in, out);
  } catch (const kj::Exception& error) {
    fail(Words(error));
  } catch (const std::exception& error) {
    fail(error.what());
  }
}

SharedBytes JoinSections(std::vector<std::string> sections) {
  uint64_t end = (sections.size() + 1) * sizeof(SectionOffset);
  std::vector<SectionOffset> offsets = {SectionOffset(end)};
  for (const std::string& section : sections) offsets.push_back(end += section.size());
  internal::CheckTaskBytes(end, std::numeric_limits<SectionOffset>::max());
  sections.insert(sections.begin(), ToBytes(offsets));
  const std::shared_ptr<std::byte> buffer = NewByteBuffer(end);
  if (buffer == nullptr) throw std::bad_alloc();
  for (std::byte* at = buffer.get(); std::string & section : sections) {
    const std::string bytes = std::move(section);  // Freed as soon as it is copied.
    std::memcpy(std::exchange(at, at + bytes.size()), bytes.data(), bytes.size());
  }
  return {{buffer.get(), end}, buffer};
}

static std::string RunJobTask(internal::JobShape shape, internal::MakeJob make,
                              TaskContext& context, std::string_view input) {
  const auto settings = HeadOf<Settings>(context.common());
  if (settings.shape != shape) {
    kj::throwFatalException(
        Failed("the class that the node has registered under this function name has other types "
               "than the class in MapReduce<>"));
  }
  const TaskName name = TaskName::Of(context.number());
  const JobTask task{context, settings, FromBytes<Order>(input), name.index,
                     make(std::string_view(context.common()).substr(sizeof(Settings)))};
  if (name.step == Step::kPlan) return RunPlanTask(task);
  if (name.step == Step::kMap) return RunMapTask(task);
  if (name.step == Step::kIndex) return RunIndexTask(task);
  return RunReduceTask(task);
}

}  // namespace troupe::map_reduce

troupe::TaskFunction troupe::internal::MapReduceTasks(JobShape shape, MakeJob make) {
  return std::bind_front(map_reduce::RunJobTask, shape, make);
}
