#include "troupe/actors/activation/actor_object.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "capnp/any.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/state_editor.h"
#include "troupe/actors/activation/storage_quota.h"
#include "troupe/actors/activation/too_new.h"
#include "troupe/actors/activation/turn_memory.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/schemas/unknown_fields.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/destroy_later.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

// Returns true if a part has started the turn, and all unsaved rows belong to that part.
bool AreOfPartAlone(const KeptState& kept) {
  return kept.open() && kept.turn->part != 0 &&
         std::ranges::all_of(kept.rows->unsaved().list(), [&kept](const auto& change) {
           const auto& [id, row] = change;
           return TableOfRow(id) == kept.turn->part;
         });
}

// Initializes `root` as a struct that is at least as large as `other`, and as the given size.
capnp::AnyStruct::Builder InitToHold(capnp::AnyPointer::Builder root,
                                     capnp::AnyStruct::Reader other, size_t data_words = 0,
                                     unsigned pointers = 0) {
  data_words = std::max(data_words, other.getDataSection().size() / sizeof(capnp::word));
  pointers = std::max(pointers, other.getPointerSection().size());
  return root.initAsAnyStruct(static_cast<uint16_t>(data_words), static_cast<uint16_t>(pointers));
}

// A message whose root struct begins as a copy of `fields`, instead of empty.
class PrefilledRoot final : public MessageRoot {
 public:
  PrefilledRoot(OutgoingMessage& message, capnp::AnyStruct::Reader fields)
      : message_(message), fields_(fields) {}
  capnp::AnyPointer::Builder root() override { return message_.root(); }

 private:
  capnp::AnyStruct::Builder InitStruct(uint16_t data_words, uint16_t pointers) override {
    auto out = InitToHold(root(), fields_, data_words, pointers);
    std::ranges::copy(fields_.getDataSection(), out.getDataSection().begin());
    const auto kept = fields_.getPointerSection();
    for (unsigned i = 0; i < kept.size(); ++i) out.getPointerSection()[i].set(kept[i]);
    return out;
  }

  OutgoingMessage& message_;
  capnp::AnyStruct::Reader fields_;
};

}  // namespace

// The fields of the actor's state that this program does not know. They are taken from the state
// when it is loaded, and put into each state that the object saves, so that none is lost (P6.8).
class ActorObject::KeptFields {
 public:
  // Returns null if `state` has nothing to keep. The result has its own copy.
  static std::unique_ptr<KeptFields> Take(const UnknownFields& unknown,
                                          capnp::AnyStruct::Reader state) {
    auto kept = std::make_unique<KeptFields>();
    auto fields = InitToHold(kept->message_.root(), state);
    if (!unknown.CopyKeepable(state, fields)) return nullptr;
    kept->fields_ = fields.asReader();
    return kept;
  }

  // Lets `actor` save its state into a struct that has these fields already.
  void SaveWith(const ActorBase& actor, OutgoingMessage& out) const {
    PrefilledRoot root(out, fields_);
    actor.SaveState(root);
  }

 private:
  OutgoingMessage message_;
  capnp::AnyStruct::Reader fields_;  // The root of `message_`. All known fields are zero.
};

ActorObject::ActorObject(ActorSelf& self, KeptState& kept) : self_(self), kept_(kept) {}

ActorObject::~ActorObject() noexcept(false) = default;

kj::Maybe<kj::Exception> ActorObject::Make(ActorContext& context, kj::Own<CallOrigin> refs,
                                           std::string& why_too_new) {
  if (restarts_due_ > 0) --restarts_due_;
  const UserCode::Scope scope(self_.CodeFor(place::kLoad));
  return kj::runCatchingExceptions([&] {
    auto fresh = self_.type.make();
    fresh->Attach(context);
    if (!kept_.state.empty()) {
      self_.worker.memory().OnTaken(kept_.state.size());
      IncomingMessage state(Payload::Own(CopyWords(*kept_.state.bytes())), kj::mv(refs));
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

std::string ActorObject::WhyTooNew() const {
  if (kept_.state.empty()) return "";
  IncomingMessage state(Payload::Own(CopyWords(*kept_.state.bytes())), {});
  return WhyTooNew(state, self_.worker.unknown_fields.Of(self_.type, self_.worker.map()));
}

// Returns why this program would lose a part of `state` by saving it, or an empty string.
std::string ActorObject::WhyTooNew(IncomingMessage& state, const UnknownFields* unknown) const {
  if (unknown == nullptr && state.state_version() == 0) return "";
  const std::string program = absl::StrCat("the program on node ", self_.worker.node());
  std::string why = WhyStateIsTooNew(self_.type, state, unknown, program);
  if (!why.empty() || unknown == nullptr || self_.parts == nullptr) return why;
  return WhyRowsAreTooNew(self_.type, self_.parts->FindUnknownField(*unknown), program);
}

void ActorObject::Drop() {
  ready_ = false;
  kept_fields_ = nullptr;
  editor_ = nullptr;
  DestroyLater(self_.tasks, kj::mv(actor_));
}

[[gnu::flatten]] kj::Promise<void> ActorObject::Dispatch(const UserCode& code,
                                                         const CallHeader& call,
                                                         MethodContext& context) {
  return RunAs(code, [&] {
    Spend(self_.host.clock(), troupe::Work::kTurn);
    return actor_->server()
        .dispatchCall(call.interface_id, call.method_id, AnyCall(context))
        .promise;
  });
}

inline UserCode ActorObject::SavingCode() const {
  return kept_.open() ? kept_.turn->code : self_.CodeFor(place::kSave);
}

[[gnu::flatten]] Payload ActorObject::Encode(OutgoingMessage& message) const {
  const UserCode code = SavingCode();
  const UserCode::Scope scope(code);
  kept_fields_ == nullptr ? actor_->SaveState(message) : kept_fields_->SaveWith(*actor_, message);
  return message.Borrow(self_.type.options.state_version);
}

std::string ActorObject::Encode() const {
  OutgoingMessage message;
  return std::string(Encode(message).bytes());
}

// Throws unless the actor may grow as the turn has made it. Then saves the rows.
[[gnu::always_inline]] inline void ActorObject::SaveBesideState(size_t state_bytes,
                                                                int64_t state_growth, bool is_new,
                                                                Admit admit) {
  const bool with_rows = kept_.has_unsaved_rows();
  WorkerMemory& memory = self_.worker.memory();
  memory.OnTaken(state_bytes + (with_rows ? kept_.rows->unsaved().bytes() : 0));
  const int64_t growth = state_growth + (with_rows ? kept_.rows->UnsavedGrowth() : 0);
  const bool has_caller = kept_.open() && !kept_.turn->metadata.empty();
  if (has_caller)
    CheckStorageQuota(self_, kept_, growth + static_cast<int64_t>(GrowthByLetters(*kept_.turn)));
  if (memory.MayRefuse(MemoryLevel::kFull)) admit(growth);
  if (with_rows) CheckSizeOfActor(self_, kept_);
  // The other replicas report their memory only when they have the change. Until then, further
  // turns must not grow without a limit, so count this growth toward the pace of copies. It takes
  // memory four times: in the object, in the store, and in the frames for two followers.
  if (growth > 0) memory.WaitToCopy(self_.Now(), 4 * static_cast<size_t>(growth));
  if (state_bytes > kStateBytesMax) {
    Throw(Failed(absl::StrCat("the state of ", self_.Name(), " would be ", state_bytes,
                              " bytes; at most ", kStateBytesMax,
                              " can be kept, so the turn has been undone")));
  }
  kept_.SaveRows();
  // A tentative turn gets no credit for the bytes that it frees, because it may be undone.
  const bool counts = growth > 0 || (growth < 0 && kept_.savepoint == nullptr);
  if (counts && has_caller)
    ChargeStorageQuota(self_, kept_.turn->metadata, growth + (is_new ? kNewActorBytes : 0));
}

// Saves a large `state_` by what has changed. Returns false if its Write() has to save it.
bool ActorObject::SaveByEditor(Admit admit) {
  if (self_.type.plain_state == nullptr || kept_fields_ != nullptr) return false;
  if (editor_ == nullptr) editor_ = std::make_unique<StateEditor>();
  const form::Part value = self_.type.plain_state(*actor_);
  if (value.show == nullptr || !editor_->TakesTurn()) return false;

  SavedState& saved = kept_.state;
  const auto used_bytes = static_cast<int64_t>(kept_.UsedStateBytes());
  const uint32_t version = self_.type.options.state_version;
  std::optional<StateEdit> edit;
  std::optional<std::string> whole;
  {
    const UserCode code = SavingCode();
    const UserCode::Scope scope(code);
    edit = editor_->Edit(value, version, *saved.base(), saved.base_garbage_bytes());
    if (!edit) whole = editor_->Encode(value, version, saved.size());
  }
  if (edit) {
    const size_t size = saved.SizeWith(edit->patch);
    SaveBesideState(size, static_cast<int64_t>(size - edit->garbage_bytes) - used_bytes, false,
                    admit);
    if (edit->patch == saved.patch()) return true;
    saved.Edit(std::move(*edit));
  } else if (whole) {
    SaveBesideState(whole->size(), std::ssize(*whole) - used_bytes, false, admit);
    if (*whole == *saved.bytes()) return true;
    saved.Set(std::make_shared<const std::string>(std::move(*whole)));
    saved.SetGarbage(0);
  } else {
    return false;
  }
  kept_.state_changed = true;
  return true;
}

inline void ActorObject::SaveOrThrow(const std::string* before, Admit admit) {
  // An actor with rows always gets a stored state, even if Save() writes nothing.
  // Otherwise the state_version with which the rows were written would not be stored. But
  // the rows that a part writes in its own turn do not depend on that, and may soon be gone.
  if (kept_.has_unsaved_rows() && !AreOfPartAlone(kept_)) before = nullptr;
  if (before == nullptr && kept_.state.base()->size() >= kEditedStateBytesMin &&
      SaveByEditor(admit))
    return;
  OutgoingMessage message;
  const Payload encoded = Encode(message);
  const std::string_view bytes = encoded.bytes();
  const size_t old_bytes = before != nullptr ? before->size() : kept_.UsedStateBytes();
  SaveBesideState(bytes.size(), std::ssize(bytes) - static_cast<int64_t>(old_bytes), old_bytes == 0,
                  admit);
  if (bytes == (before != nullptr ? *before : *kept_.state.bytes())) return;
  kept_.state.Set(bytes);
  if (editor_ != nullptr) kept_.state.SetGarbage(0);  // So the next turn need not count it.
  kept_.state_changed = true;
}

kj::Maybe<kj::Exception> ActorObject::Save(const std::string* before, Admit admit) {
  try {
    SaveOrThrow(before, admit);
  } catch (...) {
    return internal::CaughtException();
  }
  return nullptr;
}

}  // namespace troupe
