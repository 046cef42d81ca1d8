// Tests of BagBook, which decides which worker gets which task and when a task has ended, and of
// BatchSize, which decides how many tasks a worker holds at a time.
#include "troupe/compute/bags/bag_book.h"

#include "bag_book_fixture.h"
#include "troupe/compute/bags/batch_size.h"

namespace troupe::bag_book_test {
namespace {

TEST_F(BagBookTest, AddsEachNumberOnce) {
  Open({}, 2);
  Add(5, 1);
  Add(1, 6, "other", SameInput::kAny);
  EXPECT_THAT(Ask("a", 10), ElementsAre(0, 1, 2, 3, 4, 5, 6));
  EXPECT_EQ(orders_.tasks[4].input, "other");
  EXPECT_EQ(orders_.tasks[5].input, "in");
  Finish("a", 0, "r");
  EXPECT_EQ(Add(0, 7, "in", SameInput::kAny), "");
  EXPECT_THAT(Ask("b", 10), IsEmpty());
  EXPECT_EQ(head_.tasks, 7);
}

TEST_F(BagBookTest, RefusesAKnownNumberWithAnotherInput) {
  Open({}, 2);
  Ask("a", 1);
  Finish("a", 0, "r");
  EXPECT_THAT(Add(0, 3, "other"), HasSubstr("task 0 exists with another input"));
  EXPECT_THAT(Add(1, 3, "other"), HasSubstr("task 1 exists with another input"));
  EXPECT_EQ(head_.tasks, 2);
  EXPECT_EQ(Add(0, 3), "");
  EXPECT_EQ(head_.tasks, 3);
}

TEST_F(BagBookTest, ComparesBlobsByTheirContents) {
  Open({}, 0);
  const auto add = [this](const Blob& blob) { return Add(0, 1, ToBytes(blob), SameInput::kBlob); };
  EXPECT_EQ(add({{1, 1}, 5, 77, 1}), "");
  EXPECT_EQ(add({{2, 2}, 5, 77, 2}), "");
  Ask("a", 1);
  Finish("a", 0, "r");
  EXPECT_EQ(add({{3, 3}, 5, 77, 3}), "");
  EXPECT_THAT(add({{1, 1}, 5, 78, 1}), HasSubstr("exists with another input"));
}

TEST_F(BagBookTest, RefusesWrongInputsAndOptions) {
  Open({}, 0);
  EXPECT_THAT(Add(3, 1, std::string(kTaskBytesMax + 1, 'x')), HasSubstr("input of task 3"));
  EXPECT_THAT(Add((uint64_t{1} << 63) - 1, 2), HasSubstr("below 2^63"));
  EXPECT_EQ(head_.tasks, 0);
  EXPECT_THAT(EndOf(0), HasSubstr("there is no task 0"));
  EXPECT_THAT(EndsInOrder(tables_, 1).refusal, HasSubstr("only 0 tasks have ended"));
  EXPECT_THAT(WhyWrong({.votes = 0}), HasSubstr("votes must be 1 to 7"));
  EXPECT_THAT(WhyWrong({.tries = 101}), HasSubstr("tries must be 1 to 100"));
  EXPECT_THAT(WhyWrong({.common = std::string(kTaskBytesMax + 1, 'x')}), HasSubstr("common"));
  EXPECT_THAT(WhyWrong({.volunteer_silence = {}}), HasSubstr("1s to 1h"));
}

TEST_F(BagBookTest, SendsTheTasksOfALostAnswerAgain) {
  Open({}, 4);
  book_->OnReport(now_, ReportOf("a", 2));
  FailOver();
  EXPECT_THAT(Ask("a", 2), ElementsAre(0, 1));
  EXPECT_THAT(Ask("b", 9), ElementsAre(2, 3));
}

TEST_F(BagBookTest, CountsARetriedReportOnce) {
  nodes_ = 1;
  Open({.tries = 2}, 1);
  Ask("a", 1);
  const WorkerReport report = Finish("a", 0, "no luck", Kind::kThrew);
  Ask("a", 1);
  book_->OnReport(now_, report);
  EXPECT_EQ(EndOf(0), "open");
  Finish("a", 0, "again", Kind::kThrew);
  EXPECT_EQ(EndOf(0), "task 0 failed after 2 tries on a: again");
  EXPECT_EQ(FailedEnds(tables_, 0).ends.size(), 1);
}

TEST_F(BagBookTest, ListsEndsInTheirOrder) {
  Open({}, 3);
  Ask("a", 3);
  EXPECT_TRUE(EndsInOrder(tables_, 0).wait);
  for (const uint64_t number : {2, 0, 1}) Finish("a", number, "r");
  EXPECT_EQ(EndsInOrder(tables_, 0).ends.at(0).number, 2);
  EXPECT_EQ(EndsInOrder(tables_, 2).ends.at(0).number, 1);
  EXPECT_FALSE(EndsInOrder(tables_, 3).wait);
}

TEST_F(BagBookTest, KeepsTheLeaseOfANodeForAnyTime) {
  Open({.workers = Workers::kAll}, 2);
  Ask("a", 1);
  Ask("ann", 1);
  now_ += absl::Seconds(29);
  book_->DismissSilent(now_);
  EXPECT_THAT(Ask("b", 2), IsEmpty());
  now_ += absl::Hours(100);
  book_->DismissSilent(now_);
  EXPECT_THAT(Ask("b", 2), ElementsAre(1));
  Finish("ann", 1, "late");
  EXPECT_EQ(EndOf(1), "open");
}

TEST_F(BagBookTest, FailsATaskThatCrashesTwice) {
  Open({}, 2);
  Ask("a", 1);
  Finish("a", 0, "boom", Kind::kCrashed);
  EXPECT_THAT(Ask("b", 1), ElementsAre(0));
  Finish("b", 0, "boom", Kind::kCrashed);
  EXPECT_EQ(EndOf(0), "task 0 failed after 2 tries on a, b: boom");
}

TEST_F(BagBookTest, HandsOnTheTasksOfAWorkerThatLeaves) {
  Open({}, 1);
  Ask("a", 1);
  WorkerReport report = ReportOf("a", 1);
  report.leaving = true;
  EXPECT_THAT(Send(report), IsEmpty());
  book_->OnNodeGone("a");
  EXPECT_THAT(Ask("b", 1), ElementsAre(0));
}

TEST_F(BagBookTest, TakesANewBootForADeath) {
  Open({}, 1);
  Ask("a", 1);
  const WorkerReport old = ReportOf("a", 1);
  held_.clear();
  session_ = 2;
  EXPECT_THAT(Ask("a", 1), ElementsAre(0));
  EXPECT_THAT(book_->OnReport(now_, old).refusal, HasSubstr("started again"));
}

TEST_F(BagBookTest, SetsALiarAsideAndDiscardsItsVotes) {
  Open({.workers = Workers::kAll, .votes = 2}, 2);
  EXPECT_THAT(Ask("liar", 9), ElementsAre(0, 1));
  Finish("liar", 0, "lie");
  Finish("liar", 1, "lie");
  session_ = 2;
  EXPECT_THAT(Ask("liar", 9), IsEmpty());
  EXPECT_THAT(Ask("ann", 1), ElementsAre(0));
  EXPECT_THAT(Ask("friend", 1), ElementsAre(1));
  Finish("ann", 0, "true");
  EXPECT_THAT(Ask("a", 1), ElementsAre(0));
  Finish("a", 0, "true");
  EXPECT_EQ(EndOf(0), "true");
  EXPECT_THAT(book_->Status().set_aside, ElementsAre("liar"));
  Finish("friend", 1, "lie");
  EXPECT_EQ(EndOf(1), "open");
  EXPECT_THAT(Ask("liar", 9), IsEmpty());
  EXPECT_THAT(orders_.refusal, HasSubstr("set aside"));
}

TEST_F(BagBookTest, NeedsVotesForAnErrorAndFromNodes) {
  Open({.workers = Workers::kAll, .votes = 2}, 1);
  Ask("liar", 1);
  Finish("liar", 0, "no", Kind::kThrew);
  Ask("a", 1);
  Finish("a", 0, "r");
  EXPECT_EQ(EndOf(0), "open");
}

TEST_F(BagBookTest, FailsATaskOnWhichNoNodesAgree) {
  Open({.votes = 2}, 1);
  for (const char* node : {"a", "b", "c"}) {
    Ask(node, 1);
    Finish(node, 0, node);
  }
  EXPECT_THAT(EndOf(0), HasSubstr("3 tries on a, b, c: no 2 workers returned the same result"));
}

TEST_F(BagBookTest, FailsATaskWithVotesWhenItsLastVoterDies) {
  Open({.votes = 2}, 1);
  Ask("c", 0);
  for (const char* node : {"a", "b"}) Try(node, Kind::kResult, node);
  Ask("a", 1);
  book_->OnNodeGone("c");
  Ask("a", 1);
  EXPECT_EQ(EndOf(0), "open");
  nodes_ = 2;
  Ask("a", 1);
  EXPECT_THAT(EndOf(0), HasSubstr("no 2 workers returned the same result"));
}

TEST_F(BagBookTest, AwaitsTheVoteOfALivingNodeAlthoughAVoterHasDied) {
  Open({.votes = 2}, 1);
  Try("a", Kind::kResult, "true");
  book_->OnNodeGone("a");
  nodes_ = 2;
  Try("b", Kind::kResult, "false");
  Try("c", Kind::kResult, "true");
  EXPECT_EQ(EndOf(0), "true");
}

TEST_F(BagBookTest, RetriesAFailedTaskOnANodeOnlyWhenAllNodesHaveTriedIt) {
  Open({.tries = 5}, 1);
  Try("a", Kind::kThrew);
  EXPECT_THAT(Ask("a", 1), IsEmpty());
  Try("b", Kind::kCrashed);
  FailOver();
  EXPECT_THAT(Ask("b", 1), IsEmpty());
  Try("c", Kind::kThrew);
  EXPECT_THAT(Ask("a", 1), ElementsAre(0));
}

TEST_F(BagBookTest, RetriesAFailedTaskWhenTheOtherWorkersAreGone) {
  nodes_ = 2;
  Open({.workers = Workers::kAll, .tries = 5}, 1);
  Ask("ann", 0);
  Try("a", Kind::kThrew);
  nodes_ = 1;
  EXPECT_THAT(Ask("a", 1), IsEmpty());
  now_ += absl::Seconds(30);
  book_->DismissSilent(now_);
  EXPECT_THAT(Ask("a", 1), ElementsAre(0));
}

TEST_F(BagBookTest, RetriesAFailedTaskIfTheOtherNodesNeverTakeIt) {
  Open({.tries = 5}, 1);
  Try("a", Kind::kThrew);
  int minutes = 0;
  for (; minutes < 30 && Ask("a", 1).empty(); ++minutes) now_ += absl::Minutes(1);
  EXPECT_EQ(minutes, 20);
}

TEST_F(BagBookTest, FailsATaskOnlyIfAllNodesAreUnableToStartIt) {
  Open({}, 1);
  for (const char* node : {"a", "b"}) Try(node, Kind::kUnable);
  EXPECT_THAT(Ask("a", 1), IsEmpty());
  Try("c", Kind::kUnable, "no child");
  EXPECT_EQ(EndOf(0), "task 0 failed after 3 tries on a, b, c: no child");
}

TEST_F(BagBookTest, AsksANodeThatWasUnableAgainWhenTheOtherNodeDies) {
  nodes_ = 2;
  Open({}, 1);
  Try("a", Kind::kUnable);
  EXPECT_THAT(Ask("b", 1), ElementsAre(0));
  book_->OnNodeGone("b");
  nodes_ = 1;
  Try("a", Kind::kResult, "r");
  EXPECT_EQ(EndOf(0), "r");
}

TEST_F(BagBookTest, TakesTheVoteOfANodeThatWasUnable) {
  Open({.votes = 3}, 1);
  for (const char* node : {"a", "b"}) Try(node, Kind::kResult, "r");
  for (int i = 0; i < 20; ++i) Try("c", Kind::kUnable);
  Try("c", Kind::kResult, "r");
  EXPECT_EQ(EndOf(0), "r");
}

TEST_F(BagBookTest, LetsOthersTakeATaskThatAWorkerGivesBack) {
  Open({}, 1);
  Ask("a", 1);
  WorkerReport report = ReportOf("a", 1);
  report.finished = {{std::exchange(report.held, {}).at(0), {Kind::kReturned}}};
  EXPECT_THAT(Send(report), IsEmpty());
  EXPECT_THAT(Ask("b", 1), ElementsAre(0));
}

TEST_F(BagBookTest, WithstandsOddReports) {
  Open({.workers = Workers::kAll}, 1000);
  Ask("a", 1);
  WorkerReport report = ReportOf("mallory", SIZE_MAX);
  report.finished = {{held_["a"][0], {Kind::kResult, "stolen"}}, {999, {}}};
  report.held = {held_["a"][0], 5, 5};
  EXPECT_EQ(Send(report).size(), kVolunteerLeasesMax);
  EXPECT_EQ(EndOf(0), "open");
  Finish("mallory", 1, "", static_cast<Kind>(200));
  EXPECT_EQ(EndOf(1), "open");
  Finish("mallory", 2, std::string(kTaskBytesMax + 1, 'x'));
  EXPECT_THAT(EndOf(2), HasSubstr("too large"));
  report = ReportOf("a", 0);
  report.worker.volunteer = true;  // It has the name of a node, but not the tasks of this node.
  report.leaving = true;
  book_->OnReport(now_, report);
  Finish("a", 0, "r");
  EXPECT_EQ(EndOf(0), "r");
  EXPECT_THAT(Ask("two\nlines", 1), IsEmpty());
}

TEST_F(BagBookTest, DoesNotLookAgainAtTheTasksOnWhichAWorkerHasVoted) {
  Open({.workers = Workers::kAll, .votes = 2}, 2000);
  for (uint64_t number = 0; number < 2000; ++number) {
    tasks_.uses = again_.uses = 0;
    ASSERT_THAT(Ask("ann", 1), ElementsAre(number));
    Finish("ann", number, "r");
    ASSERT_LT(tasks_.uses + again_.uses, 10);
  }
}

TEST(BatchSize, GrowsForShortTasksAndShrinksForLongOnes) {
  BatchSize size;
  EXPECT_EQ(size.For(2, 1024), 2);
  for (int i = 0; i < 50; ++i) size.OnRun(absl::Microseconds(1900));
  EXPECT_EQ(size.For(2, 1024), 22);
  for (int i = 0; i < 50; ++i) size.OnRun(absl::ZeroDuration());
  EXPECT_EQ(size.For(2, 1024), 1024);
  EXPECT_EQ(size.For(0, 1024), 0);
  size.OnRun(absl::Seconds(1));
  EXPECT_EQ(size.For(2, 1024), 2);
}

}  // namespace
}  // namespace troupe::bag_book_test
