#include "troupe/actors/activation/actor_object.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/storage_quota.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/schemas/unknown_fields.h"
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
                                           std::string& why_too_new) {
  const UserCode::Scope scope(self_.CodeFor(place::kLoad));
  return kj::runCatchingExceptions([&] {
    auto fresh = self_.type.make();
    fresh->Attach(context);
    if (!kept_.state->empty()) {
      self_.worker.memory().OnTaken(kept_.state->size());
      IncomingMessage state(Payload::Own(CopyWords(*kept_.state)), kj::mv(refs));
      const UnknownFields* unknown = self_.worker.unknown_fields.Of(self_.type, self_.worker.map());
      why_too_new = WhyTooNew(state, unknown);
      if (!why_too_new.empty()) return;
      if (unknown != nullptr && !self_.type.options.drop_unknown_fields)
        kept_fields_ = KeptFields::Take(*unknown, state.Struct());
      fresh->LoadState(state.root());
    }
    actor_ = self_.CodeFor(place::kEnd).Destroys(kj::mv(fresh));
  });
}

std::string ActorObject::WhyTooNew(IncomingMessage& state, const UnknownFields* unknown) const {
  const ActorTypeOptions& options = self_.type.options;
  if (const uint32_t version = state.state_version(); version > options.state_version) {
    return absl::StrCat("its state has the state_version ", version, ", and node ",
                        self_.worker.node(), " has only ", options.state_version);
  }
  if (unknown == nullptr) return "";
  const auto lacks = [this](const std::string& field) {
    return absl::StrCat(" `", field, "`, which the program on node ", self_.worker.node(),
                        " lacks");
  };
  using enum UnknownFields::Search;
  if (const auto member = unknown->FindUnkeepable(state.Struct(), kUnionMembers); !member.empty())
    return "a union in its state has the member" + lacks(member);
  if (options.drop_unknown_fields) return "";
  const std::string or_drop = absl::StrCat(" (--drop-unknown-fields ", self_.type.name,
                                           " would let it run, and lose that field)");
  if (const auto field = unknown->FindUnkeepable(state.Struct()); !field.empty())
    return "its state has a value in the field" + lacks(field) + or_drop;
  const std::string field = self_.parts == nullptr ? "" : self_.parts->FindUnknownField(*unknown);
  return field.empty() ? "" : "one of its maps was written with the field" + lacks(field) + or_drop;
}

void ActorObject::Drop() {
  ready = false;
  kept_fields_ = nullptr;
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
  kept_fields_ == nullptr ? actor_->SaveState(message) : kept_fields_->SaveWith(*actor_, message);
  return message.Borrow(self_.type.options.state_version);
}

std::string ActorObject::Encode() const {
  OutgoingMessage message;
  return std::string(Encode(message).bytes());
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
  if (memory.MayRefuse(MemoryLevel::kFull)) admit(growth);
  // The other replicas report their memory only when they have the change. Until then, further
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
    ChargeStorageQuota(self_, kept_.turn->frame.metadata,
                       growth + (old.empty() ? kNewActorBytes : 0));
  if (bytes == old) return;
  Overwrite(kept_.state, bytes);
  kept_.state_changed = true;
}

kj::Maybe<kj::Exception> ActorObject::Save(const std::string& before, Admit admit) {
  try {
    SaveOrThrow(before, admit);
  } catch (...) {
    return internal::CaughtException();
  }
  return nullptr;
}

}  // namespace troupe
