// Workflows through kills, partitions, moves and a restore, against the ledgers of those whom they
// call.
#include "agency.h"
#include "exported_actors.h"
#include "seeds.h"

namespace troupe {
namespace {

class WorkflowFaultsTest : public WorkflowFixture {
 protected:
  static constexpr int kAgencies = 7;

  // Which of two calls is answered first is a race, which a replay must not run again.
  Task<void> Trip(Flow& flow, Agency::Ref partner) {
    const std::string id = flow.id();
    const std::string ticket = absl::StrCat(id, " ticket ", flow.Random());
    auto paying = flow.Fetch(Charge(ticket));
    co_await paying;
    flow.OnFailure(Charge(id + " refund"));
    const auto ask = [&](const Agency::Ref& whom, std::string what) {
      return whom.Note(id + what).AsPromise().then([what](uint64_t) { return what; });
    };
    auto race = ask(partner, " flight").exclusiveJoin(ask(flow.Get<Agency>("0"), " hotel"));
    const std::string winner = co_await race;
    co_await flow.Sleep(absl::Milliseconds(100));
    flow.Step(winner, [=](AgencyActor& self) { self.state_.notes.push_back(ticket); });
    try {
      flow.Step("spoil", [](AgencyActor& self) {
        self.state_.notes.clear();
        throw FullyBooked::Error();
      });
    } catch (const FullyBooked::Error&) {
    }
    flow.OnFailure(partner).Note(id + " undone");
    const auto approval = co_await flow.Receive<std::string>("approval");
    if (approval != "yes") throw std::runtime_error("rejected");
  }

  Agency::Ref OwnerOf(int trip) {
    return At(std::to_string(trip % kAgencies)).WithDeadline(kDeadlineMax);
  }
  void BookSome() {
    script_ = [this](Flow& flow, Agency::Ref partner) { return Trip(flow, partner); };
    for (int i = 0; i < 12; ++i, ++trips_) {
      ++open_;
      const std::string id = std::to_string(trips_);
      auto booked = OwnerOf(trips_).Book(id, OwnerOf(trips_ / 2)).AsPromise();
      tasks_.add(booked
                     .then([this, id, trip = trips_] {
                       return OwnerOf(trip).Approve(id, trip % 2 == 0 ? "yes" : "no").AsPromise();
                     })
                     .then([this] { --open_; }));
      cluster_->Run(absl::Microseconds(1 + random_.Below(i < 8 ? 50'000 : 2000)));
    }
  }

  void ExpectEachStepOnce() {
    ASSERT_TRUE(cluster_->RunUntil([&] { return open_ == 0; }, absl::Minutes(2)));
    std::map<std::string, int> notes, expected, charged;
    for (int trip = 0; trip < trips_; ++trip) {
      const std::string id = std::to_string(trip), owner = OwnerOf(trip).key();
      for (int i = 0; i < 60 && StatusOf(id, owner).starts_with("running"); ++i)
        cluster_->Run(absl::Seconds(1));
      ASSERT_THAT(StatusOf(id, owner),
                  ::testing::EndsWith(trip % 2 == 0 ? "completed: " : "rejected"))
          << id;
      const std::string ticket = cashier_->charged.lower_bound(id + " ticket")->first;
      charged[ticket] = expected[ticket] = expected[id + " flight"] = expected[id + " hotel"] = 1;
      if (trip % 2 == 1) charged[id + " refund"] = expected[id + " undone"] = 1;
    }
    for (int agency = 0; agency < kAgencies; ++agency) {
      for (const std::string& note : Notes(std::to_string(agency))) ++notes[note];
    }
    EXPECT_EQ(notes, expected);
    EXPECT_EQ(cashier_->charged, charged);
  }

  void RestoreIntoANewCluster(const ExportedActors& backup) {
    const auto ledger = std::pair(cashier_->receipts, cashier_->charged);
    cashier_ = nullptr;
    tasks_.set = nullptr;
    cluster_ = nullptr;
    StartWithCashier({.seed = GetParam() + 1'000'000, .config = {.shards = 5}});
    std::tie(cashier_->receipts, cashier_->charged) = ledger;
    backup.PutInto(*cluster_, *client_);
  }

  Random random_{GetParam()};
  int trips_ = 0, open_ = 0;
};

TEST_P(WorkflowFaultsTest, EachStepTakesEffectOnce) {
  Begin({.idle_timeout = absl::Milliseconds(GetParam() % 4 < 2 ? 30 : 60'000)});
  for (int round = 0; round < 6; ++round) {
    const std::string victim = cluster_->names()[random_.Below(3)];
    BookSome();
    // Only durable actors outlive all nodes, and Begin() makes them durable for even seeds.
    const uint64_t fault = random_.Below(GetParam() % 2 == 0 ? 5 : 4);
    if (fault == 0) cluster_->Kill(victim, SimDiskAfter::kKeep);
    if (fault == 1) cluster_->PowerOff(victim, SimDiskAfter::kKeep);
    if (fault == 2) cluster_->Leave(victim);
    if (fault == 2) cluster_->Add(absl::StrCat("n", round));
    for (const auto& name : cluster_->names()) {
      if (fault == 3 && name != victim) cluster_->Partition(victim, name);  // Not from the cashier.
      if (fault == 4) cluster_->PowerOff(name, SimDiskAfter::kKeep);
    }
    BookSome();
    cluster_->Run(absl::Seconds(2));
    cluster_->Heal();
    ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->names().size() == 3; }));
    for (const auto& name : cluster_->names()) {
      if (!cluster_->has(name)) cluster_->Restart(name);
    }
    ASSERT_TRUE(cluster_->AwaitStable(absl::Minutes(2))) << cluster_->Describe();
  }
  ExpectEachStepOnce();
}

TEST_P(WorkflowFaultsTest, TheyGoOnAfterARestore) {
  Begin();
  BookSome();
  ASSERT_TRUE(cluster_->RunUntil([&] { return open_ == 0; }));
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  RestoreIntoANewCluster(backup);
  ExpectEachStepOnce();
}

TEST_P(WorkflowFaultsTest, AnotherRequestAfterARestoreHasAnotherKey) {
  script_ = [this](Flow& flow, auto) -> Task<void> {
    const auto decision = co_await flow.Receive<std::string>("approval");
    WebRequest request = Charge(GetParam() % 2 == 0 ? *decision : "same");
    if (GetParam() % 2 == 1) request.url += "?for=" + *decision;
    auto paying = flow.Fetch(request);
    co_await paying;
  };
  Begin();
  Book();
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  Do(At().Approve("1", "refund"));
  RestoreIntoANewCluster(backup);
  Do(At().Approve("1", "ticket"));
  EXPECT_EQ(cashier_->receipts.size(), 2u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, WorkflowFaultsTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(8, 100))));

}  // namespace
}  // namespace troupe
