// The first task of a MapReduce job, which makes the plan (messages.h).
#include <algorithm>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "troupe/compute/map_reduce/job_task.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/rpc/status.h"

namespace troupe::map_reduce {
namespace {

// By default, a job gets at least one reduce task per this many input bytes. The amount is larger
// for a FoldingJob, because its map tasks combine values and so send less data.
constexpr uint64_t kGroupedPartBytes = 32 << 20;
constexpr uint64_t kFoldedPartBytes = 64 << 20;

// Adds the file, or all shared files below the directory. Links within a directory are ignored,
// because they mostly name files that are in the directory anyway.
void AddInputFiles(const std::string& path, std::vector<Piece>& inputs) {
  namespace fs = std::filesystem;
  SharedPath(path);  // Not even the names and sizes of other files may reach the driver.
  try {
    if (!fs::is_directory(path)) {
      inputs.push_back({.name = path, .input_bytes = fs::file_size(path)});
      return;
    }
    const size_t first = inputs.size();
    for (const fs::directory_entry& entry : fs::recursive_directory_iterator(path)) {
      if (entry.is_symlink() || !entry.is_regular_file() || !CheckShared(entry.path()).ok())
        continue;
      inputs.push_back({.name = entry.path(), .input_bytes = entry.file_size()});
    }
    std::ranges::sort(inputs.begin() + first, inputs.end(), {}, &Piece::name);
  } catch (const fs::filesystem_error& error) {
    kj::throwFatalException(Failed(absl::StrCat(
        "cannot read the input ", error.path1().empty() ? path : error.path1().string(), ": ",
        error.code().message(), ". All nodes must see the files under the same paths")));
  }
}

std::vector<Piece> ListInputs(const JobTask& task) {
  std::vector<Piece> inputs;
  for (Piece& input : DecodePieces(task.Get(task.order.list).text())) {
    if (input.blob) {
      inputs.push_back(std::move(input));
    } else {
      AddInputFiles(input.name, inputs);
    }
  }
  return inputs;
}

// For a sorted job, samples the input to find the keys at which one part of the output ends and the
// next begins. Returns these keys, encoded as pairs with empty values.
std::string SampleBounds(const JobTask& task, const std::vector<Piece>& inputs, uint32_t parts) {
  if (!task.settings.sorted || parts == 1) return "";
  // Run Map() on a sample of the input to get sample keys. Keys that the job's own PartOf() assigns
  // must not affect the bounds. PartOf() needs the real number of parts, so pass that, but no
  // bounds. All other keys then land in part 0, and only that part is used below.
  internal::PartWriter out(parts, std::vector<std::string>(), task.settings.task_bytes_max);
  task.MapPieces(SamplePieces(inputs, parts, task.settings.record_bytes), out);
  internal::SortedPairs sample(UINT32_MAX);
  sample.Add(std::move(out.parts().front()));
  sample.Sort();
  std::string bounds;
  for (const std::string& key : BoundsOfParts(sample, parts)) internal::AppendPair(bounds, key, "");
  return bounds;
}

}  // namespace

std::string RunPlanTask(const JobTask& task) {
  const Settings& settings = task.settings;
  const std::vector<Piece> inputs = ListInputs(task);
  JobSize size{0, std::max(task.order.nodes, 1u)};
  for (const Piece& input : inputs) size.input_bytes += input.input_bytes;
  const uint32_t parts =
      settings.parts != 0
          ? settings.parts
          : DefaultParts(size, settings.shape.folds ? kFoldedPartBytes : kGroupedPartBytes);
  const uint64_t maps_max = std::min<uint64_t>(kMapsMax, kIndexEntriesMax / parts);
  // The smallest split size that gives at most `maps_max` map tasks. Almost one record is added,
  // because splits are rounded down to whole records.
  const uint64_t split_bytes_min =
      (size.input_bytes + maps_max - 1) / maps_max + std::max(settings.record_bytes, 1u) - 1;
  const uint64_t split_bytes = std::max(
      settings.split_bytes != 0 ? settings.split_bytes : DefaultSplitBytes(size), split_bytes_min);

  const std::vector<Split> splits = CutIntoSplits(inputs, split_bytes, settings.record_bytes);
  std::vector<std::string> sections = {SampleBounds(task, inputs, parts)};
  for (const Split& split : splits) sections.push_back(EncodePieces(split));
  const Blob plan = task.Put(JoinSections(std::move(sections)), settings.Copies(kControlCopies));
  return ToBytes(Report{plan, task.order.list, size.input_bytes, uint32_t(splits.size()), parts});
}

}  // namespace troupe::map_reduce
