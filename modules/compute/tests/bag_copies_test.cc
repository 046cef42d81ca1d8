// Tests of how BagBook gives a long-running task to further workers. Neither tasks that hang nor
// misbehaving volunteers (workers outside the cluster) may keep a bag of tasks from finishing.
#include <random>

#include "bag_book_fixture.h"
#include "seeds.h"

namespace troupe::bag_book_test {
namespace {

TEST_F(BagBookTest, GivesAStragglerOneCopyAndTakesTheFirstResult) {
  Open({}, 2);
  Ask("a", 2);
  now_ += absl::Seconds(10);
  Finish("a", 0, "r");
  now_ += absl::Seconds(19);
  EXPECT_THAT(Ask("b", 1), IsEmpty());
  EXPECT_EQ(orders_.ask_again, absl::Seconds(1));
  now_ += absl::Seconds(1);
  EXPECT_THAT(Ask("a", 1), IsEmpty());
  EXPECT_THAT(Ask("b", 1), ElementsAre(1));
  EXPECT_THAT(Ask("c", 1), IsEmpty());
  Finish("b", 1, "first");
  EXPECT_EQ(book_->OnReport(now_, ReportOf("a", 0)).dropped.size(), 1);
  Finish("a", 1, "second");
  EXPECT_EQ(EndOf(1), "first");
  EXPECT_EQ(head_.ended, 2);
}

TEST_F(BagBookTest, GivesNoCopyToAWorkerOnWhichTheTaskHasFailed) {
  Open({.tries = 2}, 2);
  Try("a", Kind::kThrew);
  Ask("b", 2);
  Finish("b", 1, "r");
  now_ += absl::Hours(1);
  EXPECT_THAT(Ask("a", 1), IsEmpty());
  EXPECT_THAT(Ask("c", 1), ElementsAre(0));
}

TEST_F(BagBookTest, LetsNoVolunteerKeepAllTasksOrAllPlaces) {
  Open({.workers = Workers::kVolunteers}, 300);
  for (session_ = 1; session_ <= 17; ++session_) {
    orders_ = book_->OnReport(now_, ReportOf("mallory", SIZE_MAX));
  }
  EXPECT_THAT(orders_.refusal, HasSubstr("16 volunteers with this name"));
  EXPECT_THAT(Ask("ann", 1), IsEmpty());
  now_ += absl::Minutes(1);
  Try("ann", Kind::kResult, "r");
  EXPECT_THAT(Ask("ann", 2), ElementsAre(1, 2));
}

TEST_F(BagBookTest, GivesEachFurtherCopyAtTwiceTheAge) {
  Open({.workers = Workers::kAll}, 2);
  Try("a", Kind::kResult);
  Ask("a", 1);
  absl::Duration age = absl::Seconds(1);
  for (const char* name : {"ann", "b", "bob", "c"}) {
    now_ += age - absl::Milliseconds(100);
    EXPECT_THAT(Ask(name, 1), IsEmpty());
    EXPECT_EQ(orders_.ask_again, absl::Milliseconds(100));
    now_ += absl::Milliseconds(100);
    EXPECT_THAT(Ask(name, 1), ElementsAre(1));
    age *= 2;
  }
}

TEST_F(BagBookTest, CountsATaskAsNewAfterAVolunteerHasLeftOnce) {
  Open({.workers = Workers::kAll}, 1);
  Ask("ann", 1);
  now_ += absl::Hours(1);
  book_->DismissSilent(now_);
  EXPECT_THAT(Ask("bob", 1), ElementsAre(0));
  EXPECT_THAT(Ask("a", 1), IsEmpty());
}

TEST_F(BagBookTest, GivesACopyAfterAnHourHoweverSlowAVolunteerWasBefore) {
  Open({.workers = Workers::kAll}, 2);
  Ask("mallory", 1);
  now_ += absl::Hours(100);
  Finish("mallory", 0, "r");
  Ask("mallory", 1);
  now_ += absl::Hours(1);
  EXPECT_THAT(Ask("ann", 1), ElementsAre(1));
}

// A fixture with hoarders: volunteers (workers outside the cluster) that take tasks whenever they
// can, and never run one.
class BagHoarders : public BagBookTest {
 protected:
  enum class Trick { kKeeps, kLeaves, kReturns, kTakesLate, kCount };

  // Simulates one second. Hoarder i is a worker that takes tasks but never runs them, in the way
  // that tricks[i] says. The callback `honest` runs the well-behaved workers. Hoarders ask for
  // tasks before and after this callback; with kTakesLate, only after it.
  void Step(const std::vector<Trick>& tricks, const std::function<void()>& honest) {
    now_ += absl::Seconds(1);
    const auto name = [](size_t i) { return "hoarder" + std::to_string(i); };
    for (size_t i = 0; i < tricks.size(); ++i) {
      if (tricks[i] != Trick::kKeeps) GiveUpAll(name(i), tricks[i]);
      if (tricks[i] != Trick::kTakesLate) Ask(name(i), 256);
    }
    honest();
    for (size_t i = 0; i < tricks.size(); ++i) Ask(name(i), 256);
  }
  void GiveUpAll(const std::string& name, Trick trick) {
    WorkerReport report = ReportOf(name, 0);
    report.leaving = trick == Trick::kLeaves;
    for (const uint64_t ticket : std::exchange(report.held, {})) {
      if (!report.leaving) report.finished.push_back({ticket, {Kind::kReturned}});
    }
    held_[name].clear();
    Send(report);
  }
  void Work(const std::string& name, Kind kind) {
    for (const uint64_t number : Ask(name, 9)) Finish(name, number, "r", kind);
  }
  // Calls Step() until all tasks have ended, but for at most `most` seconds. Returns how many
  // seconds that took.
  int Run(const std::vector<Trick>& tricks, const std::function<void()>& honest, int most) {
    Step(tricks, [] {});
    int seconds = 0;
    for (; seconds < most && !book_->idle(); ++seconds) Step(tricks, honest);
    return seconds;
  }
};

TEST_F(BagHoarders, CannotKeepTasksYoungByTakingThemAgain) {
  Open({.workers = Workers::kVolunteers}, 9);
  EXPECT_LT(Run(
                {Trick::kLeaves}, [&] { Work("ann", Kind::kResult); }, 1000),
            70);
}

TEST_F(BagHoarders, CannotKeepATaskFromAWorkerOnWhichItHasFailed) {
  Open({.workers = Workers::kVolunteers, .tries = 2}, 0);
  for (uint64_t number = 0; number < uint64_t(Trick::kCount); ++number) {
    Add(number, 1);
    Work("ann", Kind::kThrew);
    const int seconds = Run(
        {Trick(number)}, [&] { Work("ann", Kind::kThrew); }, 2000);
    EXPECT_THAT(seconds, testing::AllOf(testing::Gt(590), testing::Lt(610))) << number;
  }
}

TEST_F(BagHoarders, OnlyDelayTheBagWhateverTheirTricks) {
  for (const uint64_t seed : SeedsOr(1, 20)) {
    std::mt19937_64 random(seed);
    const int votes = 1 + seed % 2;
    book_.emplace(tables_, BagOptions{.workers = Workers::kAll, .votes = votes}, now_);
    Add(head_.tasks, 5);
    std::vector<Trick> tricks(4);
    const auto honest = [&] {
      Work("ann", Kind::kResult);
      if (votes == 2) Work("a", Kind::kResult);
      for (Trick& trick : tricks) {
        if (random() % 8 == 0) trick = Trick(random() % 3);
      }
    };
    ASSERT_LT(Run(tricks, honest, 3000), 3000) << "seed " << seed;
    EXPECT_EQ(book_->Status().running, 0);
  }
}

}  // namespace
}  // namespace troupe::bag_book_test
