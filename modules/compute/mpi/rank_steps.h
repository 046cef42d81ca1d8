// RankSteps: the state behind the calls of troupe_checkpoints.h, which has their rules.
//
// A rank's part of a step has these pieces: the ids, the memory of each id, and the listing of the
// output directory. The listing is empty except at rank 0, and if no rank uses the directory.
//
// Errors: a std::exception.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "troupe/compute/output/output_steps.h"
#include "troupe/compute/output/outside_files.h"
#include "troupe/compute/ranks/checkpoints.h"
#include "troupe/compute/ranks/process_host.h"

namespace troupe {

class RankSteps {
 public:
  using Sum = int (*)(int);  // Over all ranks, and so also a barrier.

  RankSteps(ProcessHost& host, Checkpoints& checkpoints);

  ProcessHost& host() { return host_; }
  void Protect(int id, MutableBytes memory) { memory_[id] = memory; }
  void CompareInstead(int id, ConstBytes bytes) { stand_ins_[id] = SumOfBytes(bytes); }
  std::optional<size_t> SavedSize(int id);
  const std::string& OutputDirectory();
  std::optional<uint64_t> Restore(Sum sum);
  void Save(Sum sum, uint64_t step);
  bool ShouldSave(Sum sum);

 private:
  void CheckWorld(Sum sum);
  void LoadSizes();
  template <typename Piece>
  std::vector<Piece> Pieces(std::vector<int>& ids);
  // If any rank uses the directory, rank 0 does `work` while all files are closed and all ranks
  // wait. `call` is for errors.
  void WithOutput(Sum sum, const char* call, const std::function<void()>& work);
  void BeginOutput();
  bool GoesBackAt(uint64_t step, const Listing& now);  // See output/replay.h.
  void SaveOutput(uint64_t step, Listing now);
  [[noreturn]] void Rehearse(Sum sum, uint64_t step);
  void RehearseOutput(uint64_t step);
  void RehearseOutside() const;
  std::string RehearseMemory(uint64_t step);
  uint64_t OldestNeededStep();

  ProcessHost& host_;
  Checkpoints& checkpoints_;
  const EpochDir& dir_ = host_.welcome().dir;
  const std::filesystem::path start_directory_ = std::filesystem::current_path();
  std::map<int, MutableBytes> memory_;
  std::map<int, uint64_t> stand_ins_;
  std::optional<std::map<int, size_t>> saved_sizes_;
  size_t ids_at_restore_ = SIZE_MAX;
  bool has_checked_world_ = false;
  bool has_restored_ = false;
  std::string files_;                    // The output directory, once this rank has asked for it.
  std::optional<OutputSteps> output_;    // Only at rank 0.
  std::optional<OutsideFiles> outside_;  // Only at rank 0, in the replay of a rehearsal.
  std::string listing_;                  // Of the newest step.
};

}  // namespace troupe
