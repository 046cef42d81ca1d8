#include "troupe/compute/output/open_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <vector>

namespace troupe {
namespace {

// Processes end at any time, so an error only ends the list.
std::vector<std::filesystem::path> EntriesOfProc(const std::filesystem::path& directory) {
  std::vector<std::filesystem::path> entries;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    entries.push_back(entry->path());
  }
  return entries;
}

std::vector<std::string> WritablePathsOf(const std::filesystem::path& process) {
  std::vector<std::string> paths;
  for (const std::filesystem::path& descriptor : EntriesOfProc(process / "fd")) {
    struct stat link = {};  // Its mode is that in which the file was opened.
    if (::lstat(descriptor.c_str(), &link) != 0 || (link.st_mode & S_IWUSR) == 0) continue;
    std::error_code closed;
    paths.push_back(std::filesystem::read_symlink(descriptor, closed));
  }
  std::ifstream maps(process / "maps");
  for (std::string line; std::getline(maps, line);) {  // As in "7f00-7f80 rw-s 0 08:01 77 /path".
    const size_t mode = line.find(' ') + 1;
    const size_t path = line.find('/');
    if (path != std::string::npos && line[mode + 1] == 'w' && line[mode + 3] == 's') {
      paths.push_back(line.substr(path));
    }
  }
  return paths;
}

}  // namespace

std::optional<std::string> FileOpenForWriting(const std::filesystem::path& directory) {
  const std::string prefix = std::filesystem::canonical(directory).string() + "/";
  const pid_t group = ::getpgrp();
  for (const std::filesystem::path& process : EntriesOfProc("/proc")) {
    const auto pid = static_cast<pid_t>(std::strtol(process.filename().c_str(), nullptr, 10));
    if (pid <= 0 || ::getpgid(pid) != group) continue;
    for (const std::string& path : WritablePathsOf(process)) {
      if (path.starts_with(prefix) && !path.ends_with(" (deleted)")) {
        return path.substr(prefix.size());
      }
    }
  }
  return std::nullopt;
}

bool HasWriter(const std::filesystem::path& file) {
  return std::ranges::any_of(EntriesOfProc("/proc"), [&](const std::filesystem::path& process) {
    return std::ranges::count(WritablePathsOf(process), file.native()) > 0;
  });
}

std::vector<std::string> OwnFilesOpenForWriting(const std::filesystem::path& directory) {
  const std::string prefix = (directory / "").string();
  std::vector<std::string> names;
  for (const std::filesystem::path& descriptor : EntriesOfProc("/proc/self/fd")) {
    const auto fd = static_cast<int>(std::strtol(descriptor.filename().c_str(), nullptr, 10));
    struct stat file = {};
    if (fd <= STDERR_FILENO || ::fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) ||
        file.st_nlink == 0 || (::fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY) {
      continue;
    }
    std::error_code closed;
    const std::string path = std::filesystem::read_symlink(descriptor, closed);
    if (path.starts_with(prefix) && !path.starts_with("/dev/") &&
        path.find("/.", prefix.size() - 1) == std::string::npos) {
      names.push_back(path.substr(prefix.size()));
    }
  }
  return names;
}

}  // namespace troupe
