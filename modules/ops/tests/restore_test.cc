// A restore lets no actor run before all are in, and nothing runs twice (../README.md P6.33).
#include "exported_actors.h"
#include "seeds.h"
#include "topic_fixture.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module.h"
#include "troupe/actors/node_extension.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/ops/backup/cluster_hold.h"
#include "troupe/ops/status/findings.h"
#include "troupe/patterns/topics/topic_reader.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

// Gives a test the node that has started last.
class NodeProbe final : public Module {
 public:
  static inline NodeSelf* node = nullptr;
  std::unique_ptr<NodeExtension> Extend(NodeSelf& self) const override {
    node = &self;
    return nullptr;
  }
};

class RestoreTest : public TopicTest {
 protected:
  static constexpr int kReaders = 8;

  void BeginWithReaders() {
    Begin();
    for (int i = 0; i < kReaders; ++i) Follow("r" + std::to_string(i));
    Publish(2);
    // The restored cluster has lower epochs than this one.
    KillTopic();
  }
  void BackUpAndStartAnew() {
    backup_.TakeFrom(*cluster_, *client_);
    cluster_ = nullptr;
    Start(nodes_, {.seed = GetParam() + 100 * ++clusters_, .config = {.shards = 5}});
    Connect(*client_);
  }
  void ExpectEachItemOnce() {
    Publish();
    cluster_->Run(absl::Seconds(3));
    for (int i = 0; i < kReaders; ++i) {
      EXPECT_EQ(Seen("r" + std::to_string(i)).numbers, From(1, published_)) << i;
    }
  }

  // Runs a restore that ends when it has closed the shards.
  void Interrupt() {
    StoredBackup backup = backup_.backup();
    ClusterRestore restore(*client_, backup);
    backup.open = [](ShardId) -> StoredBackup::Pages { throw Failed("interrupted"); };
    EXPECT_THAT(ErrorOf(restore.Run().AsPromise().ignoreResult()), HasSubstr("interrupted"));
  }
  size_t ClosedShards() {
    return Sum([](const ActorStore& store) -> size_t {
      return store.Has(RowId{{0, ""}, 1}.Encode());
    });
  }
  void Release() { cluster_->Await(ClusterHold(*client_).ReleaseAsService()); }
  size_t Sum(size_t (*count)(const ActorStore&)) {
    size_t sum = 0;
    for (const auto& name : cluster_->names()) {
      cluster_->node(name).ForEachReplica(
          [&](const auto& replica) { sum += count(replica.store()); });
    }
    return sum;
  }

  ExportedActors backup_;
  uint64_t clusters_ = 0;  // With the same seed, they would have the same id.
};

TEST_P(RestoreTest, RefusesAnActorWhoseModuleTheNodesLack) {
  Begin();
  Connect(*client_);
  std::string bytes;
  const auto books = ActorBooks{{.agenda = {SetOf(40)}}}.Encode({});
  ActorUpdate{.actor = CounterId("x"), .books = books}.AppendTo(bytes);
  const StoredBackup backup{{.lineages = {{0, 1}}}, [&](ShardId) -> StoredBackup::Pages {
                              return [page = std::optional(Updates(bytes))]() mutable {
                                return std::exchange(page, {});
                              };
                            }};
  EXPECT_THAT(cluster_->Await(ClusterRestore(*client_, backup).Run()).refused.at(CounterId("x")),
              HasSubstr("has data of the module with table 40"));
}

TEST_P(RestoreTest, OnlyAReaderThatWasAheadOfTheBackupHasAGap) {
  const auto span = [this] {
    TopicReader reader(ClientAccess(*client_).host(), ClientAccess(*client_).Origin(), TopicId());
    return cluster_->Await(reader.Read({})).span;
  };
  Begin();
  Publish(2);
  const uint64_t log = span().log;
  BackUpAndStartAnew();
  backup_.PutInto(*cluster_, *client_);
  Publish(5);
  const auto level = span().Locate({log, 3}), ahead = span().Locate({log, 5});
  EXPECT_FALSE(level.missed.has_value());
  EXPECT_TRUE(ahead.missed.has_value());
  EXPECT_EQ(level.place.next, 3u);
  EXPECT_EQ(ahead.place.next, 3u);
}

// The readers have got the items, but the topic has not noted that yet.
TEST_P(RestoreTest, DeliversNoMessageTwice) {
  BeginWithReaders();
  Publish(3);
  BackUpAndStartAnew();
  backup_.PutInto(*cluster_, *client_);
  ExpectEachItemOnce();
}

TEST_P(RestoreTest, DeliversNoMessageTwiceAfterABackupOfAClusterThatWasJustRestored) {
  BeginWithReaders();
  Publish(3);
  for (int i = 0; i < 2; ++i) {
    BackUpAndStartAnew();
    std::exchange(backup_, {}).PutInto(*cluster_, *client_);
  }
  ExpectEachItemOnce();
}

// The restore is interrupted after each of its steps, and a node dies meanwhile.
TEST_P(RestoreTest, RunsNothingWhileItIsInterruptedAndGoesOnWhenItIsRunAgain) {
  BeginWithReaders();
  Publish(3);
  BackUpAndStartAnew();
  bool done = false;
  for (uint64_t events = 1 + GetParam(); !done; events += events / 2) {
    Client& client = cluster_->AddClient("operator" + std::to_string(events));
    Connect(client);
    {
      const StoredBackup backup = backup_.backup();
      ClusterRestore restore(client, backup);
      auto running = restore.Run()
                         .AsPromise()
                         .then([&](auto&& outcome) {
                           EXPECT_THAT(outcome.refused, ::testing::IsEmpty());
                           done = true;
                         })
                         .eagerlyEvaluate([](kj::Exception&& e) { ADD_FAILURE() << Words(e); });
      uint64_t left = events;
      cluster_->RunUntil([&] { return done || left-- == 0; });
    }
    const std::string victim = cluster_->names()[events % 3];
    cluster_->Kill(victim);
    cluster_->Restart(victim);
    cluster_->Run(absl::Seconds(3));
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  EXPECT_EQ(ClosedShards(), 0u);
  Release();
  ExpectEachItemOnce();
}

TEST_P(RestoreTest, AnswersNoReadIfItIsInterruptedBeforeItHasClosedTheShards) {
  BeginWithReaders();
  Add("x", 7);
  BackUpAndStartAnew();
  ClusterHold hold(*client_);
  cluster_->Await(
      hold.Change([](const Restoration& now, absl::Time at) { return now.Filling(at); }));
  auto counter = client_->Get<Counter>("x", {.deadline = absl::Seconds(3)});
  EXPECT_THAT(ErrorOf(counter.getRequest().send().ignoreResult()),
              HasSubstr("is closed until `troupe restore` has put all actors in"));
  backup_.PutInto(*cluster_, *client_);
  EXPECT_EQ(Get("x"), 7u);
}

TEST_P(RestoreTest, LetsCallsWaitAndSaysWhyUntilItIsDoneOrGivenUp) {
  BeginWithReaders();
  Publish(3);
  BackUpAndStartAnew();
  Interrupt();
  cluster_->Run(absl::Seconds(1));  // Clients get cluster maps with a delay.
  EXPECT_THAT(Summary(cluster_->Await(AskForStatus(*client_, absl::Seconds(1)))),
              HasSubstr("A restore runs or was interrupted"));
  EXPECT_FALSE(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))).healthy());
  const auto reader = client_->Get<Reader>("r0", {.deadline = absl::Seconds(10)});
  EXPECT_THAT(ErrorOf(reader.Follow("other").AsPromise().ignoreResult()),
              HasSubstr("is closed until `troupe restore` has put all actors in"));
  ExportedActors half;
  EXPECT_THAT(ErrorOf(half.Take(*client_).AsPromise()), HasSubstr("is closed until"));
  StoredBackup another = backup_.backup();
  ++another.info.id.hi;
  EXPECT_THAT(ErrorOf(ClusterRestore(*client_, another).Run().AsPromise().ignoreResult()),
              HasSubstr("is not finished: run it again, or end it with"));

  const auto before = published_;
  auto waiting = Daily().Publish([&](auto& all) { all.Item(++published_, "news"); });
  cluster_->Run(absl::Seconds(1));
  backup_.PutInto(*cluster_, *client_);
  EXPECT_THAT(ErrorOf(kj::mv(waiting).AsPromise().ignoreResult()), HasSubstr("`troupe release`"));
  published_ = before;
  ExpectEachItemOnce();

  Interrupt();
  ClusterHold hold(*client_);
  EXPECT_THAT(ErrorOf(hold.ReleaseAsService().AsPromise().ignoreResult()),
              HasSubstr("the restore is not finished"));
  cluster_->Await(ClusterRestore::GiveUp(*client_));
  Release();
  ExpectEachItemOnce();
}

TEST_P(RestoreTest, LeavesTheNodesUnreadyOnlyWhileItIsUnfinished) {
  registry_.With<NodeProbe>();
  BeginWithReaders();
  BackUpAndStartAnew();
  EXPECT_EQ(NodeProbe::node->WhyNotReady(), "");
  Interrupt();
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(NodeProbe::node->WhyNotReady(), HasSubstr("was interrupted"));
  backup_.Restore(*cluster_, *client_);
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(NodeProbe::node->WhyNotReady(), "");
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestoreTest, ::testing::ValuesIn(SeedsOr(1, 4)));

}  // namespace
}  // namespace troupe
