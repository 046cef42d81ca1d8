// The map and index tasks of a MapReduce job (messages.h).
#include "troupe/compute/map_reduce/input.h"

namespace troupe::map_reduce {
namespace {

std::optional<std::vector<std::string>> ReadBounds(const JobTask& task) {
  if (!task.settings.sorted) return std::nullopt;
  std::vector<std::string> bounds;
  for (const auto& pair : Pairs<std::string, NoValue>(task.GetSection(task.order.table, 0))) {
    bounds.emplace_back(pair.first);
  }
  return bounds;
}

}  // namespace

std::string RunMapTask(const JobTask& task) {
  const Split split = DecodePieces(task.GetSection(task.order.table, task.index + 1).text());
  internal::PartWriter out(task.order.parts, ReadBounds(task), task.settings.memory,
                           [&task](std::vector<std::string> parts) {
                             task.Put(JoinSections(std::move(parts), Sections::kSorted), 1);
                           });
  MapPieces(task, split, PiecesAre::kSplit, out);
  return task.ResultWith({});
}

std::string RunIndexTask(const JobTask& task) {
  const auto runs = FromBytes<std::vector<Blob>>(task.Get(task.order.list).text());
  const uint32_t parts = task.order.parts;
  task.settings.memory.Check("the index of the job", runs.size() * parts * sizeof(Extent), 3);
  std::vector<BlobRange> tables;
  for (const Blob& run : runs) tables.push_back({run, 0, (parts + 1) * sizeof(SectionOffset)});
  ReadAhead reads = task.StartReads(std::move(tables));
  std::vector<std::string> sections(parts);
  std::string lost;
  for (size_t run = 0; run < runs.size(); ++run) {
    const std::optional<SharedBytes> table = task.NextUnlessLost(reads);
    if (!table) {
      lost.resize(run / 8 + 1);
      lost[run / 8] |= 1 << run % 8;
      continue;
    }
    const auto offsets = FromBytes<std::vector<SectionOffset>>(table->text());
    for (uint32_t part = 0; part < parts; ++part) {
      sections[part] += ToBytes(Extent{offsets[part], offsets.at(part + 1) - offsets[part]});
    }
  }
  const Report report{.list = task.order.list};
  if (!lost.empty()) return ToBytes(report) + lost;
  task.Put(JoinSections(std::move(sections)), kControlReplicas);
  return task.ResultWith(report);
}

}  // namespace troupe::map_reduce
