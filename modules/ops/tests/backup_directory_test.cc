// A directory of backups stores only what has changed, and notices all damage.
#include "troupe/ops/backup/backup_directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class BackupDirectoryTest : public ::testing::Test {
 protected:
  using States = std::map<std::string, std::string>;  // By key.

  BackupDirectoryTest() {
    for (int i = 0; i < 3000; ++i) states_[absl::StrCat(i)] = std::string(300, 'a');
  }
  ~BackupDirectoryTest() override { std::filesystem::remove_all(directory_); }

  std::string Write(BackupWriter::Kind kind = BackupWriter::Kind::kChanges) {
    BackupWriter writer(directory_, cluster_, kind);
    trouble_ = writer.trouble();
    for (int attempt = 0; attempt < 2; ++attempt) {
      writer.Begin();
      std::string bytes;
      for (const auto& [key, state] : states_)
        ActorUpdate{.actor = {1, key}, .state = state}.AppendTo(bytes);
      for (const Updates& page : Updates(bytes).Split(10'000)) writer.Take(3, page);
      writer.End(3);
    }
    return writer.Finish({.id = {random_.Next(), 1}, .cluster = cluster_, .lineages = {{3, 1}}},
                         {blobs_});
  }
  BackupWriter::Pruned Prune(size_t keep) {
    return BackupWriter(directory_, cluster_, BackupWriter::Kind::kFull).Prune(keep);
  }
  std::set<int> Numbers() const {
    std::set<int> out;
    for (const auto& entry : std::filesystem::directory_iterator(directory_))
      out.insert(std::stoi(entry.path().filename()));
    return out;
  }
  static void Flip(const std::string& path, size_t at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    const int byte = file.seekg(static_cast<long>(at)).get();
    file.seekp(static_cast<long>(at)).put(static_cast<char>(byte ^ 0x10));
  }
  static States Read(const std::string& path) {
    States out;
    for (const auto next = BackupOnDisk::Open(path).backup.open(3); const auto page = next();) {
      for (const ActorUpdate& image : *page) out[std::string(image.actor.key)] = image.state;
    }
    return out;
  }
  static std::string Trouble(const std::function<void()>& work) {
    KJ_IF_MAYBE (error, kj::runCatchingExceptions(work)) return Words(*error);
    return "no error";
  }

  const std::string directory_ = absl::StrCat(::testing::TempDir(), "troupe-backups-", getpid());
  Id128 cluster_{1, 1};
  States states_;
  std::string blobs_, trouble_;
  Random random_{1};
};

TEST_F(BackupDirectoryTest, StoresOnlyChangesAndGivesBackEachBackup) {
  std::map<std::string, States> made = {{Write(), states_}};
  for (int round = 0; round < 10; ++round) {
    for (int i = 0; i < 30; ++i) {
      const std::string key = absl::StrCat(random_.Below(3300));
      random_.Chance(0.3) ? (void)states_.erase(key) : (void)(states_[key] = absl::StrCat(round));
    }
    states_.erase(round % 2 == 0 ? states_.begin() : std::prev(states_.end()));
    const std::string file = Write();
    EXPECT_LT(std::filesystem::file_size(file), 3000u) << file;
    made[file] = states_;
  }
  for (const auto& [file, states] : made) EXPECT_EQ(Read(file), states) << file;
  std::filesystem::copy_file(made.begin()->first, directory_ + "/2025-01-01.backup");
  EXPECT_EQ(Read(directory_), states_);
}

TEST_F(BackupDirectoryTest, BeginsAgainIfAskedOrAfterManyChangesOrForAnotherCluster) {
  EXPECT_THAT(Write(), HasSubstr("000001-full.backup"));
  EXPECT_THAT(Write(BackupWriter::Kind::kFull), HasSubstr("000002-full.backup"));
  for (auto& [key, state] : states_) state += "longer";
  EXPECT_THAT(Write(), HasSubstr("000003-changes.backup"));
  EXPECT_THAT(Write(), HasSubstr("000004-full.backup"));
  ++cluster_.lo;
  EXPECT_THAT(Write(), HasSubstr("000005-full.backup"));
}

TEST_F(BackupDirectoryTest, NoticesEachDamagedByteAndEachMissingFile) {
  states_ = {{"a", std::string(100, 'a')}, {"b", "b"}};
  const std::string first = Write();
  states_["b"] = "c";
  const std::string second = Write();
  for (const std::string& path : {first, second}) {
    for (size_t at = 0; at < std::filesystem::file_size(path); ++at) {
      Flip(path, at);
      EXPECT_THAT(Trouble([&] { Read(directory_); }), HasSubstr(path + " is ")) << at;
      Flip(path, at);
    }
  }
  std::filesystem::resize_file(first, 5);
  EXPECT_THAT(Trouble([&] { Read(directory_); }), HasSubstr(first + " is damaged"));
  std::filesystem::remove(first);
  EXPECT_THAT(Trouble([&] { Read(directory_); }), HasSubstr("the backup before it is missing"));
}

TEST_F(BackupDirectoryTest, MakesAFullBackupAndSaysWhyIfAnOlderFileIsDamagedOrMissing) {
  const std::function<void(const std::string&)> mishaps[] = {
      [](auto& path) { Flip(path, std::filesystem::file_size(path) / 2); },
      [](auto& path) { Flip(path, std::filesystem::file_size(path) - 30); },
      [](auto& path) { std::filesystem::resize_file(path, 0); },
      [](auto& path) { std::filesystem::remove(path); }};
  std::string full = Write();
  for (const auto& mishap : mishaps) {
    EXPECT_THAT(Write(), HasSubstr("-changes.backup"));
    EXPECT_EQ(trouble_, "");
    mishap(full);
    EXPECT_THAT(full = Write(), HasSubstr("-full.backup"));
    EXPECT_THAT(trouble_, HasSubstr(directory_));
    EXPECT_EQ(Read(directory_), states_);
  }
}

TEST_F(BackupDirectoryTest, PrunesAllButTheNewestAndWhatTheseNeed) {
  for (int number = 1; number <= 8; ++number) {
    blobs_ = absl::StrCat(number);
    Write(number % 3 == 1 ? BackupWriter::Kind::kFull : BackupWriter::Kind::kChanges);
  }
  EXPECT_EQ(Prune(6).deleted, 0u);
  EXPECT_EQ(Prune(3).deleted, 3u);
  EXPECT_EQ(Numbers(), (std::set{4, 5, 6, 7, 8}));
  EXPECT_EQ(Prune(1).blob_lists, (std::set<std::string>{"7", "8"}));
  EXPECT_EQ(Read(directory_), states_);
  std::filesystem::resize_file(directory_ + "/000008-changes.backup", 5);
  Write();
  EXPECT_EQ(Prune(2).blob_lists, std::nullopt) << "another copy of that file may need any blob";
  Prune(1);
  EXPECT_EQ(Numbers(), std::set{9});
}

TEST_F(BackupDirectoryTest, NeverPrunesTheBackupsOfAnotherCluster) {
  blobs_ = "lost";
  Write();
  Write();
  ++cluster_.lo;
  blobs_ = "new";
  for (int i = 0; i < 3; ++i) Write(BackupWriter::Kind::kFull);
  const BackupWriter::Pruned pruned = Prune(1);
  EXPECT_EQ(Numbers(), (std::set{1, 2, 5}));
  EXPECT_EQ(pruned.of_other_clusters, 2u);
  EXPECT_EQ(pruned.blob_lists, (std::set<std::string>{"lost", "new"}));
}

TEST_F(BackupDirectoryTest, TakesOneBackupAtATimeAndNoOtherFiles) {
  {
    BackupWriter unfinished(directory_, cluster_, BackupWriter::Kind::kFull);
    unfinished.Begin();
    EXPECT_THAT(Trouble([&] { Write(); }), HasSubstr("another backup is being made"));
    EXPECT_THAT(Trouble([&] { Read(directory_); }), HasSubstr("has no whole backup"));
  }
  std::ofstream(directory_ + "/letter.txt");
  EXPECT_THAT(Trouble([&] { Write(); }), HasSubstr("has other files, such as letter.txt"));
}

}  // namespace
}  // namespace troupe
