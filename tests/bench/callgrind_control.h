// CallgrindControl: the memory through which the benchmark `instructions` controls the processes
// that it runs under callgrind. It is a file that the benchmark and all these processes map.
// counted_cluster.cc has the benchmark's side, and callgrind_preload.cc that of the processes.
#pragma once

#include <fcntl.h>
#include <semaphore.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>

// The environment variables that tell a process the path of the file, and its own index.
inline constexpr char kControlFileVariable[] = "BENCH_CONTROL_FILE";
inline constexpr char kProcessIndexVariable[] = "BENCH_PROCESS_INDEX";

struct CallgrindControl {
  static constexpr int kProcesses = 4;  // Three nodes, and then the client.

  // Maps the file, which is created with zeros if it does not exist. Returns null after an error.
  static CallgrindControl* Map(const char* path) {
    const int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0) return nullptr;
    void* memory =
        ftruncate(file, sizeof(CallgrindControl)) == 0
            ? mmap(nullptr, sizeof(CallgrindControl), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0)
            : MAP_FAILED;
    close(file);
    return memory == MAP_FAILED ? nullptr : static_cast<CallgrindControl*>(memory);
  }

  // The virtual time, which the clocks of all processes show.
  std::atomic<int64_t> now_ns;
  // The benchmark sets `request`, and posts the semaphore of each process. Each process then passes
  // the request on to callgrind, and posts `done`.
  enum class Request { kStartCounting, kWriteProfile, kStopCounting } request;
  sem_t asked[kProcesses];
  sem_t done;
};
