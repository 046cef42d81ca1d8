// The reduce task of a MapReduce job, which merges its sections of all runs (messages.h).
//
// Source: Knuth, "The art of computer programming", volume 3, 5.4.1.
#include <deque>

#include "troupe/actors/names/varint.h"
#include "troupe/compute/map_reduce/job_task.h"

namespace troupe::map_reduce {
namespace {

constexpr int kOutputReplicas = 2;
constexpr uint64_t kPairSizesBytesMax = 2 * kVarintBytesMax;
constexpr uint64_t kRunEnded = UINT64_MAX;  // Above the prefix of any key.

// Keeps a window of each run in memory. A window has at least the key of the run's next pair.
class MergedRuns final : public internal::KeySource {
 public:
  MergedRuns(const JobTask& task, const std::vector<BlobRange>& sections)
      : task_(task), memory_(task.settings.memory), tree_(2 * sections.size() + 2) {
    uint64_t bytes = 0;
    for (const BlobRange& section : sections) bytes += section.size;
    const uint64_t reads_per_run = bytes / memory_.Eighths(2) + 1;
    std::vector<BlobRange> windows;
    for (const BlobRange& section : sections) {
      // The few bytes more mostly save a last read for the pairs that the windows have cut.
      runs_.push_back({section, section.size / reads_per_run * 65 / 64 + kPairSizesBytesMax});
      windows.push_back(runs_.back().Range(0, runs_.back().window_bytes));
    }
    ReadAhead reads = task.StartReads(std::move(windows));
    for (uint32_t run = 0; run < runs_.size(); ++run) {
      SetWindow(runs_[run], Await(run, reads));
      Advance(run);
    }
  }

  std::optional<std::string_view> NextKey() override {
    while (in_key_) ReadValue();
    if (tree_[1].prefix == kRunEnded) return std::nullopt;
    values_.clear();
    starts_.clear();
    in_key_ = true;
    key_prefix_ = tree_[1].prefix;
    return key_ = runs_[tree_[1].run].key;
  }
  std::optional<std::string_view> TakeValue() override {
    if (starts_.size() < 2) return ReadValue();
    const std::string_view value = LoadedValue(0);
    starts_.pop_front();
    return value;
  }
  size_t LoadValues() override {
    if (!starts_.empty()) return starts_.size() - 1;
    values_.reserve(memory_.Eighths(4));  // Growing would need the memory twice.
    for (starts_.push_back(0); const auto value = ReadValue(); starts_.push_back(values_.size())) {
      memory_.Check("the values of one key, unless Reduce() uses only Values::Take()",
                    values_.size() + value->size() + starts_.size() * sizeof(uint32_t), 4);
      values_.append(*value);
    }
    return starts_.size() - 1;
  }
  std::string_view LoadedValue(size_t index) override {
    LoadValues();
    return {values_.data() + starts_.at(index), starts_.at(index + 1) - starts_[index]};
  }

 private:
  struct Run {
    BlobRange rest;  // From the next pair on.
    uint64_t window_bytes;
    SharedBytes window = {};
    std::string_view unread = {};  // The start of `rest`, in `window`.
    std::string_view key = {};
    uint64_t key_end = 0;  // These two count from the start of the pair.
    uint64_t pair_end = 0;

    BlobRange Range(uint64_t begin, uint64_t end) const {
      return {rest.blob, rest.offset + begin, std::min(end, rest.size) - begin};
    }
  };
  struct Head {
    uint64_t prefix = kRunEnded;
    uint64_t run = 0;
  };

  std::optional<std::string_view> ReadValue() {
    if (std::exchange(value_read_, false)) {
      Advance(tree_[1].run);
      in_key_ = tree_[1].prefix == key_prefix_ && runs_[tree_[1].run].key == key_;
    }
    if (!in_key_) return std::nullopt;
    value_read_ = true;
    const Run& run = runs_[tree_[1].run];
    if (run.pair_end <= run.unread.size())
      return run.unread.substr(run.key_end, run.pair_end - run.key_end);
    large_value_ = Read(tree_[1].run, run.key_end, run.pair_end);
    return large_value_.text();
  }

  // Moves the run to its next pair, and finds the run with the least key.
  void Advance(uint32_t number) {
    Run& run = runs_[number];
    run.rest.offset += run.pair_end;
    run.rest.size -= run.pair_end;
    run.unread.remove_prefix(std::min<uint64_t>(run.pair_end, run.unread.size()));
    run.key = run.rest.size == 0 ? "" : ReadKey(number);
    Head least{run.rest.size == 0 ? kRunEnded : internal::PrefixOf(run.key), number};
    for (size_t at = runs_.size() + number; tree_[at] = least, at > 1; at /= 2) {
      const Head other = tree_[at ^ 1];
      // A mask instead of a branch, which random keys would mispredict.
      least.run ^= (least.run ^ other.run) & -uint64_t{Before(other, least)};
      least.prefix = std::min(least.prefix, other.prefix);
    }
  }
  bool Before(Head a, Head b) const {
    if (a.prefix != b.prefix) [[likely]]
      return a.prefix < b.prefix;
    const bool whole = (a.prefix & 255) <= internal::kPrefixBytes;
    const int order = whole ? 0 : runs_[a.run].key.compare(runs_[b.run].key);
    return order != 0 ? order < 0 : a.run < b.run;
  }

  std::string_view ReadKey(uint32_t number) {
    Run& run = runs_[number];
    const auto need = [&](uint64_t bytes) {
      if (run.unread.size() < bytes) [[unlikely]]
        MoveWindow(number, bytes);
    };
    need(std::min(kPairSizesBytesMax, run.rest.size));
    VarintReader sizes(run.unread);
    const uint32_t key_bytes = sizes.Number(), value_bytes = sizes.Number();
    run.key_end = run.unread.size() - sizes.rest().size() + key_bytes;
    run.pair_end = run.key_end + value_bytes;
    if (!sizes.ok() || run.pair_end > run.rest.size) internal::ThrowBadPairs();
    need(run.pair_end <= run.window_bytes ? run.pair_end : run.key_end);
    // The processor does not foresee the reads of so many runs.
    for (const size_t ahead : {128, 192})
      __builtin_prefetch(run.unread.data() + std::min(ahead, run.unread.size()));
    return run.unread.substr(run.key_end - key_bytes, key_bytes);
  }

  void MoveWindow(uint32_t number, uint64_t bytes_min) {
    SetWindow(runs_[number], {});  // Frees its memory first.
    SetWindow(runs_[number], Read(number, 0, std::max(bytes_min, runs_[number].window_bytes)));
  }
  void SetWindow(Run& run, SharedBytes bytes) {
    window_bytes_ += bytes.size() - run.window.size();
    memory_.Check("the keys that are compared", window_bytes_ + values_.size(), 7);
    run.window = std::move(bytes);
    run.unread = run.window.text();
  }
  SharedBytes Read(uint32_t run, uint64_t begin, uint64_t end) const {
    ReadAhead read = task_.StartReads({runs_[run].Range(begin, end)});
    return Await(run, read);
  }
  SharedBytes Await(uint32_t run, ReadAhead& reads) const {
    std::optional<SharedBytes> bytes = task_.NextUnlessLost(reads);
    if (!bytes) throw LostRun{run};
    return *std::move(bytes);
  }

  const JobTask& task_;
  const internal::TaskMemory memory_;
  std::vector<Run> runs_;
  std::vector<Head> tree_;  // Element n is the lesser of 2n and 2n + 1. The leaves are the runs.
  uint64_t window_bytes_ = 0;
  std::string key_;
  uint64_t key_prefix_ = 0;
  bool in_key_ = false;      // The least pair has `key_`.
  bool value_read_ = false;  // The caller has the value of the least pair.
  SharedBytes large_value_;
  std::string values_;           // The loaded values.
  std::deque<uint32_t> starts_;  // Where each of them begins, and where the last ends.
};

std::vector<BlobRange> SectionsOfPart(const JobTask& task) {
  const auto runs = FromBytes<std::vector<Blob>>(task.Get(task.order.list).text());
  const auto extents =
      FromBytes<std::vector<Extent>>(task.GetSection(task.order.table, task.index).text());
  if (extents.size() != runs.size()) internal::ThrowBadPairs();
  std::vector<BlobRange> sections;
  for (size_t i = 0; i < runs.size(); ++i) {
    sections.push_back({runs[i], extents[i].offset, extents[i].size});
  }
  return sections;
}

}  // namespace

std::string RunReduceTask(const JobTask& task) {
  MergedRuns in(task, SectionsOfPart(task));
  internal::PartWriter out(
      1, std::nullopt, task.settings.memory,
      [&task](std::vector<std::string> parts) { task.Put(std::move(parts[0]), kOutputReplicas); });
  task.job->ReduceAll(in, out);
  out.Flush();
  return task.ResultWith({.count = out.pairs()});
}

}  // namespace troupe::map_reduce
