#include "troupe/actors/shard/shard_repair.h"

#include <string>
#include <vector>

#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/repair.capnp.h"
#include "troupe/actors/shard/serving_shard.h"
#include "troupe/actors/shard/shard_salvage.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe {
namespace {

// These keep an answer within a frame, and the changes of one request within a batch.
constexpr size_t kRepairsListedMax = 256;
constexpr size_t kRepairAnswerBytesMax = 1 << 20;
constexpr size_t kShownParamsBytesMax = 4 << 20;
constexpr size_t kLettersRepairedAtOnce = 1024;
constexpr size_t kLetterBytesRepairedAtOnce = 16 << 20;

class ShardRepair {
 public:
  using Action = wire::RepairRequest::Action;

  ShardRepair(ServingShard& shard, const ClusterState& map, wire::RepairRequest::Reader request)
      : shard_(shard), map_(map), request_(request), which_(request.getWhich().cStr()) {
    KJ_REQUIRE(action_ <= Action::END, "this node does not know the action");
    if (shard.phase().held && action_ != Action::LIST && action_ != Action::SHOW)
      Throw(Failed(kClusterIsHeld, ErrorCode::kHeld));
  }

  void VisitRuns(absl::Time now) {
    for (Activation* actor : shard_.activations().List()) {
      const std::optional<RunReport> run = actor->ReportRun(now);
      if (!run || (run->why_paused.empty() && run->age < kLongTurn)) continue;
      if (!IsNamed(run->id, run->actor)) continue;
      if (!Apply(*actor, *run)) {
        ++skipped_;
      } else if (auto entry = AddEntry(*run, wall_now_ - run->age, run->why_paused)) {
        entry->setWaitsFor(run->waits_for.c_str());
      }
    }
  }

  void VisitDeadLetters() {
    using Visit = DeadLetters::Visit;
    KJ_REQUIRE(action_ != Action::ACCEPT, "only a run has effects that can be accepted");
    const int64_t before = request_.getFailedBefore();
    size_t bytes = 0;
    shard_.channels().ForEachDeadLetter([&](const DeadLetter& dead) {
      if (!IsNamed(dead.id, dead.actor) || (before != 0 && absl::ToUnixMillis(dead.at) >= before))
        return Visit::kKeep;
      if (action_ == Action::RETRY && !dead.may_be_retried()) {
        ++skipped_;
        return Visit::kKeep;
      }
      const bool changes = action_ == Action::RETRY || action_ == Action::END;
      is_partial_ =
          changes && (count_ == kLettersRepairedAtOnce || bytes > kLetterBytesRepairedAtOnce);
      if (is_partial_) return Visit::kStop;
      bytes += dead.params.size_bytes();
      auto entry = AddEntry(dead, dead.at, dead.error);
      if (entry && dead.caller.type != 0) entry->setCaller(NameOf(dead.caller, &map_).c_str());
      if (entry && dead.callee.type != 0) entry->setType(dead.callee.type);
      return !changes ? Visit::kKeep : action_ == Action::RETRY ? Visit::kRetry : Visit::kDiscard;
    });
  }

  Payload Answer() && {
    auto answer = message_.initRoot<wire::RepairAnswer>();
    auto list = answer.initEntries(static_cast<unsigned>(entries_.size()));
    for (unsigned i = 0; i < list.size(); ++i) list.adoptWithCaveats(i, kj::mv(entries_[i]));
    answer.setCount(count_);
    answer.setSkipped(skipped_);
    answer.setIsPartial(is_partial_);
    answer.setNow(absl::ToUnixMillis(wall_now_));
    return Payload::Of(message_);
  }

 private:
  using Entry = wire::RepairAnswer::Entry;

  bool IsNamed(Id128 id, const ActorId& actor) const {
    return which_ == "*" || which_ == id.ToString() || FitsPattern(NameOf(actor, &map_), which_);
  }

  // Returns false if the action was not applied to the run. A run that is not paused is ended only
  // by its id, and not by a pattern. It may merely be waiting for a paused run, and would then go
  // on by itself.
  bool Apply(Activation& actor, const RunReport& run) const {
    using enum Activation::Recorded;
    if (action_ == Action::LIST || action_ == Action::SHOW) return true;
    if (action_ != Action::END)
      return actor.RetryRun(action_ == Action::ACCEPT ? kAreAccepted : kMustRecur).ok();
    return (!run.why_paused.empty() || which_ == run.id.ToString()) && actor.EndRun().ok();
  }

  // Counts a RunReport or DeadLetter. Returns its entry if the answer has room for one.
  std::optional<Entry::Builder> AddEntry(const auto& work, absl::Time since,
                                         const std::string& trouble) {
    ++count_;
    if (entries_.size() == kRepairsListedMax || text_bytes_ > kRepairAnswerBytesMax) return {};
    auto out = entries_.emplace_back(message_.getOrphanage().newOrphan<Entry>()).get();
    out.setId(work.id.ToString().c_str());
    out.setActor(NameOf(work.actor, &map_).c_str());
    out.setWhat(work.what.c_str());
    out.setSince(absl::ToUnixMillis(since));
    out.setTrouble(trouble.c_str());
    auto effects = out.initEffects(static_cast<unsigned>(work.effects.size()));
    for (unsigned i = 0; i < effects.size(); ++i) effects.set(i, work.effects[i].c_str());
    out.setType(work.actor.type);
    out.setInterface(work.interface_id);
    out.setMethod(work.method_id);
    text_bytes_ += out.totalSize().wordCount * sizeof(capnp::word);
    // No schema says where the secrets are in the parameters of a module's method.
    if (action_ == Action::SHOW && work.interface_id != kActivationInterface &&
        params_bytes_ + work.params.size_bytes() <= kShownParamsBytesMax) {
      params_bytes_ += work.params.size_bytes();
      out.setParams(DataOf(work.params.bytes()));
    }
    return out;
  }

  ServingShard& shard_;
  const ClusterState& map_;
  const wire::RepairRequest::Reader request_;
  const Action action_ = request_.getAction();
  const std::string which_;
  const absl::Time wall_now_ = shard_.worker.WallNow();
  capnp::MallocMessageBuilder message_;
  std::vector<capnp::Orphan<Entry>> entries_;
  size_t text_bytes_ = 0, params_bytes_ = 0;
  uint64_t count_ = 0, skipped_ = 0;
  bool is_partial_ = false;
};

// Lets the actors whose records are lost run with what is left of them.
void AcceptLosses(ServingShard& shard) {
  shard.commits.Store(RowOfLosses(), nullptr);
  for (Activation* activation : shard.activations().List()) {
    if (!WhyLost(shard.commits.store(), activation->id()).empty()) activation->OnLoadedAfterAll();
  }
}

}  // namespace

Payload AnswerRepair(ServingShard& shard, absl::Time now, const Payload& params) {
  const MessageIn<wire::RepairRequest> request(params.bytes());
  const ClusterState& map = shard.worker.map();
  if (request->getSubject() == wire::RepairRequest::Subject::LOSSES)
    return AnswerSalvage(shard.commits.replica(), map, params, [&shard] { AcceptLosses(shard); });
  ShardRepair repair(shard, map, *request);
  if (request->getSubject() == wire::RepairRequest::Subject::RUNS) {
    repair.VisitRuns(now);
  } else {
    repair.VisitDeadLetters();
  }
  return std::move(repair).Answer();
}

}  // namespace troupe
