#include "troupe/actors/activation/actor_object.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/ration.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/destroy_later.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

bool AreOfPartAlone(const KeptState& kept) {
  return kept.open() && kept.turn->part != 0 &&
         std::ranges::all_of(kept.rows->unsaved().list(), [&kept](const auto& change) {
           const auto& [id, row] = change;
           return TableOfRow(id) == kept.turn->part;
         });
}

}  // namespace

kj::Maybe<kj::Exception> ActorObject::Make(ActorContext& context, kj::Own<CallOrigin> refs,
                                           uint32_t& state_version) {
  const UserCode::Scope scope(self_.CodeFor(place::kLoad));
  return kj::runCatchingExceptions([&] {
    auto fresh = self_.type.make();
    fresh->Attach(context);
    if (!kept_.state->empty()) {
      self_.worker.memory().OnTaken(kept_.state->size());
      IncomingMessage state(Payload::Own(CopyWords(*kept_.state)), kj::mv(refs));
      state_version = state.state_version();
      if (IsNewer(state_version)) return;
      fresh->LoadState(state.root());
    }
    actor_ = self_.CodeFor(place::kEnd).Destroys(kj::mv(fresh));
  });
}

bool ActorObject::IsNewer(uint32_t state_version) const {
  return state_version > self_.type.options.state_version;
}

void ActorObject::Drop() {
  ready = unsaved_ = false;
  steps_ = 0;
  steps_lost_ = checkpoint_error_ != nullptr;
  DestroyLater(self_.tasks, kj::mv(actor_));
}

kj::Promise<void> ActorObject::Dispatch(UserCode code, uint64_t interface_id, uint16_t method_id,
                                        MethodContext& context) {
  return RunAs(std::move(code), [&] {
    Spend(self_.host.clock(), troupe::Work::kTurn);
    return actor_->server().dispatchCall(interface_id, method_id, AnyCall(context)).promise;
  });
}

Payload ActorObject::Encode(OutgoingMessage& message) const {
  const UserCode::Scope scope(kept_.open() ? kept_.turn->code : self_.CodeFor(place::kSave));
  actor_->SaveState(message);
  return message.Borrow(self_.type.options.state_version);
}

std::string ActorObject::Encode() const {
  OutgoingMessage message;
  return std::string(Encode(message).bytes());
}

bool ActorObject::SaveLater() {
  // Changed rows are always saved at once. The rest of the state is
  // then saved, too, so that all show the same moment.
  const bool partly_saved = kept_.has_unsaved_rows();
  // If the actor is about to leave memory, a later checkpoint could come too late.
  const bool last = self_.shard.moving() || self_.worker.draining() || kept_.turn->deactivates;
  if (partly_saved || last) return false;
  // After the 1st, 2nd, 4th, 8th (and so on) turn whose saving is postponed, test whether the state
  // can be saved at all. If it cannot, return false, so that Save() runs now and fails this turn.
  // The client then gets the error before the changes of many turns are lost.
  if (std::has_single_bit(++steps_) && !CanBeSaved()) return false;
  unsaved_ = self_.shard.has_postponed_saves = true;
  return true;
}

bool ActorObject::CanBeSaved() const {
  bool fits = false;
  const auto failure =
      kj::runCatchingExceptions([this, &fits] { fits = Encode().size() <= kStateBytesMax; });
  return failure == nullptr && fits;
}

void ActorObject::Checkpoint() {
  if (!unsaved_) return;
  KJ_IF_MAYBE (e, Save(*kept_.state)) {
    unsaved_ = false;
    self_.host.log().Warning("a checkpoint could not be saved",
                             {{"actor", self_.Name()}, {"error", Words(*e)}});
    checkpoint_error_ = std::make_unique<kj::Exception>(kj::mv(*e));
  }
}

bool ActorObject::SecureCheckpoint() {
  if (!kept_.open()) Checkpoint();
  return !unsaved_ && self_.shard.IsSafe({checkpoint_batch_});
}

void ActorObject::SaveOrThrow(const std::string& before, Admit admit) {
  OutgoingMessage message;
  const Payload encoded = Encode(message);
  const std::string_view bytes = encoded.bytes();
  // An actor with rows always gets a stored state, even if Save() writes nothing.
  // Otherwise the state_version with which the rows were written would not be stored. But
  // the rows that a part writes in its own turn do not depend on that, and may soon be gone.
  const bool with_rows = kept_.has_unsaved_rows();
  const std::string& old = with_rows && !AreOfPartAlone(kept_) ? *kept_.state : before;
  WorkerMemory& memory = self_.worker.memory();
  memory.OnTaken(bytes.size() + (with_rows ? kept_.rows->unsaved().bytes() : 0));
  const int64_t growth =
      std::ssize(bytes) - std::ssize(old) + (with_rows ? kept_.rows->UnsavedGrowth() : 0);
  if (!unsaved_ && memory.AnyAt(MemoryLevel::kFull)) admit(growth);
  // The other copies report their memory only when they have the change. Until then, further
  // turns must not grow without a limit. Growth is in the object, the store and two frames.
  if (growth > 0) memory.WaitToCopy(self_.Now(), 4 * static_cast<size_t>(growth));
  if (bytes.size() > kStateBytesMax) {
    kj::throwFatalException(Failed(absl::StrCat("the state of ", self_.Name(), " would be ",
                                                bytes.size(), " bytes; at most ", kStateBytesMax,
                                                " can be kept, so the turn has been undone")));
  }
  kept_.SaveRows();
  // What a tentative turn frees may come back.
  const bool counts = growth > 0 || (growth < 0 && kept_.savepoint == nullptr);
  if (counts && kept_.open() && !kept_.turn->frame.metadata.empty())
    ChargeRation(self_, kept_.turn->frame.metadata, growth + (old.empty() ? kNewActorBytes : 0));
  if (bytes == old) return;
  Overwrite(kept_.state, bytes);
  kept_.state_changed = true;
  // This save has succeeded, so forget the error of an earlier failed save (checkpoint). But keep
  // the error if the object with the unsaved changes was destroyed in between (`steps_lost_`),
  // because those changes are really lost.
  if (!steps_lost_) checkpoint_error_ = nullptr;
}

kj::Maybe<kj::Exception> ActorObject::Save(const std::string& before, Admit admit) {
  try {
    SaveOrThrow(before, admit);
  } catch (...) {
    if (!unsaved_) return internal::CaughtException();
    return Failed(absl::StrCat("a checkpoint has failed, so ", self_.Name(),
                               " loses its $Troupe.checkpointed calls since the last checkpoint: ",
                               Words(internal::CaughtException())));
  }
  if (!std::exchange(unsaved_, false)) return nullptr;
  kept_.MarkDirty();
  checkpoint_batch_ = kept_.batch;
  return nullptr;
}

}  // namespace troupe
