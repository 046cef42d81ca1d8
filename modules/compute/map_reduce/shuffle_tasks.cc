// The map, index and reduce tasks of a MapReduce job (messages.h).
#include "troupe/compute/map_reduce/job_task.h"

namespace troupe::map_reduce {
namespace {

constexpr int kOutputCopies = 2;

std::optional<std::vector<std::string>> ReadBounds(const JobTask& task) {
  if (!task.settings.sorted) return std::nullopt;
  std::vector<std::string> bounds;
  for (const auto& pair : Pairs<std::string, NoValue>(task.GetSection(task.order.table, 0))) {
    bounds.emplace_back(pair.first);
  }
  return bounds;
}

std::vector<Blob> ReadMapOutputs(const JobTask& task) {
  return FromBytes<std::vector<Blob>>(task.Get(task.order.list).text());
}

// The input of one reduce task: its section of each map task's output, in the order of the map
// tasks.
class ShuffledPieces final : public internal::PieceSource {
 public:
  struct Lost {
    uint32_t map;
  };

  explicit ShuffledPieces(const JobTask& task) : task_(task), reads_(task.StartReads(Ranges())) {}

  std::optional<SharedBytes> Next() override {
    if (reads_.done()) return std::nullopt;
    std::optional<SharedBytes> bytes = task_.NextUnlessLost(reads_);
    if (!bytes) throw Lost{uint32_t(reads_.taken() - 1)};
    return bytes;
  }

 private:
  std::vector<BlobRange> Ranges() const {
    const std::vector<Blob> outputs = ReadMapOutputs(task_);
    const auto extents =
        FromBytes<std::vector<Extent>>(task_.GetSection(task_.order.table, task_.index).text());
    if (extents.size() != outputs.size()) internal::ThrowBadPairs();
    std::vector<BlobRange> ranges;
    for (size_t map = 0; map < outputs.size(); ++map) {
      ranges.push_back({outputs[map], extents[map].offset, extents[map].size});
    }
    return ranges;
  }

  const JobTask& task_;
  ReadAhead reads_;
};

}  // namespace

std::string RunMapTask(const JobTask& task) {
  const Split split = DecodePieces(task.GetSection(task.order.table, task.index + 1).text());
  internal::PartWriter out(task.order.parts, ReadBounds(task), task.settings.task_bytes_max);
  if (!task.settings.shape.folds) {
    uint64_t bytes = 0;
    for (const Piece& piece : split) bytes += piece.end - piece.begin;
    out.Reserve(bytes + bytes / 4);
  }
  task.MapPieces(split, out);
  const Blob output = task.Put(JoinSections(std::move(out.parts())), task.settings.Copies(1));
  return ToBytes(Report{.made = output});
}

std::string RunIndexTask(const JobTask& task) {
  const std::vector<Blob> outputs = ReadMapOutputs(task);
  const uint32_t parts = task.order.parts;
  std::vector<BlobRange> tables;
  for (const Blob& output : outputs) {
    // Read the table of offsets at the start of each map output. `output` is empty if a reduce task
    // has already reported it as lost. Then there is nothing to read.
    tables.push_back({output, 0, output ? (parts + 1) * sizeof(SectionOffset) : 0});
  }
  ReadAhead reads = task.StartReads(std::move(tables));
  std::vector<std::string> sections(parts);
  std::string lost;
  for (size_t map = 0; map < outputs.size(); ++map) {
    const std::optional<SharedBytes> table = task.NextUnlessLost(reads);
    if (!table || !outputs[map]) {
      lost.resize(map / 8 + 1);
      lost[map / 8] |= 1 << map % 8;
      continue;
    }
    const auto offsets = FromBytes<std::vector<SectionOffset>>(table->text());
    for (uint32_t part = 0; part < parts; ++part) {
      sections[part] += ToBytes(Extent{offsets[part], offsets.at(part + 1) - offsets[part]});
    }
  }
  Report report{.list = task.order.list};
  if (lost.empty()) {
    report.made = task.Put(JoinSections(std::move(sections)), task.settings.Copies(kControlCopies));
  }
  return ToBytes(report) + lost;
}

std::string RunReduceTask(const JobTask& task) {
  internal::PartWriter out(1, std::nullopt, task.settings.task_bytes_max);
  try {
    ShuffledPieces in(task);
    task.job->ReduceAll(in, out);
  } catch (const ShuffledPieces::Lost& lost) {
    return ToBytes(Report{}) + ToBytes(lost.map);
  }
  const Blob part = task.Put(std::move(out.parts().front()), task.settings.Copies(kOutputCopies));
  return ToBytes(Report{.made = part, .count = out.pairs()});
}

}  // namespace troupe::map_reduce
