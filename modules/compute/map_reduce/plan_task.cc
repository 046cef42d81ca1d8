// The first task of a MapReduce job, which makes the plan (messages.h).
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "troupe/compute/blob_files.h"
#include "troupe/compute/map_reduce/input.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/rpc/status.h"

namespace troupe::map_reduce {
namespace {

namespace fs = std::filesystem;

// Each batch of a sample is thinned out to this many keys for each part, so that all fit in memory.
constexpr uint32_t kSampleKeysPerPart = 16;

// The first two cases are those of Hadoop and Spark, for files like _SUCCESS and .part-0.crc.
bool IsNoData(const std::string& name) {
  constexpr const char* kChecksums[] = {".crc",    ".md5",     ".sha1",      ".sha256",   ".sha512",
                                        "MD5SUMS", "SHA1SUMS", "SHA256SUMS", "SHA512SUMS"};
  return name.starts_with('.') || (name.starts_with('_') && name.find('=') == name.npos) ||
         std::ranges::any_of(kChecksums, [&](const char* end) { return name.ends_with(end); });
}

// Follows links, but adds no file twice. `seen` has the paths to which they have led.
void AddFilesAt(const fs::path& path, std::set<std::string>& seen, std::vector<Piece>& inputs) {
  // Not even the names and sizes of files that are not shared may reach the driver.
  if (!seen.insert(SharedPath(path)).second) return;
  if (fs::is_directory(path)) {
    for (const auto& entry : std::set(fs::directory_iterator(path), fs::directory_iterator())) {
      if (IsNoData(entry.path().filename())) continue;
      if (entry.is_symlink() || CheckShared(entry.path()).ok()) AddFilesAt(entry, seen, inputs);
    }
    return;
  }
  // The files of /proc have bytes, but the size 0.
  if (fs::is_other(path) || (fs::file_size(path) == 0 && std::ifstream(path).peek() != EOF)) {
    Throw(Failed(path.string() + " has no fixed size. Copy it into a file"));
  }
  inputs.push_back({.name = path, .input_bytes = fs::file_size(path)});
}

// Adds the file, or all shared files below the directory.
void AddInputFiles(const std::string& path, std::vector<Piece>& inputs) {
  try {
    const size_t first = inputs.size();
    std::set<std::string> seen;
    AddFilesAt(path, seen, inputs);
    std::ranges::sort(inputs.begin() + first, inputs.end(), {}, &Piece::name);
  } catch (const fs::filesystem_error& error) {
    Throw(Failed(absl::StrCat(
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
  std::map<std::string, uint64_t> weights;
  uint64_t total = 0;
  const auto add = [&](std::vector<std::string> batch) {
    const uint64_t bytes = batch[0].size();
    const internal::SortedPairs sample(std::move(batch[0]));
    for (const std::string& key : BoundsOfParts(sample, parts * kSampleKeysPerPart)) {
      weights[key] += bytes;
      total += bytes;
    }
  };
  internal::PartWriter out(parts, std::vector<std::string>(), task.settings.memory, add);
  MapPieces(task, SamplePieces(inputs, parts, task.settings.record_bytes), PiecesAre::kSamples,
            out);
  std::string bounds;
  for (uint64_t sum = 0, part = 1; const auto& [key, weight] : weights) {
    for (sum += weight; sum * parts > total * part; ++part) internal::AppendPair(bounds, key, "");
  }
  return bounds;
}

}  // namespace

std::string RunPlanTask(const JobTask& task) {
  const Settings& settings = task.settings;
  const std::vector<Piece> inputs = ListInputs(task);
  JobSize size{0, std::max(task.order.nodes, 1u)};
  for (const Piece& input : inputs) size.input_bytes += input.input_bytes;
  const uint32_t parts = settings.parts != 0 ? settings.parts : DefaultParts(size);
  // The index must fit into memory, also if each map task makes a few runs.
  const uint64_t maps_max = std::min<uint64_t>(
      kMapsMax, std::max<uint64_t>(settings.memory.Eighths(1) / sizeof(Extent) / parts, 1));
  // The smallest split size that gives at most `maps_max` map tasks. Almost one record is added,
  // because splits are rounded down to whole records.
  const uint64_t split_bytes_min =
      (size.input_bytes + maps_max - 1) / maps_max + std::max(settings.record_bytes, 1u) - 1;
  const uint64_t split_bytes = std::max(
      settings.split_bytes != 0 ? settings.split_bytes : DefaultSplitBytes(size), split_bytes_min);

  const std::vector<Split> splits = CutIntoSplits(inputs, split_bytes, settings.record_bytes);
  std::vector<std::string> sections = {SampleBounds(task, inputs, parts)};
  for (const Split& split : splits) sections.push_back(EncodePieces(split));
  task.Put(JoinSections(std::move(sections)), kControlReplicas);
  return task.ResultWith({{}, task.order.list, size.input_bytes, uint32_t(splits.size()), parts});
}

}  // namespace troupe::map_reduce
