// Maps that are large beside the memory of their nodes (docs/protocol.md P3.26, P3.29).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "cluster_fixture.h"
#include "depot.h"
#include "seeds.h"
#include "troupe/ops/status/findings.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/queries/queries.h"
#include "troupe/sim/sim_record_store.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class LargeMapTest : public ClusterFixture {
 protected:
  static constexpr uint64_t kMegabyte = 1 << 20;
  static constexpr int64_t kEntriesPerMegabyte = 256;  // Each has a page of its own.
  static constexpr char kFine[] = "no error";
  static constexpr char kNotLoaded[] = "has free for it: give the nodes more memory, or erase";

  LargeMapTest() {
    registry_.Host<DepotActor>([this] { return std::make_unique<DepotActor>(steps_); });
    registry_ = registry_.OnDisk();
  }
  ~LargeMapTest() noexcept override { cluster_ = nullptr; }
  void SetUp() override { Start({"a", "b", "c"}, {.seed = GetParam(), .config = {.shards = 1}}); }

  // The node then uses as much memory as its store has bytes, and `other_bytes_`.
  void Limit(const std::string& node, uint64_t megabytes) {
    cluster_->world().SetMemory(node, megabytes * kMegabyte, [this, node] {
      const uint64_t used = InMemory(node) + other_bytes_;
      peak_ = std::max(peak_, used);
      return used;
    });
  }
  void LimitAll(uint64_t megabytes) {
    for (const auto& node : cluster_->names()) Limit(node, megabytes);
    cluster_->Run(absl::Seconds(2));
  }
  uint64_t InMemory(const std::string& node) {
    uint64_t bytes = 0;
    if (cluster_->has(node))
      cluster_->node(node).ForEachReplica([&](auto& replica) { bytes += replica.store().bytes(); });
    return bytes;
  }
  static std::string ValueOf(int64_t key) { return std::string(4000, static_cast<char>(key)); }
  static ActorId IdOf(const std::string& key) { return {capnp::typeId<Depot>(), key}; }
  uint32_t Step(DepotActor::Step work) {
    steps_.push_back(std::move(work));
    return static_cast<uint32_t>(steps_.size() - 1);
  }
  std::string Try(const std::string& key, DepotActor::Step work) {
    return ErrorOf(
        client_->Get<Depot>(key).Change(Step(std::move(work))).AsPromise().ignoreResult());
  }
  static Task<uint64_t> AddMegabyte(DepotActor& depot) {
    const auto first = static_cast<int64_t>(depot.goods.size());
    for (int64_t key = first; key < first + kEntriesPerMegabyte; ++key)
      depot.goods.Put(key, ValueOf(key));
    co_return 0;
  }
  static Task<uint64_t> AddMegabyteOnDisk(DepotActor& depot) {
    const auto first = static_cast<int64_t>(depot.cellar.size());
    for (int64_t key = first; key < first + kEntriesPerMegabyte; ++key)
      co_await depot.cellar.Put(key, ValueOf(key));
    co_return 0;
  }
  // Returns how many megabytes were added before the first refusal, which is then in `refusal_`.
  int Grow(const std::string& key, int megabytes, const DepotActor::Step& add = AddMegabyte) {
    int added = 0;
    for (; added < megabytes && (refusal_ = Try(key, add)) == kFine; ++added)
      cluster_->Run(absl::Milliseconds(600));
    return added;
  }
  void PutOnDisk(const std::string& key) {
    ASSERT_EQ(Try(key,
                  [](DepotActor& depot) -> Task<uint64_t> {
                    depot.context().Deactivate();
                    co_return 0;
                  }),
              kFine);
    cluster_->Run(absl::Seconds(4));
  }
  // Counts the entries that have the right value.
  Task<uint64_t> CountRight(const std::string& key) {
    return client_->Get<Depot>(key).Look(Step([](DepotActor& depot) -> Task<uint64_t> {
      uint64_t right = 0;
      for (const auto& [number, value] : depot.goods) right += value == ValueOf(number);
      co_return right;
    }));
  }
  std::string TryToRead(const std::string& key) {
    return ErrorOf(CountRight(key).AsPromise().ignoreResult());
  }
  std::string Status() {
    return Summary(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))));
  }

  std::deque<DepotActor::Step> steps_;
  std::string refusal_;
  uint64_t other_bytes_ = 0, peak_ = 0;
};

TEST_P(LargeMapTest, GrowsOnlyAsFarAsItsSmallestNodeCanLoad) {
  LimitAll(200);
  Limit(cluster_->PrimaryOf(IdOf("x")) == "a" ? "b" : "a", 24);
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Grow("x", 20), 5);
  EXPECT_THAT(refusal_, HasSubstr("cannot grow beyond 6 MiB"));
  PutOnDisk("x");
  EXPECT_EQ(Grow("x", 20), 0) << "the next activation knows the size, too";
  EXPECT_EQ(Grow("y", 1), 1);
  EXPECT_EQ(Try("x",
                [](DepotActor& depot) -> Task<uint64_t> {
                  for (int64_t key = 3 * kEntriesPerMegabyte; depot.goods.Erase(key);) ++key;
                  co_return 0;
                }),
            kFine);
  EXPECT_EQ(Grow("x", 20), 2);
}

TEST_P(LargeMapTest, ThatGrowsAfterAnEffectIsStoppedBeforeTheNext) {
  LimitAll(24);
  const uint32_t count =
      Step([](DepotActor& depot) -> Task<uint64_t> { co_return ++depot.rounds; });
  const auto add = [count](DepotActor& depot) -> Task<uint64_t> {
    co_await depot.context().Get<Depot>("counter").Change(count);
    co_return co_await AddMegabyte(depot);
  };
  const int added = Grow("x", 20, add);
  EXPECT_EQ(added, 8);
  EXPECT_THAT(refusal_, HasSubstr("is put off: the actor cannot grow"));
  EXPECT_EQ(cluster_->Await(client_->Get<Depot>("counter").Change(count)), added + 1u);
}

TEST_P(LargeMapTest, OnDiskGrowsOnlyAsFarAsItsNodesCanErase) {
  for (const auto& node : cluster_->names())
    cluster_->world().SetMemory(node, 2 * kMegabyte, [] { return 0; });
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Grow("x", 20, AddMegabyteOnDisk), 8);
  EXPECT_THAT(refusal_, HasSubstr("cannot grow beyond 2048 pages on disk"));
  PutOnDisk("x");
  EXPECT_EQ(Grow("x", 20, AddMegabyteOnDisk), 0);
  EXPECT_TRUE(cluster_->Await(ActorQueries(*client_).Erase(IdOf("x"))));
  EXPECT_EQ(Grow("x", 2, AddMegabyteOnDisk), 2);
}

TEST_P(LargeMapTest, ThatDoesNotFitIsRefusedUntilThereIsRoom) {
  ASSERT_EQ(Grow("x", 20), 20);
  PutOnDisk("x");
  LimitAll(16);
  EXPECT_THAT(TryToRead("x"), HasSubstr(kNotLoaded));
  EXPECT_LT(peak_, 16 * kMegabyte);
  cluster_->Run(absl::Seconds(8));
  EXPECT_THAT(Status(), HasSubstr("1 actor is suspended"));
  EXPECT_LT(InMemory(cluster_->PrimaryOf(IdOf("x"))), kMegabyte);
  const uint32_t add = Step(AddMegabyte);
  EXPECT_EQ(Try("y",
                [add](DepotActor& depot) -> Task<uint64_t> {
                  depot.context().Tell<Depot>("x").Change(add);
                  co_return 0;
                }),
            kFine);
  cluster_->Run(absl::Seconds(100));
  EXPECT_LT(peak_, 16 * kMegabyte);
  LimitAll(200);
  cluster_->Run(absl::Seconds(20));
  EXPECT_EQ(cluster_->Await(CountRight("x")), 21u * kEntriesPerMegabyte);
  EXPECT_THAT(Status(), HasSubstr("All is well"));
}

TEST_P(LargeMapTest, ThatDoesNotFitCanBeErased) {
  ASSERT_EQ(Grow("x", 20), 20);
  ASSERT_EQ(Grow("x", 3, AddMegabyteOnDisk), 3);
  PutOnDisk("x");
  LimitAll(16);
  EXPECT_TRUE(cluster_->Await(ActorQueries(*client_).Erase(IdOf("x"))));
  EXPECT_LT(peak_, 16 * kMegabyte);
  EXPECT_EQ(cluster_->Await(CountRight("x")), 0u);
  cluster_->Run(absl::Seconds(4));
  for (const auto& node : cluster_->names())
    EXPECT_LT(cluster_->world().disk(node).record_store().contents().size(), 20u) << node;
  EXPECT_THAT(Status(), HasSubstr("All is well"));
  EXPECT_EQ(Grow("x", 2), 2);
}

TEST_P(LargeMapTest, SeveralThatFitOnlyOneAtATimeAreAllRead) {
  const std::vector<std::string> keys = {"w", "x", "y", "z"};
  for (const auto& key : keys) {
    ASSERT_EQ(Grow(key, 6), 6);
    PutOnDisk(key);
  }
  other_bytes_ = 15 * kMegabyte;
  LimitAll(28);
  kj::Vector<kj::Promise<uint64_t>> reads;
  for (const auto& key : keys) reads.add(CountRight(key).AsPromise());
  for (const uint64_t right : cluster_->Await(kj::joinPromises(reads.releaseAsArray())))
    EXPECT_EQ(right, 6u * kEntriesPerMegabyte);
  EXPECT_LT(peak_, 28 * kMegabyte);
}

TEST_P(LargeMapTest, ManyLargeStatesAreNotAllReadAtOnce) {
  constexpr int kActors = 60;
  const auto fill = [](DepotActor& depot) -> Task<uint64_t> {
    depot.goods.Put(1, std::string(kMegabyte - 100, 'v'));
    depot.context().Deactivate();
    co_return 0;
  };
  for (int i = 0; i < kActors; ++i) ASSERT_EQ(Try(absl::StrCat("x", i), fill), kFine);
  cluster_->Run(absl::Seconds(4));
  other_bytes_ = 32 * kMegabyte;
  LimitAll(64);
  kj::Vector<kj::Promise<uint64_t>> reads;
  for (int i = 0; i < kActors; ++i) reads.add(CountRight(absl::StrCat("x", i)).AsPromise());
  cluster_->Await(kj::joinPromises(reads.releaseAsArray()));
  EXPECT_LT(peak_, 64 * kMegabyte);
}

INSTANTIATE_TEST_SUITE_P(Seeds, LargeMapTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 5))));

}  // namespace
}  // namespace troupe
