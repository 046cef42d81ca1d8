// Tests of a process that may not open any more files.
#include "troupe/runtime/os/process_limits.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "gtest/gtest.h"
#include "troupe/runtime/kj_time.h"
#include "uv_loop.h"

namespace troupe {
namespace {

// Restores the limit of open files after each test.
class FileDescriptorsTest : public testing::Test {
 protected:
  FileDescriptorsTest() { ::getrlimit(RLIMIT_NOFILE, &before_); }
  ~FileDescriptorsTest() override { ::setrlimit(RLIMIT_NOFILE, &before_); }

  void SetSoftLimit(rlim_t limit) {
    const rlimit now = {limit, before_.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &now), 0);
  }

  rlimit before_ = {};
};

TEST_F(FileDescriptorsTest, AllThatTheUserMayHaveAreUsed) {
  SetSoftLimit(before_.rlim_max / 2);
  UseAllFileDescriptors();
  rlimit now = {};
  ::getrlimit(RLIMIT_NOFILE, &now);
  EXPECT_EQ(now.rlim_cur, before_.rlim_max);
}

TEST_F(FileDescriptorsTest, AListenerSaysThatItHasNoneLeftAndGoesOnWhenItHas) {
  UvLoop loop;
  auto listener = loop.network.Listen("127.0.0.1:0");
  ASSERT_TRUE(listener.ok());
  auto dialed = loop.network.Dial((*listener)->address(), absl::Seconds(5)).wait(loop.scope);
  ASSERT_EQ(dialed.outcome, DialOutcome::kConnected);
  const int next = ::open("/dev/null", O_RDONLY);
  ::close(next);
  SetSoftLimit(static_cast<rlim_t>(next));  // All descriptors below the limit are in use.
  auto accepting = (*listener)->Accept();
  loop.timer().afterDelay(ToKj(absl::Milliseconds(20))).wait(loop.scope);
  EXPECT_TRUE((*listener)->IsExhausted());
  SetSoftLimit(before_.rlim_cur);
  EXPECT_NE(accepting.wait(loop.scope).stream.get(), nullptr);
  EXPECT_FALSE((*listener)->IsExhausted());
}

}  // namespace
}  // namespace troupe
