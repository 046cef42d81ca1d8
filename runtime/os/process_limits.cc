#include "troupe/runtime/os/process_limits.h"

#include <malloc.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cinttypes>
#include <cmath>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <vector>

#include "troupe/runtime/usable_cores.h"

namespace troupe {
namespace {

// Returns the folders of the process's groups for `controller`, and of all groups above them. Some
// may not exist: a container sees its own group as the root, whatever path the kernel names.
std::vector<std::string> CgroupFolders(const CgroupFiles& files, const std::string& controller) {
  std::vector<std::string> folders;
  std::ifstream in(files.membership);
  // A line is NUMBER:CONTROLLERS:PATH. Version 2 names no controllers.
  for (std::string number, controllers, path; std::getline(in, number, ':') &&
                                              std::getline(in, controllers, ':') &&
                                              std::getline(in, path);) {
    const bool named = ("," + controllers + ",").find("," + controller + ",") != std::string::npos;
    if (!named && !controllers.empty()) continue;
    const std::string root = named ? files.root + "/" + controller : files.root;
    for (; path.size() > 1 && path[0] == '/'; path.resize(path.rfind('/'))) {
      folders.push_back(root + path);
    }
    folders.push_back(root);
  }
  return folders;
}

uint64_t PageBytes() { return static_cast<uint64_t>(::sysconf(_SC_PAGESIZE)); }

}  // namespace

std::optional<uint64_t> CgroupMemoryBytes(const CgroupFiles& files) {
  constexpr uint64_t kUnlimited = uint64_t{1} << 62;  // Version 1 shows a number above this.
  uint64_t least = kUnlimited;
  for (const std::string& folder : CgroupFolders(files, "memory")) {
    // Above memory.high, the kernel slows a process down until it is of no use.
    for (const char* file : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
      uint64_t limit = 0;  // Version 2 has the word "max" if there is no limit.
      if (std::ifstream(folder + file) >> limit) least = std::min(least, limit);
    }
  }
  return least < kUnlimited ? std::optional(least) : std::nullopt;
}

std::optional<double> CgroupCores(const CgroupFiles& files) {
  std::optional<double> least;
  for (const std::string& folder : CgroupFolders(files, "cpu")) {
    double quota = 0, period = 0;  // Without a limit, the quota is "max" or -1.
    const bool read = std::ifstream(folder + "/cpu.max") >> quota >> period ||
                      (std::ifstream(folder + "/cpu.cfs_quota_us") >> quota &&
                       std::ifstream(folder + "/cpu.cfs_period_us") >> period);
    if (!read || quota <= 0 || period <= 0) continue;
    least = std::min(least.value_or(quota / period), quota / period);
  }
  return least;
}

size_t UsableCores() {
  cpu_set_t cores;
  const double present = ::sched_getaffinity(0, sizeof cores, &cores) == 0
                             ? CPU_COUNT(&cores)
                             : static_cast<double>(std::max(1L, ::sysconf(_SC_NPROCESSORS_ONLN)));
  return static_cast<size_t>(std::min(present, std::ceil(CgroupCores().value_or(present))));
}

uint64_t MemoryLimit() {
  uint64_t least = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) * PageBytes();
  rlimit resident{};
  if (::getrlimit(RLIMIT_RSS, &resident) == 0) least = std::min<uint64_t>(least, resident.rlim_cur);
  return std::min(least, CgroupMemoryBytes().value_or(least));
}

uint64_t PrivateMemory(int statm) {
  char text[160] = {};
  uint64_t resident = 0, of_files = 0;  // In pages.
  if (::pread(statm, text, sizeof text - 1, 0) <= 0 ||
      std::sscanf(text, "%*u %" SCNu64 " %" SCNu64, &resident, &of_files) != 2) {
    return 0;
  }
  return (resident - std::min(resident, of_files)) * PageBytes();
}

uint64_t TrimHeap(int statm) {
  // By default, the allocator learns to keep large blocks, up to 64 MiB in the heap of each thread,
  // where no other thread can use them and trimming does not reach them. That is faster, but a
  // process that has once been short of memory cannot afford it.
  constexpr int kReturnedBlockBytes = 1 << 20;
  ::mallopt(M_MMAP_THRESHOLD, kReturnedBlockBytes);
  ::mallopt(M_TRIM_THRESHOLD, 2 * kReturnedBlockBytes);
  ::malloc_trim(0);
  // If the program has another allocator than that of the C library, these numbers are 0.
  const struct mallinfo2 heap = ::mallinfo2();
  const uint64_t resident = PrivateMemory(statm);
  const uint64_t allocated = heap.uordblks + heap.hblkhd;
  return std::min<uint64_t>(heap.fordblks, resident - std::min(resident, allocated));
}

void UseAllFileDescriptors() {
  rlimit limit = {};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);  // If setrlimit() fails, the limit stays as it was.
}

void UnblockSignal(int signal) {
  sigset_t one;
  ::sigemptyset(&one);
  ::sigaddset(&one, signal);
  ::pthread_sigmask(SIG_UNBLOCK, &one, nullptr);
}

void ReplaceSignalAction(int signal, void (*found)(int), void (*wanted)(int)) {
  struct sigaction action = {};
  if (::sigaction(signal, nullptr, &action) == 0 && action.sa_handler == found)
    ::signal(signal, wanted);
}

}  // namespace troupe
