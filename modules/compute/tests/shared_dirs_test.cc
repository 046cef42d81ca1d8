#include "troupe/compute/shared_dirs.h"
#include "troupe/compute/blob_files.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "kj/common.h"

namespace troupe {
namespace {

TEST(SharedDirs, AKeyIsNotSharedUnderAnotherName) {
  namespace fs = std::filesystem;
  const std::string top = testing::TempDir() + "/shared_dirs" + std::to_string(::getpid());
  KJ_DEFER(fs::remove_all(top); SetSharedDirs({}));
  fs::create_directories(top + "/certs");
  fs::create_directories(top + "/shared");
  for (const char* file : {"/shared/text", "/shared/renewed", "/shared/ca.key", "/certs/gossip"}) {
    std::ofstream(top + file) << "x";
  }
  SetSharedDirs({{top + "/shared"}, {top + "/certs"}});
  fs::create_symlink("../shared/renewed", top + "/certs/tls.key");
  fs::create_hard_link(top + "/certs/gossip", top + "/shared/twin");
  EXPECT_TRUE(CheckShared(top + "/shared/text").ok());
  for (const char* file : {"/shared/renewed", "/shared/twin", "/shared/ca.key", "/certs/tls.key"}) {
    EXPECT_TRUE(absl::IsPermissionDenied(CheckShared(top + file))) << file;
  }
}

}  // namespace
}  // namespace troupe
