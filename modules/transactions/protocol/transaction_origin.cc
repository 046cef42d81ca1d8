#include "troupe/transactions/protocol/transaction_origin.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/cut_short.h"
#include "troupe/runtime/host.h"
#include "troupe/transactions/protocol/transaction_mutations.h"

namespace troupe {
namespace {

constexpr absl::Duration kReleaseLimit = absl::Seconds(1);

kj::ForkedPromise<void> MakeFork(kj::Own<kj::PromiseFulfiller<void>>& fulfiller) {
  auto paf = kj::newPromiseAndFulfiller<void>();
  fulfiller = kj::mv(paf.fulfiller);
  return paf.promise.fork();
}

}  // namespace

TransactionOrigin::TransactionOrigin(kj::Own<CallScope> scope, ActorParts* actor, Id128 id,
                                     int64_t age, absl::Duration limit, absl::Time deadline)
    : scope_(kj::mv(scope)),
      id_(id),
      age_(age),
      limit_(limit),
      deadline_(deadline),
      lost_(MakeFork(lose_)),
      first_answered_(MakeFork(first_answers_)),
      tasks_(*this) {
  if (actor != nullptr) actor_.emplace(*actor);
}

kj::Maybe<kj::Exception> TransactionOrigin::WhyNot(const ActorId& target) {
  if (closed_ || scope_->host() == nullptr) {
    return Failed(
        "a ref of a transaction was called after its body had ended: wait for its calls in the "
        "body, and use other refs after it");
  }
  if (target == scope_->self()) {
    return Failed(absl::StrCat("actor ", target.ToString(),
                               " began the transaction, and cannot be one of its participants: "
                               "change this actor in its own method, after the transaction"));
  }
  if (IsObserverKey(target.key)) {
    return Failed("an observer cannot be part of a transaction: call it after the transaction");
  }
  if (IsPoolKey(target.key)) {
    return Failed(
        "a pool has no state, so it cannot be part of a transaction: call it before the "
        "transaction");
  }
  if (calls_ >= kTransactionCallsMax) {
    return Failed(absl::StrCat("a transaction makes at most ", kTransactionCallsMax, " calls"));
  }
  if (members_.size() >= kParticipantsMax && !members_.contains(target)) {
    return Failed(absl::StrCat("a transaction has at most ", kParticipantsMax, " participants"));
  }
  return nullptr;
}

kj::Promise<Payload> TransactionOrigin::Call(const ActorId& target, uint64_t interface_id,
                                             uint16_t method_id, Payload params,
                                             const SendOptions& options) {
  if (lost()) return kj::NEVER_DONE;
  if (auto refusal = WhyNot(target); refusal != nullptr) {
    return RejectedCall(kj::mv(KJ_ASSERT_NONNULL(refusal)));
  }
  if (options.id) {
    return RejectedCall(Failed(
        "a call in a transaction cannot have an idempotency key, because each attempt makes it "
        "again: let an actor's method run the transaction, and give the key to the call of that "
        "method"));
  }
  if (!first_) metadata_ = options.metadata;
  if (scope_->self().type == 0 &&
      options.metadata.Find(kAuthorization) != metadata_.Find(kAuthorization))
    return RejectedCall(Failed("all calls of a transaction must carry the same token"));
  // Derive the call's id deterministically. If another node replays this attempt of the transaction
  // after a failover, the call gets the same id. In any other attempt, it gets a different one.
  const uint64_t ordinal = ordinals_[{target, interface_id, method_id}]++;
  const Id128 id = DerivedId(id_, target, interface_id, method_id, ordinal);
  const auto recorded =
      GoesOnAsBefore(id, {interface_id, method_id, params, SchemaOfParams(options)});
  if (!recorded) return kj::NEVER_DONE;
  const uint64_t checksum = *recorded;
  ++calls_;
  members_.try_emplace(target);
  const bool first = !first_.has_value();
  if (first) Begin(target);
  TransactedCall call{
      {id_, age_, limit_, decider_, {}}, interface_id, method_id, std::move(params)};
  call.stamp.is_first_call = first;
  if (actor_) call.stamp.caller = actor_->epoch();
  const absl::Time now = scope_->host()->clock().Now();
  const absl::Time deadline =
      options.deadline ? std::min(deadline_, now + *options.deadline) : deadline_;
  const TaskGroup::Scope no_group({});  // HandToBody() tells the body of an error.
  auto sent =
      first ? Send(target, std::move(call), id, checksum, deadline, options.metadata)
            : first_answered_.addBranch().then([this, target, call = std::move(call), id, checksum,
                                                deadline, metadata = options.metadata]() mutable {
                return Send(target, std::move(call), id, checksum, deadline, std::move(metadata));
              });
  auto known = sent.then([](Payload&& payload) { return DecodeTransactedAnswer(payload); });
  return HandToBody(known.then(
      [this, target, interface_id, method_id](TransactedAnswer&& said) {
        return OnAnswer(target, interface_id, method_id, std::move(said));
      },
      [this, first](kj::Exception&& e) -> kj::Promise<Payload> {
        if (ErrorCodeOf(e) == ErrorCode::kResultGone) {  // The call was retried after a failover.
          Lose(Words(e));
          return kj::NEVER_DONE;
        }
        if (unknown_ == nullptr) unknown_ = kj::cp(e);
        if (first) first_answers_->reject(kj::cp(e));
        return kj::mv(e);
      }));
}

// Chooses the decider, just before the run's first call leaves. A journal of 1.0.0-rc.1 has no such
// choice, and its first participants decide.
void TransactionOrigin::Begin(const ActorId& first) {
  first_ = first;
  const bool may_decide = !is_replayed_ && actor_ && actor_->MayDecide();
  const bool decides = scope_->RecallOrNote({id_.hi + 2, id_.lo}, may_decide).value_or(may_decide);
  decider_ = decides ? scope_->self() : first;
  if (is_replayed_ || !actor_) return;
  if (decides) actor_->AddUndecided(id_);
  // A replay that gets the id of this run must also learn that the run has begun.
  if (!Mutated(kRunOutlivesExecution)) actor_->UpdateJournal();
}

// Waits for the answer even if the body does not, because the commit needs all answers. Stops
// waiting if the run can no longer be committed.
kj::Promise<Payload> TransactionOrigin::HandToBody(kj::Promise<Payload> answer) {
  Fulfiller<Payload>& caller = callers_.emplace_back();
  auto promised = caller.MakePromise();
  auto handed = answer.then([&caller](Payload&& results) { caller.Fulfill(std::move(results)); },
                            [this, &caller](kj::Exception&& error) {
                              TaskGroup::Note unawaited = body_.Add(error);
                              caller.Reject(kj::mv(error), std::move(unawaited));
                            });
  tasks_.add(handed.exclusiveJoin(lost_.addBranch()));
  const TaskGroup::Scope body(body_);
  return ReportIfCutShort(promised.attach(kj::addRef(*this)));
}

std::optional<uint64_t> TransactionOrigin::GoesOnAsBefore(Id128 id, const CallFingerprint& next) {
  const Id128 place{id_.hi + 1, id_.lo + calls_};
  const uint64_t fresh = next.AtLevel(scope_->format_level());
  const std::optional<uint64_t> earlier = scope_->RecallOrNote(place, id.lo + fresh);
  if (!earlier) return fresh;
  is_replayed_ = !Mutated(kRunOutlivesExecution);
  const uint64_t recorded = *earlier - id.lo;
  if (recorded == fresh || next.Matches(recorded)) return recorded;
  if (scope_->AcceptsRecordedCalls()) return fresh;
  Lose("its body has gone another way than before its method ran again");
  return std::nullopt;
}

SendOptions TransactionOrigin::Until(absl::Time deadline, Id128 id) {
  const auto left = deadline - scope_->host()->clock().Now();
  return {std::max<absl::Duration>(left, absl::ZeroDuration()), id, metadata_};
}

kj::Promise<Payload> TransactionOrigin::Send(const ActorId& target, TransactedCall call, Id128 id,
                                             uint64_t checksum, absl::Time deadline,
                                             CallMetadata metadata) {
  if (lost()) return kj::NEVER_DONE;
  if (scope_->host() == nullptr)
    return Disconnected("the caller that began the transaction has been deactivated");
  // If the journal lacks the answer to a replayed call, it may have run already. The participant
  // then refuses it, and the journal records that for the next replay.
  call.stamp.grant = is_replayed_ ? kEndedGrant : members_[target].grant;
  auto options = Until(deadline, id);
  options.metadata = std::move(metadata);
  options.checksum = checksum;
  return scope_->Call(target, kActivationInterface, kTransactedMethod, Encode(call), options);
}

kj::Promise<Payload> TransactionOrigin::OnAnswer(const ActorId& target, uint64_t interface_id,
                                                 uint16_t method_id, TransactedAnswer answer) {
  if (const auto* conflict = std::get_if<TransactedAnswer::Conflict>(&answer.body)) {
    Lose(conflict->holder);
    return kj::NEVER_DONE;
  }
  if (const auto* gone = std::get_if<TransactedAnswer::Gone>(&answer.body)) {
    Lose(gone->hold);
    return kj::NEVER_DONE;
  }
  auto& done = std::get<TransactedAnswer::Done>(answer.body);
  auto& grant = members_[target].grant;
  if (grant && grant != done.grant) {
    Lose(absl::StrCat("its lock on ", target.ToString(), " has ended"));
    return kj::NEVER_DONE;
  }
  grant = done.grant;
  if (target == *first_) first_answers_->fulfill();
  if (auto* results = std::get_if<Payload>(&done.outcome))
    return scope_->WhenKnown(target, interface_id, method_id, std::move(*results));
  auto& error = std::get<kj::Exception>(done.outcome);
  // troupe has undone the call for lack of room. That is a refusal, and no error of its method.
  const ErrorCode code = ErrorCodeOf(error);
  const bool is_refusal = code == ErrorCode::kMemoryFull || code == ErrorCode::kCongested;
  if (is_refusal && unknown_ == nullptr) unknown_ = kj::cp(error);
  return kj::mv(error);
}

void TransactionOrigin::Lose(std::string why) {
  if (lost()) return;
  lost_why_ = std::move(why);
  lose_->fulfill();
}

kj::Promise<CommitReply> TransactionOrigin::Commit() {
  has_asked_for_commit_ = true;
  CommitRequest request{id_, decides_itself() ? Grant() : members_.at(decider_).grant, {}};
  for (const auto& [actor, member] : members_) {
    if (actor != decider_) request.others.push_back({actor, member.grant});
  }
  const Id128 id = DerivedId(id_, decider_, kActivationInterface, kCommitMethod, 0);
  return scope_
      ->Call(decider_, kActivationInterface, kCommitMethod, Encode(request), Until(deadline_, id))
      .then([self = kj::addRef(*this), id](Payload&& answer) mutable {
        CommitReply reply = DecodeCommitReply(answer);
        if (!reply.committed) self->scope_->NoteNoEffect(self->decider_, id);
        return reply;
      });
}

kj::Promise<void> TransactionOrigin::Release() {
  if (scope_->host() == nullptr || !first_) return kj::READY_NOW;
  // Further calls of this run may still be queued, because they are sent only once the first call
  // has been answered. Lose() makes sure that they are never sent.
  Lose("it was given up");
  if (actor_) actor_->GiveUp(id_);
  if (decides_itself()) return ReleaseOthers();
  auto first = ReleaseAt(decider_);
  const bool by_actor = scope_->self().type != 0;
  if (!by_actor) return kj::joinPromises(kj::arr(kj::mv(first), ReleaseOthers()));
  // Tell the other participants only after the decider has answered, because they ask it whether
  // the transaction was committed.
  return first.then([self = kj::addRef(*this)]() mutable {
    auto others = self->ReleaseOthers();
    return others.attach(kj::mv(self));
  });
}

void TransactionOrigin::Abandon() {
  if (scope_->host() == nullptr) return;
  if (!actor_) {
    // The participants believe a client, so it must not give up what it may have committed.
    if (scope_->self().type == 0 && !has_asked_for_commit_) (void)Release();
    return;
  }
  Lose("it was dropped");
  actor_->GiveUp(id_);
  for (const auto& [participant, member] : members_) actor_->TellRelease(participant, id_);
}

kj::Promise<void> TransactionOrigin::ReleaseAt(const ActorId& actor) {
  if (scope_->host() == nullptr) return kj::READY_NOW;
  const absl::Time deadline = scope_->host()->clock().Now() + kReleaseLimit;
  const Id128 id = DerivedId(id_, actor, kActivationInterface, kReleaseMethod, 0);
  auto options = Until(deadline, id);
  options.checksum = 0;  // It is no effect, and nothing in it matters to a replay.
  return scope_
      ->Call(actor, kActivationInterface, kReleaseMethod, Encode(LockName{id_, {}}), options)
      .ignoreResult()
      .catch_([](kj::Exception&&) {});
}

kj::Promise<void> TransactionOrigin::ReleaseOthers() {
  kj::Vector<kj::Promise<void>> released;
  for (const auto& [actor, member] : members_) {
    if (actor != decider_) released.add(ReleaseAt(actor));
  }
  return kj::joinPromises(released.releaseAsArray());
}

}  // namespace troupe
