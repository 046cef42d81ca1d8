// Workflows through kills, partitions, moves and a restore, against the ledgers of those whom they
// call.
#include "agency.h"
#include "billing.h"
#include "capnp/rpc-twoparty.h"
#include "exported_actors.h"
#include "seeds.h"
#include "troupe/actors/gateway.capnp.h"
#include "troupe/queries/repairs.h"

namespace troupe {
namespace {

class WorkflowFaultsTest : public WorkflowFixture {
 protected:
  static constexpr int kAgencies = 7;

  // Which of two calls is answered first is a race, which a replay must not run again.
  Task<void> Trip(Flow& flow, Agency::Ref partner) {
    const std::string id = flow.id();
    const std::string ticket = absl::StrCat(id, " ticket ", flow.Random());
    auto paying = flow.Undoable(Fetch(flow, Charge(ticket)), flow.Later(Charge(id + " refund")));
    co_await paying;
    auto flight = partner.Note(id + " flight");
    auto hotel = flow.Get<Agency>("0").Note(id + " hotel");
    const auto first = co_await flow.First(flight, hotel);
    const std::string winner = std::to_string(first.index());
    co_await flow.Sleep(absl::Milliseconds(100));
    flow.Step(winner, [=](AgencyActor& self) { self.state_.notes.push_back(ticket); });
    try {
      flow.Step("spoil", [](AgencyActor& self) {
        self.state_.notes.clear();
        throw FullyBooked::Error();
      });
    } catch (const FullyBooked::Error&) {
    }
    flow.OnFailure(flow.Later(partner).Note(id + " undone"));
    const auto approval = co_await flow.Receive<Agency::Approve>();
    if (approval.text != "yes") throw Error("rejected");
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

  // Calls `work` just before and just after a fault, and returns when the cluster has recovered.
  void WithFault(std::function<void()> work) {
    const std::string victim = cluster_->names()[random_.Below(3)];
    work();
    // Only durable actors outlive all nodes, and Begin() makes them durable for even seeds.
    const uint64_t fault = random_.Below(GetParam() % 2 == 0 ? 5 : 4);
    if (fault == 0) cluster_->Kill(victim, SimDiskAfter::kKeep);
    if (fault == 1) cluster_->PowerOff(victim, SimDiskAfter::kKeep);
    if (fault == 2) {
      const std::string added = absl::StrCat("n", added_++);
      cluster_->Leave(victim);
      cluster_->Add(added);
      cluster_->world().SetWallClock(added, ahead_);
    }
    for (const auto& name : cluster_->names()) {
      if (fault == 3 && name != victim) cluster_->Partition(victim, name);  // Not from the cashier.
      if (fault == 4) cluster_->PowerOff(name, SimDiskAfter::kKeep);
    }
    work();
    cluster_->Run(absl::Seconds(2));
    cluster_->Heal();
    ASSERT_TRUE(cluster_->RunUntil([&] { return cluster_->names().size() == 3; }));
    for (const auto& name : cluster_->names()) {
      if (cluster_->has(name)) continue;
      cluster_->Restart(name);
      cluster_->world().SetWallClock(name, ahead_);
    }
    ASSERT_TRUE(cluster_->AwaitStable(absl::Minutes(2))) << cluster_->Describe();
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
  int trips_ = 0, open_ = 0, added_ = 0;
};

TEST_P(WorkflowFaultsTest, APlainClientCannotStartAWorkflowWhoseResultsItWouldMisread) {
  registry_.Host<billing::PlanActor>();
  Begin();
  auto& network = cluster_->world().machine("client").control().network();
  auto dialed = cluster_->Await(network.Dial(cluster_->AddressOf("a"), absl::Seconds(5)));
  capnp::TwoPartyClient rpc(*dialed.stream);
  const auto actor_of = [&](uint64_t type) {
    auto asked = rpc.bootstrap().castAs<gateway::Node>().actorRequest();
    asked.setType(type);
    asked.setKey(kj::StringPtr("own").asBytes());
    return asked.send().getActor();
  };
  auto book = actor_of(capnp::typeId<Agency>()).castAs<Agency>().bookRequest();
  book.setId("1");
  EXPECT_THAT(ErrorOf(book.send().ignoreResult()), ::testing::HasSubstr("was not started"));
  EXPECT_THAT(ErrorOf(At().DescribeWorkflow("1").AsPromise().ignoreResult()),
              ::testing::HasSubstr("never started"));
  auto bill = actor_of(capnp::typeId<billing::Plan>()).castAs<billing::Plan>().billRequest();
  bill.setId("1");
  EXPECT_EQ(ErrorOf(bill.send().ignoreResult()), "no error");
}

TEST_P(WorkflowFaultsTest, EachStepTakesEffectOnce) {
  Begin({.idle_timeout = absl::Milliseconds(GetParam() % 4 < 2 ? 30 : 60'000)});
  for (int round = 0; round < 6; ++round)
    ASSERT_NO_FATAL_FAILURE(WithFault([this] { BookSome(); }));
  ExpectEachStepOnce();
}

// All workflows pay, and get stuck at a method with a bug. Half of them are terminated, and their
// dead letters retried. The others go on when the bug is fixed.
TEST_P(WorkflowFaultsTest, RepeatedCallsAndRetriedCompensationsTakeEffectOnce) {
  constexpr int kWorkflows = 12;
  bool has_bug = true;
  AgencyActor::before_note = [&has_bug](AgencyActor&, std::string text) -> Task<void> {
    if (has_bug && text.ends_with("shipped")) throw std::out_of_range("no such shelf");
    co_return;
  };
  KJ_DEFER(AgencyActor::before_note = nullptr);
  script_ = [this](Flow& flow, Agency::Ref partner) -> Task<void> {
    const std::string id = flow.id();
    flow.OnFailure(flow.Later(Charge(id + " refund")));
    co_await flow.Undoable(partner.Note(id + " paid"), flow.Later(partner).Note(id + " undone"));
    co_await partner.Note(id + " shipped");
  };
  Begin();
  for (int i = 0; i < kWorkflows; ++i) Do(OwnerOf(i).Book(std::to_string(i), At("partner")));
  int terminated = 0;
  ASSERT_NO_FATAL_FAILURE(WithFault([&] {
    for (int i = 0; i < kWorkflows / 4; ++i, ++terminated, ++open_) {
      auto ended = OwnerOf(terminated).CancelWorkflow(std::to_string(terminated), true);
      tasks_.add(kj::mv(ended).AsPromise().then([this] { --open_; }));
      cluster_->Run(absl::Microseconds(1 + random_.Below(20'000)));
    }
  }));
  ASSERT_TRUE(cluster_->RunUntil([&] { return open_ == 0; }, absl::Minutes(2)));
  cluster_->Run(absl::Seconds(5));
  const RepairRequest retry{RepairSubject::kDeadLetters, RepairAction::kRetry, "*"};
  EXPECT_EQ(cluster_->Await(Repair(*client_, retry)).count, 2u * terminated);
  has_bug = false;
  ASSERT_NO_FATAL_FAILURE(WithFault([&] { Pass(absl::Minutes(3), absl::Milliseconds(10)); }));
  cluster_->Run(absl::Seconds(20));

  std::vector<std::string> notes;
  std::map<std::string, int> refunds;
  for (int i = 0; i < kWorkflows; ++i) {
    notes.push_back(absl::StrCat(i, " paid"));
    notes.push_back(absl::StrCat(i, i < terminated ? " undone" : " shipped"));
    if (i < terminated) refunds[absl::StrCat(i, " refund")] = 1;
  }
  EXPECT_THAT(Notes("partner"), ::testing::UnorderedElementsAreArray(notes));
  EXPECT_EQ(cashier_->charged, refunds);
}

// Each plan is cancelled at some moment of its invoice, while a client awaits its end.
TEST_P(WorkflowFaultsTest, PlansAgreeWithTheLedgerOfTheProvider) {
  constexpr int kMonths = 4, kPlans = 2 * kMonths * 2;
  const ActorTypeOptions options{.durable = GetParam() % 2 == 0};
  registry_.Host<billing::InvoiceActor>(options);
  registry_.Host<billing::PlanActor>(options);
  registry_.Host<billing::BooksActor>(options);
  Begin();
  billing::provider = "http://" + address_;
  const auto plan = [this](int number) {
    return client_->Get<billing::Plan>(std::to_string(number)).WithDeadline(kDeadlineMax);
  };
  for (int i = 0; i < kPlans; ++i) cluster_->Await(plan(i).Bill("plan", 0, 7));
  int cancelled = 0;
  for (int month = 0; month < kMonths; ++month) {
    cluster_->Run(absl::Seconds(3));
    Pass(absl::Hours(30 * 24), absl::ZeroDuration());
    ASSERT_NO_FATAL_FAILURE(WithFault([&] {
      for (int i = 0; i < 2; ++i, ++cancelled, ++open_) {
        auto ended = plan(cancelled).BillResult("plan").AsPromise();
        tasks_.add(ended.then([] { ADD_FAILURE() << "a plan has completed"; },
                              [this](kj::Exception&& error) {
                                EXPECT_EQ(ErrorCodeOf(error), kWorkflowCancelled) << Words(error);
                                --open_;
                              }));
        cluster_->Run(absl::Microseconds(1 + random_.Below(60'000)));
        tasks_.add(plan(cancelled).CancelWorkflow("plan"));
      }
    }));
    ASSERT_TRUE(cluster_->RunUntil([&] { return open_ == 0; }, absl::Minutes(2)));
  }

  int64_t total = 0;
  for (int i = 0; i < kPlans; ++i) {
    int64_t paid = 0;
    for (int month = 0; month <= kMonths; ++month) {
      const std::string key = absl::StrCat(i, "-", month);
      const std::string status = cluster_->Await(client_->Get<billing::Invoice>(key).Status());
      const int charges = cashier_->charged["charge " + key + " 7"];
      const int refunds = cashier_->charged["refund " + key + " 7"];
      // A charge that may have happened is refunded, too.
      const bool agrees = status == "paid"   ? charges == 1 && refunds == 0
                          : status == "void" ? charges <= refunds && refunds <= 1
                                             : status.empty() && charges + refunds == 0;
      EXPECT_TRUE(agrees) << key << " is " << status << ": " << charges << ", " << refunds;
      EXPECT_TRUE(month <= i / 4 + 1 || status.empty()) << key << " follows a cancellation";
      paid += status == "paid" ? 7 : 0;
    }
    EXPECT_EQ(cluster_->Await(plan(i).Paid()), paid) << i;
    total += paid;
  }
  EXPECT_GT(total, 7 * kPlans);
  EXPECT_EQ(cluster_->Await(client_->Get<billing::Books>("main").Record(0)), total);
}

// A workflow books five signals, and then leaves the others to its successor.
TEST_P(WorkflowFaultsTest, EachAnsweredSignalIsReadOnce) {
  script_ = [](Flow& flow, Agency::Ref partner) -> Task<void> {
    for (int i = 0; i < 5; ++i) {
      const auto signal = co_await flow.Receive<Agency::Approve>();
      co_await partner.Note(signal.text);
    }
    flow.ContinueAs().Book(partner, "");
  };
  Begin();
  Book();
  std::vector<std::string> sent;
  for (int round = 0; round < 3; ++round) {
    ASSERT_NO_FATAL_FAILURE(WithFault([&] {
      for (int i = 0; i < 12; ++i, ++open_) {
        sent.push_back(std::to_string(sent.size()));
        auto answered = At().WithDeadline(kDeadlineMax).Approve("1", sent.back()).AsPromise();
        tasks_.add(answered.then([this] { --open_; }));
        cluster_->Run(absl::Microseconds(1 + random_.Below(1000)));
      }
    }));
  }
  ASSERT_TRUE(cluster_->RunUntil([&] { return open_ == 0; }, absl::Minutes(2)));
  for (int i = 0; i < 60 && Notes("partner").size() < sent.size(); ++i)
    cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Notes("partner"), sent);
}

TEST_P(WorkflowFaultsTest, ARequestThatMayNotBeRetriedIsNotSentAgainAfterAKill) {
  script_ = [this](Flow& flow, auto) -> Task<void> {
    WebRequest request = Charge("once");
    request.may_retry = false;
    co_await Fetch(flow, request);
  };
  Begin({.durable = true});
  cashier_->work = 5 * kj::SECONDS;
  Book();
  for (const auto& name : cluster_->names()) cluster_->Kill(name, SimDiskAfter::kKeep);
  for (const auto& name : cluster_->names()) cluster_->Restart(name);
  EXPECT_THAT(ErrorOf(At().BookResult("1").AsPromise().ignoreResult()),
              ::testing::HasSubstr("may have been sent before a failover"));
  EXPECT_EQ(cashier_->requests, 1);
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
    const auto decision = co_await flow.Receive<Agency::Approve>();
    WebRequest request = Charge(GetParam() % 2 == 0 ? decision.text : "same");
    if (GetParam() % 2 == 1) request.url += "?for=" + decision.text;
    auto paying = Fetch(flow, request);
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
