#include "troupe/runtime/machine_figures.h"

#include <sys/resource.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <system_error>

#include "troupe/runtime/os/process_limits.h"

namespace troupe {

MachineFigures ReadProcessFigures() {
  MachineFigures out;
  out.memory_max = MemoryLimit();
  rusage used{};
  if (::getrusage(RUSAGE_SELF, &used) == 0) {
    auto seconds = [](const timeval& t) {
      return static_cast<double>(t.tv_sec) + t.tv_usec * 1e-6;
    };
    out.cpu_seconds = seconds(used.ru_utime) + seconds(used.ru_stime);
  }
  uint64_t size = 0, resident = 0;  // In pages.
  if (std::ifstream("/proc/self/statm") >> size >> resident) {
    out.resident_bytes = resident * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  }
  std::error_code error;
  const std::filesystem::directory_iterator files("/proc/self/fd", error);
  if (!error) out.open_files = static_cast<uint64_t>(std::distance(begin(files), end(files)));
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0) out.files_max = limit.rlim_cur;
  return out;
}

}  // namespace troupe
