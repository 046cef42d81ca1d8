// A volunteer and a client of blobs send valid requests with false fields, while a node is killed.
#include "bag_grid.h"
#include "bags/bag.capnp.h"
#include "blob_cluster.h"
#include "seeds.h"
#include "troupe/actors/calls/capnp_version.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/blobs/blob_wire.h"

namespace troupe {
namespace {

class HostileComputeTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  uint64_t Number() {
    const uint64_t all[] = {0, 1, 2, random_.Below(200), 1 << 20, 1ull << 43, UINT64_MAX};
    return all[random_.Below(std::size(all))];
  }
  uint64_t Mostly(uint64_t truth) { return random_.Chance(0.8) ? truth : Number(); }
  uint64_t Ticket() {
    return Mostly(tickets_.rbegin()[random_.Below(std::min<size_t>(tickets_.size(), 4))]);
  }

  // Its results all differ. Volunteers that agree on a lie can win a vote
  // (modules/compute/docs/bags.md).
  void Invent(compute::BagReport::Builder report) {
    const char* const names[] = {"eve", "a", "\x1b[2J"};
    report.setName(kj::StringPtr(names[random_.Below(3)]).asBytes());
    report.setSession(Mostly(1));
    report.setBag(Mostly(bag_));
    report.setHeld({Ticket(), Ticket()});
    report.setMore(static_cast<uint32_t>(Number()));
    report.setNodes(static_cast<uint32_t>(Number()));
    report.setLeaving(random_.Chance(0.1));
    for (auto run : report.initFinished(static_cast<unsigned>(random_.Below(3)))) {
      run.setTicket(Ticket());
      run.setKind(static_cast<uint8_t>(Mostly(0)));
      run.setBytes(kj::str(random_.Next()).asBytes());
    }
  }
  kj::Promise<void> CallBag(Client& client) {
    constexpr uint16_t kVolunteerMethod = 8;
    const uint64_t type = capnp::typeId<compute::TaskBag>();
    auto callee = ReferTo(ClientAccess(client).Origin(), {type, "work"},
                          {.metadata = {{kAuthorization, "the-secret-token-of-eve"}}});
    auto call = TypelessRequest(
        callee, type,
        random_.Chance(0.8) ? kVolunteerMethod : static_cast<uint16_t>(random_.Below(8)));
    Invent(call.initAs<compute::BagReport>());
    return call.send().then(
        [this](capnp::Response<capnp::AnyPointer>&& answer) {
          const auto orders = answer.getAs<compute::BagOrders>();
          if (orders.getBag() != 0) bag_ = orders.getBag();
          for (const auto task : orders.getTasks()) tickets_.push_back(task.getTicket());
        },
        [](kj::Exception&&) {});
  }

  // The simulator has no certificates, so all may erase a blob whose id they know.
  BlobRequest RequestAbout(Blob blob) {
    const auto kind = static_cast<BlobRequest::Kind>(1 + random_.Below(10));
    if (kind == BlobRequest::Kind::kErase || random_.Chance(0.3)) blob.id = {7, Number()};
    blob.size = Mostly(blob.size);
    return {kind,      {blob, Number(), static_cast<uint32_t>(Mostly(1)), random_.Chance(0.5)},
            Mostly(0), Mostly(blob.size),
            Number(),  random_.Below(2)};
  }

  Random random_{GetParam()};
  uint64_t bag_ = 0;
  std::vector<uint64_t> tickets_ = {0};
};

TEST_P(HostileComputeTest, AVolunteerNeitherKeepsNorSpoilsATask) {
  bag_test::Grid grid(GetParam(), {"a", "b", "c"}, R"(
      anonymous = ["*"]
      [[principal]]
      name = "eve"
      token = "the-secret-token-of-eve"
      allow = ["TaskBag.volunteer"])");
  grid.Fill(
      {.workers = BagOptions::Workers::kAll, .votes = 2, .volunteer_silence = absl::Seconds(5)},
      std::vector<bag_test::Work>(100, {500}));
  Client& eve = grid.cluster->AddClient("eve");
  for (int i = 0; i < 300; ++i) {
    if (i == 100) grid.cluster->Kill("c", SimDiskAfter::kKeep);
    grid.cluster->Await(CallBag(eve));
    grid.cluster->Run(absl::Milliseconds(random_.Below(20)));
  }
  EXPECT_GT(tickets_.size(), 1u);
  grid.cluster->Run(absl::Minutes(1));
  ASSERT_EQ(grid.cluster->Await(grid.bag->Status()).running, 0u);
  EXPECT_THAT(grid.Collect(100), ::testing::IsEmpty());
}

TEST_P(HostileComputeTest, AClientOfBlobsStopsNobodyAndSpoilsNoReplica) {
  blob_test::BlobCluster cluster({.seed = GetParam()});
  const std::string text = blob_test::RandomText(1, 1000);
  const Blob known = cluster.Put(text, {.replicas = 3});
  Host& eve = ClientAccess(cluster.AddClient("eve")).host();
  std::optional<BlobWire> wires[16];
  for (int i = 0; i < 300; ++i) {
    if (i == 100) cluster.Kill("c", SimDiskAfter::kKeep);
    BlobWire& wire = wires[random_.Below(std::size(wires))].emplace(eve);
    wire.Open(cluster.Await(DialBulk(eve, cluster.AddressOf(i % 2 ? "a" : "b"),
                                     {.cluster = cluster.NewestMap()->cluster})));
    do {
      BlobRequest request = RequestAbout(known);
      const std::vector<std::byte> rest(random_.Chance(0.7) ? 0 : random_.Below(2000));
      cluster.ErrorOf<void>(wire.Write(BlobMessageBytes(request), rest));
    } while (random_.Chance(0.5));
    const Blob fresh = cluster.Await(cluster.blobs.Put(std::string("x")), absl::Seconds(5));
    ASSERT_EQ(cluster.Get(fresh) + cluster.Get(known), "x" + text);
  }
  cluster.Run(absl::Minutes(3));
  for (const char* node : {"a", "b"})
    EXPECT_EQ(cluster.files[node]->Count(known.id.ToString()), 1u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, HostileComputeTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 50))));

}  // namespace
}  // namespace troupe
