#include "troupe/compute/mpi/rank_steps.h"

#include <cstring>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/compute/output/open_files.h"
#include "troupe/compute/output/replay.h"
#include "troupe/compute/ranks/pieces.h"

namespace troupe {

RankSteps::RankSteps(ProcessHost& host, Checkpoints& checkpoints)
    : host_(host), checkpoints_(checkpoints) {
  // A program that starts in its output directory has no other one to watch.
  if (host_.rank == 0 && !host_.rehearsed.empty() &&
      !absl::StrContains(start_directory_.native(), "/.troupe/")) {
    outside_.emplace(start_directory_);
  }
}

void RankSteps::CheckWorld(Sum sum) {
  if (std::exchange(has_checked_world_, true)) return;
  if (host_.welcome().has_entered) OutputDirectory();
  const int size = sum(1);
  if (size == host_.size()) return;
  throw RankError(absl::StrCat("its MPI_COMM_WORLD has the size ", size, ", but the team has ",
                               host_.size(),
                               " ranks: its MPI has not reached troupe by PMI-1 or PMIx"));
}

void RankSteps::LoadSizes() {
  if (saved_sizes_) return;
  host_.LoadPart([this](ConstBytes part) {
    const std::vector<ConstBytes> pieces = SplitPieces(part);
    if (pieces.size() < 2 || pieces[0].size() != (pieces.size() - 2) * sizeof(int)) {
      throw RankError("the saved step was not written by MPIX_Save()");
    }
    saved_sizes_.emplace();
    for (size_t i = 1; i + 1 < pieces.size(); ++i) {
      int id = 0;
      std::memcpy(&id, &pieces[0][(i - 1) * sizeof id], sizeof id);
      (*saved_sizes_)[id] = pieces[i].size();
    }
  });
}

std::optional<size_t> RankSteps::SavedSize(int id) {
  if (!host_.restored_step) return std::nullopt;
  LoadSizes();
  if (saved_sizes_->contains(id)) return saved_sizes_->at(id);
  throw RankError(absl::StrCat("the saved step has no memory with the id ", id));
}

const std::string& RankSteps::OutputDirectory() {
  if (!files_.empty()) return files_;
  dir_.Enter(host_.rank);
  host_.Report(RankReport::kUsesOutput, "");
  checkpoints_.uses_output = true;
  files_ = dir_.files();
  return files_;
}

template <typename Piece>
std::vector<Piece> RankSteps::Pieces(std::vector<int>& ids) {
  for (const auto& [id, memory] : memory_) ids.push_back(id);
  std::vector<Piece> pieces;
  pieces.emplace_back(ids);
  for (auto& [id, memory] : memory_) pieces.emplace_back(memory);
  pieces.emplace_back(listing_);
  return pieces;
}

void RankSteps::WithOutput(Sum sum, const char* call, const std::function<void()>& work) {
  // After a restart, such a file would lack rows or have them twice, and nobody would notice.
  for (const std::string& name : OwnFilesOpenForWriting(start_directory_)) {
    if (MayDiffer(name, host_.welcome().may_differ)) continue;
    throw RankError(
        absl::StrCat("the file ", name, " is open for writing at ", call,
                     ", and is not in the output directory, so a restart would not set it back: "
                     "call MPIX_Enter_output() first, or exempt it with --may-differ"));
  }
  const int users = sum(files_.empty() ? 0 : 1);
  if (users == 0) return;
  // A rank may have got the path from another one.
  if (std::filesystem::exists(dir_.files())) {
    if (const auto name = FileOpenForWriting(dir_.files())) {
      throw RankError(absl::StrCat("the output file ", *name, " is open for writing at ", call,
                                   ": close it before, and open it again to append"));
    }
  }
  sum(0);
  if (host_.rank == 0) {
    dir_.RequireShared(users);
    work();
  }
  sum(0);
}

void RankSteps::BeginOutput() {
  output_.emplace(dir_, host_.welcome().may_differ);
  if (!listing_.empty()) return output_->Restore(DecodeListing(listing_));
  host_.restored_step ? output_->BeginLate() : output_->BeginRun();
}

std::optional<uint64_t> RankSteps::Restore(Sum sum) {
  if (std::exchange(has_restored_, true)) throw RankError("MPIX_Restore() may be called only once");
  ids_at_restore_ = memory_.size();
  if (host_.restored_step) {
    LoadSizes();
    for (const auto& [id, size] : *saved_sizes_) {
      if (memory_[id].size() == size) continue;
      throw RankError(absl::StrCat("MPIX_Restore() needs MPIX_Protect() of ", size,
                                   " bytes with the id ", id, ", but has ", memory_[id].size(),
                                   ": ask MPIX_Saved_size() first"));
    }
    for (const auto& [id, memory] : memory_) SavedSize(id);
  }
  std::vector<int> ids;
  const std::optional<uint64_t> step = checkpoints_.Restore(Pieces<RestoreTarget>(ids));
  CheckWorld(sum);
  if (!listing_.empty()) OutputDirectory();
  WithOutput(sum, "MPIX_Restore()", [this] { BeginOutput(); });
  return step;
}

void RankSteps::Save(Sum sum, uint64_t step) {
  CheckWorld(sum);
  if (host_.restored_step && !has_restored_) {
    throw RankError("it has not called MPIX_Restore() before MPIX_Save()");
  }
  if (memory_.size() > ids_at_restore_) {
    ids_at_restore_ = SIZE_MAX;
    host_.Report(RankReport::kWarning,
                 "a restart will fail, unless it protects each id before MPIX_Restore()");
  }
  if (checkpoints_.RehearsesAt(step)) Rehearse(sum, step);
  // The last step before an eviction must be saved.
  const bool may_go_back = host_.restored_step && sum(host_.ShouldSave() ? 1 : 0) == 0;
  bool goes_back = false;
  WithOutput(sum, "MPIX_Save()", [&] {
    if (!output_) BeginOutput();
    Listing now = output_->Look();
    goes_back = may_go_back && GoesBackAt(step, now);
    if (!goes_back) SaveOutput(step, std::move(now));
  });
  if (may_go_back && sum(goes_back ? 1 : 0) > 0) checkpoints_.GoBack(step, "");
  std::vector<int> ids;
  checkpoints_.Save(step, Pieces<Input>(ids));
}

// Only a step that these ranks have saved and run through can show what a restore loses.
bool RankSteps::GoesBackAt(uint64_t step, const Listing& now) {
  const std::optional<uint64_t> last = checkpoints_.AwaitLastStep();
  if (last == host_.restored_step || step <= last ||
      !NeedsReplay(dir_, output_->listing(), now, host_.welcome().may_differ)) {
    return false;
  }
  NoteGoingBack(dir_, last.value_or(0), step);
  return true;
}

void RankSteps::SaveOutput(uint64_t step, Listing now) {
  const std::optional<uint64_t> last = checkpoints_.AwaitLastStep();
  if (step > last) {
    if (last && last == host_.restored_step) NoteSaving(dir_, *last, step);
    listing_ = EncodeListing(output_->Save(std::move(now), step, OldestNeededStep()));
    return;
  }
  if (step != host_.restored_step) return;  // Checkpoints::Save() refuses the step.
  const auto name = FirstDifference(output_->listing(), now, host_.welcome().may_differ);
  if (!name) return;
  throw RankError(absl::StrCat("it saves the restored step ", step, " again, but has changed ",
                               *name,
                               " since MPIX_Restore(), which so would have some output "
                               "twice: write first, and then save the number of the next step"));
}

// A step in save_dir may be much older than the newest one. One that is on its way there is newer
// than those that it has.
uint64_t RankSteps::OldestNeededStep() {
  const uint64_t last = checkpoints_.AwaitLastStep().value_or(0);
  const std::string& save_dir = host_.welcome().save_dir;
  if (save_dir.empty()) return last;
  constexpr std::string_view kPrefix = "step-";  // See teams/save_dir.h.
  std::optional<uint64_t> oldest;
  std::error_code unreadable;
  for (const auto& entry : std::filesystem::directory_iterator(save_dir, unreadable)) {
    const std::string name = entry.path().filename();
    if (!name.starts_with(kPrefix)) continue;
    const uint64_t step = std::strtoull(&name[kPrefix.size()], nullptr, 10);
    oldest = std::min(oldest.value_or(last), step);
  }
  return oldest.value_or(0);
}

// The memory comes first, because it tells more about the cause than a file does.
void RankSteps::Rehearse(Sum sum, uint64_t step) {
  sum(0);
  const std::string sums = RehearseMemory(step);
  WithOutput(sum, "MPIX_Save()", [&] { RehearseOutput(step); });
  if (outside_) RehearseOutside();
  checkpoints_.GoBack(step, sums);
}

void RankSteps::RehearseOutside() const {
  const auto name = outside_->FirstChanged(host_.welcome().may_differ);
  if (!name) return;
  throw RankError(absl::StrCat("the rehearsal has failed: the file ", *name,
                               " has changed in the replay, and is not in the output directory, so "
                               "no restart sets it back: call MPIX_Enter_output() and write there, "
                               "or exempt it with --may-differ"));
}

void RankSteps::RehearseOutput(uint64_t step) {
  if (!output_) BeginOutput();
  const Listing now = output_->Look();
  if (host_.rehearsed.empty()) return WriteListing(now, dir_.home() / "rehearsed");
  Listing first;
  for (const std::filesystem::path& home : dir_.Earlier()) {
    first = ReadListing(home / "rehearsed").value_or(first);
  }
  const auto name = FirstDifference(first, now, host_.welcome().may_differ);
  if (!name) return;
  throw RankError(absl::StrCat("the rehearsal has failed: at step ", step, ", the output file ",
                               *name, " differs after a restart from step ",
                               host_.restored_step.value_or(0), kAdviceAfterRehearsal,
                               "; if the file has times, exempt it with --may-differ"));
}

std::string RankSteps::RehearseMemory(uint64_t step) {
  std::vector<Checkpoints::Fingerprint> pieces;
  pieces.reserve(memory_.size());
  for (const auto& [id, memory] : memory_) {
    pieces.push_back({absl::StrCat("the memory with the id ", id),
                      stand_ins_.contains(id) ? stand_ins_[id] : SumOfBytes(memory)});
  }
  return checkpoints_.Rehearse(step, std::move(pieces));
}

// A rehearsal needs the same steps twice, so it gets no extra one.
bool RankSteps::ShouldSave(Sum sum) {
  CheckWorld(sum);
  const bool should = sum(host_.ShouldSave() ? 1 : 0) > 0 && !host_.rehearses;
  if (should) host_.Report(RankReport::kHasNotice, "");
  return should;
}

}  // namespace troupe
