// The code of modules/compute/docs/blobs.md: blobs in calls and in state. Also the files on a real
// disk.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "blob_album.troupe.h"
#include "troupe/compute/blobs.h"
#include "troupe/compute/files.h"
#include "troupe/compute/map_file.h"
#include "troupe/compute/os/disk_blob_files.h"
#include "troupe/compute/program.h"
#include "troupe/runtime/fail.h"
#include "troupe/sim/cluster.h"

namespace troupe::blob_test {
namespace {

std::string Shrink(std::string_view photo) { return std::string(photo.substr(0, 5)); }

class AlbumActor final : public Album::Actor {
  Task<void> SetCover(troupe::Blob photo) override {
    state_.cover = photo;
    co_return;
  }
  Task<troupe::Blob> Thumbnail() override {
    troupe::Blobs blobs(context());
    troupe::SharedBytes pixels = co_await blobs.Get(state_.cover);
    auto putting = blobs.Put(Shrink(pixels.text()), {.here = true, .keep_unread = absl::Hours(1)});
    co_return co_await putting;
  }
};

Task<Blob> StorePhoto(troupe::Client& client, std::string bytes) {
  troupe::Blobs blobs(client);
  auto putting = blobs.Put(std::move(bytes));
  troupe::Blob photo = co_await putting;
  troupe::SharedBytes all = co_await blobs.Get(photo);
  troupe::SharedBytes header = co_await blobs.Get(photo, 0, 16);  // Offset and size.
  EXPECT_EQ(all.text().substr(0, 16), header.text());

  auto album = client.Get<Album>("holiday");
  co_await album.SetCover(photo);
  co_return photo;
}

Task<std::string> StoreModel(troupe::Client& client, std::vector<float> weights) {
  troupe::Files files(client);
  auto putting = files.Put("models/v7", std::move(weights));
  co_await putting;
  auto getting = files.Get("models/v7");
  troupe::SharedBytes bytes = co_await getting;
  std::span<const float> again = bytes.As<float>();
  co_return std::to_string(again.back());
}

class CopyingAlbum final : public Album::Actor {
  Task<void> SetCover(troupe::Blob) override { co_return; }
  Task<troupe::Blob> Thumbnail() override {
    auto putting = troupe::Blobs(context()).Put(std::string("small"));
    const troupe::Blob small = co_await putting;
    auto setting = context().Get<Album>("other").SetCover(small);
    co_await setting;
    co_await context().Sleep(absl::Seconds(1));
    co_return small;
  }
};

TEST(BlobGuide, AReplayPassesOnTheSameBlob) {
  troupe::Program program;
  program.Host<CopyingAlbum>();
  sim::Cluster cluster({.nodes = {"a", "b", "c", "d"}}, program.registry());
  const auto album = cluster.AddClient("user").Get<Album>("holiday");
  ASSERT_TRUE(cluster.AwaitStable());
  auto copying = album.Thumbnail().AsPromise().ignoreResult().eagerlyEvaluate(nullptr);
  cluster.Run(absl::Milliseconds(500));
  cluster.Kill(cluster.PrimaryOf(album.id()));
  cluster.Await(kj::mv(copying));
}

TEST(BlobGuide, ABlobInTheStateOfAnActorSurvivesItsNode) {
  troupe::Program program;
  program.Host<AlbumActor>();
  sim::Cluster cluster({.nodes = {"a", "b", "c", "d"}}, program.registry());
  Client& client = cluster.AddClient("user");
  ASSERT_TRUE(cluster.AwaitStable());
  const Blob photo = cluster.Await(StorePhoto(client, "beach" + std::string(10 << 20, '~')));
  const auto album = client.Get<Album>("holiday");
  cluster.Kill(cluster.PrimaryOf(album.id()));
  const Blob small = cluster.Await(album.Thumbnail());
  EXPECT_EQ(cluster.NewestMap()->FindBoot(small.home)->name, cluster.PrimaryOf(album.id()));
  EXPECT_EQ(cluster.Await(Blobs(client).Get(small)).text(), "beach");

  cluster.Await(Blobs(client).Erase(photo));
  auto lost = album.Thumbnail().AsPromise().then(
      [](auto&&) { return false; },
      [](kj::Exception&& error) { return IsBlobLost(Error(kj::mv(error))); });
  EXPECT_TRUE(cluster.Await(kj::mv(lost)));
  auto refused = Files(client).List().AsPromise().then(
      [](auto&&) { return std::string(); }, [](kj::Exception&& error) { return Words(error); });
  EXPECT_THAT(cluster.Await(kj::mv(refused)), ::testing::HasSubstr("stores no files"));
}

TEST(BlobGuide, AFileHoldsNumbers) {
  Program program;
  sim::Cluster cluster({}, program.Files().registry());
  Client& client = cluster.AddClient("user");
  ASSERT_TRUE(cluster.AwaitStable());
  EXPECT_EQ(cluster.Await(StoreModel(client, {1, 2.5})), "2.500000");
}

class BlobDisk : public ::testing::Test {
 protected:
  BlobDisk() { std::filesystem::create_directory(directory_); }
  ~BlobDisk() override { std::filesystem::remove_all(directory_); }
  static std::shared_ptr<BlobFile> Filled(BlobFiles& files, std::string name, size_t size, char c) {
    auto file = *files.Create(name, size);
    const std::string text(size, c);
    EXPECT_TRUE(file->Write(0, std::as_bytes(std::span(text))).ok());
    return file;
  }
  static bool IsAll(const FileBytes& read, char c) {
    return std::ranges::all_of(read.bytes, [c](std::byte b) { return b == std::byte(c); });
  }
  const std::string directory_ = ::testing::TempDir() + "troupe-blobs-" + std::to_string(getpid());
};

TEST_F(BlobDisk, MapFileReturnsARangeOrNamesThePath) {
  const std::string path = directory_ + "/text";
  std::ofstream(path) << std::string(1 << 20, 'a') << "end";
  SetSharedDirs({{directory_}});
  troupe::SharedBytes rest = troupe::MapFile(path, /*offset=*/5000);
  EXPECT_EQ(rest.text(), std::string((1 << 20) - 5000, 'a') + "end");
  EXPECT_EQ(MapFile(path, 1 << 20, 100).text(), "end");
  EXPECT_EQ(MapFile(path, 2 << 20).text(), "");
  EXPECT_THAT([&] { MapFile(path + "x"); },
              ::testing::ThrowsMessage<Error>(::testing::HasSubstr(path + "x")));
  EXPECT_THROW(MapFile(directory_), Error);
}

TEST_F(BlobDisk, OnlyKeptFilesAreFoundAgainAndAShortFileIsAnError) {
  const auto files = NamedBlobFiles(directory_ + "/blobs");
  Filled(*files, "kept", 1 << 20, 'k')->SetFate(BlobFile::Fate::kKeep);
  const auto removed = Filled(*files, "removed", 1 << 20, 'r')->Read(0, 1 << 20);
  EXPECT_TRUE(IsAll(*removed, 'r'));
  const auto found = *NamedBlobFiles(directory_ + "/blobs")->List();
  ASSERT_EQ(found.size(), 1u);
  EXPECT_TRUE(IsAll(*found[0]->Read(4097, 500'000), 'k'));
  std::filesystem::resize_file(directory_ + "/blobs/kept", 1000);
  EXPECT_TRUE(absl::IsDataLoss(found[0]->Read(0, 1 << 20).status()));
  EXPECT_TRUE(absl::IsDataLoss(found[0]->Read(0, 2000).status()));
  EXPECT_TRUE(absl::IsResourceExhausted(files->Create("huge", uint64_t{1} << 60).status()));
}

TEST_F(BlobDisk, TemporaryFilesShareNoBytesWhenTheirRoomIsUsedAgain) {
  const auto files = TemporaryBlobFiles();
  Random random(1);
  std::vector<std::pair<FileBytes, char>> reads(200);  // More than get a file of their own.
  std::vector<std::shared_ptr<BlobFile>> kept(200);
  for (int i = 0; i < 600; ++i) {
    const size_t size = i % 8 == 0 ? 1 + random.Below(9000) : 270'000 + random.Below(9000);
    const size_t slot = i < 200 ? i : random.Below(200);
    kept[slot] = Filled(*files, "", size, static_cast<char>(i));
    reads[random.Below(200)] = {*kept[slot]->Read(0, size), static_cast<char>(i)};
  }
  for (const auto& [read, c] : reads) EXPECT_TRUE(IsAll(read, c));
}

}  // namespace
}  // namespace troupe::blob_test
