// StoredFiles, the actor that maps file names to blobs, refuses invalid blobs, and erases a
// replaced file's blobs only after the replacement is replicated.
#include "blob_cluster.h"
#include "blobs/files.troupe.h"
#include "troupe/compute/files.h"

namespace troupe::blob_test::stored_files {

using compute::StoredFiles;
using ::testing::HasSubstr;

std::string ErrorOfAdd(BlobCluster& cluster, uint64_t content, Blob part) {
  const auto names = cluster.client("user").Get<StoredFiles>(kStoredFilesKey);
  return cluster.ErrorOf<void>(names.Add(content, 0, part));
}

TEST(StoredFilesSim, RefusesAPartOfAWrongSize) {
  BlobCluster cluster;
  for (const uint64_t size : {uint64_t{0}, kFilePartBytesMax + 1, UINT64_MAX}) {
    EXPECT_THAT(ErrorOfAdd(cluster, 5, {{1, 2}, size}), HasSubstr("1 to 67108864 bytes"));
  }
  EXPECT_EQ(ErrorOfAdd(cluster, 5, {{1, 2}, kFilePartBytesMax}), "");
}

TEST(StoredFilesSim, NobodyCanAddAPartToAnEmptyFile) {
  BlobCluster cluster;
  const Files files(cluster.client("user"));
  cluster.Await(files.Put("empty", {}));
  const auto names = cluster.client("user").Get<StoredFiles>(kStoredFilesKey);
  const uint64_t content = cluster.Await(names.Find("empty")).file->content;
  EXPECT_NE(ErrorOfAdd(cluster, content, cluster.Put("abc")), "");
  EXPECT_EQ(cluster.Await(files.Get("empty")).size(), 0u);
}

// A fake that reports inconsistent sizes. It says that every file has 4 bytes, but the file's parts
// add up to 3 + 3 bytes for "long", and to 2^64 + 4 bytes for any other name.
class LyingFilesActor final : public StoredFiles::Actor {
  Task<StoredFiles::FindReply> Find(std::string name) const override {
    StoredFiles::FindReply found;
    found.file.emplace().size = 4;
    found.parts = {{{1, 2}, name == "long" ? 3 : 5u}, {{3, 4}, name == "long" ? 3 : UINT64_MAX}};
    co_return found;
  }
  Task<void> Add(uint64_t, uint32_t, Blob) override { co_return; }
  Task<void> Commit(std::string, uint64_t, uint32_t) override { co_return; }
  Task<void> Discard(uint64_t) override { co_return; }
  Task<bool> Remove(std::string) override { co_return false; }
  Task<StoredFiles::ListReply> List(std::string, std::string) const override { co_return {}; }
};

TEST(StoredFilesSim, AReaderRefusesPartsThatDoNotFitTheSizeOfTheirFile) {
  Program program;
  sim::Cluster cluster({}, program.Host<LyingFilesActor>({.durable = true}).registry());
  const Files files(cluster.AddClient("user"));
  ASSERT_TRUE(cluster.AwaitStable());
  for (const std::string name : {"long", "huge"}) {
    EXPECT_THAT(ErrorOf(cluster, files.Get(name)), HasSubstr("do not fit its size"));
    EXPECT_THAT(ErrorOf<void>(cluster, files.GetInto(name, [](const SharedBytes&) {})),
                HasSubstr("do not fit its size"));
  }
}

// The actor is busy with erasing one file when another file is replaced. Until the other nodes have
// confirmed the replacement, a failover could bring the old file back.
TEST(StoredFilesSim, OldPartsStayUntilTheReplacementIsReplicated) {
  constexpr absl::Duration kLatency = absl::Milliseconds(40);
  BlobCluster cluster;
  const Files files(cluster.client("user"));
  for (const auto* pair : {"ab", "ac", "bc"}) {
    cluster.world().SetLink({pair, 1}, {pair + 1, 1}, {kLatency, kLatency});
  }
  for (int delay = 0; delay < 10; ++delay) {
    for (const auto* name : {"first", "second"}) {
      cluster.Await(files.Put(name, std::string("old"), {.replicas = 3}));
    }
    const Blob old = cluster.Await(files.Find("second"))->parts.at(0);
    auto removing = files.Remove("first");
    cluster.Run(kLatency * delay + kLatency / 2);
    const absl::Time start = cluster.world().Now();
    auto replacing = files.Put("second", {});
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Holders(old).size() < 3; }));
    EXPECT_GE(cluster.world().Now() - start, 2 * kLatency) << delay;
    cluster.Run(absl::Seconds(1));
  }
}

}  // namespace troupe::blob_test::stored_files
