#include "troupe/compute/pmi/mpi_scratch.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <filesystem>
#include <utility>

#include "troupe/compute/ranks/node_channel.h"

namespace troupe {
namespace {

constexpr char kScratchPrefix[] = "troupe-mpi-";

const char* ScratchParent() { return ::access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp"; }

// Returns none if somebody else has the lock or the directory, or if that is gone.
OwnFd LockScratch(const std::string& path) {
  OwnFd lock(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat status = {};
  const bool is_ours = lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0 &&
                       ::fstat(lock.get(), &status) == 0 && status.st_uid == ::geteuid() &&
                       status.st_nlink > 0;
  return is_ours ? std::move(lock) : OwnFd();
}

// Ranks on other nodes of the machine may still add files.
void RemoveScratch(const std::string& path) {
  constexpr int kTriesMax = 4;
  std::error_code error;
  for (int tries = 0; tries == 0 || (error && tries < kTriesMax); ++tries) {
    std::filesystem::remove_all(path, error);
  }
}

}  // namespace

std::string MpiScratch::PathFor(const std::string& unique_name) {
  return absl::StrCat(ScratchParent(), "/", kScratchPrefix, unique_name);
}

void MpiScratch::Sweep() {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(ScratchParent(), error), end;
       !error && entry != end; entry.increment(error)) {
    if (!entry->path().filename().string().starts_with(kScratchPrefix)) continue;
    if (const OwnFd lock = LockScratch(entry->path())) RemoveScratch(entry->path());
  }
}

MpiScratch::MpiScratch(std::string path) : path_(std::move(path)) {
  Sweep();
  constexpr int kTriesMax = 1000;  // Another sweep may come between the directory and its lock.
  for (int tries = 0; !lock_; ++tries) {
    if (tries > 0) ::usleep(1000);
    const bool exists = ::mkdir(path_.c_str(), 0700) == 0 || errno == EEXIST;
    CheckSystem(exists && tries < kTriesMax ? 0 : -1, ("create " + path_).c_str());
    lock_ = LockScratch(path_);
  }
}

MpiScratch::~MpiScratch() { RemoveScratch(path_); }

}  // namespace troupe
