// Tests of RecordFiles: opening a store after a kill, after a power cut, with damaged files, and
// with another format.
#include "troupe/disk/store/record_files.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include <map>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rocks_records.h"
#include "troupe/disk/store/posix_log_files.h"

namespace troupe {
namespace {

using testing::HasSubstr;

class RecordFilesTest : public RocksRecords {
 protected:
  // Returns the store's only non-empty file with this extension.
  std::string FileOf(const std::string& extension) {
    std::string found;
    for (const auto& entry : std::filesystem::directory_iterator(records())) {
      if (entry.path().extension() != extension || entry.file_size() == 0) continue;
      EXPECT_EQ(found, "");
      found = entry.path().string();
    }
    EXPECT_NE(found, "");
    return found;
  }
  void FlipByte(const std::string& file, size_t at) {
    std::fstream stream(file, std::ios::in | std::ios::out | std::ios::binary);
    stream.seekg(static_cast<std::streamoff>(at));
    const int byte = stream.get();
    stream.seekp(static_cast<std::streamoff>(at));
    stream.put(static_cast<char>(byte ^ 0x10));
    EXPECT_TRUE(stream.good());
  }
};

// Returns what `work` does while the process can open no file for its first 200 ms.
absl::Status WithoutDescriptorsAtFirst(const std::function<absl::Status()>& work) {
  rlimit before;
  ::getrlimit(RLIMIT_NOFILE, &before);
  const rlimit none{0, before.rlim_max};
  ::setrlimit(RLIMIT_NOFILE, &none);
  const std::jthread restorer([before] {
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    ::setrlimit(RLIMIT_NOFILE, &before);
  });
  return work();
}

TEST_F(RecordFilesTest, TheStoreAndTheLogWaitOutAShortageOfDescriptors) {
  if (TROUPE_TEST_SLOWDOWN > 1) GTEST_SKIP() << "sanitizers need descriptors of their own";
  Close();
  RecordFiles files(records());
  PosixLogFiles log(std::filesystem::path(records()).parent_path().string());
  std::string seen;
  const auto scan = [&] { return files.Scan("a", "z", [&](auto, auto value) { seen += value; }); };
  const auto reopen_and_scan = [&] {
    files.Close();
    return scan();
  };
  const std::function<absl::Status()> steps[] = {[&] {
                                                   return files.Write({{PutRecord{"a", "kept"}}});
                                                 },
                                                 [&] { return files.Flush(); },
                                                 reopen_and_scan,
                                                 [&] { return log.Write(1, 0, "first"); },
                                                 [&] { return log.Flush(1); },
                                                 [&] { return log.Write(2, 0, "second"); },
                                                 [&] { return log.RemoveBefore(2); },
                                                 [&] { return log.Read(2).status(); }};
  for (const auto& step : steps) EXPECT_EQ(WithoutDescriptorsAtFirst(step), absl::OkStatus());
  EXPECT_EQ(seen, "kept");
}

TEST_F(RecordFilesTest, ASnapshotShowsOldRecordsUntilTheStoreIsClosed) {
  Close();
  RecordFiles files(records());
  ASSERT_TRUE(files.Write({{PutRecord{"a", "old"}, PutRecord{"b", "gone"}}}).ok());
  const uint64_t snapshot = files.TakeSnapshot();
  ASSERT_TRUE(files.Write({{PutRecord{"a", "new"}, EraseRecord{"b"}}}).ok());
  std::string seen;
  const auto scan = [&](std::string_view end) {
    return files.Scan(
        "a", end, [&](auto, auto value) { seen += value; }, SIZE_MAX, snapshot);
  };
  EXPECT_TRUE(scan("z").ok() && scan({"a\0", 2}).ok());
  EXPECT_EQ(seen, "oldgoneold");
  files.Close();
  EXPECT_EQ(scan("z").code(), absl::StatusCode::kAborted);
  files.ReleaseSnapshot(snapshot);
}

TEST_F(RecordFilesTest, ErasedBytesLeaveTheDiskOfAnIdleStore) {
  Close();
  const std::string secret = "q8Zk1-secret-Xv5Tw";
  const auto on_disk = [&] {
    return std::ranges::any_of(
        std::filesystem::directory_iterator(records()), [&](const auto& file) {
          std::ifstream in(file.path(), std::ios::binary);
          return std::string(std::istreambuf_iterator<char>(in), {}).find(secret) !=
                 std::string::npos;
        });
  };
  RecordFiles files(records(), 0, absl::Seconds(1));
  ASSERT_TRUE(files.Write({{PutRecord{"k", secret}, PutRecord{"other", "v"}}}).ok());
  // Four tables are compacted for their number. The two later ones are compacted only for their
  // age.
  for (int i = 0; i < 4; ++i, ::usleep(250'000)) files.Age();
  ASSERT_TRUE(files.Write({{EraseRecord{"k"}}}).ok());
  ASSERT_TRUE(on_disk());
  files.Age();
  ::sleep(2);
  files.Age();
  for (int i = 0; i < 200 && on_disk(); ++i) ::usleep(50'000);
  files.Close();
  EXPECT_FALSE(on_disk());
}

TEST_F(RecordFilesTest, DamageInATableIsDataLossUntilTheStoreIsCleared) {
  for (int i = 0; i < 10; ++i) Await(Put(absl::StrCat("k", i), std::string(1000, 'x')));
  Await(Flush());
  Close();
  FlipByte(FileOf(".sst"), 100);
  Reopen();
  const auto error = ScanError();
  EXPECT_EQ(error.code(), absl::StatusCode::kDataLoss) << error;
  EXPECT_THAT(std::string(error.message()), HasSubstr(records()));
  EXPECT_EQ(store().damage(), error);
  Await(store().Clear(machine_->control()));
  EXPECT_TRUE(store().damage().ok());
  Await(Put("k", "v"));
  EXPECT_EQ(Scan(), (Records{{"k", "v"}}));
}

TEST_F(RecordFilesTest, ARebuildLosesOnlyTheDamagedBlocksAndKeepsTheOldFiles) {
  for (int i = 100; i < 200; ++i) Await(Put(absl::StrCat("k", i), std::string(5000, 'x')));
  Await(Flush());
  Close();
  for (const size_t at : {100'000, 300'000}) FlipByte(FileOf(".sst"), at);
  Reopen();
  ASSERT_EQ(ScanError().code(), absl::StatusCode::kDataLoss);
  Await(store().Rebuild(machine_->control(), RecordStore::Keep::kReadable, "gap"));
  EXPECT_TRUE(store().damage().ok());
  const Records list = Scan();
  const std::map<std::string, std::string> found(list.begin(), list.end());
  int in_gaps = 0;
  for (int i = 100; i < 200; ++i) {
    const std::string key = absl::StrCat("k", i);
    const bool in_gap = std::ranges::any_of(found, [&](const auto& gap) {
      return gap.first.starts_with("gap") && gap.first.substr(3) <= key && key < gap.second;
    });
    EXPECT_NE(found.contains(key), in_gap) << key;
    in_gaps += in_gap;
  }
  EXPECT_EQ(in_gaps, 2);
  EXPECT_TRUE(std::filesystem::exists(records() + ".damaged/1/CURRENT"));
  Await(store().Release(machine_->control(), RecordStore::OldFiles::kDelete));
  EXPECT_FALSE(std::filesystem::exists(records() + ".damaged"));
}

TEST_F(RecordFilesTest, ARebuildWithoutTheManifestKeepsAllRecordsButDoubtsThem) {
  Await(Put("k", "v"));
  Close();
  std::filesystem::remove(records() + "/CURRENT");
  Reopen();
  Await(store().Rebuild(machine_->control(), RecordStore::Keep::kReadable, "gap"));
  EXPECT_EQ(Scan(), (Records{{"gap", "\xff"}, {"k", "v"}}));
}

TEST_F(RecordFilesTest, AMissingFileIsDataLossAndNotAnEmptyStore) {
  Await(Put("k", "v"));
  Close();
  for (const auto& file : {FileOf(".sst"), records() + "/CURRENT"}) {
    std::filesystem::rename(file, path_ + "/aside");
    Reopen();
    EXPECT_EQ(ScanError().code(), absl::StatusCode::kDataLoss) << ScanError();
    EXPECT_THAT(ErrorOf(Put("k", "new")), HasSubstr("is damaged"));
    Close();
    std::filesystem::rename(path_ + "/aside", file);
  }
  Reopen();
  EXPECT_EQ(Scan(), (Records{{"k", "v"}}));
}

TEST_F(RecordFilesTest, AStoreOfAnotherFormatIsRefused) {
  Await(Put("k", "v"));
  Close();
  std::ofstream(records() + "/FORMAT") << "troupe records 9\n";
  Reopen();
  EXPECT_EQ(ScanError().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(ErrorOf(Put("k", "v")),
              HasSubstr("is of the format \"troupe records 9\", but this program knows"));
}

TEST_F(RecordFilesTest, WhatIsLeftOfAMakingThatWasCutShortIsNoStore) {
  std::filesystem::create_directory(records() + ".tmp");
  std::ofstream(records() + ".tmp/CURRENT") << "half";
  EXPECT_EQ(Scan(), Records());
  Await(Put("k", "v"));
  EXPECT_FALSE(std::filesystem::exists(records() + ".tmp"));
  Reopen();
  EXPECT_EQ(Scan(), (Records{{"k", "v"}}));
}

TEST_F(RecordFilesTest, ScansThatRunWhenItClosesAreCutShort) {
  Close();
  RecordFiles files(records());
  const RecordChange changes[] = {PutRecord{"a", "1"}, PutRecord{"b", "2"}};
  ASSERT_TRUE(files.Write(changes).ok());
  int shown = 0;
  auto scan = [&] {
    return files.Scan("", kEnd, [&](auto, auto) {
      ++shown;
      files.EndScans();
    });
  };
  EXPECT_EQ(scan().code(), absl::StatusCode::kCancelled);
  files.Close();
  EXPECT_EQ(scan().code(), absl::StatusCode::kCancelled);
  EXPECT_EQ(shown, 1);
}

// Not a test by itself: the test below runs this code in a child process, with TROUPE_TEST_RECORDS
// set. The child process writes until it is killed, and flushes after every 100 writes. It
// prints one byte for each flushed write.
TEST(RecordFilesVictim, Writes) {
  const char* path = std::getenv("TROUPE_TEST_RECORDS");
  if (path == nullptr) GTEST_SKIP() << "another test starts this one in a process of its own";
  auto machine = MakeMachineOn(path);
  for (int i = 0;; ++i) {
    const std::string number = absl::StrCat(1'000'000 + i);
    RecordStore& store = *machine->record_store();
    (void)store.Write(machine->control(), {PutRecord{"a" + number, std::string(50, 'a')},
                                           PutRecord{"b" + number, std::string(50, 'b')}});
    if (i % 100 != 99) continue;
    store.Flush(machine->control()).wait(machine->wait_scope());
    KJ_ASSERT(::write(STDOUT_FILENO, std::string(100, '.').data(), 100) == 100);
  }
}

class Victim {
 public:
  explicit Victim(const std::string& path) {
    int out[2];
    KJ_REQUIRE(::pipe2(out, O_CLOEXEC) == 0);
    out_ = out[0];
    posix_spawn_file_actions_t actions;
    ::posix_spawn_file_actions_init(&actions);
    ::posix_spawn_file_actions_adddup2(&actions, out[1], STDOUT_FILENO);
    std::string program = "test", filter = "--gtest_filter=RecordFilesVictim.Writes";
    std::string brief = "--gtest_brief=1", where = "TROUPE_TEST_RECORDS=" + path;
    char* arguments[] = {program.data(), filter.data(), brief.data(), nullptr};
    char* environment[] = {where.data(), nullptr};
    KJ_REQUIRE(::posix_spawn(&pid_, "/proc/self/exe", &actions, nullptr, arguments, environment) ==
               0);
    ::posix_spawn_file_actions_destroy(&actions);
    ::close(out[1]);
  }
  // Kills the child process after it has reported `resolved` completed writes. Returns how many it
  // has reported in total.
  size_t KillAfter(size_t resolved) {
    size_t seen = Read(resolved);
    ::kill(pid_, SIGKILL);
    seen += Read(SIZE_MAX);
    int status = 0;
    ::waitpid(pid_, &status, 0);
    EXPECT_TRUE(WIFSIGNALED(status)) << status;
    ::close(out_);
    return seen;
  }

 private:
  size_t Read(size_t dots) {
    char text[4096];
    size_t seen = 0;
    while (seen < dots) {
      const ssize_t n = ::read(out_, text, sizeof text);
      if (n <= 0) break;
      seen += static_cast<size_t>(std::count(text, text + n, '.'));
    }
    return seen;
  }
  pid_t pid_ = 0;
  int out_ = -1;
};

TEST_F(RecordFilesTest, AKillLosesNothingFlushedAndLeavesWholeWritesInOrder) {
  for (size_t kill_after : {1u, 300u, 1000u}) {
    Close();
    std::filesystem::remove_all(records());
    const size_t resolved = Victim(path_).KillAfter(kill_after);
    EXPECT_GE(resolved, kill_after);
    Reopen();
    const Records a = Scan("a", "b"), b = Scan("b", "c");
    EXPECT_GE(a.size(), resolved);
    ASSERT_EQ(a.size(), b.size());
    for (size_t i = 0; i < a.size(); ++i) {
      ASSERT_EQ(a[i].first, absl::StrCat("a", 1'000'000 + i));
      ASSERT_EQ(b[i].first, absl::StrCat("b", 1'000'000 + i));
    }
  }
}

}  // namespace
}  // namespace troupe
