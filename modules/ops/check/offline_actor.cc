#include "troupe/ops/check/offline_actor.h"

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

kj::Exception NeedsNode(std::string_view called) {
  return Failed(absl::StrCat("it uses ", std::string(called), ", which needs a running node"),
                kNeedsNode);
}

}  // namespace

class OfflineActor::RefusingOrigin final : public CallOrigin {
 public:
  kj::Promise<Payload> Call(const ActorId&, uint64_t, uint16_t, Payload,
                            const SendOptions&) override {
    return NeedsNode("a call");
  }
};

OfflineActor::OfflineActor(Host& host, Registry& registry, const ActorType& type, ActorId id,
                           absl::Time now, ActorRows::Stored rows)
    : host_(host),
      registry_(registry),
      type_(type),
      id_(std::move(id)),
      now_(now),
      rows_(~TableSet(), std::move(rows), [this] { return run_ != nullptr; }) {}

kj::Own<ActorBase> OfflineActor::MakeObject() {
  auto object = type_.make();
  object->Attach(*this);
  return object;
}

kj::Own<CallOrigin> OfflineActor::Origin() {
  if (run_ != nullptr) return run_->Origin();
  return kj::refcounted<RefusingOrigin>();
}

std::string OfflineActor::Name() const { return id_.ToString(type_.name); }

std::string OfflineActor::KeyBeside(std::string_view name) const {
  return troupe::KeyBeside(id_, name);
}

// The functions of Provide() may connect to a database or the like, so they run only if code that
// is checked needs the result of one.
void* OfflineActor::FindProvided(ProvidedType wanted) const {
  if (type_.provided->Mentions(wanted) && !type_.provided->WhyMissing(wanted).empty())
    registry_.MakeProvided();
  return type_.provided->Find(wanted);
}

void OfflineActor::Refuse(std::string_view called) const {
  if (run_ != nullptr) run_->NoteNeedsNode(called);
  Throw(NeedsNode(called));
}

OfflineRun& OfflineActor::RunFor(std::string_view called) const {
  if (run_ == nullptr) Refuse(called);
  return *run_;
}

// This is no refusal, because a node throws it, too: Load() does not run in a turn.
void OfflineActor::Require(Turn, std::string_view called) const {
  if (run_ != nullptr) return;
  Throw(Failed(absl::StrCat("it called ", std::string(called), " outside of its turns")));
}

ActorPart* OfflineActor::FindPart(TableId table) {
  const Module* module = registry_.ModuleOf(table);
  const auto* checks = dynamic_cast<const ChecksRows*>(module);
  const bool needs_only_rows = checks != nullptr && checks->part_needs_only_rows();
  if (module == nullptr || (run_ == nullptr && !needs_only_rows)) return nullptr;
  auto& part = parts_[table];
  if (part == nullptr) part = module->MakePart(*this);
  return part.get();
}

ActorPart& OfflineActor::Part(TableId table, std::string_view, std::string_view called) {
  ActorPart* part = FindPart(table);
  if (part == nullptr) Refuse(called);
  return *part;
}

}  // namespace troupe
