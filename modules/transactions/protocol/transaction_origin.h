// TransactionOrigin: sends the calls of one run of a transaction, and keeps the list of
// participants. (After a conflict, a transaction runs again.)
//
// Used on one event loop only. transaction.cc runs the body of the transaction, then asks this
// class whether the run can be committed, and calls Commit() or Release() (docs/protocol.md P6.15).
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "kj/async.h"
#include "troupe/actors/calls/call_fingerprint.h"
#include "troupe/runtime/recycled_promise.h"
#include "troupe/transactions/protocol/calling_actor.h"
#include "troupe/transactions/protocol/transaction_message.h"
#include "troupe/transactions/transaction.h"

namespace troupe {

class TransactionOrigin final : public CallOrigin, private kj::TaskSet::ErrorHandler {
 public:
  // `id` is the id of this run. `age` is the age of the transaction, as in TransactionStamp.
  // `actor` has begun `scope`. It is null for a client, and while a backup is checked.
  TransactionOrigin(kj::Own<CallScope> scope, ActorParts* actor, Id128 id, int64_t age,
                    absl::Duration limit, absl::Time deadline);

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override;

  // Resolves when this run can no longer be committed, for example after a conflict. The
  // transaction may then run again.
  kj::Promise<void> Lost() { return lost_.addBranch(); }
  bool lost() const { return lost_why_.has_value(); }
  const std::string& lost_why() const { return *lost_why_; }
  // Returns the error of a call that may or may not have run, or null if there is no such call.
  // After such an error, the run must not be committed, and the transaction must not run again.
  const kj::Maybe<kj::Exception>& unknown() const { return unknown_; }

  // The tasks of the body. It also keeps the errors of the calls that the body has not awaited.
  const TaskGroup& body() const { return body_; }
  // Makes all later calls fail.
  void Close() { closed_ = true; }
  // Resolves when all calls are answered, also those for which the transaction's body does not
  // wait.
  kj::Promise<void> Answered() { return tasks_.onEmpty(); }
  bool has_participants() const { return first_.has_value(); }
  // Returns true if an earlier execution of the method has begun this run. It then gets only the
  // recorded answers, and is lost at any other call.
  bool is_replayed() const { return is_replayed_; }
  // Returns false, and loses the run, if an earlier execution of the method has made more calls.
  // The participants would commit those, too.
  bool EndsAsBefore() { return GoesOnAsBefore({}, 0).has_value(); }
  // Commits the run. Must be called when all calls are answered. Rejects if the outcome is not
  // known.
  kj::Promise<CommitReply> Commit();
  // Asks all participants to undo what this run has changed. Resolves when they have answered, or
  // after one second.
  kj::Promise<void> Release();
  // Like Release(), but does not wait, and may be called while the commit is under way.
  void Abandon();

 private:
  struct Member {
    // Identifies the lock that this run holds on the actor. Empty until the actor has answered a
    // call.
    Grant grant;
  };

  void taskFailed(kj::Exception&&) override {}
  kj::Maybe<kj::Exception> WhyNot(const ActorId& target);
  void Begin(const ActorId& first);
  bool decides_itself() const { return decider_ == scope_->self(); }
  kj::Promise<Payload> HandToBody(kj::Promise<Payload> answer);
  kj::Promise<Payload> Send(const ActorId& target, TransactedCall call, Id128 id, uint64_t checksum,
                            absl::Time deadline, CallMetadata metadata);
  kj::Promise<Payload> OnAnswer(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                                TransactedAnswer answer);
  // Returns the form of `next` that is recorded, or nothing if the run is lost.
  std::optional<uint64_t> GoesOnAsBefore(Id128 id, const CallFingerprint& next);
  void Lose(std::string why);
  kj::Promise<void> ReleaseAt(const ActorId& actor);
  kj::Promise<void> ReleaseOthers();
  SendOptions Until(absl::Time deadline, Id128 id);

  kj::Own<CallScope> scope_;
  std::optional<CallingActor> actor_;
  const Id128 id_;
  const int64_t age_;
  const absl::Duration limit_;
  const absl::Time deadline_;
  std::optional<ActorId> first_;
  ActorId decider_;  // Set with first_.
  bool is_replayed_ = false;
  bool has_asked_for_commit_ = false;
  CallMetadata metadata_;  // Of the first call. Its credentials own the run.
  std::map<ActorId, Member> members_;
  std::map<std::tuple<ActorId, uint64_t, uint16_t>, uint64_t> ordinals_;
  size_t calls_ = 0;
  bool closed_ = false;
  std::optional<std::string> lost_why_;
  kj::Maybe<kj::Exception> unknown_;
  kj::Own<kj::PromiseFulfiller<void>> lose_;
  kj::ForkedPromise<void> lost_;
  kj::Own<kj::PromiseFulfiller<void>> first_answers_;
  kj::ForkedPromise<void> first_answered_;
  const TaskGroup body_ = TaskGroup::Begin(TaskGroup::Kind::kMayRunAgain);
  std::deque<Fulfiller<Payload>> callers_;  // One for each call.
  kj::TaskSet tasks_;                       // Calls that are not answered yet.
};

}  // namespace troupe
