// The table of docs/channels.md, "How work ends": each kind of work against all that can befall it.
// The rows of workflows are in their module.
#include <set>
#include <stdexcept>
#include <tuple>

#include "endings_fixture.h"
#include "troupe/queries/queries.h"
#include "troupe/transactions/transaction.h"

namespace troupe::endings {
namespace {

enum class Work : uint8_t {
  kCall,
  kOneWayCall,
  kRead,
  kTransaction,
  kReminder,
  kNotice,
  kTopicMessage
};
enum class Trouble : uint8_t {
  kUnawaitedError,
  kUnawaitedErrorAfterEffect,
  kDeclaredError,
  kBug,
  kCancellation,  // Whoever has asked for the work stops waiting.
  kTermination,   // An operator ends the run.
  kErasure,
  kExpiry,
  kLossOfNode,
  kRestore,  // A backup goes on in a new cluster, as the service.
  kCopy,
};
constexpr const char* kWorks[] = {"Call",     "OneWayCall", "Read",        "Transaction",
                                  "Reminder", "Notice",     "TopicMessage"};
constexpr const char* kTroubles[] = {"UnawaitedError",
                                     "UnawaitedErrorAfterEffect",
                                     "DeclaredError",
                                     "Bug",
                                     "Cancellation",
                                     "Termination",
                                     "Erasure",
                                     "Expiry",
                                     "LossOfNode",
                                     "Restore",
                                     "Copy"};

// What is left of the work. Nothing is left only if somebody has ended it on purpose.
using Ending = std::set<std::string>;
constexpr char kDone[] = "done";
constexpr char kHeard[] = "its caller has an error";
constexpr char kDeadLetter[] = "a dead letter";
constexpr char kRetried[] = "retried, and in the status";

bool HasCaller(Work work) {
  return work == Work::kCall || work == Work::kRead || work == Work::kTransaction;
}

// A failure reaches the caller. Without one, troupe retries the work that it has begun by itself.
Ending AfterFailure(Work work) {
  if (HasCaller(work)) return {kHeard};
  return {work == Work::kReminder || work == Work::kNotice ? kRetried : kDeadLetter};
}

Ending ByTheRules(Work work, Trouble trouble) {
  const bool may_have_effects = work != Work::kRead && work != Work::kTransaction;
  switch (trouble) {
    case Trouble::kUnawaitedError:
    case Trouble::kDeclaredError:
    case Trouble::kBug:
      return AfterFailure(work);
    case Trouble::kUnawaitedErrorAfterEffect:
      return may_have_effects ? Ending{kDone, kDeadLetter} : AfterFailure(work);
    case Trouble::kCancellation:  // Only a transaction is undone if its caller gives up.
      if (!HasCaller(work)) return {kDone};
      return may_have_effects ? Ending{kDone, kHeard} : Ending{kHeard};
    case Trouble::kTermination:  // An operator can end only a run.
      if (!may_have_effects) return {kDone};
      return HasCaller(work) ? Ending{kHeard} : Ending{};
    case Trouble::kErasure:  // It waits for the end of a transaction.
      if (work == Work::kTransaction) return {kDone};
      return HasCaller(work) ? Ending{kHeard} : Ending{};
    case Trouble::kRestore:  // A backup has no call that has had no effect yet.
    case Trouble::kCopy:
      return HasCaller(work) ? Ending{kHeard} : Ending{kDone};
    case Trouble::kExpiry:
    case Trouble::kLossOfNode:
      break;
  }
  return {kDone};
}

Task<void> DoWork(ActorContext& context, Work work, Trouble trouble) {
  if (trouble == Trouble::kUnawaitedErrorAfterEffect) co_await context.Get<Till>("other").Put(1);
  if (trouble <= Trouble::kUnawaitedErrorAfterEffect) (void)context.Get<Till>("empty").Take(1);
  if (trouble == Trouble::kDeclaredError) throw Declined::Error();
  if (trouble == Trouble::kBug) throw std::out_of_range("no such element");
  if (trouble >= Trouble::kCancellation) co_await context.Sleep(absl::Seconds(8));
  if (work != Work::kRead) context.Tell<Till>("done").Put(1);
}

Task<void> SetInMotion(ActorContext& context, Work work) {
  const Hand::Ref self = context.Get<Hand>(context.key());
  if (work == Work::kOneWayCall) context.Tell(self).Job();
  if (work == Work::kReminder) SetReminder(context, "job", {.after = absl::Milliseconds(10)});
  if (work == Work::kNotice) WatchNode(context, "no such node");
  if (work == Work::kTopicMessage) {
    GetTopic<Jobs>(context, "jobs").TellSubscribe(self);
    GetTopic<Jobs>(context, "jobs").Tell([](auto& all) { all.Job(); });
  }
  co_return;
}

class EndingsTable : public EndingsFixture,
                     public ::testing::WithParamInterface<std::tuple<Work, Trouble>> {
 protected:
  Task<void> AskForWork() {
    const absl::Duration patience = absl::Seconds(trouble_ == Trouble::kCancellation ? 1 : 30);
    if (work_ == Work::kCall) return TheHand().WithDeadline(patience).Job();
    if (work_ == Work::kRead) return TheHand().WithDeadline(patience).Look();
    if (work_ != Work::kTransaction) return TheHand().Prepare();
    const auto body = [](Transaction& tx) { return tx.Get<Hand>("hand").Job(); };
    return Transact(*client_, body, {.limit = absl::Seconds(20), .deadline = patience});
  }

  void RestoreAndRelease() {
    RestoreIntoANewCluster();
    cluster_->Run(absl::Seconds(20));
    EXPECT_EQ(CentsOf("done"), 0) << "a held cluster has worked";
    ClusterHold hold(*operator_);
    cluster_->Await(trouble_ == Trouble::kCopy ? hold.ReleaseAsCopy({}) : hold.ReleaseAsService());
  }
  void Befall() {
    if (trouble_ >= Trouble::kRestore) RestoreAndRelease();
    if (trouble_ == Trouble::kLossOfNode) KillNodeOf(TheHand());
    if (trouble_ == Trouble::kErasure)
      cluster_->Await(ActorQueries(*operator_).Erase<Hand>("hand"));
    if (trouble_ != Trouble::kTermination || work_ == Work::kTransaction) return;
    for (const RepairEntry& run : Ask(RepairSubject::kRuns, RepairAction::kList).entries)
      Ask(RepairSubject::kRuns, RepairAction::kEnd, run.id);
  }

  const Work work_ = std::get<Work>(GetParam());
  const Trouble trouble_ = std::get<Trouble>(GetParam());
};

TEST_P(EndingsTable, WorkIsDoneOrItsFailureIsHeardOrRecorded) {
  Start(trouble_ == Trouble::kExpiry ? ActorTypeOptions{.expire_after = absl::Seconds(5)}
                                     : ActorTypeOptions());
  script_.job = [this](ActorContext& context) { return DoWork(context, work_, trouble_); };
  script_.prepare = [this](ActorContext& context) { return SetInMotion(context, work_); };
  const Answer& answer = Begin(AskForWork());
  cluster_->Run(absl::Seconds(3));
  Befall();
  cluster_->Run(absl::Seconds(17));

  ASSERT_TRUE(answer.has_come);
  const int64_t done = work_ == Work::kRead ? !answer.error : CentsOf("done");
  const size_t dead_letters = DeadLetters().size();
  Ending ending;
  if (done > 0) ending.insert(kDone);
  if (answer.error) ending.insert(kHeard);
  if (dead_letters > 0) ending.insert(kDeadLetter);
  if (!Retried().empty()) ending.insert(kRetried);
  EXPECT_EQ(ending, ByTheRules(work_, trouble_)) << (answer.error ? answer.error->what() : "");
  EXPECT_LE(done, 1);
  EXPECT_LE(dead_letters, 1u);
  EXPECT_EQ(answer.error && answer.error->is_bug(), HasCaller(work_) && trouble_ == Trouble::kBug);
}

template <typename Enum, size_t kCount>
auto EachOf(const char* const (&)[kCount]) {
  std::vector<Enum> all;
  all.reserve(kCount);
  for (size_t i = 0; i < kCount; ++i) all.push_back(static_cast<Enum>(i));
  return ::testing::ValuesIn(all);
}

INSTANTIATE_TEST_SUITE_P(All, EndingsTable,
                         ::testing::Combine(EachOf<Work>(kWorks), EachOf<Trouble>(kTroubles)),
                         [](const auto& cell) {
                           return std::string(
                                      kWorks[static_cast<int>(std::get<Work>(cell.param))]) +
                                  "_" + kTroubles[static_cast<int>(std::get<Trouble>(cell.param))];
                         });

}  // namespace
}  // namespace troupe::endings
