#include "troupe/compute/mpi/checkpoint_calls.h"

#include <cstdlib>
#include <map>

#include "troupe/compute/mpi/output_files.h"
#include "troupe/compute/mpi/request.h"
#include "troupe/compute/ranks/pieces.h"

namespace troupe::mpi {
namespace {

Checkpoints* checkpoints = nullptr;
auto& protected_memory = *new std::map<int, MutableBytes>;
size_t ids_at_restore = SIZE_MAX;
OutputFiles* output_files = nullptr;
auto& files_piece = *new std::string;  // Of the newest step.
// That piece ends with this byte if the step was saved because MPIX_Should_save() said so.
constexpr char kSavedOnNotice = '!';
// What the last call of MPIX_Should_save() has said, if no step was saved since.
enum class Notice { kNone, kNew, kRepeated } told_notice = Notice::kNone;
bool may_repeat_notice = false;  // Until the first such call after the restore of such a step.

// Why all ranks meet. Each reason has its own tag, below that of MPI_Finalize().
enum class Meeting : int32_t { kSave = 1, kRestore, kShouldSave };

// The first piece of a saved step has the ids of the next ones, and its last piece describes the
// named files. Returns the size for each id.
const std::map<int, size_t>& SavedSizes() {
  static auto& sizes = *new std::map<int, size_t>;
  if (!sizes.empty()) return sizes;
  host->LoadPart([](ConstBytes part) {
    const std::vector<ConstBytes> pieces = SplitPieces(part);
    if (pieces.size() < 2 || pieces[0].size() != (pieces.size() - 2) * sizeof(int)) {
      throw RankError("the saved step was not written by MPIX_Save()");
    }
    const int* id = reinterpret_cast<const int*>(pieces[0].data());
    for (size_t i = 1; i + 1 < pieces.size(); ++i) sizes[*id++] = pieces[i].size();
  });
  return sizes;
}

size_t SavedSize(int id) {
  if (SavedSizes().contains(id)) return SavedSizes().at(id);
  Refuse(MPI_ERR_ARG, "found no memory with the id ", id, " in the saved step");
}

// Fills `ids`, and returns them, the protected memory and the files as the pieces of a step.
template <typename Piece>
std::vector<Piece> PiecesOfStep(std::vector<int>& ids) {
  for (const auto& [id, memory] : protected_memory) ids.push_back(id);
  std::vector<Piece> pieces;
  pieces.emplace_back(ids);
  for (auto& [id, memory] : protected_memory) pieces.emplace_back(memory);
  pieces.emplace_back(files_piece);
  return pieces;
}

// Waits for all ranks, and returns true if `mine` is true at any of them.
bool AtAnyRank(bool mine, Meeting meeting) {
  static const Reduction kOr{1, [](const std::byte* a, const std::byte* b, MutableBytes out) {
                               if (!out.empty()) out[0] = *a | *b;
                             }};
  std::byte any{mine};
  const int32_t tag = INT32_MAX - static_cast<int32_t>(meeting);
  Collective all(*messenger, *comms[MPI_COMM_WORLD], kSubgroups, tag);
  all.AllReduce({&any, 1}, {&any, 1}, kOr);
  while (const Transfer* awaited = all.Advance()) Await(*awaited);
  return any != std::byte{0};
}

// Ranks may share a file, so none may write while its length is taken.
std::string MeasureFiles() {
  output_files->CheckBuffers();
  output_files->Flush();
  const bool any_has_files = AtAnyRank(!output_files->empty(), Meeting::kSave);
  std::string piece = output_files->Measure();
  if (any_has_files) AtAnyRank(true, Meeting::kSave);
  if (told_notice == Notice::kNew) piece += kSavedOnNotice;
  return piece;
}

// Lets `work` shorten or replace the files while no rank writes to them.
void SetFilesBack(const auto& work) {
  output_files->Flush();
  if (!AtAnyRank(!output_files->empty(), Meeting::kRestore)) return;
  work();
  AtAnyRank(true, Meeting::kRestore);
  output_files->Reattach();
  AtAnyRank(true, Meeting::kRestore);
}

// A loop that saves at its top must save the restored step again, or it would keep the output that
// it has repeated since the restore. So it gets the answer that made it save the first time. For a
// loop that saves at its bottom, that only costs one more step.
bool RepeatsNotice() {
  if (!std::exchange(may_repeat_notice, false)) return false;
  output_files->Flush();
  return AtAnyRank(output_files->HasGrown(), Meeting::kShouldSave);
}

// After a restart, a program that opens a named file with "w" too late loses its beginning. That
// must not go unnoticed, even if the program saves no further step.
void CheckFilesAtExit() {
  static const pid_t rank_process = ::getpid();
  std::atexit([] {
    try {
      if (::getpid() == rank_process) output_files->CheckUnchanged();
    } catch (const std::exception& error) {
      ProcessHost::Abort(error.what(), 1);
    }
  });
}

}  // namespace

void StartCheckpoints(Checkpoints& steps) {
  checkpoints = &steps;
  output_files = new OutputFiles(host->welcome());
  if (!host->restored_step) return;
  host->LoadPart([](ConstBytes part) {
    const std::vector<ConstBytes> pieces = SplitPieces(part);
    if (!pieces.empty()) output_files->MoveAside(pieces.back());
  });
  CheckFilesAtExit();
  AtAnyRank(true, Meeting::kRestore);
}

extern "C" {

int MPIX_Protect(int id, void* memory, size_t bytes) {
  return Call([&] {
    protected_memory[id] = {bytes > 0 ? &At(static_cast<std::byte*>(memory)) : nullptr, bytes};
  });
}
int MPIX_Protect_file(const char* path) {
  return Call([&] {
    if (At(path) == 0) Refuse(MPI_ERR_ARG, "got an empty path");
    if (!ProcessHost::HasNode()) return;
    output_files->Name(path);
    checkpoints->has_named_files = true;
  });
}
int MPIX_Should_save(int* flag) {
  return Call([&] {
    told_notice = RepeatsNotice() ? Notice::kRepeated : Notice::kNone;
    if (AtAnyRank(host->ShouldSave(), Meeting::kShouldSave)) told_notice = Notice::kNew;
    host->may_stop_early = false;
    At(flag) = told_notice != Notice::kNone;
  });
}
int MPIX_Save(int64_t step) {
  return Call([&] {
    if (step < 0) Refuse(MPI_ERR_ARG, "got the step ", step, ", but it must not be negative");
    if (protected_memory.size() > ids_at_restore) {
      ids_at_restore = SIZE_MAX;
      host->Report(RankReport::kWarning,
                   "a restart will fail, unless it protects each id before MPIX_Restore()");
    }
    FinishBackground();
    // A loop that saves at its top saves the restored step again. The files already had all that
    // it has written since the restore.
    if (host->restored_step == static_cast<uint64_t>(step)) {
      SetFilesBack([] { output_files->CutBack(); });
    } else {
      files_piece = MeasureFiles();
      host->may_stop_early = told_notice != Notice::kNone;
    }
    told_notice = Notice::kNone;
    may_repeat_notice = false;
    std::vector<int> ids;
    checkpoints->Save(step, PiecesOfStep<Input>(ids));
  });
}
int MPIX_Restore(int64_t* step) {
  return Call([&] {
    ids_at_restore = protected_memory.size();
    if (!host->restored_step) return void(checkpoints->Restore({}));
    for (const auto& [id, size] : SavedSizes()) {
      if (const size_t room = protected_memory[id].size(); room != size) {
        Refuse(MPI_ERR_ARG, "needs MPIX_Protect() of ", size, " bytes with the id ", id,
               ", but has ", room, ": ask MPIX_Saved_size() first");
      }
    }
    for (const auto& [id, memory] : protected_memory) SavedSize(id);
    std::vector<int> ids;
    At(step) = *checkpoints->Restore(PiecesOfStep<RestoreTarget>(ids));
    may_repeat_notice = files_piece.ends_with(kSavedOnNotice);
    SetFilesBack([] { output_files->Refill(); });
  });
}
int MPIX_Saved_size(int id, size_t* bytes) {
  return Call([&] {
    if (host->restored_step) At(bytes) = SavedSize(id);
  });
}

}  // extern "C"
}  // namespace troupe::mpi
