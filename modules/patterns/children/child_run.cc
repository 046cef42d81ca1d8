#include "troupe/patterns/children/child_run.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_timers.h"
#include "troupe/actors/activation/method_metadata.h"
#include "troupe/rpc/status.h"

namespace troupe {

// Sends the calls that the object makes. Refs may keep this CallOrigin alive after the object is
// gone.
class ChildSet::Run::OwnOrigin final : public CallOrigin {
 public:
  explicit OwnOrigin(Run& run) : run_(&run) {}
  void Detach() { run_ = nullptr; }

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    if (run_ == nullptr) return Disconnected("the calling child has ended");
    auto within = run_->CallsWithin();
    if (IsChildKey(target.key)) {
      return run_->child_set_->Call(target, interface_id, method_id, std::move(params), options,
                                    std::move(within));
    }
    CallHeader header{.actor = target, .interface_id = interface_id, .method_id = method_id};
    // `chain` lists all actors and children that wait for this child, and so also for the call that
    // it makes now. Remove the children from the list, so that only the actors are left.
    std::erase_if(within.chain, [](const ChainLink& link) { return IsChildKey(link.actor.key); });
    header.chain = std::move(within.chain);
    header.metadata = within.metadata.And(options.metadata);
    header.is_read = options.is_read;
    const absl::Time now = run_->host().clock().Now();
    const absl::Time deadline =
        std::min(now + std::min(options.TimeLimit(), kDeadlineMax), within.deadline);
    return run_->CallOut(std::move(header), std::move(params), deadline);
  }

 private:
  Run* run_;
};

ChildSet::Run::Run(ChildSet& child_set, ParentSide& parent, std::string name, ActorId id)
    : StatelessContext(parent.host(), parent.provided()),
      child_set_(&child_set),
      host_(parent.host()),
      parent_(parent),
      number_(host_.RandomId().lo),
      name_(std::move(name)),
      id_(std::move(id)),
      code_(parent.ChildCode()),
      origin_(kj::refcounted<OwnOrigin>(*this)),
      timers_(host_.timer(), *this),
      mailbox_(kj::refcounted<ObjectMailbox>(host_, name_, kj::addRef(*origin_),
                                             static_cast<ObjectMailbox::Owner&>(*this),
                                             &parent.slice(), code_)) {}

ChildSet::Run::~Run() noexcept(false) { kj::downcast<OwnOrigin>(*origin_).Detach(); }

void ChildSet::Run::Open(const Make& make) {
  opened_ = true;
  kj::Own<ActorBase> object;
  auto failure = kj::runCatchingExceptions([&] {
    const UserCode::Scope scope(code_);
    object = code_.Destroys(make());
    object->Attach(*this);
  });
  KJ_IF_MAYBE (e, failure) return child_set_->OnFailed(*this, *e);
  mailbox_->RunFirst([this, &object = *object]() -> kj::Promise<void> {
    return object.OnActivate().AsPromise().then([this] {
      if (child_set_ == nullptr) return;
      activated_ = true;
      child_set_->OnActivated();
    });
  });
  mailbox_->Open(kj::mv(object));
}

void ChildSet::Run::End(const kj::Exception& why) {
  child_set_ = nullptr;
  kj::downcast<OwnOrigin>(*origin_).Detach();
  timers_.CancelAll();
  mailbox_->End(why);
}

kj::Promise<Payload> ChildSet::Run::CallOut(CallHeader header, Payload params,
                                            absl::Time deadline) {
  if (child_set_ == nullptr) return Disconnected("the calling child has ended");
  return parent_.CallOut(std::move(header), std::move(params), deadline);
}

ParentSide::Within ChildSet::Run::CallsWithin() const {
  Within out;
  const auto* call = mailbox_->running();
  if (call == nullptr) return out;
  out.chain = call->header().chain;
  out.chain.push_back({id_, number_});
  out.deadline = call->deadline();
  out.metadata = call->header().metadata;
  return out;
}

CallMetadata ChildSet::Run::Metadata() const {
  return MetadataForMethod(CallsWithin().metadata, nullptr);
}

void ChildSet::Run::OnError(const InboundCall* call, const kj::Exception& error) {
  if (child_set_ == nullptr) return;
  const auto* slot = child_set_->Find(NameOfChildKey(id_.key));
  const bool answers = slot != nullptr && slot->options.errors == ChildOptions::Errors::kAreAnswers;
  if (call != nullptr && answers && error.getType() == kj::Exception::Type::FAILED) return;
  child_set_->OnFailed(*this, error);
}

void ChildSet::Run::OnTimer(kj::Own<ActorTimer::Entry> entry) {
  mailbox_->Run([this, entry = kj::mv(entry)]() mutable -> kj::Promise<void> {
    if (entry->cancelled()) return kj::READY_NOW;
    auto& work = *entry;
    return work.Run().then([this, entry = kj::mv(entry)]() mutable {
      if (child_set_ != nullptr) timers_.Ended(*entry);
    });
  });
}

void ChildSet::Run::Discard(kj::Promise<void> wait) {
  RunLater([wait = kj::mv(wait)]() mutable { wait = nullptr; });
}

void ChildSet::Run::Deactivate() {
  if (child_set_ == nullptr) return;
  // The method that has called Deactivate() is still running. End the child after this method.
  mailbox_->RunFirst([this]() -> kj::Promise<void> {
    if (child_set_ != nullptr) child_set_->OnEnded(*this);
    return kj::READY_NOW;
  });
}

kj::Exception ChildSet::Run::Refusal(std::string_view asked) const {
  return Failed(absl::StrCat(name_, " called ", std::string(asked),
                             ": a child has no stored state, so let its parent do this"));
}

}  // namespace troupe
