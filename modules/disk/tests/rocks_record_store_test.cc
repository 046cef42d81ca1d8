// Tests of RocksRecordStore: only a flush waits for the disk, writes keep their order, files are
// created only when needed, and after a disk failure every write fails.
#include "troupe/disk/store/rocks_record_store.h"

#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <mutex>
#include <thread>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kj/vector.h"
#include "rocks_records.h"

namespace troupe {
namespace {

// Controls what fdatasync() and statvfs() do. This file replaces these functions below.
struct Disk {
  std::mutex mutex;
  std::condition_variable changed;
  bool held = false;   // While true, calls of fdatasync() wait.
  size_t waiting = 0;  // How many calls of fdatasync() wait.
  int error = 0;       // The errno with which fdatasync() fails, or 0.
  size_t calls = 0;
  std::atomic<uint64_t> free_bytes = UINT64_MAX;  // The most that statvfs() reports.
};
Disk disk;

}  // namespace
}  // namespace troupe

extern "C" int fdatasync(int fd) {
  auto& disk = troupe::disk;
  std::unique_lock lock(disk.mutex);
  ++disk.calls;
  ++disk.waiting;
  disk.changed.notify_all();
  disk.changed.wait(lock, [&] { return !disk.held; });
  --disk.waiting;
  if (disk.error != 0) {
    errno = disk.error;
    return -1;
  }
  lock.unlock();
  return static_cast<int>(::syscall(SYS_fdatasync, fd));
}

extern "C" int statvfs(const char* path, struct statvfs* out) {
  struct statvfs64 real = {};
  if (::statvfs64(path, &real) != 0) return -1;
  out->f_bsize = out->f_frsize = real.f_frsize;
  out->f_blocks = real.f_blocks;
  out->f_bfree = out->f_bavail =
      std::min<uint64_t>(troupe::disk.free_bytes / real.f_frsize, real.f_bavail);
  return 0;
}

namespace troupe {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

class RocksRecordStoreTest : public RocksRecords {
 protected:
  ~RocksRecordStoreTest() noexcept override {
    Fail(0);
    disk.free_bytes = UINT64_MAX;
  }

  void Fail(int error) {
    std::lock_guard lock(disk.mutex);
    disk.error = error;
  }
  void Hold(bool held) {
    std::lock_guard lock(disk.mutex);
    disk.held = held;
    disk.changed.notify_all();
  }
  void UntilTheDiskIsAsked() {
    std::unique_lock lock(disk.mutex);
    EXPECT_TRUE(
        disk.changed.wait_for(lock, std::chrono::seconds(20), [] { return disk.waiting > 0; }));
  }
  bool Becomes(DiskRoom room) {
    for (int i = 0; i < 1000 && store().room() != room; ++i)
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    return store().room() == room;
  }
  size_t Syncs() {
    std::lock_guard lock(disk.mutex);
    return disk.calls;
  }
};

TEST(RocksRecordStore, ANodeThatKeepsNothingOnDiskHasNone) {
  auto machine = UvMachine::Create({.node = "test"});
  EXPECT_EQ((*machine)->record_store(), nullptr);
}

TEST_F(RocksRecordStoreTest, NothingIsMadeBeforeTheFirstWrite) {
  EXPECT_THAT(Scan(), ElementsAre());
  EXPECT_FALSE(std::filesystem::exists(records()));
  Await(Put("k", "v"));
  EXPECT_TRUE(std::filesystem::exists(records()));
}

TEST_F(RocksRecordStoreTest, KeepsWhatWasWrittenAcrossReopening) {
  Await(Put("k", "first"));
  Await(Write({PutRecord{"k", "second"}, PutRecord{"empty", ""}}));
  const Records written = {{"empty", ""}, {"k", "second"}};
  EXPECT_EQ(Scan(), written);
  for (int i = 0; i < 3; ++i) {
    Reopen();
    EXPECT_EQ(Scan(), written);
  }
  Await(Write({EraseRecord{"empty"}}));
  Reopen();
  EXPECT_EQ(Scan(), (Records{{"k", "second"}}));
}

TEST_F(RocksRecordStoreTest, ScansARangeInTheOrderOfBytes) {
  const std::string zero(1, '\0');
  Await(Write({PutRecord{"b", "2"}, PutRecord{"a\xff", "1"}, PutRecord{"a" + zero, zero},
               PutRecord{"a", "0"}, PutRecord{"c", "3"}}));
  EXPECT_EQ(Scan(),
            (Records{{"a", "0"}, {"a" + zero, zero}, {"a\xff", "1"}, {"b", "2"}, {"c", "3"}}));
  EXPECT_EQ(Scan("a" + zero, "b"), (Records{{"a" + zero, zero}, {"a\xff", "1"}}));
  EXPECT_EQ(Scan("b", "b"), Records());
  EXPECT_EQ(Scan("c", "a"), Records());
}

TEST_F(RocksRecordStoreTest, DoesTheChangesOfAWriteInTheirOrder) {
  Await(Write({PutRecord{"a", "1"}, PutRecord{"b", "1"}, PutRecord{"c", "1"}}));
  Await(Write({PutRecord{"b", "2"}, EraseRecords{"a", "c"}, PutRecord{"a", "3"}, EraseRecord{"c"},
               EraseRecord{"no such"}, EraseRecords{"z", "a"}}));
  EXPECT_EQ(Scan(), (Records{{"a", "3"}}));
  Reopen();
  EXPECT_EQ(Scan(), (Records{{"a", "3"}}));
}

TEST_F(RocksRecordStoreTest, OnlyAFlushWaitsForTheDisk) {
  Await(Put("k", "0"));  // Creates the store.
  const size_t before = Syncs();
  for (int i = 1; i < 100; ++i) Await(Put("k", absl::StrCat(i)));
  EXPECT_EQ(Scan(), (Records{{"k", "99"}}));
  EXPECT_EQ(Syncs(), before);
  Hold(true);
  auto flushed = Flush();
  UntilTheDiskIsAsked();
  EXPECT_FALSE(flushed.poll(machine_->wait_scope()));
  Hold(false);
  Await(kj::mv(flushed));
}

TEST_F(RocksRecordStoreTest, DroppedWritesGoOnAndAreEndedBeforeItCloses) {
  for (int i = 0; i < 100; ++i) auto dropped = Put(absl::StrCat("k", i), "v");
  Reopen();
  EXPECT_EQ(Scan().size(), 100u);
}

// Starts 300 writes at once. Counts those that fail, or resolve on a wrong thread.
class Writer final : public WorkerBody {
 public:
  Writer(Host& host, RecordStore& store, size_t index, std::atomic<int>& errors,
         kj::Function<void()> done)
      : host_(host), store_(store), index_(index), errors_(errors), done_(kj::mv(done)) {
    for (int i = 0; i < 300; ++i) Write(i);
  }

 private:
  void Write(int number) {
    writes_.add(store_
                    .Write(host_, {PutRecord{absl::StrCat(index_, "/", 1000 + number), "v"},
                                   PutRecord{absl::StrCat(index_, " last"), absl::StrCat(number)}})
                    .then([this] {
                      if (std::this_thread::get_id() != thread_) ++errors_;
                      if (++resolved_ == 300) done_();
                    })
                    .eagerlyEvaluate([this](kj::Exception&&) { ++errors_; }));
  }
  Host& host_;
  RecordStore& store_;
  const size_t index_;
  std::atomic<int>& errors_;
  kj::Function<void()> done_;
  const std::thread::id thread_ = std::this_thread::get_id();
  int resolved_ = 0;
  kj::Vector<kj::Promise<void>> writes_;
};

TEST_F(RocksRecordStoreTest, LoopsWriteAtOnceEachInItsOrderAndHearOnTheirOwn) {
  std::atomic<int> errors = 0;
  int left = 3;
  auto all = kj::newPromiseAndFulfiller<void>();
  Await(machine_->StartWorkers(3, [&](size_t index, Host& host) -> kj::Own<WorkerBody> {
    return kj::heap<Writer>(host, store(), index, errors, [&] {
      machine_->control().PostControl([&] {
        if (--left == 0) all.fulfiller->fulfill();
      });
    });
  }));
  Await(kj::mv(all.promise));
  machine_->StopWorkers();
  EXPECT_EQ(errors, 0);
  Reopen();
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(Scan(absl::StrCat(i, "/"), absl::StrCat(i, "0")).size(), 300u);
    EXPECT_EQ(Scan(absl::StrCat(i, " "), absl::StrCat(i, "!")),
              (Records{{absl::StrCat(i, " last"), "299"}}));
  }
}

// ---- Failures

TEST_F(RocksRecordStoreTest, OnceTheDiskFailsEveryWriteRejectsUntilItIsOpenedAgain) {
  Await(Put("k", "safe"));
  Await(Flush());
  Hold(true);
  Await(Put("k", "perhaps"));
  auto first = Flush();
  UntilTheDiskIsAsked();
  auto second = Put("l", "never");
  Fail(EIO);
  Hold(false);
  const std::string error = ErrorOf(kj::mv(first));
  EXPECT_THAT(error, AllOf(HasSubstr("the record store " + records() + " cannot be used"),
                           HasSubstr("nput/output error")));
  EXPECT_EQ(ErrorOf(kj::mv(second)), error);
  Fail(0);
  EXPECT_EQ(ErrorOf(Put("l", "never")), error);
  EXPECT_EQ(ErrorOf(Write({EraseRecords{"", kEnd}})), error);
  Reopen();
  const std::string kept = Scan("k", "l").at(0).second;
  EXPECT_TRUE(kept == "safe" || kept == "perhaps") << kept;
  EXPECT_EQ(Scan("l", kEnd), Records());
  Await(Put("k", "again"));
}

TEST_F(RocksRecordStoreTest, NoticesThatTheDiskFillsThoughNobodyWrites) {
  disk.free_bytes = 40 << 20;
  EXPECT_TRUE(Becomes(DiskRoom::kLow));
  disk.free_bytes = 0;
  EXPECT_TRUE(Becomes(DiskRoom::kFull));
  disk.free_bytes = UINT64_MAX;
  EXPECT_TRUE(Becomes(DiskRoom::kEnough));
}

TEST_F(RocksRecordStoreTest, AFlushOnAFullDiskWaitsForRoomAndLosesNothing) {
  Await(Put("k", "v"));
  Fail(ENOSPC);
  auto flushed = Flush();
  EXPECT_TRUE(Becomes(DiskRoom::kFull));
  EXPECT_EQ(Scan(), (Records{{"k", "v"}}));
  Fail(0);
  Await(kj::mv(flushed));
  Reopen();
  EXPECT_EQ(Scan(), (Records{{"k", "v"}}));
}

TEST_F(RocksRecordStoreTest, CanBeOpenedAndReadOnAFullDisk) {
  Await(Put("k", "v"));
  Close();
  Fail(ENOSPC);
  Reopen();
  EXPECT_EQ(Scan(), (Records{{"k", "v"}}));
  auto written = Put("l", "w");
  EXPECT_TRUE(Becomes(DiskRoom::kFull));
  Fail(0);
  Await(kj::mv(written));
  EXPECT_EQ(Scan().size(), 2u);
}

TEST_F(RocksRecordStoreTest, AStoreThatCannotBeMadeRejects) {
  Fail(EIO);
  const std::string error = ErrorOf(Put("k", "v"));
  EXPECT_THAT(error, HasSubstr("the record store " + records() + " cannot be used"));
  Fail(0);
  EXPECT_EQ(ErrorOf(Put("k", "v")), error);
  EXPECT_EQ(Scan(), Records());
  Reopen();
  Await(Put("k", "v"));  // The first attempt left an incomplete store, which this write replaces.
  EXPECT_EQ(Scan(), (Records{{"k", "v"}}));
}

}  // namespace
}  // namespace troupe
