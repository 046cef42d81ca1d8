// Tests of ProcessLimits: the limits of control groups are found in both versions.
#include "troupe/runtime/os/process_limits.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "troupe/runtime/os/posix.h"

namespace troupe {
namespace {

class ProcessLimitsTest : public ::testing::Test {
 protected:
  ProcessLimitsTest() {
    std::string folder = ::testing::TempDir() + "troupe-cgroup-XXXXXX";
    files_.root = ::mkdtemp(folder.data());
    files_.membership = files_.root + "/membership";
  }
  ~ProcessLimitsTest() override { std::filesystem::remove_all(files_.root); }

  void Write(const std::string& name, const std::string& text) {
    const std::filesystem::path path = files_.root + "/" + name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text << "\n";
  }

  CgroupFiles files_;
};

TEST_F(ProcessLimitsTest, AreTheLeastOfAllGroupsAboveTheProcess) {
  Write("membership", "0::/system.slice/shop:1.service");
  Write("system.slice/shop:1.service/memory.max", "max");
  Write("system.slice/shop:1.service/cpu.max", "max 100000");
  EXPECT_EQ(CgroupMemoryBytes(files_), std::nullopt);
  EXPECT_EQ(CgroupCores(files_), std::nullopt);
  Write("system.slice/memory.max", "3000");
  Write("system.slice/cpu.max", "250000 100000");
  EXPECT_EQ(CgroupMemoryBytes(files_), 3000u);
  EXPECT_EQ(CgroupCores(files_), 2.5);
  Write("system.slice/shop:1.service/memory.high", "2000");
  EXPECT_EQ(CgroupMemoryBytes(files_), 2000u);
}

TEST_F(ProcessLimitsTest, AreFoundInVersion1) {
  Write("membership", "4:memory:/a/b\n3:cpuset:/x\n2:cpu,cpuacct:/c\n0::/");
  Write("memory/memory.limit_in_bytes", "9223372036854771712");
  Write("cpu/cpu.cfs_quota_us", "-1");
  Write("cpu/cpu.cfs_period_us", "100000");
  EXPECT_EQ(CgroupMemoryBytes(files_), std::nullopt);
  EXPECT_EQ(CgroupCores(files_), std::nullopt);
  Write("memory/a/b/memory.limit_in_bytes", "5000");
  Write("cpu/c/cpu.cfs_quota_us", "25000");
  Write("cpu/c/cpu.cfs_period_us", "100000");
  EXPECT_EQ(CgroupMemoryBytes(files_), 5000u);
  EXPECT_EQ(CgroupCores(files_), 0.25);
}

TEST_F(ProcessLimitsTest, AreFoundInAContainerThatSeesOnlyItsOwnGroup) {
  Write("membership", "4:memory:/docker/1234");
  Write("memory/memory.limit_in_bytes", "7000");
  EXPECT_EQ(CgroupMemoryBytes(files_), 7000u);
}

TEST(PrivateMemory, RisesWithTheMemoryThatIsWritten) {
  const OwnFd statm(::open("/proc/self/statm", O_RDONLY));
  const uint64_t before = PrivateMemory(statm.get());
  const std::string block(64 << 20, 'x');
  EXPECT_GT(PrivateMemory(statm.get()), before + (60 << 20));
  EXPECT_EQ(block.find('y'), block.npos);
}

}  // namespace
}  // namespace troupe
