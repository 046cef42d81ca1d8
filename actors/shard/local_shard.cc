#include "troupe/actors/shard/local_shard.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/shard/shard_salvage.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/invariant.h"

namespace troupe {

LocalShard::LocalShard(Host& host, ShardWorker& worker, ShardId shard, ReplicaId self,
                       const ReplicaOptions& options)
    : host_(host),
      worker_(worker),
      shard_(shard),
      self_(self),
      replica_(shard, self, options, *this),
      storage_(host.clock(), worker.shared_map(), worker.disk(), *this, replica_) {}

// A caller on this worker may send its call again at once, and must not find the ServingShard.
LocalShard::~LocalShard() noexcept { serving_ = nullptr; }

// ---- Calls

void LocalShard::Deliver(absl::Time now, kj::Own<InboundCall> call) {
  if (const Epoch local = call->header().local_epoch; local != 0 && local != replica_.epoch())
    return call->Finish(Disconnected("the calling actor has been deactivated"));
  call = checks_.Unwrap(kj::mv(call));
  if (call.get() == nullptr) return;
  // The right comes first, so that a caller without it does not learn which methods exist.
  if (auto why = checks_.CheckRights(*call)) {
    if (serves()) return serving_->Forbid(kj::mv(call), *std::move(why));
    return call->Finish(*std::move(why));
  }
  const ActorType* const type = worker_.registry().Find(call->header().actor.type);
  if (auto refusal = checks_.CheckMethod(*call, type)) return call->Finish(*std::move(refusal));
  if (!serves()) return call->Finish(AnswerWithoutServing(now, *call));
  serving_->Deliver(now, kj::mv(call), *type);
}

// A replica that is elected but damaged tells an operator what it lacks. All other calls go back.
CallOutcome LocalShard::AnswerWithoutServing(absl::Time now, const InboundCall& call) {
  if (replica_.mender() != nullptr && AsksForSalvage(call)) {
    return AnswerSalvage(replica_, worker_.map(), call.params(),
                         [&] { Do([&](auto& out) { replica_.Salvage(now, out); }); });
  }
  const absl::Status admitted = replica_.Admit(CallKind::kReadOnly);
  return Moved{worker_.map().version, admitted.ok() ? "the shard is beginning a new epoch"
                                                    : std::string(admitted.message())};
}

// ---- Maps, messages and time

void LocalShard::OnMap(const ClusterState& map, const ClusterState* before) {
  const bool leads = map.shards[shard_].primary == self_;
  if (!std::exchange(leads_, leads) && leads) starts_since_ = host_.clock().Now();
  if (restoring()) return;  // OnRestored() calls OnMap() again.
  if (serving_ != nullptr) serving_->BeforeMap();
  const bool same = before != nullptr && before->shards[shard_] == map.shards[shard_];
  if (!same || !replica_.OnSameView(before->version, map.version)) {
    Do([&](auto& out) { replica_.OnMap(host_.clock().Now(), ViewOf(map, shard_, self_), out); });
    worker_.Touch(shard_);
  }
  if (serving_ != nullptr) serving_->OnMap();
}

void LocalShard::OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message) {
  Do([&](auto& out) { replica_.OnMessage(now, from, message, out); });
  if (replica_.epoch() != 0 && !replica_.steady()) worker_.Touch(shard_);
}

bool LocalShard::OnBatch(absl::Time now, const Batch& batch) {
  ReplicaEffects effects;
  const bool counts = replica_.OnBatch(now, batch, effects);
  if (!effects.empty()) Perform(effects);
  return counts;
}

void LocalShard::OnReceipt(absl::Time now, ReplicaId from, const Receipt& receipt) {
  const uint64_t complete = replica_.complete().seq;
  ReplicaEffects effects;
  replica_.OnReceipt(now, from, receipt, effects);
  if (!effects.empty()) {
    ForgetDeadline();
    Perform(effects);
  }
  if (!effects.empty() || replica_.complete().seq != complete) ReleaseAnswers();
  if (replica_.epoch() != 0 && !replica_.steady()) worker_.Touch(shard_);
}

bool LocalShard::CollectFor(absl::Time now, Rounds& rounds, size_t learner_bytes) {
  const bool cuts = replica_.dirty();
  ReplicaEffects effects;
  const bool more = replica_.CollectFor(now, rounds, effects, learner_bytes);
  ForgetDeadline();
  if (!effects.empty()) Perform(effects);
  if (cuts) ReleaseAnswers();  // What the channels have written may need only earlier batches.
  return more;
}

void LocalShard::OnConfirmed(uint64_t id, const ClusterState& map) {
  Do([&](auto& out) {
    replica_.OnReadConfirmed(host_.clock().Now(), id, ViewOf(map, shard_, self_), out);
  });
}

void LocalShard::OnPeerSilent(absl::Time now, ReplicaId peer, absl::Duration silence) {
  replica_.OnPeerSilent(now, peer, silence);
  ForgetDeadline();
}

void LocalShard::OnDiskDone() {
  if (!replica_.steady()) worker_.Touch(shard_);
  Evict();
}

void LocalShard::Evict() {
  if (serving_ != nullptr && !serving_->AllowsEviction()) return;
  replica_.Evict(
      [this](ActorView entry) { return serving_ != nullptr && serving_->cold.MustStay(entry); });
}

void LocalShard::SetNoRoom(absl::Time now, bool no_room) {
  if (!storage_.durable()) return;
  replica_.SetNoRoom(now, no_room);
  ForgetDeadline();
}

void LocalShard::ForgetDeadline() {
  deadline_ = absl::InfinitePast();
  worker_.MarkDue(shard_);
}

void LocalShard::Tick(absl::Time now, absl::Duration stalled) {
  if (serving_ != nullptr) serving_->TickActors(now);
  if (storage_.durable() && !restoring()) {
    Evict();
    storage_.Tidy(now);
  }
  if (serving_ != nullptr) {
    serving_->TickChannels(now);
    if (serving_->newer_program().next_try() <= now) MoveToNewerProgram(now);
  }
  if (deadline_ == absl::InfinitePast()) deadline_ = replica_.NextDeadline();
  if (deadline_ > now) return;
  Do([&](auto& out) { replica_.Tick(now, stalled, out); });
  worker_.Touch(shard_);
}

void LocalShard::TickNow(absl::Time now, absl::Duration stalled) {
  deadline_ = now;
  Tick(now, stalled);
}

absl::Time LocalShard::NextWork(absl::Time now) const {
  const bool starts = restoring() || (replica_.epoch() != 0 && serving_ == nullptr);
  if (starts || storage_.waits_to_tidy()) return now;
  return std::min(deadline_ == absl::InfinitePast() ? replica_.NextDeadline() : deadline_,
                  serving_ == nullptr ? absl::InfiniteFuture() : serving_->NextWork(now));
}

absl::Duration LocalShard::StalledFor(absl::Time now) const {
  if (!leads_) return absl::ZeroDuration();
  return now - std::min(now, serving_ == nullptr ? starts_since_ : serving_->StalledSince());
}

void LocalShard::EndLoopTurn(absl::Time now) {
  if (replica_.steady()) return ForgetDeadline();
  Do([&](auto& out) { replica_.EndLoopTurn(now, out); });
}

bool LocalShard::BeginMove(ReplicaId to) {
  bool begun = false;
  Do([&](auto& out) { begun = replica_.BeginMove(host_.clock().Now(), to, out).ok(); });
  worker_.Touch(shard_);
  return begun;
}

void LocalShard::MoveToNewerProgram(absl::Time now) {
  NewerProgramSearch& search = serving_->newer_program();
  const ReplicaId to = search.Try(now, worker_.map(), shard_, self_);
  if (to != 0 && !serving_->phase().moving && BeginMove(to)) search.OnMoveBegun(now);
}

// ---- The effects of the replica

void LocalShard::Do(absl::FunctionRef<void(ReplicaEffects&)> step) {
  ReplicaEffects effects;
  step(effects);
  if (leads_) ForgetDeadline();  // Only a primary has a deadline.
  if (!effects.empty()) Perform(effects);
  ReleaseAnswers();
}

void LocalShard::Perform(ReplicaEffects& effects) {
  if (storage_.durable()) storage_.Perform(effects);
  if (!effects.write.empty()) worker_.Wake();  // The next tick notices if the disk is full.
  for (const auto& outgoing : effects.send) worker_.Send(outgoing);
  for (auto& command : effects.propose) worker_.Propose(std::move(command));
  for (ReplicaId replica : effects.set_back) OnSetBack(replica);
  if (effects.confirm_read) worker_.ConfirmRead(shard_, *effects.confirm_read);
  for (const auto& change : effects.serving) OnServing(change);
}

void LocalShard::OnServing(ServingChange change) {
  // One epoch ends before the next begins, and only a primary that serves moves.
  TROUPE_INVARIANT((serving_ == nullptr) == (change == ServingChange::kStart), shard_, change);
  switch (change) {
    case ServingChange::kStart: {
      ShardCommits::Owner& owner = *this;
      serving_ = std::make_unique<ServingShard>(host_, worker_, checks_, replica_, owner);
      return serving_->Start();
    }
    case ServingChange::kStop:
      starts_since_ = host_.clock().Now();
      stopped_.emplace_back(std::move(serving_))->Stop();
      return sweep_.Request();
    case ServingChange::kStopAdmit:
      return serving_->OnMoveBegun();
    case ServingChange::kAdmit:
      return serving_->OnMoveGivenUp();
  }
}

void LocalShard::OnSetBack(ReplicaId replica) {
  lost_calls_ |= replica == self_;
  const NodeEntry* node = worker_.map().FindBoot(replica);
  host_.log().Error(
      replica == self_
          ? "answered calls are lost: the shard went on from a replica that lacks confirmed changes"
          : "a disk has lost confirmed changes, and gets them again from this node: check the disk",
      {{"shard", shard_}, {"disk_of", node == nullptr ? "" : node->name}});
}

}  // namespace troupe
