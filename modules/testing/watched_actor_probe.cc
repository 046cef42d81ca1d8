// WatchedActor: what it does only for the Probe of a Finder.
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/method_context.h"
#include "troupe/testing/watched_actor.h"

namespace troupe::testing {
namespace {

Payload CopyOf(capnp::AnyPointer::Reader value) {
  OutgoingMessage copy;
  copy.root().set(value);
  return Payload::Own(copy.ToWords());
}

}  // namespace

void WatchedActor::Note(Deed::Kind kind, std::string text) const {
  if (probe_) probe_->Note(IsUsers() ? kind : Deed::Kind::kOther, *doer_, std::move(text));
}

kj::Own<CallOrigin> WatchedActor::Tap(kj::Own<CallOrigin> origin, Deed::Kind kind) {
  return probe_ && IsUsers() ? probe_->Tap(kj::mv(origin), doer_, kind) : kj::mv(origin);
}

// Refs in parameters and states call by the origin of their message, so these are copied.
kj::Promise<void> WatchedActor::Dispatch(uint64_t interface_id, uint16_t method_id, AnyCall call) {
  if (!probe_ || call.getParams().targetSize().capCount == 0)
    return object_->server().dispatchCall(interface_id, method_id, call).promise;
  auto params = kj::heap<Payload>(CopyOf(call.getParams()));
  auto tapped = kj::refcounted<MethodContext>(*params, Tap(context().Origin()));
  auto running = object_->server().dispatchCall(interface_id, method_id, AnyCall(*tapped)).promise;
  auto answered = running.then([call, &results = tapped->results()]() mutable {
    call.getResults().set(results.root().asReader());
  });
  return answered.attach(kj::mv(tapped), kj::mv(params));
}

void WatchedActor::LoadOwn(capnp::AnyPointer::Reader in) {
  if (!probe_) return own_->LoadState(in);
  IncomingMessage tapped(CopyOf(in), Tap(context().Origin()));
  own_->LoadState(tapped.root());
}

void WatchedActor::Enter(std::string place, Doer::Work work, std::string text) {
  if (!probe_) return;
  const Doer before = std::exchange(*doer_, {watch_.NameOf(id_), std::move(place), work});
  Note(Deed::Kind::kBegins, std::move(text));
  const bool due = probe_->swap == Swap::kAlways ||
                   (probe_->swap == Swap::kAfterChanges && before.work != Doer::Work::kReads);
  const bool chosen = probe_->swapped_type == 0 || probe_->swapped_type == id_.type;
  if (!due || !chosen || before.place.empty() || !open_.empty() || has_children_) return;
  if (!IsUsers() || SwapObject()) return;
  probe_->swap = Swap::kNever;
  Note(Deed::Kind::kOther, "gets an object that cannot stand in for the old one");
}

// Returns false if even a correct actor may now behave otherwise than with its old object.
bool WatchedActor::SwapObject() {
  std::vector<std::shared_ptr<Timer>> running;
  for (const auto& weak : timers_) {
    const auto timer = weak.lock();
    if (timer == nullptr || timer->over) continue;
    if (!timer->of_each_object || timer->heir.expired()) return true;  // The object stays.
    running.push_back(timer);
  }
  OutgoingMessage state;
  own_->SaveState(state);
  if (has_untapped_refs_ && state.root().targetSize().capCount > 0) return false;
  if (!running.empty() && first_.get() == nullptr) first_ = kj::mv(own_);
  own_ = nullptr;
  own_ = type_.make();
  object_ = own_.get();
  AttachObject();
  if (type_.state) LoadState(state.root().asReader());
  if (!watch_.registry.Find(id_.type)->activates) return true;

  const auto effects = [this] {
    const Rows rows = context().Access("a test").rows(Reminders::kTable);
    return std::tuple(StateText(), probe_->deeds.size(), rows.writes());
  };
  const auto before = effects();
  heirs_.emplace();
  KJ_DEFER(heirs_.reset());
  bool done = false;
  (void)kj::runCatchingExceptions([&] {
    auto activating = own_->OnActivate();
    done = activating.Returned() != nullptr;
    auto promise = kj::mv(activating).AsPromise();
    done |= IsReadyNow(promise);
  });
  if (!done || effects() != before || heirs_->size() != running.size()) return false;
  for (size_t i = 0; i < running.size(); ++i) running[i]->heir = (*heirs_)[i];
  return true;
}

void WatchedActor::NoteEnd(const Doer& by, const std::string& what, const std::string& shown,
                           const std::string& compared) {
  doer_->place = by.place;
  probe_->Show(by, absl::StrCat("ran ", what, ": ", shown));
  Note(Deed::Kind::kResult, compared);
}

void WatchedActor::NoteSaved(capnp::AnyPointer::Reader state) const {
  if (!IsUsers()) return;
  if (type_.state) {
    std::string text = "saves " + TextOf(state, *type_.state, Namer(), ListOrder::kSorted);
    Note(Deed::Kind::kResult, text);
    if (std::exchange(last_shown_, text) != text && !doer_->place.starts_with("OnActivate")) {
      probe_->Show(*doer_, "saves " + TextOf(state, *type_.state, Namer()));
      probe_->on_state(type_.state->getProto().getId(), state);
    }
  }
  ActorAccess& access = ContextOf(*own_).Access("a test");
  const Row row = access.rows(Reminders::kTable).Read(kHeadRow);
  Note(Deed::Kind::kResult,
       row ? absl::StrCat("has reminders with the checksum ", std::hash<std::string>()(*row))
           : "has no reminders");
}

}  // namespace troupe::testing
