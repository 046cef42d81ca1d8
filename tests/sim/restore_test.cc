// A restore lets no actor run before all are in, and nothing runs twice (docs/protocol.md P6.23).
#include "../seeds.h"
#include "exported_actors.h"
#include "topic_fixture.h"

namespace troupe {
namespace {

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
    {
      ClusterExport exporting(*client_, backup_);
      cluster_->Await(exporting.Run());
    }
    cluster_ = nullptr;
    Start(nodes_, {.seed = GetParam() + 100, .config = {.shards = 5}});
    Connect(*client_);
  }
  void ExpectEachItemOnce() {
    Publish();
    cluster_->Run(absl::Seconds(3));
    for (int i = 0; i < kReaders; ++i) {
      EXPECT_EQ(Seen("r" + std::to_string(i)).numbers, From(1, published_)) << i;
    }
  }

  ExportedActors backup_;
};

// The readers have got the items, but the topic has not noted that yet.
TEST_P(RestoreTest, DeliversNoMessageTwice) {
  BeginWithReaders();
  Publish(3);
  BackUpAndStartAnew();
  backup_.PutInto(*cluster_, *client_);
  ExpectEachItemOnce();
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestoreTest, ::testing::ValuesIn(SeedsOr(1, 4)));

}  // namespace
}  // namespace troupe
