#include "troupe/transactions/protocol/calling_actor.h"

namespace troupe {
namespace {

// Below this format level, a node of 1.0.0-rc.1 may replay the method, and would look for its
// commit at the first participant.
constexpr uint32_t kLevelOfCallingDeciders = 2;

}  // namespace

void TellAboutLock(ActorParts& from, const ActorId& target, uint16_t method, const LockName& name) {
  const Payload params = Encode(name);
  from.kept.Post(Letter({from.self.id, target, kActivationInterface, method, params.words()}));
  from.kept.MarkDirty();
}

TransactionPart* CallingActor::part() const {
  return dynamic_cast<TransactionPart*>(actor_.FindDeep(Transactions::kTable));
}

ShardEpoch CallingActor::epoch() const {
  return {actor_.self.shard.id(), actor_.self.shard.commits.epoch()};
}

// The decision must last as long as the changes of any participant, also in a backup.
bool CallingActor::MayDecide() const {
  const ClusterState& map = actor_.self.worker.map();
  const bool lasts = map.IsOnDisk() ? map.IsDurable(actor_.self.shard.id())
                                    : !actor_.self.type.options.memory_only;
  return lasts && map.format_level >= kLevelOfCallingDeciders && part() != nullptr;
}

void CallingActor::GiveUp(Id128 run) {
  if (TransactionPart* const own = part()) own->undecided_runs.erase(run);
}

void CallingActor::UpdateJournal() {
  Journal* const journal = actor_.kept.in_run() ? actor_.kept.turn->journal.get() : nullptr;
  if (journal == nullptr || !journal->shared()) return;
  journal->Share();
  actor_.kept.MarkDirty();
}

void CallingActor::TellRelease(const ActorId& participant, Id128 run) {
  TellAboutLock(actor_, participant, kReleaseMethod, {run, {}});
}

}  // namespace troupe
