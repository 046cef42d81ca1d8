// The workflows of a backup send nothing until the cluster is released, and in a copy never what
// they have recorded before (modules/ops/README.md P6.33).
#include "agency.h"
#include "exported_actors.h"
#include "seeds.h"
#include "troupe/queries/queries.h"

namespace troupe {
namespace {

class RestoredWorkflowTest : public WorkflowFixture {
 protected:
  using Ledger = decltype(Cashier::charged);

  // Leaves a backup in which workflow 1 has paid, and refunds unless it is approved within an hour.
  RestoredWorkflowTest() {
    script_ = [this](Flow& flow, const Agency::Ref&) { return PayAndWait(flow); };
    Begin();
    Book();
    cluster_->Await(At().Note("kept"));
    backup_.TakeFrom(*cluster_, *client_);
  }
  Task<void> PayAndWait(Flow& flow) {
    const std::string id = flow.id();
    auto paying = flow.Undoable(Fetch(flow, Charge(id)), flow.Later(Charge(id + " refund")));
    co_await paying;
    const auto approval = co_await flow.Receive<Agency::Approve>(absl::Hours(1));
    if (approval.timed_out()) throw Error("too late");
  }

  // The new cluster begins two hours later, and finds a cashier at the old address.
  void RestoreIntoANewCluster() {
    cashier_ = nullptr;
    tasks_.set = nullptr;
    cluster_ = nullptr;
    StartWithCashier({.seed = GetParam() + 100 * ++clusters_, .config = {.shards = 5}});
    Pass(absl::Hours(2), absl::Seconds(10));
    backup_.Restore(*cluster_, *client_);
    cluster_->Run(absl::Seconds(10));
  }
  void ReleaseAsCopy(std::vector<std::string> hosts) {
    cluster_->Await(ClusterHold(*client_).ReleaseAsCopy(std::move(hosts)));
    cluster_->Run(absl::Seconds(10));
  }

  ExportedActors backup_;
  uint64_t clusters_ = 0;
};

TEST_P(RestoredWorkflowTest, CanBeInspectedAndGoesOnOnlyAfterTheRelease) {
  RestoreIntoANewCluster();
  EXPECT_THAT(StatusOf(), ::testing::StartsWith("running"));
  EXPECT_THAT(ErrorOf(At().Approve("1", "yes").AsPromise()),
              ::testing::HasSubstr("`troupe release`"));
  EXPECT_EQ(cashier_->charged, Ledger());
  cluster_->Await(ClusterHold(*client_).ReleaseAsService());
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(cashier_->charged, (Ledger{{"1 refund", 1}}));
}

TEST_P(RestoredWorkflowTest, SendsNothingOldFromACopyEvenToAnAllowedHost) {
  RestoreIntoANewCluster();
  ReleaseAsCopy({address_});
  Book("2");
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(cashier_->charged, (Ledger{{"2", 1}}));
  ReleaseAsCopy({});
  Book("3");
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(cashier_->charged, (Ledger{{"2", 1}}));
}

TEST_P(RestoredWorkflowTest, OfACopyNeverRunsInTheService) {
  const auto as_service = [this] {
    ClusterHold hold(*client_);
    return ErrorOf(hold.ReleaseAsService().AsPromise().ignoreResult());
  };
  RestoreIntoANewCluster();
  ReleaseAsCopy({address_});
  EXPECT_THAT(as_service(), ::testing::HasSubstr("a copy never becomes the service"));
  Book("2");
  backup_.TakeFrom(*cluster_, *client_);
  RestoreIntoANewCluster();
  EXPECT_THAT(as_service(), ::testing::HasSubstr("a copy never becomes the service"));
  ReleaseAsCopy({address_});
  EXPECT_EQ(cashier_->charged, Ledger());
}

TEST_P(RestoredWorkflowTest, IsLeftOutOfTheRestoreOfOneActorUnlessItIsAskedFor) {
  const ActorId actor = At().id();
  const auto restore = [&](bool with_workflows) {
    cluster_->Await(ActorQueries(*client_).Erase(actor));
    backup_.PutInto(*cluster_, *client_, {.only = actor, .with_workflows = with_workflows});
    EXPECT_THAT(Notes(), ::testing::ElementsAre("kept"));
    Pass(absl::Hours(2), absl::Seconds(10));
  };
  restore(false);
  EXPECT_EQ(cashier_->charged, (Ledger{{"1", 1}}));
  Book("2");  // The actor can have new workflows, and the cluster is not held.
  EXPECT_THAT(StatusOf("2"), ::testing::StartsWith("running"));
  restore(true);
  EXPECT_EQ(cashier_->charged, (Ledger{{"1", 1}, {"1 refund", 1}, {"2", 1}}));
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestoredWorkflowTest, ::testing::ValuesIn(SeedsOr(1, 4)));

}  // namespace
}  // namespace troupe
