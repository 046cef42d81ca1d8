// The functions of mpi.h that concern the whole process: its start and end, and its saved steps.
#include <cstdio>
#include <cstdlib>
#include <map>

#include "troupe/compute/mpi/request.h"
#include "troupe/compute/ranks/checkpoints.h"
#include "troupe/compute/ranks/flush_output.h"
#include "troupe/compute/ranks/pieces.h"
#include "troupe/runtime/version.h"

namespace troupe::mpi {
namespace {

std::thread::id main_thread;
Checkpoints* checkpoints = nullptr;
auto& protected_memory = *new std::map<int, MutableBytes>;
size_t ids_at_restore = SIZE_MAX;

// The first piece of a saved step has the ids of the others. Returns the size for each id.
const std::map<int, size_t>& SavedSizes() {
  static auto& sizes = *new std::map<int, size_t>;
  if (!sizes.empty()) return sizes;
  host->LoadPart([](ConstBytes part) {
    const std::vector<ConstBytes> pieces = SplitPieces(part);
    if (pieces.empty() || pieces[0].size() != (pieces.size() - 1) * sizeof(int)) {
      throw RankError("the saved step was not written by MPIX_Save()");
    }
    const int* id = reinterpret_cast<const int*>(pieces[0].data());
    for (size_t i = 1; i < pieces.size(); ++i) sizes[*id++] = pieces[i].size();
  });
  return sizes;
}

size_t SavedSize(int id) {
  if (SavedSizes().contains(id)) return SavedSizes().at(id);
  Refuse(MPI_ERR_ARG, "found no memory with the id ", id, " in the saved step");
}

// Fills `ids`, and returns them and the protected memory as the pieces of a step.
template <typename Piece>
std::vector<Piece> PiecesOfStep(std::vector<int>& ids) {
  for (const auto& [id, memory] : protected_memory) ids.push_back(id);
  std::vector<Piece> pieces;
  pieces.emplace_back(ids);
  for (auto& [id, memory] : protected_memory) pieces.emplace_back(memory);
  return pieces;
}

// For the functions that also work before MPI_Init().
int Answer(int* result, int value) {
  if (result) *result = value;
  return result ? MPI_SUCCESS : MPI_ERR_ARG;
}

}  // namespace

extern "C" {

int MPI_Init_thread(int*, char***, int required, int* provided) try {
  if (host) Refuse(MPI_ERR_OTHER, "may be called only once");
  host = ProcessHost::Join().release();
  messenger = new Messenger(*host);
  messenger->on_progress = AdvanceBackground;
  checkpoints = new Checkpoints(*host, *messenger);
  PredefineTypes();
  PredefineCommunicators();
  main_thread = std::this_thread::get_id();
  // Some programs write 3, the value of MPI_THREAD_MULTIPLE before the standard ABI.
  return Answer(provided, thread_level = required == 3 ? MPI_THREAD_MULTIPLE : required);
} catch (...) {
  return HandleError("MPI_Init", MPI_COMM_WORLD);
}
int MPI_Init(int* argc, char*** argv) {
  return MPI_Init_thread(argc, argv, MPI_THREAD_SINGLE, &thread_level);
}
int MPI_Finalize() {
  return Call([] {
    DeleteAttributes(*comms[MPI_COMM_SELF]);
    DeleteAttributes(*comms[MPI_COMM_WORLD]);
    FinishBackground();
    FlushOutput();
    messenger->Finish();
    Collective(*messenger, *comms[MPI_COMM_WORLD], kSubgroups, INT32_MAX).Barrier().Run();
    host->Leave();
    messenger = nullptr;
  });
}
int MPI_Initialized(int* result) { return Answer(result, host != nullptr); }
int MPI_Finalized(int* result) { return Answer(result, host && !messenger); }
int MPI_Query_thread(int* level) { return Answer(level, thread_level); }
int MPI_Is_thread_main(int* is) { return Answer(is, std::this_thread::get_id() == main_thread); }
int MPI_Get_version(int* major, int* minor) {
  return Answer(major, MPI_VERSION) | Answer(minor, MPI_SUBVERSION);
}
int MPI_Get_library_version(char* text, int* length) {
  return Answer(length, std::snprintf(text, MPI_MAX_LIBRARY_VERSION_STRING, "troupe %s", kVersion));
}
int MPI_Get_processor_name(char* name, int* length) {
  return Call([&] {
    ::gethostname(&At(name), MPI_MAX_PROCESSOR_NAME);
    At(length) = std::strlen(name);
  });
}
double MPI_Wtime() {
  static const auto start = std::chrono::steady_clock::now();  // Some programs keep it in a float.
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}
double MPI_Wtick() { return 1e-9; }
int MPI_Pcontrol(int, ...) { return MPI_SUCCESS; }
int MPI_Alloc_mem(MPI_Aint size, MPI_Info, void* result) {
  return Call([&] {
    if (::posix_memalign(&At(static_cast<void**>(result)), 64, size) == 0) return;
    Refuse(MPI_ERR_NO_MEM, "cannot allocate ", size, " bytes");
  });
}
int MPI_Free_mem(void* memory) {
  return Call([&] { std::free(memory); });
}

#define CONVERSIONS(prefix, Handle)                                                \
  int prefix##_toint(Handle handle) { return reinterpret_cast<intptr_t>(handle); } \
  int prefix##_c2f(Handle handle) { return prefix##_toint(handle); }               \
  Handle prefix##_fromint(int number) { return reinterpret_cast<Handle>(number); } \
  Handle prefix##_f2c(int number) { return prefix##_fromint(number); }
TROUPE_MPI_HANDLES(CONVERSIONS, MPI)
TROUPE_MPI_HANDLES(CONVERSIONS, PMPI)

int MPIX_Protect(int id, void* memory, size_t bytes) {
  return Call([&] {
    protected_memory[id] = {bytes > 0 ? &At(static_cast<std::byte*>(memory)) : nullptr, bytes};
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
  });
}
int MPIX_Saved_size(int id, size_t* bytes) {
  return Call([&] {
    if (host->restored_step) At(bytes) = SavedSize(id);
  });
}

}  // extern "C"
}  // namespace troupe::mpi
