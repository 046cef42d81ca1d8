#include "troupe/actors/stateless/object_mailbox.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe {

ObjectMailbox::ObjectMailbox(Host& host, std::string name, kj::Own<CallOrigin> origin, Owner& owner,
                             TurnSlice* slice, UserCode code)
    : host_(host),
      name_(std::move(name)),
      origin_(kj::mv(origin)),
      owner_(owner),
      slice_(slice),
      code_(std::move(code)) {}

void ObjectMailbox::Open(kj::Own<ActorBase> object) {
  object_ = kj::mv(object);
  Proceed();
}

bool ObjectMailbox::full(size_t bytes) const {
  return waiting_.size() >= kObjectMailboxMax ||
         (waiting_bytes_ > 0 && waiting_bytes_ + bytes > kObjectMailboxBytesMax);
}

void ObjectMailbox::Deliver(kj::Own<InboundCall> call) {
  const size_t bytes = call->params().size_bytes();
  if (full(bytes)) {
    return call->Finish(
        Overloaded(absl::StrCat(name_, " has ", waiting_.size(), " calls waiting, with ",
                                waiting_bytes_, " bytes of parameters; at most ", kObjectMailboxMax,
                                ", or ", kObjectMailboxBytesMax, " bytes, can wait")));
  }
  waiting_bytes_ += bytes;
  waiting_.push_back({kj::mv(call), {}, UserCode::Current()});
  Proceed();
}

InboundCall* ObjectMailbox::oldest() {
  if (open_.get() != nullptr) return open_.get();
  for (Item& item : waiting_) {
    if (item.call.get() != nullptr) return item.call.get();
  }
  return nullptr;
}

void ObjectMailbox::Run(Work work) {
  waiting_.push_back({{}, kj::mv(work)});
  Proceed();
}

void ObjectMailbox::RunFirst(Work work) {
  waiting_.push_front({{}, kj::mv(work)});
  Proceed();
}

void ObjectMailbox::Proceed() {
  if (busy_ || object_.get() == nullptr || waiting_.empty()) return;
  busy_ = true;
  const UserCode::Scope scope(code_);
  const TaskGroup::Scope no_group({});  // The first caller's work may end before this task does.
  running_ = RunAll().AsPromise().eagerlyEvaluate([this](kj::Exception&& e) {
    host_.log().Error("an object's calls ended", {{"object", name_}, {"error", Words(e)}});
  });
}

Task<void> ObjectMailbox::RunAll() {
  // Continue in a later iteration of the event loop, not inside Deliver().
  auto later = kj::evalLater([] {});
  co_await later;
  auto past = TurnSlice::Actor::kHasWaited;
  while (!waiting_.empty()) {
    if (slice_ != nullptr && slice_->over()) {
      auto woken = slice_->NextLook(past);
      co_await woken;
      continue;
    }
    past = TurnSlice::Actor::kHasRun;
    auto item = std::move(waiting_.front());
    waiting_.pop_front();
    begun_ = host_.clock().Now();
    KJ_DEFER(begun_ = absl::InfiniteFuture());
    if (item.call.get() == nullptr) {
      auto done = kj::evalNow([&] { return item.work(); });
      auto settled = co_await Settled(done);
      if (!settled.ok() && !ended_) owner_.OnError(nullptr, settled.error());
      continue;
    }
    waiting_bytes_ -= item.call->params().size_bytes();
    if (const char* why = item.call->WhyTooLate(begun_)) {
      item.call->Finish(Overloaded(absl::StrCat("a call to ", name_, why)));
      continue;
    }
    open_ = kj::mv(item.call);
    open_->NoteBegin();
    auto one = RunOne(*open_, code_ && item.caller ? item.caller : code_);
    co_await one;
  }
  busy_ = false;
  if (!ended_) owner_.OnIdle();
}

Task<void> ObjectMailbox::RunOne(InboundCall& call, const UserCode& code) {
  auto context = kj::heap<MethodContext>(call.params(), kj::addRef(*origin_));
  const TaskGroup tasks = TaskGroup::Begin();
  auto done = RunAs(code, [&] {
    const TaskGroup::Scope scope(tasks);
    const auto& header = call.header();
    return object_->server()
        .dispatchCall(header.interface_id, header.method_id, AnyCall(*context))
        .promise;
  });
  auto settled = co_await Settled(done);
  if (open_.get() == nullptr) co_return;  // End() has already answered the call.
  kj::Maybe<kj::Exception> failure;
  if (!settled.ok()) failure = kj::mv(settled.error());
  // Such an object has no state that a failure would undo, so its caller hears of each error.
  Finish(context->End({call, owner_.type(), &tasks}, failure,
                      [&] { return absl::StrCat("a call to ", name_); }));
}

void ObjectMailbox::Finish(CallOutcome&& outcome) {
  auto call = kj::mv(open_);
  if (const auto* failure = outcome.error()) {
    const auto error = kj::cp(*failure);
    call->Finish(std::move(outcome));
    if (!ended_) owner_.OnError(call.get(), error);
    return;
  }
  call->Finish(std::move(outcome));
}

void ObjectMailbox::End(const kj::Exception& why) {
  if (std::exchange(ended_, true)) return;
  if (open_.get() != nullptr) {
    open_->NoteEnd();
    Finish(kj::cp(why));
  }
  for (auto& item : std::exchange(waiting_, {})) {
    if (item.call.get() != nullptr) item.call->Finish(kj::cp(why));
  }
  waiting_bytes_ = 0;
}

void ObjectMailbox::Drop() {
  running_ = nullptr;
  object_ = nullptr;
}

void ObjectMailbox::Abandon() {
  if (open_.get() != nullptr) open_->Abandon();
  for (auto& item : waiting_) {
    if (item.call.get() != nullptr) item.call->Abandon();
  }
  // A running method may have destroyed the client itself, and still needs its object.
  if (open_.get() != nullptr && object_.get() != nullptr) {
    running_ = nullptr;
    kj::evalLater([] {}).attach(kj::mv(object_), kj::addRef(*this)).detach([](kj::Exception&&) {});
  }
  open_ = nullptr;
  waiting_.clear();
  ended_ = true;
  Drop();
}

}  // namespace troupe
