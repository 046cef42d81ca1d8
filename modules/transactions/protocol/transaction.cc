#include "troupe/transactions/transaction.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/transactions/protocol/transaction_origin.h"

namespace troupe {
namespace {

// The pause between two runs of a transaction. Half of the pause is random, so that two
// transactions in conflict do not start again at the same moment.
constexpr Backoff kPause{absl::Milliseconds(2), absl::Milliseconds(200)};
constexpr char kNotKnown[] = "it is not known whether the transaction was committed: ";

class TransactionRun {
 public:
  TransactionRun(kj::Own<CallScope> scope, ActorParts* actor, TransactionBody body,
                 TransactOptions options)
      : scope_(kj::mv(scope)), actor_(actor), body_(kj::mv(body)), options_(options) {}
  ~TransactionRun() noexcept {
    if (stage_ == Stage::kOver) return;
    caller_.Add(Failed("a transaction was dropped before its end: await the task of Transact()"));
    if (stage_ == Stage::kPausing) return;
    (void)kj::runCatchingExceptions([this] { origin_->Abandon(); });
  }
  KJ_DISALLOW_COPY(TransactionRun);

  Task<void> Run();

 private:
  enum class Stage : uint8_t { kRunning, kPausing, kOver };
  enum Next : uint64_t { kRunAgain, kGiveUp };

  Id128 IdOf(uint64_t run, uint16_t method = kTransactedMethod) const {
    return DerivedId(scope_->id(), scope_->self(), kActivationInterface, method, run);
  }
  absl::Time Deadline() const;
  void Begin(uint64_t run);
  Host& host() {
    if (scope_->host() == nullptr) {
      Throw(Disconnected("the caller that began the transaction has been deactivated"));
    }
    return *scope_->host();
  }
  absl::Duration Pause(uint64_t run);
  kj::Exception WhyGivenUp(uint64_t runs, kj::Maybe<kj::Exception> failure);

  kj::Own<CallScope> scope_;
  ActorParts* const actor_;  // See TransactionOrigin.
  TransactionBody body_;
  TransactOptions options_;
  const TaskGroup caller_ = TaskGroup::Current();
  absl::Time began_;
  std::string why_;  // Why the last run was not committed.
  int64_t age_ = 0;
  Stage stage_ = Stage::kOver;
  kj::Own<TransactionOrigin> origin_;
  std::unique_ptr<Transaction> transaction_;
};

// A method that has had an effect cannot be refused, so its transaction goes on until it succeeds.
absl::Time TransactionRun::Deadline() const {
  if (options_.deadline) return began_ + std::min(*options_.deadline, kDeadlineMax);
  const std::optional<absl::Time> latest = scope_->latest();
  return latest ? std::min(*latest, began_ + kDeadlineDefault) : absl::InfiniteFuture();
}

// Begins one attempt of the transaction. In a conflict, the younger transaction gives way. `age_`
// is the negated time since the transaction began, so lower means older. A wall-clock start time is
// not used, because a program whose clock is ahead would then lose every conflict.
void TransactionRun::Begin(uint64_t run) {
  const absl::Time now = host().clock().Now();
  age_ = -absl::ToInt64Nanoseconds(now - began_);
  origin_ =
      kj::refcounted<TransactionOrigin>(kj::addRef(*scope_), actor_, IdOf(run), age_,
                                        options_.limit, std::min(Deadline(), now + kDeadlineMax));
  transaction_ = std::make_unique<Transaction>(kj::addRef(*origin_));
  stage_ = Stage::kRunning;
}

absl::Duration TransactionRun::Pause(uint64_t run) {
  const auto longest = kPause.Doubled(run);
  return longest / 2 + longest / 2 * host().random().Unit();
}

// Returns the error for the caller. `failure` is that of the last run, unless it met a conflict.
kj::Exception TransactionRun::WhyGivenUp(uint64_t runs, kj::Maybe<kj::Exception> failure) {
  std::string then;
  KJ_IF_MAYBE (e, failure) {
    if (runs == 1 || e->getType() != kj::Exception::Type::OVERLOADED) return kj::mv(*e);
    then = absl::StrCat("; then ", Words(*e));
  }
  const auto took = absl::Trunc(host().clock().Now() - began_, absl::Milliseconds(1));
  return Overloaded(absl::StrCat("the transaction was not committed within ",
                                 absl::FormatDuration(took), ", in ", runs,
                                 runs == 1 ? " run: " : " runs: ", why_, then));
}

// Two choices end each run: whether it asks for a commit, and what comes next. Those of an earlier
// execution of the method hold, even if the body goes another way now. A run of an earlier
// execution that has not asked for a commit never does, because it may have made calls that are not
// recorded.
Task<void> TransactionRun::Run() {
  began_ = host().clock().Now();
  for (uint64_t run = 0;; ++run) {
    Begin(run);
    auto body = kj::evalNow([this] {
      const TaskGroup::Scope scope(origin_->body());
      return body_(*transaction_);
    });
    auto ended = body.exclusiveJoin(origin_->Lost());
    auto outcome = co_await Settled(ended);
    origin_->Close();
    if (outcome.ok()) {
      auto answered = origin_->Answered();
      co_await answered;
    }
    kj::Maybe<kj::Exception> failure;
    if (!outcome.ok()) {
      failure = kj::mv(outcome.error());
    } else {
      KJ_IF_MAYBE (e, origin_->unknown()) failure = kj::cp(*e);
    }
    const std::vector<TaskGroup::Unawaited> unawaited = origin_->body().Close();
    if (failure == nullptr && !unawaited.empty()) failure = kj::cp(unawaited.front().error);
    const bool succeeded = !origin_->lost() && failure == nullptr;
    if (succeeded && !origin_->has_participants()) {
      stage_ = Stage::kOver;
      co_return;
    }
    const bool may_commit = succeeded && origin_->EndsAsBefore();
    const bool asks = may_commit && !origin_->is_replayed();
    const bool commits = scope_->RecallOrNote(IdOf(run, kCommitMethod), asks).value_or(asks);
    if (commits && !may_commit) {  // The replay lacks a recorded effect, and so it is paused.
      stage_ = Stage::kOver;
      co_await Fail(Failed(absl::StrCat(kNotKnown, "its body has gone another way in a replay")));
    }
    if (commits) {
      auto commit = origin_->Commit();
      auto reply = co_await Settled(commit);
      if (!reply.ok()) {
        origin_->Abandon();  // A commit that has not run, as by C23, has left all locks in place.
        stage_ = Stage::kOver;
        co_await Fail(WithPrefix(kNotKnown, reply.error()));
      }
      if (reply.value().committed) {
        stage_ = Stage::kOver;
        co_return;
      }
      why_ = reply.value().trouble;
    } else if (origin_->lost()) {
      why_ = origin_->lost_why();
      failure = nullptr;
    } else if (may_commit) {
      why_ = "it was given up before its method ran again";
    }
    auto released = origin_->Release();
    co_await released;
    stage_ = Stage::kOver;
    const auto pause = Pause(run);
    const bool was_refused = IsPassing(origin_->unknown()) && IsPassing(failure);
    const bool is_own_failure = failure != nullptr && !was_refused;
    const bool goes_on = !is_own_failure &&
                         (!was_refused || Deadline() == absl::InfiniteFuture()) &&
                         host().clock().Now() + pause < Deadline();
    const auto earlier = scope_->RecallOrNote(IdOf(run), goes_on ? kRunAgain : kGiveUp);
    if (earlier ? *earlier == kGiveUp : !goes_on) {
      kj::Exception why = WhyGivenUp(run + 1, kj::mv(failure));
      if (!is_own_failure && !options_.deadline && scope_->self().type != 0 && scope_->latest()) {
        scope_->RefuseMethod(why);
        kj::Promise<void> undone = kj::NEVER_DONE;
        co_await undone;
      }
      co_await Fail(kj::mv(why));
    }
    stage_ = Stage::kPausing;
    auto later = scope_->Sleep(pause);
    co_await later;
  }
}

kj::Maybe<kj::Exception> Check(const TransactOptions& options) {
  if (TaskGroup::CurrentMayRunAgain()) return NotInBody("begin another transaction");
  if (options.limit > absl::ZeroDuration() && options.limit <= kLockLimitMax) return nullptr;
  return Failed(absl::StrCat("TransactOptions::limit must be from 1ms to ",
                             absl::FormatDuration(kLockLimitMax), ", got ",
                             absl::FormatDuration(options.limit)));
}

}  // namespace

kj::Promise<void> RunTransaction(kj::Own<CallScope> scope, ActorAccess* actor, TransactionBody body,
                                 TransactOptions options) {
  if (auto refusal = Check(options); refusal != nullptr)
    return RejectedCall(kj::mv(KJ_ASSERT_NONNULL(refusal))).ignoreResult();
  auto run = kj::heap<TransactionRun>(kj::mv(scope), dynamic_cast<ActorParts*>(actor), kj::mv(body),
                                      options);
  auto task = run->Run().AsPromise();
  return task.attach(kj::mv(run));
}

}  // namespace troupe
