// A service's whole life: payments in every way, with slips in their code, bad builds, faults and
// an operator. Each cent must be where the ledger says, or be named in a record that `status`
// shows. After the operator's repairs, the books must balance. See docs/simulation.md.
#include <gtest/gtest.h>

#include <iostream>
#include <set>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "customers.h"
#include "exported_actors.h"
#include "operator.h"
#include "seeds.h"
#include "service.h"
#include "troupe/runtime/fail.h"

namespace troupe::life {
namespace {

constexpr char kDryRun[] = "dry run";
constexpr int kSeasons = 2;
constexpr int kPaymentsOfSeason = 120;
constexpr absl::Duration kBetweenPayments = absl::Milliseconds(100);
// Looking at an actor keeps it from expiring, so nobody looks for this long after the faults.
const absl::Duration kUnwatched = 3 * kExpiry;
// Work that fails must be in a record within this time. A compensation is given up after 15 s, and
// may first wait as long for its step.
constexpr absl::Duration kShownWithin = absl::Minutes(2);
// A reminder that has failed for the time above may pause for about as long.
constexpr absl::Duration kRepairedWithin = absl::Minutes(6);

const Registry& WithService(Registry& registry, Outside& outside,
                            Release release = Release::kFirst) {
  HostService(registry, outside, release);
  return registry;
}

// What outlives a cluster.
struct Books {
  explicit Books(uint64_t seed) : outside(Random(seed).Fork("outside")) {}
  Outside outside;
  Ledger ledger;
};

// One cluster of the service. Its public functions return what has gone wrong, or an empty text.
class Life {
 public:
  Life(uint64_t seed, Books& books)
      : random_(seed),
        outside_(books.outside),
        ledger_(books.ledger),
        cluster_({.seed = seed, .config = {.shards = 6}, .on_disk = true},
                 WithService(registry_, outside_)) {
    WithService(second_release_, outside_, Release::kSecond);
  }

  std::string Live() {
    OpenAccounts();
    for (int season = 0; season < kSeasons; ++season) {
      std::string wrong = SufferASeason();
      if (wrong.empty()) wrong = Recover();
      if (!wrong.empty()) return wrong;
    }
    for (uint64_t number = 0; number < kAccounts; ++number) {
      for (const auto& booking : cluster_.Await(client_.Get<Account>(AccountKey(number)).Show())) {
        if (booking.payment == kDryRun) return "a dry run was booked on " + AccountKey(number);
      }
    }
    return "";
  }

  // The backup has dead letters, stuck workflows, failing work and orders that wait.
  std::string LiveUntil(ExportedActors& backup) {
    OpenAccounts();
    std::string wrong = SufferASeason();
    if (wrong.empty()) backup.TakeFrom(cluster_, client_);
    return wrong;
  }

  std::string GoOnFrom(const ExportedActors& backup) {
    if (std::string wrong = Restore(backup); !wrong.empty()) return wrong;
    cluster_.Await(ClusterHold(client_).ReleaseAsService());
    customers_.ComeBack();
    return Recover();
  }

  // The copy may reach the provider, and its operator retries all that can be retried.
  std::string RehearseWith(const ExportedActors& backup) {
    const std::set<std::string> old_keys(outside_.fetched().begin(), outside_.fetched().end());
    outside_.fetched().clear();
    if (std::string wrong = Restore(backup); !wrong.empty()) return wrong;
    cluster_.Await(ClusterHold(client_).ReleaseAsCopy({"provider.example"}));
    customers_.ComeBack();
    for (int round = 0; round < 6; ++round) {
      operator_.BeginHastyRepair();
      cluster_.Run(absl::Seconds(10));
    }
    for (const std::string& key : outside_.fetched()) {
      if (old_keys.contains(key)) return "a copy has sent the request " + key + " again";
    }
    return "";
  }

 private:
  enum class Phase : uint8_t { kTroubled, kRepairing };

  void OpenAccounts() {
    for (uint64_t number = 0; number < kAccounts; ++number)
      cluster_.Await(client_.Get<Account>(AccountKey(number)).Open());
  }
  std::string SufferASeason() {
    Trade();
    cluster_.Run(kUnwatched);
    if (!cluster_.AwaitStable()) return "the cluster does not heal:\n" + cluster_.Describe();
    return Audit(Phase::kTroubled);
  }
  std::string Recover() {
    outside_.EndTroubles();
    customers_.ApproveAll();
    return Audit(Phase::kRepairing);
  }

  // The troubles are over, so all failing work would succeed if the held cluster tried it.
  std::string Restore(const ExportedActors& backup) {
    outside_.EndTroubles();
    const auto paid_out = outside_.paid_out();
    const size_t fetched = outside_.fetched().size();
    // A backup with the newer schema does not fit the older program.
    for (const std::string& node : cluster_.names()) {
      cluster_.Kill(node, SimDiskAfter::kKeep);
      cluster_.SetProgram(node, second_release_);
      cluster_.Restart(node);
      if (!cluster_.AwaitStable()) return "the update has failed:\n" + cluster_.Describe();
    }
    const auto refused = backup.Restore(cluster_, client_).refused;
    if (!refused.empty()) return "the restore has refused: " + refused.begin()->second;
    const size_t bookings = CountBookings();
    Strike();
    cluster_.Run(kUnwatched);
    if (!cluster_.AwaitStable()) return "the held cluster does not heal:\n" + cluster_.Describe();
    const bool is_still = CountBookings() == bookings && outside_.paid_out() == paid_out &&
                          outside_.fetched().size() == fetched;
    return is_still ? "" : "a held cluster has moved money";
  }
  size_t CountBookings() {
    size_t count = 0;
    for (uint64_t number = 0; number < kAccounts; ++number)
      count += cluster_.Await(client_.Get<Account>(AccountKey(number)).Show()).size();
    return count;
  }

  // The troubles that it chooses last stay.
  void Trade() {
    outside_.ChangeTroubles();
    for (int i = 0; i < kPaymentsOfSeason; ++i) {
      customers_.BeginPayment();
      if (random_.Chance(0.1)) BeginDryRun();
      if (random_.Chance(0.06)) outside_.ChangeTroubles();
      if (random_.Chance(0.04)) operator_.BeginHastyRepair();
      if (random_.Chance(0.15) && !is_struck_ && cluster_.stable()) Strike();
      cluster_.Run(kBetweenPayments);
    }
  }

  // It may fail, but must never be booked.
  void BeginDryRun() {
    const auto account = tester_.Get<Account>(AccountKey(random_.Below(kAccounts)));
    dry_runs_.push_back(
        account.Adjust(kDryRun, 1, true).AsPromise().eagerlyEvaluate([](kj::Exception&&) {}));
  }

  // Only one node is away at a time, so no data may be lost. A killed node returns with either
  // release, so the cluster is updated, mixed and rolled back by chance.
  void Strike() {
    const std::string node = cluster_.names()[random_.Below(cluster_.names().size())];
    const bool kills = random_.Chance(0.6);
    kills ? cluster_.Kill(node, SimDiskAfter::kKeep) : cluster_.Isolate(node);
    if (kills) cluster_.SetProgram(node, random_.Chance(0.5) ? registry_ : second_release_);
    is_struck_ = true;
    cluster_.world().After(absl::Milliseconds(random_.Below(2000)), [this, node, kills] {
      kills ? cluster_.Restart(node) : cluster_.Heal();
      is_struck_ = false;
    });
  }

  // Looks again and again, because work may still be on its way to its end, or into a record.
  std::string Audit(Phase phase) {
    const bool repairs = phase == Phase::kRepairing;
    const absl::Time end = cluster_.world().Now() + (repairs ? kRepairedWithin : kShownWithin);
    std::string wrong;
    for (; cluster_.world().Now() < end; cluster_.Run(absl::Seconds(4))) {
      const std::optional<Survey> survey = operator_.Look(wrong);
      if (!survey) continue;
      if (wrong = FindMadeMoney(*survey); !wrong.empty()) return "money was made:\n" + wrong;
      wrong = repairs ? FindImbalance(*survey) : FindUnseenMoney(*survey);
      if (wrong.empty()) {
        if (!repairs) PrintRecords(*survey);
        return "";
      }
      wrong = absl::StrCat(repairs ? "the books do not balance after all repairs:\n"
                                   : "no record names these cents:\n",
                           wrong, survey->status);
      if (repairs) operator_.Mend(*survey);
    }
    return wrong;
  }

  static void PrintRecords(const Survey& survey) {
    std::cout << survey.ledger.size() << " payments, " << survey.dead_letters.size()
              << " dead letters, " << survey.paused_runs.size() << " paused runs, "
              << survey.stuck.size() << " stuck workflows, " << survey.suspended.size()
              << " suspended actors, " << survey.failing_reminders << " failing reminders, "
              << survey.failing_steps << " failing steps\n";
  }

  Random random_;
  Outside& outside_;
  Ledger& ledger_;
  Registry registry_, second_release_;
  sim::Cluster cluster_;
  Client& client_ = cluster_.AddClient("customers");
  Operator operator_{cluster_, ledger_, outside_, random_.Fork("operator")};
  Customers customers_{client_, ledger_, outside_, random_.Fork("customers")};
  Client& tester_ = cluster_.AddClient("tester");
  std::vector<kj::Promise<void>> dry_runs_;
  bool is_struck_ = false;
};

class LifeTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  static void ExpectNothingWrong(absl::FunctionRef<std::string()> live) {
    SCOPED_TRACE(absl::StrCat("To repeat it: TROUPE_SEEDS=", GetParam(), " ",
                              program_invocation_name,
                              ", and TROUPE_SIM_TRACE=1 for the logs of the nodes"));
    std::string wrong;
    KJ_IF_MAYBE (error, kj::runCatchingExceptions([&] { wrong = live(); })) wrong = Words(*error);
    EXPECT_TRUE(wrong.empty()) << wrong;
  }

  Books books_{GetParam()};
};

TEST_P(LifeTest, EachCentIsWhereTheLedgerSaysOrInARecord) {
  ExpectNothingWrong([&] { return Life(GetParam(), books_).Live(); });
}

TEST_P(LifeTest, ABackupOfTroubledTimesGoesOnAsTheServiceAndIsHarmlessAsACopy) {
  ExportedActors backup;
  ExpectNothingWrong([&] { return Life(GetParam(), books_).LiveUntil(backup); });
  if (HasFailure()) return;
  Books of_copy = books_;
  ExpectNothingWrong([&] { return Life(~GetParam(), of_copy).RehearseWith(backup); });
  ExpectNothingWrong([&] { return Life(~GetParam(), books_).GoOnFrom(backup); });
}

INSTANTIATE_TEST_SUITE_P(Seeds, LifeTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(6, 100))),
                         ::testing::PrintToStringParamName());

// Each clerk waits up to 10 s for its notice, and gets no call meanwhile.
TEST(Clerk, DoesNotExpireWhileItWatches) {
  Outside outside(Random(1));
  Registry registry;
  sim::Cluster cluster({.nodes = {"a"}, .config = {.shards = 2}}, WithService(registry, outside));
  Client& client = cluster.AddClient("customers");
  constexpr size_t kClerks = 30;
  for (size_t i = 0; i < kClerks; ++i) {
    const Payment::Value payment{absl::StrCat("#", i), Way::NOTICE, "payer", "payee", 1};
    cluster.Await(client.Get<Clerk>(payment.name).Pay(payment));
  }
  cluster.Run(kUnwatched);
  EXPECT_EQ(cluster.Await(client.Get<Account>("payee").Show()).size(), kClerks);
}

}  // namespace
}  // namespace troupe::life
