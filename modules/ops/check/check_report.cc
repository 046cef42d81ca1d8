#include "troupe/ops/check/check_report.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <iostream>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/limits.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

// One mistake can concern millions of actors, which no log of a CI job should list.
constexpr uint64_t kListedOfGroupMax = 1000;
constexpr size_t kReasonBytesMax = 2000;
constexpr size_t kGroupsMax = 8 * kTypesMax;  // Further ones are counted with the last.

template <size_t kBytes>
class SharedText {
 public:
  void Set(std::string_view text) { size_ = text.copy(bytes_.data(), kBytes); }
  std::string_view get() const { return {bytes_.data(), std::min(size_, kBytes)}; }

 private:
  size_t size_ = 0;
  std::array<char, kBytes> bytes_;
};

void* MapSharedMemory(size_t bytes) {
  void* memory = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) Throw(Failed(absl::StrCat("cannot map memory: ", strerror(errno))));
  return memory;
}

void PrintFinding(const char* label, std::string_view name, std::string_view why) {
  std::cout << label << Printable(name) << ": " << Printable(why.substr(0, kReasonBytesMax))
            << std::endl;
}

}  // namespace

struct CheckReport::Group {
  SharedText<160> name;
  uint64_t items = 0;
  uint64_t problems = 0;
  uint64_t not_checked = 0;
};

struct CheckReport::Shared {
  std::atomic<uint64_t> changes = 0;  // Begin() and End() add one each, so it is odd in an item.
  std::atomic<int64_t> limit_ms = 0;
  Position position;
  uint32_t group = 0;
  SharedText<1500> name;

  uint64_t problems = 0;
  bool finished = false;
  SharedText<kReasonBytesMax> error;
  uint32_t group_count = 0;
  std::array<Group, kGroupsMax> groups;
};

CheckReport::CheckReport() : shared_(new (MapSharedMemory(sizeof(Shared))) Shared) {}
CheckReport::~CheckReport() { ::munmap(shared_, sizeof(Shared)); }

uint32_t CheckReport::FindGroup(const std::string& name) {
  if (const auto known = groups_.find(name); known != groups_.end()) return known->second;
  SharedText<160> shortened;
  shortened.Set(name);
  uint32_t index = 0;
  while (index < shared_->group_count && shared_->groups[index].name.get() != shortened.get())
    ++index;
  if (index == kGroupsMax) return index - 1;
  if (index == shared_->group_count) shared_->groups[shared_->group_count++].name.Set(name);
  return groups_[name] = index;
}

void CheckReport::Begin(Position position, const std::string& group, std::string_view name,
                        absl::Duration limit) {
  shared_->position = position;
  shared_->group = FindGroup(group);
  shared_->name.Set(name);
  shared_->limit_ms = absl::ToInt64Milliseconds(limit);
  ++shared_->changes;
}

// The item ends before it is printed, because a slow reader of the output is not its fault.
void CheckReport::End(Verdict verdict, std::string_view why) {
  ++shared_->changes;
  Group& group = shared_->groups.at(shared_->group);
  ++group.items;
  if (verdict == Verdict::kProblem) {
    ++shared_->problems;
    if (++group.problems <= kListedOfGroupMax) PrintFinding("problem: ", shared_->name.get(), why);
  } else if (verdict != Verdict::kFits && ++group.not_checked == 1) {
    PrintFinding("not checked: ", shared_->name.get(), why);
  }
}

CheckReport::Position CheckReport::last() const { return shared_->position; }

std::optional<CheckReport::Running> CheckReport::running() const {
  const uint64_t changes = shared_->changes;
  if (changes % 2 == 0) return std::nullopt;
  return Running{changes, absl::Milliseconds(shared_->limit_ms.load())};
}

void CheckReport::AddProblem(std::string_view name, std::string_view why) {
  ++shared_->problems;
  PrintFinding("problem: ", name, why);
}

void CheckReport::Finish(std::string_view error) {
  shared_->error.Set(error);
  shared_->finished = true;
}

std::optional<std::string> CheckReport::finished() const {
  if (!shared_->finished) return std::nullopt;
  return std::string(shared_->error.get());
}

uint64_t CheckReport::problems() const { return shared_->problems; }

uint64_t CheckReport::not_checked() const {
  uint64_t count = 0;
  for (uint32_t i = 0; i < shared_->group_count; ++i) count += shared_->groups.at(i).not_checked;
  return count;
}

void CheckReport::PrintGroups() const {
  std::vector<std::string> lines;
  for (uint32_t i = 0; i < shared_->group_count; ++i) {
    const Group& group = shared_->groups.at(i);
    std::string& line = lines.emplace_back(Printable(group.name.get()));
    absl::StrAppend(&line, ": ", group.items - group.problems - group.not_checked, " of ",
                    group.items, " fit");
    if (group.not_checked > 0) absl::StrAppend(&line, ", ", group.not_checked, " not checked");
    if (group.problems > kListedOfGroupMax)
      absl::StrAppend(&line, ", and only the first ", kListedOfGroupMax, " problems are listed");
  }
  std::ranges::sort(lines);
  for (const std::string& line : lines) std::cout << line << std::endl;
}

}  // namespace troupe
