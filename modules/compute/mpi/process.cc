// The functions of mpi.h that concern the whole process, such as its start and end.
#include <cstdio>
#include <cstdlib>

#include "troupe/compute/mpi/checkpoint_calls.h"
#include "troupe/compute/mpi/request.h"
#include "troupe/compute/ranks/flush_output.h"
#include "troupe/runtime/version.h"

namespace troupe::mpi {
namespace {

std::thread::id main_thread;

// For the functions that also work before MPI_Init().
int Answer(int* result, int value) {
  if (result) *result = value;
  return result ? MPI_SUCCESS : MPI_ERR_ARG;
}

void Initialize(Checkpoints& steps) {
  messenger->on_progress = AdvanceBackground;
  PredefineTypes();
  PredefineCommunicators();
  main_thread = std::this_thread::get_id();
  StartCheckpoints(steps);
}

}  // namespace

extern "C" {

void MPIX_Adopt_rank(const char* version, ProcessHost* their_host, Messenger* their_messenger,
                     Checkpoints* steps) try {
  if (std::string_view(version) != kVersion)
    throw RankError("its MPI is of another version of troupe");
  host = their_host;
  messenger = their_messenger;
  thread_level = MPI_THREAD_SERIALIZED;
  Initialize(*steps);
} catch (...) {
  HandleError("MPI_Init", MPI_COMM_WORLD);
}

int MPI_Init_thread(int*, char***, int required, int* provided) try {
  if (host) Refuse(MPI_ERR_OTHER, "may be called only once");
  host = ProcessHost::Join().release();
  messenger = new Messenger(*host);
  Initialize(*new Checkpoints(*host, *messenger));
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

}  // extern "C"
}  // namespace troupe::mpi
