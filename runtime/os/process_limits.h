// ProcessLimits: how much memory and processor time and how many files this process may use, and
// how much memory it uses.
//
// Knows control groups of version 1 and 2. A limit of any group above the process counts.
// Threads: any.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace troupe {

// The files that describe the control groups of a process.
struct CgroupFiles {
  std::string membership = "/proc/self/cgroup";
  std::string root = "/sys/fs/cgroup";
};

// Return nullopt if there is no limit.
std::optional<uint64_t> CgroupMemoryBytes(const CgroupFiles& files = {});
std::optional<double> CgroupCores(const CgroupFiles& files = {});

// Returns the least of the machine's memory, the limit of the control group, and `ulimit -m`.
uint64_t MemoryLimit();
// Returns the resident bytes that the kernel cannot take back, which excludes pages of files.
// `statm` is an open descriptor of /proc/self/statm. Returns 0 if that cannot be read.
uint64_t PrivateMemory(int statm);
// Returns free pages of the heap to the kernel. Then returns how many resident bytes of the heap
// are still free, because they share their pages with used bytes.
uint64_t TrimHeap(int statm);

// Raises the soft limit of open files to the hard limit (getrlimit(2), RLIMIT_NOFILE). A node needs
// a socket for each client, but login shells allow only 1024 files. Do not use this function in
// programs that call select(2). Threads: any.
void UseAllFileDescriptors();

// A process inherits which signals are blocked or ignored. UnblockSignal() is for this thread and
// those that it starts. ReplaceSignalAction() keeps a handler that the program has installed.
void UnblockSignal(int signal);
void ReplaceSignalAction(int signal, void (*found)(int), void (*wanted)(int));

}  // namespace troupe
