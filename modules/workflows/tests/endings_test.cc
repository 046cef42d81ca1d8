// Each kind of a workflow's work against all that can befall it (README.md, "How work ends").
#include "scene.h"

namespace troupe {
namespace {

enum class Work : uint8_t { kWorkflow, kChild, kSignal, kCompensation, kRequest, kOffload };
enum class Fate : uint8_t {
  kUnawaited,
  kDeclared,
  kBug,
  kCancel,
  kTerminate,
  kErase,
  kExpire,
  kLoss
};

struct Cell {
  Work work;
  Fate fate;
  // The status of the workflow, the ledger, and the number of dead letters.
  const char* expected;
  // The same after all causes are fixed, and the dead letters are retried. Null if nothing
  // changes.
  const char* fixed = nullptr;
};

std::string NameOfCell(const ::testing::TestParamInfo<Cell>& info) {
  constexpr const char* kWorks[] = {"Workflow",     "Child",   "Signal",
                                    "Compensation", "Request", "Offload"};
  constexpr const char* kFates[] = {"Unawaited",  "Declared", "Bug",     "Cancelled",
                                    "Terminated", "Erased",   "Expired", "Lost"};
  return std::string(kWorks[static_cast<int>(info.param.work)]) +
         kFates[static_cast<int>(info.param.fate)];
}

// The workflow "1" first pays. Then it does the work of the row, which either fails as the column
// says, or stays open for what the column does to it.
class WorkflowEndingsTest : public WorkflowScene, public ::testing::WithParamInterface<Cell> {
 protected:
  using enum Fate;

  Task<void> Script(Flow& flow, Agency::Ref partner) {
    if (flow.id() == "child") {
      co_await Pay(flow, partner, "child ");
      co_return co_await OwnCode(flow);
    }
    Write(flow, "a state that can expire");
    co_await Pay(flow, partner);
    Task<void> work = BeginWork(flow, partner);
    if (fate_ == kUnawaited && GetParam().work != Work::kCompensation)
      co_return co_await flow.Sleep(absl::Seconds(1));
    co_await work;
  }

  Task<void> BeginWork(Flow& flow, const Agency::Ref& partner) {
    switch (GetParam().work) {
      case Work::kWorkflow:
        return OwnCode(flow);
      case Work::kChild:
        return flow.Get<Agency>("child").Book("child", partner).Result().AsPromise().ignoreResult();
      case Work::kSignal:
        return Signal(flow, partner);
      case Work::kCompensation:
        return Compensate(flow, partner);
      case Work::kRequest:
        return Charge(flow);
      case Work::kOffload:
        return Offload(flow, partner);
    }
    KJ_UNREACHABLE;
  }

  Task<void> OwnCode(Flow& flow) {
    if (fate_ == kUnawaited || fate_ == kDeclared) throw FullyBooked::Error();
    if (fate_ == kBug) co_return MayThrowBug();
    co_await flow.Receive<Agency::Retract>();
  }

  // The test sends the signal `approve`. Only a lost receiver is that of another workflow.
  Task<void> Signal(Flow& flow, Agency::Ref partner) {
    if (fate_ == kLoss) co_await partner.Approve("nobody", "");
    if (fate_ == kUnawaited) co_return;
    if (fate_ == kDeclared || fate_ == kBug) co_await flow.Receive<Agency::Approve>();
    co_await OwnCode(flow);
  }

  Task<void> Compensate(Flow& flow, Agency::Ref partner) {
    if (fate_ == kUnawaited) {
      const auto forget = [](Flow&, Agency::Ref to) -> Task<void> {
        auto forgotten = to.Note("declined");
        co_return;
      };
      flow.OnFailure(flow.Later("forget", forget, partner));
    } else if (fate_ == kDeclared) {
      flow.OnFailure(flow.Later(partner).Note("declined"));
    } else if (fate_ == kBug) {
      flow.OnFailure(flow.Later(partner).Note("bug"));
    } else {
      flow.OnFailure(flow.Later(Request("void"), {.attempts_max = fate_ == kLoss ? 3u : 999u}));
    }
    throw Error("no");
    co_return;
  }

  Task<void> Charge(Flow& flow) {
    const RetryPolicy policy{.attempts_max = fate_ == kLoss ? 3u : 999u};
    auto charge =
        flow.Undoable(Fetch(flow, Request("charge"), policy), flow.Later(Request("refund")));
    if (fate_ == kUnawaited) co_return;
    const WebAnswer answer = co_await charge;
    if (answer.status != 200) throw FullyBooked::Error();
  }

  Task<void> Offload(Flow& flow, const Agency::Ref& partner) {
    const auto work = [this](const std::string&) {
      if (fate_ == kUnawaited || fate_ == kDeclared) throw Error("declined");
      if (fate_ == kBug) return MayThrowBug();
      if (declines_) throw Error(ErrorKind::kDisconnected, "the line is down");
    };
    const RetryPolicy policy{.attempts_max = fate_ == kBug || fate_ == kLoss ? 3u : 999u};
    return flow.Undoable(flow.Offload("book", work, policy), flow.Later(partner).Note("unbooked"));
  }

  void Befall() {
    const Work work = GetParam().work;
    if (work == Work::kSignal && fate_ != kLoss) Do(At().Approve("1", "yes"));
    if (fate_ == kCancel || fate_ == kTerminate) Do(At().CancelWorkflow("1", fate_ == kTerminate));
    if (fate_ == kErase) Erase();
    if (fate_ == kLoss && work == Work::kChild) Erase("child");
    if (fate_ == kLoss && work == Work::kWorkflow) harness_.Failover(At());
    if (fate_ != kExpire) return;
    harness_.Advance(absl::Seconds(30));
    EXPECT_THAT(harness_.Await(At("partner").Notes()).notes, ::testing::IsEmpty())
        << "an actor without work has not expired";
  }

  std::string Observe() {
    Pass(7);
    const std::string status = StatusOf();
    return absl::StrCat(status.substr(0, status.find(':')), "; ", Ledger(), "; ",
                        DeadLetters().count);
  }

  const Fate fate_ = GetParam().fate;
};

TEST_P(WorkflowEndingsTest, EndsAsTheRulesSay) {
  script_ = [this](Flow& flow, Agency::Ref partner) { return Script(flow, std::move(partner)); };
  statuses_["charge"] = fate_ == kUnawaited || fate_ == kDeclared ? 402 : fate_ == kBug ? 500 : 503;
  statuses_["void"] = 503;
  ActorTypeOptions options;
  if (fate_ == kExpire) options.expire_after = absl::Seconds(10);
  Begin(options);
  Book();
  Befall();
  EXPECT_EQ(Observe(), GetParam().expected) << StatusOf();
  const bool leaves_signal = fate_ == kUnawaited || fate_ == kCancel || fate_ == kTerminate;
  if (GetParam().work == Work::kSignal && leaves_signal) {
    EXPECT_EQ(harness_.Await(At().DescribeWorkflow("1")).getWorkflow().getUnreadSignals(), 1u);
  }

  has_bug_ = declines_ = false;
  statuses_.clear();
  DeadLetters(RepairAction::kRetry);
  EXPECT_EQ(Observe(), GetParam().fixed ? GetParam().fixed : GetParam().expected) << StatusOf();
}

std::vector<Cell> Cells() {
  using enum Work;
  using enum Fate;
  return {
      {kWorkflow, kUnawaited, "failed; paid, refunded; 0"},
      {kWorkflow, kDeclared, "failed; paid, refunded; 0"},
      {kWorkflow, kBug, "stuck; paid; 0", "completed; paid; 0"},
      {kWorkflow, kCancel, "cancelled; paid, refunded; 0"},
      {kWorkflow, kTerminate, "cancelled; paid; 1", "cancelled; paid, refunded; 0"},
      {kWorkflow, kErase, "gone; paid; 1", "gone; paid, refunded; 0"},
      {kWorkflow, kExpire, "running; paid; 0"},
      {kWorkflow, kLoss, "running; paid; 0"},

      {kChild, kUnawaited, "failed; paid, child paid, child refunded, refunded; 0"},
      {kChild, kDeclared, "failed; paid, child paid, child refunded, refunded; 0"},
      {kChild, kBug, "running; paid, child paid; 0", "completed; paid, child paid; 0"},
      {kChild, kCancel, "cancelled; paid, child paid, child refunded, refunded; 0"},
      {kChild, kTerminate, "cancelled; paid, child paid, child refunded; 1",
       "cancelled; paid, child paid, child refunded, refunded; 0"},
      {kChild, kErase, "gone; paid, child paid, child refunded; 1",
       "gone; paid, child paid, child refunded, refunded; 0"},
      {kChild, kExpire, "running; paid, child paid; 0"},
      {kChild, kLoss, "failed; paid, child paid, refunded; 1",
       "failed; paid, child paid, refunded, child refunded; 0"},

      {kSignal, kUnawaited, "completed; paid; 0"},
      {kSignal, kDeclared, "failed; paid, refunded; 0"},
      {kSignal, kBug, "stuck; paid; 0", "completed; paid; 0"},
      {kSignal, kCancel, "cancelled; paid, refunded; 0"},
      {kSignal, kTerminate, "cancelled; paid; 1", "cancelled; paid, refunded; 0"},
      {kSignal, kErase, "gone; paid; 1", "gone; paid, refunded; 0"},
      {kSignal, kExpire, "running; paid; 0"},
      {kSignal, kLoss, "failed; paid, refunded; 0"},

      {kCompensation, kUnawaited, "failed; paid, refunded; 1"},
      {kCompensation, kDeclared, "failed; paid, refunded; 1",
       "failed; paid, refunded, declined; 0"},
      {kCompensation, kBug, "failed; paid, refunded; 1", "failed; paid, refunded, bug; 0"},
      {kCompensation, kCancel, "running; paid; 0", "failed; paid, void, refunded; 0"},
      {kCompensation, kTerminate, "cancelled; paid; 2", "cancelled; paid, void, refunded; 0"},
      {kCompensation, kErase, "gone; paid; 2", "gone; paid, void, refunded; 0"},
      {kCompensation, kExpire, "running; paid; 0", "failed; paid, void, refunded; 0"},
      {kCompensation, kLoss, "failed; paid, refunded; 1", "failed; paid, refunded, void; 0"},

      {kRequest, kUnawaited, "failed; paid, refunded; 0"},
      {kRequest, kDeclared, "failed; paid, refunded; 0"},
      {kRequest, kBug, "running; paid; 0", "completed; paid, charge; 0"},
      {kRequest, kCancel, "cancelled; paid, refund, refunded; 0"},
      {kRequest, kTerminate, "cancelled; paid; 2", "cancelled; paid, refunded, refund; 0"},
      {kRequest, kErase, "gone; paid; 2", "gone; paid, refunded, refund; 0"},
      {kRequest, kExpire, "running; paid; 0", "completed; paid, charge; 0"},
      {kRequest, kLoss, "failed; paid, refund, refunded; 0"},

      {kOffload, kUnawaited, "failed; paid, refunded; 0"},
      {kOffload, kDeclared, "failed; paid, refunded; 0"},
      {kOffload, kBug, "stuck; paid; 0", "completed; paid; 0"},
      {kOffload, kCancel, "cancelled; paid, unbooked, refunded; 0"},
      {kOffload, kTerminate, "cancelled; paid; 2", "cancelled; paid, unbooked, refunded; 0"},
      {kOffload, kErase, "gone; paid; 2", "gone; paid, unbooked, refunded; 0"},
      {kOffload, kExpire, "running; paid; 0", "completed; paid; 0"},
      {kOffload, kLoss, "failed; paid, unbooked, refunded; 0"},
  };
}

INSTANTIATE_TEST_SUITE_P(Table, WorkflowEndingsTest, ::testing::ValuesIn(Cells()), NameOfCell);

}  // namespace
}  // namespace troupe
