// ChildSet::Run: one object of a child, from its start until it fails or ends, with its mailbox,
// its timers and its context().
//
// Internal to child_set.cc and child_run.cc. Used on one event loop only.
#pragma once

#include <string>

#include "troupe/actors/activation/actor_timers.h"
#include "troupe/actors/stateless/object_mailbox.h"
#include "troupe/patterns/children/child_set.h"
#include "troupe/patterns/objects/stateless_context.h"

namespace troupe {

class ChildSet::Run final : private StatelessContext,
                            private ParentSide,
                            private ObjectMailbox::Owner,
                            private ActorTimers::Owner {
 public:
  Run(ChildSet& child_set, ParentSide& parent, std::string name, ActorId id);
  ~Run() noexcept(false);

  void Open(const Make& make);
  bool opened() const { return opened_; }
  bool activated() const { return activated_; }  // OnActivate() of the child has ended.
  uint64_t number() const { return number_; }
  void Deliver(kj::Own<InboundCall> call) { mailbox_->Deliver(kj::mv(call)); }
  void End(const kj::Exception& why);  // After End(), destroy the run by ParentSide::RunLater().

 private:
  class OwnOrigin;

  // Implements ObjectMailbox::Owner.
  void OnError(const InboundCall* call, const kj::Exception& error) override;
  // Implements ActorTimers::Owner.
  void OnTimer(kj::Own<ActorTimer::Entry> entry) override;
  void Discard(kj::Promise<void> wait) override;
  // Implements ParentSide, for the children of this child.
  Host& host() override { return host_; }
  TurnSlice& slice() override { return root_.slice(); }
  std::shared_ptr<const Provided> provided() const override { return provided_; }
  std::string ParentName() const override { return name_; }
  UserCode ChildCode() const override { return code_; }
  Within CallsWithin() const override;
  void RunLater(kj::Function<void()> work) override { root_.RunLater(kj::mv(work)); }
  ParentSide& root() override { return root_; }
  kj::Promise<Payload> CallOut(CallHeader header, Payload params, absl::Time deadline) override;
  // Implements ActorContext.
  const ActorId& id() const override { return id_; }
  CallMetadata Metadata() const override;
  void Deactivate() override;
  kj::Own<CallOrigin> Origin() override { return kj::addRef(*origin_); }
  ActorTimer AddTimer(TimerOptions options, ActorTimer::Work work) override {
    return timers_.Start(options, kj::mv(work));
  }
  ParentSide& AsParent() override { return *this; }
  kj::Exception Refusal(std::string_view asked) const override;

  ChildSet* child_set_;  // Null if this run has ended.
  Host& host_;
  ParentSide& parent_;  // May be gone once this run has ended.
  ParentSide& root_ = parent_.root();
  const uint64_t number_;  // Random, so that no other run has the same number.
  const std::string name_;
  const ActorId id_;
  const UserCode code_;
  bool opened_ = false;
  bool activated_ = false;
  kj::Own<CallOrigin> origin_;
  ActorTimers timers_;
  kj::Own<ObjectMailbox> mailbox_;
};

}  // namespace troupe
