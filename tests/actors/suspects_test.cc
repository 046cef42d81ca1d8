// Suspects: when the runs that a crash has listed may begin again.
#include "troupe/actors/activation/suspects.h"

#include <gtest/gtest.h>

#include "troupe/actors/names/actor_id.h"

namespace troupe {
namespace {

class SuspectsTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kBuild = 1;

  // Call 0 stands for a reminder.
  UserCode Call(uint64_t call) {
    return UserCode({.type = 7, .key = "k", .hash = ActorKeyHash({7, "k"})}, &runs_)
        .For({"place", call, call == 0 ? Caller::kNone : Caller::kKnown});
  }
  void AddCrash(const std::vector<uint64_t>& listed, std::optional<uint64_t> named = std::nullopt) {
    Bug& bug = map_.bugs.emplace_back();
    bug.boot = map_.bugs.size();
    bug.build = kBuild;
    bug.blame = named ? CrashBlame::kWasOnTrial : CrashBlame::kNobody;
    bug.type = 7;
    bug.key = "k";
    bug.place = "place";
    bug.call = named.value_or(0);
    for (const uint64_t call : listed) bug.suspects.push_back(Call(call).fingerprint());
    ShowMap();
  }
  void Repair() {
    for (Bug& bug : map_.bugs) bug.repaired = true;
    ShowMap();
  }
  void ShowMap() { suspects_.OnMap(now_, now_, std::make_shared<ClusterState>(map_), 100); }
  bool Begins(uint64_t call) { return !suspects_.Admit(now_, Call(call)).has_value(); }
  void Pass(int64_t milliseconds) {
    now_ += absl::Milliseconds(milliseconds);
    suspects_.Tick(now_);
  }

  absl::Time now_ = absl::UnixEpoch();
  ClusterState map_;
  RecentRuns runs_;
  Suspects suspects_{kBuild, runs_};
};

TEST_F(SuspectsTest, WaitForTheRepairAndThenBeginOneAtATime) {
  AddCrash({1, 2});
  EXPECT_FALSE(Begins(1));
  EXPECT_TRUE(Begins(3)) << "it is no suspect";
  Repair();
  EXPECT_TRUE(Begins(1));
  EXPECT_FALSE(Begins(2));
  EXPECT_TRUE(Begins(3));
  EXPECT_EQ(runs_.LastOnTrial()->occasion().call, 1u);
  Pass(5);
  EXPECT_TRUE(Begins(2));
}

TEST_F(SuspectsTest, ASecondTrialIsFarApartFromAllOthers) {
  AddCrash({1, 2, 3}, 1);
  Repair();
  Pass(100);
  EXPECT_FALSE(Begins(1)) << "first trials go first, also on other workers";
  EXPECT_TRUE(Begins(2));
  Pass(499);
  EXPECT_FALSE(Begins(1));
  Pass(1);
  EXPECT_TRUE(Begins(1));
  Pass(499);
  EXPECT_FALSE(Begins(3));
  Pass(1);
  EXPECT_TRUE(Begins(3));
}

TEST_F(SuspectsTest, ASecondTrialLeavesTimeForOneThatWasNamedLater) {
  AddCrash({}, 1);
  AddCrash({}, 2);  // It may be retried at another worker.
  Repair();
  Pass(999);
  EXPECT_FALSE(Begins(1));
  Pass(1);
  EXPECT_TRUE(Begins(1));
}

TEST_F(SuspectsTest, AReminderThatHasPassedIsNotNamedByLaterCrashes) {
  AddCrash({0});
  Repair();
  EXPECT_TRUE(Begins(0));
  EXPECT_TRUE(runs_.IsOnTrial(Call(0)));
  Pass(1000);
  EXPECT_TRUE(Begins(0));
  EXPECT_FALSE(runs_.IsOnTrial(Call(0)));
}

TEST_F(SuspectsTest, AreDroppedAMinuteAfterTheRepair) {
  AddCrash({1});
  Repair();
  EXPECT_TRUE(Begins(1));
  Pass(60'000);
  ShowMap();
  EXPECT_TRUE(suspects_.empty());
  EXPECT_FALSE(runs_.IsOnTrial(Call(1)));
}

}  // namespace
}  // namespace troupe
