// Blobs and files in a simulated cluster: readers get the right bytes, whatever happens to the
// nodes.
#include "blob_cluster.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/compute/blobs/blob_protocol.h"
#include "troupe/compute/bulk/bulk_connection.h"
#include "troupe/compute/files.h"

namespace troupe::blob_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr size_t kLarge = (9 << 20) + 12345;  // Several pieces, and a short last chunk.
const std::vector<std::string> kFive = {"a", "b", "c", "d", "e"};

std::string FirstPlace(BlobCluster& cluster, const Blob& blob) {
  return BlobPlaces(*cluster.NewestMap(), blob).front()->name;
}

TEST(BlobSim, ReturnsTheBytesAndEachRange) {
  BlobCluster cluster;
  Random random(1);
  for (const size_t size : {size_t{0}, size_t{1}, size_t{16384}, size_t{1} << 20, kLarge}) {
    const std::string text = RandomText(size, size);
    const Blob blob = cluster.Put(text);
    EXPECT_TRUE(cluster.Get(blob) == text) << size;
    EXPECT_THAT(cluster.Holders(blob), SizeIs(size == 0 ? 0 : 2));
    for (int i = 0; i < 20; ++i) {
      const size_t offset = random.Below(size + 1), length = random.Below(size - offset + 1) >> i;
      EXPECT_TRUE(cluster.Await(cluster.blobs.Get(blob, offset, length)).text() ==
                  text.substr(offset, length));
    }
  }
}

TEST(BlobSim, OnlyEqualBytesHaveEqualChecksums) {
  BlobCluster cluster;
  const std::string x(16384, 'x'), y(16384, 'y');
  EXPECT_EQ(cluster.Put(x + y).checksum, cluster.Put(x + y).checksum);
  EXPECT_NE(cluster.Put(x + y).checksum, cluster.Put(y + x).checksum);
}

TEST(BlobSim, WrongArgumentsAreNamed) {
  BlobCluster cluster;
  const Blobs& blobs = cluster.blobs;
  const std::string text = "abc";
  EXPECT_THAT(cluster.ErrorOf(blobs.Put(text, {.replicas = 4})), HasSubstr("1, 2 or 3, got 4"));
  EXPECT_THAT(cluster.ErrorOf(blobs.Put(text, {.keep_unread = {}})), HasSubstr("must be positive"));
  EXPECT_THAT(cluster.ErrorOf(blobs.Get({})), HasSubstr("names no blob"));
  EXPECT_THAT(cluster.ErrorOf(blobs.Get(cluster.Put(text), 2, -1)), HasSubstr("which has 3 bytes"));
}

TEST(BlobSim, ReplicasGoToDifferentZones) {
  BlobCluster cluster({.nodes = {"a", "b", "c", "d"},
                       .zones = {{"a", "east"}, {"b", "east"}, {"c", "east"}, {"d", "west"}}});
  for (int i = 0; i < 20; ++i) EXPECT_EQ(cluster.Holders(cluster.Put("x")).back(), "d");
}

TEST(BlobSim, ThousandsOfGetsWaitForTheirTurn) {
  BlobCluster cluster;
  const std::string text = RandomText(1, 100'000);
  const Blob blob = cluster.Put(text);
  std::vector<Task<SharedBytes>> gets;
  for (size_t i = 0; i < 3000; ++i) gets.push_back(cluster.blobs.Get(blob, i * 30, 10));
  for (size_t i = 0; i < gets.size(); ++i) {
    ASSERT_EQ(cluster.Await(kj::mv(gets[i])).text(), text.substr(i * 30, 10));
  }
}

TEST(BlobSim, AReaderDoesNotNoticeAFaultInMidTransfer) {
  const std::string text = RandomText(1, kLarge);
  for (const uint64_t seed : SeedsOr(1, 5)) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    BlobCluster cluster({.seed = seed});
    const Blob blob = cluster.Put(text);
    const std::string source = FirstPlace(cluster, blob);
    auto getting = cluster.blobs.Get(blob);
    cluster.Run(absl::Microseconds(Random(seed).Below(8000)));
    if (seed % 5 == 0) cluster.Kill(source);
    if (seed % 5 == 1) cluster.PowerOff(source);
    if (seed % 5 == 2) cluster.Pause(source);
    if (seed % 5 == 3) cluster.Partition("user", source);
    if (seed % 5 == 4) cluster.world().ForgetConnections("user", source);
    const auto limit = absl::Seconds(seed % 5 == 0 ? 0.5 : seed % 5 < 3 ? 3 : 6);
    EXPECT_TRUE(cluster.Await(kj::mv(getting), limit).text() == text);
  }
}

TEST(BlobSim, ADamagedReplicaIsNeverReturnedAndIsReplaced) {
  BlobCluster cluster;
  const std::string text = RandomText(1, kLarge);
  const Blob blob = cluster.Put(text);
  const std::string first = FirstPlace(cluster, blob);
  // Neither replica is whole, but together they have all chunks.
  for (const auto& name : cluster.Holders(blob)) {
    cluster.files[name]->Damage(blob.id.ToString(), name == first ? 100'000 : kLarge - 1);
  }
  EXPECT_TRUE(cluster.Get(blob) == text);
  cluster.Run(absl::Seconds(2));
  for (const auto& name : cluster.Holders(blob)) {
    if (name != first) cluster.Kill(name);
  }
  EXPECT_TRUE(cluster.Get(blob) == text);
}

TEST(BlobSim, OnlyTheDamagedRangeOfTheLastReplicaIsLost) {
  BlobCluster cluster;
  const std::string text = RandomText(1, 100'000);
  const Blob blob = cluster.Put(text, {.replicas = 1});
  cluster.files[FirstPlace(cluster, blob)]->Damage("", 50'000);
  EXPECT_TRUE(cluster.FindsLost(cluster.blobs.Get(blob, 50'000, 1)));
  EXPECT_THAT(cluster.ErrorOf(cluster.blobs.Get(blob, 50'000, 1)), HasSubstr("replica is damaged"));
  EXPECT_EQ(cluster.Await(cluster.blobs.Get(blob, 90'000, 9)).text(), text.substr(90'000, 9));
}

TEST(BlobSim, ABlobIsLostOnlyIfAllNodesDenyIt) {
  BlobCluster cluster;
  const Blob blob = cluster.Put("x", {.replicas = 1});
  const std::string holder = FirstPlace(cluster, blob);
  cluster.Partition("user", holder);
  EXPECT_THAT(cluster.ErrorOf(cluster.blobs.Get(blob)),
              HasSubstr("cannot be read now; node " + holder));
  cluster.Kill(holder);
  EXPECT_TRUE(cluster.FindsLost(cluster.blobs.Get(blob)));
  cluster.Heal();
  cluster.Restart(holder);
  ASSERT_TRUE(cluster.AwaitStable());
  cluster.Run(absl::Seconds(3));
  EXPECT_EQ(cluster.Get(blob), "x");
}

TEST(BlobSim, PutAvoidsFullNodesAndSaysWhyItFails) {
  BlobCluster cluster;
  cluster.files["a"]->SetCapacity(1000);
  for (const size_t size : {5000, 6000, 7000, 2'000'000, 3'000'000}) {
    EXPECT_THAT(cluster.Holders(cluster.Put(RandomText(1, size))),
                ::testing::ElementsAre("b", "c"));
  }
  cluster.Run(absl::Seconds(2));
  EXPECT_THAT(
      cluster.ErrorOf(cluster.blobs.Put(RandomText(1, 5000), {.replicas = 3})),
      AllOf(HasSubstr("got 2 of 3 replicas; node a: no room"), HasSubstr("1000 bytes are free")));
  EXPECT_EQ(cluster.CountFiles(), 10u);
}

TEST(BlobSim, ANodeThatLeavesHandsOverItsOnlyReplicasWhileTheyAreRead) {
  for (const uint64_t seed : SeedsOr(1, 1)) {
    BlobCluster cluster({.seed = seed, .nodes = {"a", "b", "c", "d"}});
    std::vector<Blob> blobs;
    for (int i = 0; i < 40; ++i) blobs.push_back(cluster.Put(std::to_string(i), {.replicas = 1}));
    cluster.Leave("b");
    cluster.Add("e");
    for (int round = 0; round < 10 || cluster.has("b"); ++round) {
      for (int i = 0; i < 40; ++i) ASSERT_EQ(cluster.Get(blobs[i]), std::to_string(i)) << seed;
    }
    cluster.Run(absl::Seconds(5));
    for (const Blob& blob : blobs) EXPECT_THAT(cluster.Holders(blob), SizeIs(1)) << seed;
  }
}

TEST(BlobSim, ReplicasExpireUnlessOneOfThemIsRead) {
  BlobCluster cluster;
  const PutOptions options{.keep_unread = absl::Seconds(10)};
  const Blob read = cluster.Put("read", options), unread = cluster.Put("unread", options);
  for (int i = 0; i < 8; ++i) {
    cluster.Run(absl::Seconds(3));
    cluster.Get(read);
  }
  EXPECT_THAT(cluster.Holders(read), SizeIs(2));
  EXPECT_THAT(cluster.Holders(unread), IsEmpty());
  cluster.Run(absl::Seconds(14));
  EXPECT_EQ(cluster.CountFiles(), 0u);
}

TEST(BlobSim, AnErasedBlobDoesNotComeBack) {
  for (const uint64_t seed : SeedsOr(1, 2)) {
    BlobCluster cluster({.seed = seed, .nodes = kFive});
    std::vector<Blob> blobs;
    for (int i = 0; i < 60; ++i) blobs.push_back(cluster.Put(RandomText(i, 200'000)));
    cluster.Kill("a", SimDiskAfter::kKeep);
    cluster.Add("f");
    for (const Blob& blob : blobs) {  // The repair runs meanwhile.
      cluster.Await(cluster.blobs.Erase(blob));
      cluster.Run(absl::Milliseconds(10));
    }
    cluster.Restart("a");  // It has missed the erasing.
    cluster.Run(absl::Seconds(8));
    EXPECT_EQ(cluster.CountFiles(), 0u) << "seed " << seed;
    EXPECT_TRUE(cluster.FindsLost(cluster.blobs.Get(blobs[0])));
  }
}

// One node at a time fails, and loses its files. Puts, gets and erases are under way meanwhile.
TEST(BlobSim, KeepsItsReplicasThroughRandomFaults) {
  for (const uint64_t seed : SeedsOr(1, 2)) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    BlobCluster cluster({.seed = seed, .nodes = kFive});
    Random random(seed);
    std::vector<std::pair<Blob, std::string>> kept;
    for (int round = 0; round < 6; ++round) {
      std::vector<std::pair<Task<Blob>, std::string>> puts;
      std::vector<Task<SharedBytes>> gets;
      std::vector<Task<void>> erases;
      for (; kept.size() > 10; kept.erase(kept.begin())) {
        erases.push_back(cluster.blobs.Erase(kept.front().first));
      }
      for (const auto& [blob, text] : kept) gets.push_back(cluster.blobs.Get(blob));
      for (int i = 0; i < 6; ++i) {
        const std::string text = RandomText(random.Next(), 1 + (random.Below(3 << 20) >> (2 * i)));
        puts.emplace_back(cluster.blobs.Put(text), text);
      }
      cluster.Run(absl::Microseconds(random.Below(6000)));
      const std::string victim = kFive[random.Below(5)];
      const uint64_t fault = random.Below(5);
      if (fault == 0) cluster.Kill(victim, SimDiskAfter::kKeep);
      if (fault == 1) cluster.PowerOff(victim, SimDiskAfter::kKeep);
      if (fault == 2) cluster.Pause(victim);
      if (fault == 3) cluster.Isolate(victim);
      if (fault == 4) cluster.world().ForgetConnections("user", victim);
      for (size_t i = 0; i < gets.size(); ++i) {
        ASSERT_TRUE(cluster.Await(kj::mv(gets[i])).text() == kept[i].second);
      }
      for (auto& erase : erases) cluster.Await(kj::mv(erase));
      for (auto& [put, text] : puts) kept.emplace_back(cluster.Await(kj::mv(put)), text);
      cluster.Run(absl::Milliseconds(random.Below(2000)));
      if (fault < 2) {
        cluster.LoseFiles(victim);
        cluster.Restart(victim);
      }
      if (fault == 2) cluster.Resume(victim);
      cluster.Heal();
      ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
      cluster.Run(absl::Seconds(8));
      for (const auto& [blob, text] : kept) ASSERT_THAT(cluster.Holders(blob), SizeIs(2));
    }
    cluster.Run(absl::Seconds(40));  // A node gives up an unfinished replica after 30 s.
    EXPECT_EQ(cluster.CountFiles(), 2 * kept.size());
  }
}

TEST(BlobSim, ANodeSurvivesWrongRequests) {
  BlobCluster cluster;
  const Blob blob = cluster.Put("abc", {.replicas = 3});
  Random random(1);
  for (int i = 0; i < 200; ++i) {
    const auto number = [&] { return random.Chance(0.3) ? 0 : random.Next() >> random.Below(64); };
    BlobRequest request{BlobRequest::Kind{random.Below(12)}, {blob, number()}, number(), number()};
    request.hold = random.Below(3);
    if (random.Chance(0.5)) request.info.blob.size = number();
    if (request.kind == BlobRequest::Kind::kErase) continue;
    auto connection =
        cluster.Await(DialBulk(ClientAccess(cluster.client("user")).host(), cluster.AddressOf("a"),
                               {.cluster = cluster.NewestMap()->cluster}));
    const std::string bytes =
        std::string(reinterpret_cast<const char*>(&request), sizeof request) + RandomText(i, 500);
    cluster.Await(connection.stream->write(bytes.data(), bytes.size()));
    cluster.Run(absl::Milliseconds(5));
  }
  EXPECT_EQ(cluster.Get(blob), "abc");
  EXPECT_EQ(cluster.CountFiles(), 3u);
}

TEST(FilesSim, FilesAreReplacedAsAWholeAndSurviveARestartOfAllNodes) {
  BlobCluster cluster;
  const Files files(cluster.client("user"));
  int left = 3;
  cluster.Await(files.PutFrom("logs/1", [&] { return std::string(left-- > 0 ? "abc" : ""); }));
  cluster.Await(files.Put("logs/2", std::string("old")));
  cluster.Await(files.Put("logs/2", std::string("new")));
  cluster.Await(files.Put("empty", {}));
  for (const std::string name : {"a", "b", "c"}) cluster.PowerOff(name, SimDiskAfter::kKeep);
  for (const std::string name : {"a", "b", "c"}) cluster.Restart(name);
  ASSERT_TRUE(cluster.AwaitStable());
  EXPECT_EQ(cluster.Await(files.Get("logs/1")).text(), "abcabcabc");
  EXPECT_EQ(cluster.Await(files.Get("logs/2")).text(), "new");
  EXPECT_EQ(cluster.Await(files.Get("empty")).text(), "");
  EXPECT_THAT(cluster.Await(files.List("logs/")), SizeIs(2));
  EXPECT_TRUE(cluster.Await(files.Remove("logs/1")));
  EXPECT_FALSE(cluster.Await(files.Remove("logs/1")));
  EXPECT_EQ(cluster.ErrorOf(files.Get("logs/1")), "there is no file \"logs/1\"");
  EXPECT_THAT(cluster.ErrorOf(files.Get("a\nb")), HasSubstr("no control characters"));
  cluster.Run(absl::Seconds(10));
  EXPECT_EQ(cluster.CountFiles(), 2u);
}

TEST(FilesSim, AnUnfinishedFileLeavesNothingBehind) {
  BlobCluster cluster;
  const Files files(cluster.client("user"));
  int parts = 0;
  const auto breaks = [&]() -> SharedBytes {
    KJ_REQUIRE(++parts < 3, "the source broke");
    return std::string("abc");
  };
  EXPECT_THAT(cluster.ErrorOf<void>(files.PutFrom("x", breaks)), HasSubstr("the source broke"));
  cluster.Run(absl::Seconds(2));
  EXPECT_EQ(cluster.CountFiles(), 0u);
  {  // This writer ends without a word, when the cluster has two parts.
    parts = 0;
    auto putting = files.PutFrom("x", [&] { return std::string(++parts < 4 ? "abc" : ""); });
    cluster.RunUntil([&] { return parts == 3; });
  }
  cluster.Run(absl::Seconds(1));
  const size_t before = cluster.CountFiles();
  for (const auto& name : cluster.names()) cluster.world().SetWallClock(name, absl::Hours(31));
  cluster.Run(absl::Seconds(70));
  EXPECT_EQ(cluster.CountFiles(), before - 4);
  EXPECT_THAT(cluster.Await(files.List()), IsEmpty());
}

TEST(FilesSim, ListsMoreFilesThanOneAnswerHas) {
  BlobCluster cluster;
  const Files files(cluster.client("user"));
  for (int batch = 0; batch < 11; ++batch) {
    std::vector<Task<void>> puts;
    for (int i = 0; i < 100; ++i) puts.push_back(files.Put(std::to_string(batch * 100 + i), {}));
    for (auto& put : puts) cluster.Await(kj::mv(put));
  }
  EXPECT_THAT(cluster.Await(files.List()), SizeIs(1100));
}

}  // namespace
}  // namespace troupe::blob_test
