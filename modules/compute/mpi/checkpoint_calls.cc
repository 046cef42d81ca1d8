// The functions that the library exports. include/troupe_checkpoints.h explains them.
#include <cstdio>
#include <cstdlib>

#include "troupe/compute/mpi/rank_steps.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

RankSteps* steps_of_rank = nullptr;  // Lives until the process ends.

// Under a node, the standard output is a pipe, and a kill would lose its buffer.
[[gnu::constructor]] void BufferOnlyLines() {
  if (ProcessHost::HasNode()) std::setvbuf(stdout, nullptr, _IOLBF, 0);
}

[[noreturn]] void EndRun(const char* why) {
  if (steps_of_rank != nullptr) steps_of_rank->host().Abort(why);
  std::fprintf(stderr, "troupe: %s\n", why);
  std::_Exit(1);
}

// Does nothing unless a node has started this process.
int WithSteps(const auto& work) {
  try {
    if (steps_of_rank == nullptr && ProcessHost::HasNode()) {
      ProcessHost* const host = ProcessHost::Join().release();
      steps_of_rank = new RankSteps(*host, *new Checkpoints(*host));
    }
    if (steps_of_rank != nullptr) work(*steps_of_rank);
  } catch (const std::exception& error) {
    EndRun(error.what());
  }
  return 0;
}

template <typename T>
T& At(T* pointer) {
  if (pointer == nullptr) EndRun("a call for checkpoints has got a null pointer");
  return *pointer;
}

}  // namespace

extern "C" {

void MPIX_Adopt_rank(const char* version, ProcessHost* host, Checkpoints* checkpoints) {
  if (std::string_view(version) != kVersion) {
    EndRun("the library for checkpoints is of another version of troupe than the program");
  }
  steps_of_rank = new RankSteps(*host, *checkpoints);
}

int MPIX_Protect(int id, void* memory, size_t bytes) {
  return WithSteps([&](RankSteps& steps) {
    steps.Protect(id, {bytes > 0 ? &At(static_cast<std::byte*>(memory)) : nullptr, bytes});
  });
}

int MPIX_Saved_size(int id, size_t* bytes) {
  return WithSteps([&](RankSteps& steps) {
    if (const auto size = steps.SavedSize(id)) At(bytes) = *size;
  });
}

const char* MPIX_Output_directory() {
  const char* path = nullptr;
  WithSteps([&](RankSteps& steps) { path = steps.OutputDirectory().c_str(); });
  if (path != nullptr) return path;
  static const char* const working = ::get_current_dir_name();
  return working != nullptr ? working : ".";
}

int MPIX_Enter_output() {
  return WithSteps([](RankSteps& steps) {
    std::filesystem::current_path(steps.OutputDirectory());
    ::setenv("PWD", steps.OutputDirectory().c_str(), 1);
  });
}

int MPIX_Restore_with(RankSteps::Sum sum, int64_t* step) {
  return WithSteps([&](RankSteps& steps) {
    int64_t& result = At(step);
    if (const auto restored = steps.Restore(sum)) result = static_cast<int64_t>(*restored);
  });
}

int MPIX_Save_with(RankSteps::Sum sum, int64_t step) {
  return WithSteps([&](RankSteps& steps) {
    if (step < 0) throw RankError(absl::StrCat("MPIX_Save() got the negative step ", step));
    steps.Save(sum, static_cast<uint64_t>(step));
  });
}

int MPIX_Should_save_with(RankSteps::Sum sum, int* flag) {
  At(flag) = 0;
  return WithSteps([&](RankSteps& steps) { *flag = steps.ShouldSave(sum) ? 1 : 0; });
}

int MPIX_Is_rehearsing() {
  bool rehearses = false;
  WithSteps([&](RankSteps& steps) { rehearses = steps.host().rehearses; });
  return rehearses ? 1 : 0;
}

int MPIX_Compare_instead(int id, const void* bytes, size_t size) {
  return WithSteps([&](RankSteps& steps) {
    steps.CompareInstead(id, {static_cast<const std::byte*>(bytes), size});
  });
}

int MPIX_Protect_file(const char* path) {
  WithSteps([](RankSteps&) {});
  EndRun(
      absl::StrCat(
          "it names the file ", &At(path),
          ", but single files are no longer named: the whole output directory is part of a "
          "checkpoint. In place of MPIX_Protect_file() or troupe_checkpoints.open(), call "
          "MPIX_Enter_output() or troupe_checkpoints.enter_output() once. Close the files before "
          "each save and restore, and open them again to append.")
          .c_str());
}

}  // extern "C"
}  // namespace troupe
