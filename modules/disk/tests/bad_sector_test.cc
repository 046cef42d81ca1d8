// The files of the log on a disk that cannot read a sector.
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "gtest/gtest.h"
#include "troupe/disk/store/posix_log_files.h"

namespace {

constexpr off_t kPage = 4096;
off_t bad_page_at = -1;

}  // namespace

// Like Linux, it returns what is before the bad page, and fails only at that page.
extern "C" ssize_t pread(int fd, void* buf, size_t nbytes, off_t offset) {
  if (bad_page_at >= 0 && offset >= bad_page_at && offset < bad_page_at + kPage) {
    errno = EIO;
    return -1;
  }
  if (offset < bad_page_at) nbytes = std::min(nbytes, static_cast<size_t>(bad_page_at - offset));
  return ::syscall(SYS_pread64, fd, buf, nbytes, offset);
}

namespace troupe {
namespace {

class BadSectorTest : public testing::Test {
 protected:
  static std::string NewFolder() {
    std::string path = testing::TempDir() + "troupe-log-XXXXXX";
    EXPECT_NE(::mkdtemp(path.data()), nullptr);
    return path;
  }
  void SetUp() override {
    ASSERT_TRUE(log_.Write(1, 0, std::string(kPage, 'a')).ok());
    ASSERT_TRUE(log_.Write(1, kPage, std::string(2 * kPage, 'b')).ok());
    ASSERT_TRUE(log_.Flush(1).ok() && log_.DropCache(1).ok());
  }
  void TearDown() override {
    bad_page_at = -1;
    std::filesystem::remove_all(folder_);
  }

  const std::string folder_ = NewFolder();
  PosixLogFiles log_{folder_};
};

TEST_F(BadSectorTest, CostsOnlyItsPage) {
  bad_page_at = kPage;
  const auto bytes = log_.Read(1);
  ASSERT_TRUE(bytes.ok()) << bytes.status();
  EXPECT_EQ(bytes->substr(0, 3 * kPage),
            std::string(kPage, 'a') + std::string(kPage, '\0') + std::string(kPage, 'b'));
}

TEST_F(BadSectorTest, AtTheEndIsCutOffBeforeTheLogGoesOn) {
  bad_page_at = kPage;
  ASSERT_TRUE(log_.Read(1).ok());
  bad_page_at = -1;
  ASSERT_TRUE(log_.Write(1, kPage - 8, "the next").ok());
  const auto bytes = log_.Read(1);
  ASSERT_TRUE(bytes.ok()) << bytes.status();
  EXPECT_EQ(bytes->substr(0, kPage), std::string(kPage - 8, 'a') + "the next");
  EXPECT_EQ(bytes->find('b'), std::string::npos);
}

}  // namespace
}  // namespace troupe
