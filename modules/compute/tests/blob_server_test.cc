// Tests that a client which sends hand-made messages of the blob protocol can harm neither a node
// nor the node's other clients.
#include "blob_cluster.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/blobs/blob_intake.h"
#include "troupe/compute/blobs/blob_sums.h"
#include "troupe/compute/blobs/blob_wire.h"

namespace troupe::blob_test::server {

using ::testing::HasSubstr;
using ::testing::Not;
using Kind = BlobRequest::Kind;

// One connection from the client `from` to node a.
struct Stranger {
  Stranger(BlobCluster& world, const std::string& from)
      : cluster(world), wire(ClientAccess(world.client(from)).host()) {
    wire.Open(
        cluster.Await(DialBulk(ClientAccess(cluster.client(from)).host(), cluster.AddressOf("a"),
                               {.cluster = cluster.NewestMap()->cluster})));
  }
  void Send(BlobRequest request) { cluster.Await(wire.Write(BlobMessageBytes(request))); }
  void SendOneByte() {
    const std::byte zero{};
    ErrorOf<void>(cluster, wire.Write({&zero, 1}));
  }
  BlobAnswer Ask(BlobRequest request) {
    Send(request);
    return cluster.Await(wire.ReadVerdict()).answer;
  }
  BlobAnswer Put(BlobInfo info, SharedBytes bytes) {
    const auto sums = SumBlobChunks(info.blob.id, 0, bytes.bytes());
    info.blob.checksum = BlobChecksumOf(info.blob.id, sums);
    Send({Kind::kPut, info});
    cluster.Await(wire.Write(std::as_bytes(std::span(sums)), bytes.bytes()));
    return cluster.Await(wire.ReadVerdict()).answer;
  }

  BlobCluster& cluster;
  BlobWire wire;
};

// Adds a client that begins `count` Puts, and sends none of their bytes.
void BeginPuts(BlobCluster& cluster, std::deque<Stranger>& strangers, std::string from, int count) {
  cluster.AddClient(from);
  for (int i = 0; i < count; ++i) {
    strangers.emplace_back(cluster, from).Send({Kind::kPut, {{{7, strangers.size()}, 1000}}});
  }
}

TEST(BlobServerSim, OneAddressCannotDelayThePutsOfOthers) {
  BlobCluster cluster;
  std::deque<Stranger> strangers;
  BeginPuts(cluster, strangers, "mallory", 200);
  while (strangers.size() < 4200) strangers.emplace_back(cluster, "mallory");
  cluster.Await(cluster.blobs.Put(std::string("x"), {.replicas = 3}), absl::Milliseconds(50));
}

TEST(BlobIntake, TheAddressesOfOneIpv6NetworkCannotTakeAllConnections) {
  kj::TimerImpl timer(kj::origin<kj::TimePoint>());
  BlobIntake intake(timer);
  std::vector<std::unique_ptr<BlobIntake::Seat>> seats;
  for (int i = 0; i < 5000; ++i) {
    if (auto seat = intake.Admit(absl::StrCat("[2001:db8::", i, "]:7400"))) {
      seats.push_back(std::move(seat));
    }
  }
  EXPECT_EQ(seats.size(), 3072u);
  EXPECT_NE(intake.Admit("[2001:db8:0:1::1]:7400"), nullptr);
  EXPECT_NE(intake.Admit("10.0.0.1:7400"), nullptr);
}

TEST(BlobServerSim, SlowSendersMakeRoomForOthers) {
  BlobCluster cluster;
  std::deque<Stranger> strangers;
  for (int i = 0; i < 5; ++i) BeginPuts(cluster, strangers, "mallory" + std::to_string(i), 40);
  cluster.Await(cluster.blobs.Put(std::string("x"), {.replicas = 3}), absl::Seconds(4));
}

TEST(BlobServerSim, ANodeWithLittleMemoryTakesFewPiecesAtATime) {
  for (const uint64_t megabytes : {128, 4096}) {
    sim::ClusterOptions options;
    options.node.memory_bytes = megabytes << 20;
    BlobCluster cluster(options);
    std::deque<Stranger> strangers;
    BeginPuts(cluster, strangers, "mallory", 4);
    const absl::Time begun = cluster.world().Now();
    Stranger(cluster, "mallory").Put({{{8, 8}, 3}}, std::string("abc"));
    EXPECT_EQ(cluster.world().Now() - begun > absl::Seconds(1), megabytes == 128);
  }
}

TEST(BlobServerSim, AByteNowAndThenDoesNotKeepTheReservedRoom) {
  BlobCluster cluster;
  Stranger stranger(cluster, "user");
  ASSERT_EQ(stranger.Ask({Kind::kPut, {{{7, 8}, 3 << 20}}}), BlobAnswer::kYes);
  for (int i = 0; i < 8; ++i) {
    EXPECT_TRUE(i > 4 || cluster.CountFiles() == 1);
    stranger.SendOneByte();
    cluster.Run(absl::Seconds(5));
  }
  EXPECT_EQ(cluster.CountFiles(), 0u);
}

TEST(BlobServerSim, APutNeverChangesAStoredReplica) {
  BlobCluster cluster;
  const Blob blob = cluster.Put("abc", {.replicas = 3});
  Stranger stranger(cluster, "user");
  EXPECT_EQ(stranger.Put({blob, 0, 3}, std::string("xyz")), BlobAnswer::kRefused);
  EXPECT_EQ(stranger.Put({blob, 1, 3}, std::string("abc")), BlobAnswer::kRefused);
  EXPECT_EQ(stranger.Put({blob, 0, 3}, std::string("abc")), BlobAnswer::kYes);  // A retried Put.
  cluster.Run(absl::Seconds(3));
  EXPECT_EQ(cluster.CountFiles(), 3u);
  EXPECT_EQ(stranger.Ask({Kind::kGet, {blob}, 0, 3}), BlobAnswer::kYes);
}

TEST(BlobServerSim, ANodeChecksAWholeReplicaOnlyIfTheNamedChunkIsDamaged) {
  BlobCluster cluster;
  const Blob blob = cluster.Put(RandomText(1, 100'000), {.replicas = 3});
  cluster.files["a"]->Damage("", kBlobChunkBytes);
  Stranger stranger(cluster, "user");
  for (const uint64_t offset : {uint64_t{0}, kBlobChunkBytes}) {
    stranger.Ask({Kind::kCheck, {blob}, offset, kBlobChunkBytes});
    cluster.Run(absl::Seconds(1));
    EXPECT_EQ(cluster.world().log().Contains("replica of a blob is damaged"), offset > 0);
  }
}

TEST(BlobServerSim, ANodeSurvivesNumbersAtTheEndOfTheirRange) {
  BlobCluster cluster;
  const Blob blob = cluster.Put("abc", {.replicas = 3});
  const uint64_t ends[] = {0, 3, kBlobBytesMax, uint64_t{1} << 63, -kBlobChunkBytes, UINT64_MAX};
  for (const Kind kind : {Kind::kPut, Kind::kGet, Kind::kCheck, Kind::kOffer}) {
    for (int i = 0; i < 6 * 6 * 6; ++i) {
      BlobRequest request{kind, {blob, ends[i % 6]}, ends[i % 6], ends[i / 6 % 6]};
      request.info.blob.size = ends[i / 36];
      if (kind == Kind::kPut) request.info.blob.id.hi += i % 2;
      Stranger stranger(cluster, "user");
      stranger.Send(request);
      cluster.Run(absl::Milliseconds(3));
    }
  }
  EXPECT_EQ(Stranger(cluster, "user").Ask({Kind::kGet, {blob}, 0, 3}), BlobAnswer::kYes);
  EXPECT_EQ(cluster.CountFiles(), 3u);
}

TEST(BlobServerSim, ErrorsShowTooLittleOfAnIdToEraseTheBlob) {
  BlobCluster cluster;
  const Blob blob = cluster.Put("abc", {.replicas = 1});
  const auto shows_half = ::testing::AllOf(HasSubstr(blob.id.ToString().substr(0, 16)),
                                           Not(HasSubstr(blob.id.ToString())));
  EXPECT_THAT(cluster.ErrorOf(cluster.blobs.Get(blob, 9, 9)), shows_half);
  cluster.Partition("user", cluster.Holders(blob).front());
  EXPECT_THAT(cluster.ErrorOf(cluster.blobs.Get(blob)), shows_half);
  EXPECT_THAT(cluster.ErrorOf(cluster.blobs.Erase(blob)), shows_half);
}

}  // namespace troupe::blob_test::server
