// BlobFiles on a real file system: blobs leave some room and some inodes to other data.
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <thread>

#include "troupe/compute/os/disk_blob_files.h"

namespace troupe::blob_files_test {

// Runs `check` in a child process that has a file system of its own, with 40 MiB and 200 inodes.
void ExpectOnSmallDisk(const std::function<bool(const std::string& directory)>& check) {
  constexpr int kCannotMount = 77;
  std::string directory = ::testing::TempDir() + "troupe-disk-XXXXXX";
  ASSERT_NE(::mkdtemp(directory.data()), nullptr);
  const auto user = ::getuid(), group = ::getgid();
  const pid_t child = ::fork();
  if (child == 0) {
    if (::unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0) ::_exit(kCannotMount);
    std::ofstream("/proc/self/setgroups") << "deny";
    std::ofstream("/proc/self/uid_map") << "0 " << user << " 1";
    std::ofstream("/proc/self/gid_map") << "0 " << group << " 1";
    if (::mount("small", directory.c_str(), "tmpfs", 0, "size=40m,nr_inodes=200") != 0) {
      ::_exit(kCannotMount);
    }
    ::setenv("TMPDIR", directory.c_str(), 1);
    ::_exit(check(directory) ? 0 : 1);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  std::filesystem::remove(directory);
  if (WEXITSTATUS(status) == kCannotMount) GTEST_SKIP() << "this user cannot mount a tmpfs";
  EXPECT_EQ(status, 0);
}

TEST(DiskBlobFiles, LeaveSomeInodesFree) {
  ExpectOnSmallDisk([](const std::string& directory) {
    const auto files = NamedBlobFiles(directory + "/blobs");
    std::vector<absl::StatusOr<std::shared_ptr<BlobFile>>> made;
    for (int i = 0; i < 250; ++i) made.push_back(files->Create(std::to_string(i), 1));
    struct statvfs disk = {};
    return absl::IsResourceExhausted(made.back().status()) &&
           ::statvfs(directory.c_str(), &disk) == 0 && disk.f_favail == 10;
  });
}

// Two threads each create a file at the same time. Both files would fit on the disk, but a
// twentieth of the disk must stay free. So exactly one thread must succeed.
TEST(DiskBlobFiles, TwoThreadsDoNotTakeTheSpareRoomTogether) {
  ExpectOnSmallDisk([](const std::string& directory) {
    constexpr uint64_t kSize = 39 << 19;
    const std::shared_ptr<BlobFiles> kinds[] = {NamedBlobFiles(directory + "/blobs"),
                                                TemporaryBlobFiles()};
    for (int round = 0; round < 40; ++round) {  // Tries each pair of kinds.
      absl::StatusOr<std::shared_ptr<BlobFile>> first, second;
      std::atomic<int> ready = 0;
      const auto create = [&](BlobFiles& files, const char* name) {
        for (++ready; ready < 2;) std::this_thread::yield();
        return files.Create(name, kSize);
      };
      std::thread other([&] { first = create(*kinds[round % 2], "first"); });
      second = create(*kinds[round / 2 % 2], "second");
      other.join();
      if (first.ok() == second.ok()) return false;
    }
    return true;
  });
}

}  // namespace troupe::blob_files_test
