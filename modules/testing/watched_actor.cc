#include "troupe/testing/watched_actor.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/fetch/web_client.h"
#include "troupe/reminders/reminders.h"
#include "troupe/rpc/status.h"
#include "troupe/testing/dynamic_text.h"
#include "troupe/watches/watches.h"

namespace troupe::testing {

// The delay gives a node time to die between a request and its answer.
static Task<WebAnswer> AnswerSoon(Host& host, kj::Promise<WebAnswer> answer) {
  return host.timer().afterDelay(5 * kj::MILLISECONDS).then([answer = kj::mv(answer)]() mutable {
    return kj::mv(answer);
  });
}

// Makes it possible to call protected functions of another ActorContext.
struct Protected : ActorContext {
  using ActorContext::AddTimer;
  using ActorContext::RunElsewhere;
};

// The context that the actor's object gets. It forwards everything to the real context, and
// remembers which timers the object has started.
class WatchedActor::Context final : public ActorContext {
 public:
  Context(WatchedActor& owner, ActorContext& real) : owner_(owner), real_(real) {}

  const ActorId& id() const override { return real_.id(); }
  CallMetadata Metadata() const override { return real_.Metadata(); }
  std::string KeyBeside(std::string_view name) const override { return real_.KeyBeside(name); }
  Task<void> Sleep(absl::Duration duration) override {
    owner_.Note(Deed::Kind::kOther, "sleeps");
    return real_.Sleep(duration);
  }
  void Deactivate() override { real_.Deactivate(); }
  void Erase() override {
    owner_.Note(Deed::Kind::kResult, "erases itself");
    real_.Erase();
  }
  uint64_t Random() override { return real_.Random(); }
  absl::Time Now() const override { return real_.Now(); }
  const Log& log() const override { return real_.log(); }
  NodeParts node() override { return real_.node(); }
  ActorAccess& Access(std::string_view called) override { return real_.Access(called); }
  kj::Own<CallOrigin> Origin() override { return owner_.Tap(real_.Origin()); }
  kj::Own<CallOrigin> ToldOrigin() override {
    return owner_.Tap(real_.ToldOrigin(), Deed::Kind::kTells);
  }
  kj::Own<CallScope> BeginScope(std::string_view called) override {
    auto scope = real_.BeginScope(called);
    return owner_.probe_ ? owner_.probe_->Tap(kj::mv(scope), owner_.doer_) : kj::mv(scope);
  }
  ParentSide& AsParent() override {
    owner_.has_children_ = true;
    owner_.Note(Deed::Kind::kOther, "has children");
    return real_.AsParent();
  }
  std::optional<Id128> TakeEffectId(const std::string& target) override {
    return real_.TakeEffectId(target);
  }
  Effect BeginEffect(std::string_view called) override {
    owner_.Note(Deed::Kind::kOther, "sends a request");
    if (owner_.probe_) {
      owner_.probe_->fetcher = *owner_.doer_;
      owner_.probe_->on_wait(nullptr);
    }
    return real_.BeginEffect(called);
  }
  kj::Promise<Payload> Request(const OutsideRequest& request,
                               kj::Function<kj::Promise<Payload>()> send) override {
    return real_.Request(request, kj::mv(send));
  }

 private:
  kj::Promise<void> RunElsewhere(kj::Function<void()> work,
                                 std::shared_ptr<std::string> result) override {
    owner_.Note(Deed::Kind::kOther, "offloads work");
    return (real_.*&Protected::RunElsewhere)(kj::mv(work), std::move(result));
  }
  ActorTimer AddTimer(TimerOptions options, ActorTimer::Entry::Work work) override {
    auto timer = std::make_shared<Timer>();
    (owner_.heirs_ ? *owner_.heirs_ : owner_.timers_).push_back(timer);
    const bool once = options.every == absl::ZeroDuration();
    *timer = {.of_each_object = owner_.activating_ && !once, .work = kj::mv(work), .heir = timer};
    if (owner_.heirs_) options.after = absl::Hours(24);  // The old object's timer keeps the beat.
    auto run = [this, timer, once] { return owner_.RunTimer(*timer, once); };
    return (real_.*&Protected::AddTimer)(options, kj::mv(run));
  }

  WatchedActor& owner_;
  ActorContext& real_;
};

WatchedActor::WatchedActor(Watch& watch, const Watch::Type& type) : watch_(watch), type_(type) {
  watch_.objects.insert(this);
}

WatchedActor::~WatchedActor() noexcept(false) {
  watch_.objects.erase(this);
  for (auto turn : open_) watch_.log.End(turn, watch_.now(), "was cut short");
}

ActorBase* WatchedActor::object() const {
  if (std::exchange(met_, true)) return object_;
  auto& self = const_cast<WatchedActor&>(*this);
  auto& real = self.context();
  id_ = real.id();
  pooled_ = id_.key.empty() && kj::runCatchingExceptions([&] { real.Access("a test"); }) != nullptr;
  if (auto stand_in = watch_.stand_ins.find(id_); stand_in != watch_.stand_ins.end()) {
    object_ = stand_in->second.object;
    fake_ = stand_in->second.fake.get();
  } else if (!type_.make) {
    met_ = false;
    kj::throwFatalException(
        Unimplemented(absl::StrCat("the test has no class and no fake for ", watch_.NameOf(id_),
                                   "; call harness.Fake<", type_.name, ">(\"", id_.key,
                                   "\"), or host a class: harness.Host<", type_.name, "Actor>()")));
  } else {
    own_ = type_.make();
    object_ = own_.get();
  }
  if (object_ != nullptr) {
    passed_ = kj::heap<Context>(self, real);
    AttachObject();
  }
  if (watch_.web) {
    Host& host = real.node().host;
    WebClient::Of(host).SetFake([&web = watch_.web, &host](const WebRequest& request) {
      return AnswerSoon(host, kj::evalNow([&] { return web(request); }));
    });
  }
  return object_;
}

void WatchedActor::AttachObject() const { object_->Attach(*passed_); }

ActorBase& WatchedActor::Unwrapped() {
  if (object() == nullptr) return *this;
  Enter("a workflow of " + type_.name, Doer::Work::kWorkflow, "a workflow");
  has_untapped_refs_ = true;
  return *object_;
}

bool WatchedActor::IsUsers() const { return own_.get() != nullptr && !pooled_ && !type_.of_troupe; }

ActorNamer WatchedActor::Namer() const {
  return [this](const ActorId& actor) { return watch_.NameOf(actor); };
}

// ---- Calls

Dispatched WatchedActor::dispatchCall(uint64_t interface_id, uint16_t method_id, AnyCall call) {
  object();
  auto schema = KJ_REQUIRE_NONNULL(type_.schema.findSuperclass(interface_id));
  auto method = schema.getMethods()[method_id];
  if (auto fault = watch_.faults.Take(id_, method.getProto().getName())) {
    return Meet(*fault, interface_id, method_id, call, method);
  }
  return Run(interface_id, method_id, call, method);
}

Dispatched WatchedActor::Meet(const CallFault& fault, uint64_t interface_id, uint16_t method_id,
                              AnyCall call, capnp::InterfaceSchema::Method method) {
  switch (fault.kind) {
    case CallFault::Kind::kFails: {
      const auto turn = Begin(method.getProto().getName());
      return {Logged(turn, method.getProto().getName(),
                     CalleeError(kj::Exception::Type::FAILED, fault.error),
                     [](ListOrder) { return std::string(); }),
              false};
    }
    case CallFault::Kind::kWaits: {
      auto pair = kj::newPromiseAndFulfiller<void>();
      watch_.after(fault.after, [go = kj::mv(pair.fulfiller)]() mutable { go->fulfill(); });
      return {pair.promise.then(
                  [this, interface_id, method_id, call, method, code = UserCode::Current()] {
                    return RunAs(
                        code, [&] { return Run(interface_id, method_id, call, method).promise; });
                  }),
              false};
    }
    case CallFault::Kind::kLosesAnswer: {
      auto run = Run(interface_id, method_id, call, method);
      return {run.promise.then([&watch = watch_, actor = id_] {
                watch.after(absl::ZeroDuration(), [&watch, actor] { watch.cut_callers(actor); });
              }),
              false};
    }
    case CallFault::Kind::kKillsNode:
      break;
  }
  auto run = Run(interface_id, method_id, call, method);
  watch_.after(fault.after, [&watch = watch_, actor = id_] { watch.kill_node(actor); });
  return {run.promise.then([]() -> kj::Promise<void> { return kj::NEVER_DONE; }), false};
}

Dispatched WatchedActor::Run(uint64_t interface_id, uint16_t method_id, AnyCall call,
                             capnp::InterfaceSchema::Method method) {
  const MethodInfo& info = watch_.registry.Find(id_.type)->methods.at({interface_id, method_id});
  const bool read_only = info.read_only;
  const std::string what = absl::StrCat(
      method.getProto().getName().cStr(),
      TextOf(capnp::AnyPointer::Reader(call.getParams()), method.getParamType(), Namer()));
  Enter(info.name, read_only ? Doer::Work::kReads : Doer::Work::kChanges, what);
  const auto turn = Begin(what);
  // Within another turn, a change may be the work of that turn.
  const std::string before = read_only && open_.empty() && IsUsers() ? StateText() : "";
  auto answer = [this, call, method, &info, before](ListOrder order) mutable {
    if (!before.empty()) CheckUnchanged(info.name, before);
    return absl::StrCat(
        "answered ", TextOf(call.getResults().asReader(), method.getResultType(), Namer(), order));
  };
  auto running = kj::evalNow([&] {
    return fake_ != nullptr ? RunFake(*fake_, call, method).promise
                            : Dispatch(interface_id, method_id, call);
  });
  auto logged = Logged(turn, what, kj::mv(running), kj::mv(answer));
  return {read_only ? kj::mv(logged) : logged.then([this, turn] {
            unsaved_ = turn;
            MakeRoomForANewOne();
          }),
          false};
}

Dispatched WatchedActor::RunFake(FakeActor& fake, AnyCall call,
                                 capnp::InterfaceSchema::Method method) {
  auto params = call.getParams().getAs<capnp::DynamicStruct>(method.getParamType());
  auto results = call.getResults().initAs<capnp::DynamicStruct>(method.getResultType());
  return {fake.Answer(method.getProto().getName(), params, results), false};
}

TurnLog::Number WatchedActor::Begin(std::string call) {
  return watch_.log.Begin(watch_.now(), TurnLog::Kind::kCall, id_, watch_.NameOf(id_),
                          std::move(call));
}

kj::Promise<void> WatchedActor::Logged(TurnLog::Number turn, std::string what,
                                       kj::Promise<void> work,
                                       kj::Function<std::string(ListOrder)> answer) {
  open_.push_back(turn);
  return work.then(
      [this, turn, what, by = *doer_, answer = kj::mv(answer)]() mutable -> kj::Promise<void> {
        std::erase(open_, turn);
        const std::string end = answer(ListOrder::kAsWritten);
        watch_.log.End(turn, watch_.now(), end);
        if (probe_) NoteEnd(by, what, end, answer(ListOrder::kSorted));
        return kj::READY_NOW;
      },
      [this, turn, what, by = *doer_](kj::Exception&& e) -> kj::Promise<void> {
        std::erase(open_, turn);
        const std::string end = absl::StrCat("failed: ", watch_.Readable(e));
        watch_.log.End(turn, watch_.now(), end);
        if (probe_) {
          NoteEnd(by, what, end, end);
          probe_->OnError(by, e);
        }
        return kj::mv(e);
      });
}

// ---- The object and its state

void WatchedActor::MakeRoomForANewOne() {
  if (watch_.renewal != Renewal::kAfterEachTurn || own_.get() == nullptr) return;
  if (watch_.failed.contains(id_)) return;
  for (const auto& weak : timers_) {
    if (auto timer = weak.lock(); timer != nullptr && !timer->over) return;
  }
  // Deactivates the actor, so that the next call gets a new object. During a transaction,
  // Deactivate() throws. We ignore that error, and the actor keeps its object.
  (void)kj::runCatchingExceptions([this] { context().Deactivate(); });
}

void WatchedActor::Leave() {
  leaving_ =
      context().StartTimer({.after = absl::ZeroDuration()}, [this] { context().Deactivate(); });
}

std::string WatchedActor::StateText() const {
  if (!type_.state) return "";
  OutgoingMessage state;
  own_->SaveState(state);
  return TextOf(state.root().asReader(), *type_.state, Namer(), ListOrder::kSorted);
}

void WatchedActor::CheckUnchanged(const std::string& method, const std::string& before) {
  const std::string after = StateText();
  if (before == after || !watch_.reported.insert(id_).second) return;
  watch_.report(absl::StrCat(method, " is $readOnly, but changes the state of ", watch_.NameOf(id_),
                             " from ", before, " to ", after, ". Such a change can be lost."));
}

void WatchedActor::SaveState(MessageRoot& out) const {
  if (object() == nullptr || own_.get() == nullptr) return;
  own_->SaveState(out);
  if (probe_ && (unsaved_ || doer_->work == Doer::Work::kWorkflow))
    NoteSaved(out.root().asReader());
  if (!unsaved_ || !type_.state) return;
  auto saved = TextOf(out.root().asReader(), *type_.state, Namer());
  const bool same = saved == last_saved_;
  watch_.log.Saved(*std::exchange(unsaved_, std::nullopt),
                   same ? absl::StrCat(saved, ", as before") : saved);
  last_saved_ = std::move(saved);
}

void WatchedActor::LoadState(capnp::AnyPointer::Reader in) {
  if (object() == nullptr || own_.get() == nullptr) return;
  LoadOwn(in);
  if (!type_.state) return;
  last_saved_ = TextOf(in, *type_.state, Namer());
  const auto before = TextOf(in, *type_.state, Namer(), ListOrder::kSorted);
  const auto after = StateText();
  if (before == after || !watch_.reported.insert(id_).second) return;
  watch_.report(absl::StrCat(watch_.NameOf(id_),
                             ": Load does not restore everything that Save wrote: ", before,
                             "; after Load, Save writes ", after,
                             ". The missing data is lost whenever the actor gets a new object."));
}

// ---- Turns without a caller, such as timers

kj::Promise<void> WatchedActor::RunOwn(std::string what, AndThen then,
                                       kj::Function<kj::Promise<void>()> work) {
  Enter(absl::StrCat(what, " of ", type_.name), Doer::Work::kChanges, what);
  const auto turn =
      watch_.log.Begin(watch_.now(), TurnLog::Kind::kOwn, id_, watch_.NameOf(id_), what);
  return Logged(turn, what, kj::evalNow([&] { return work(); }),
                [](ListOrder) { return std::string("done"); })
      .then(
          [this, turn, then]() -> kj::Promise<void> {
            unsaved_ = turn;
            if (then == AndThen::kAnew) MakeRoomForANewOne();
            return kj::READY_NOW;
          },
          [this](kj::Exception&& e) -> kj::Promise<void> {
            watch_.failed.insert(id_);
            return kj::mv(e);
          });
}

Task<void> WatchedActor::OnActivate() {
  if (object() == nullptr) return kj::READY_NOW;
  activating_ = true;
  KJ_DEFER(activating_ = false);
  return RunOwn("OnActivate", AndThen::kStays,
                [this]() -> kj::Promise<void> { return object_->OnActivate(); });
}

Task<void> WatchedActor::OnDeactivate() {
  if (object() == nullptr) return kj::READY_NOW;
  return RunOwn("OnDeactivate", AndThen::kStays,
                [this]() -> kj::Promise<void> { return object_->OnDeactivate(); });
}

Task<void> WatchedActor::OnReminder(const DueReminder& reminder) {
  if (object() == nullptr) return kj::READY_NOW;
  return RunOwn(
      absl::StrCat("reminder \"", reminder.name, "\""), AndThen::kAnew,
      [this, &reminder]() -> kj::Promise<void> { return Reminded::Remind(*object_, reminder); });
}

Task<void> WatchedActor::OnNotice(const Notice& notice) {
  if (object() == nullptr) return kj::READY_NOW;
  has_untapped_refs_ = true;
  const auto who = notice.who ? watch_.NameOf(notice.who.id()) : absl::StrCat("node ", notice.node);
  return RunOwn(
      absl::StrCat("notice: ", who, " ", troupe::Name(notice.why)), AndThen::kAnew,
      [this, &notice]() -> kj::Promise<void> { return Watching::Notify(*object_, notice); });
}

Task<void> WatchedActor::OnJoin(std::string user) {
  if (object() == nullptr) return kj::READY_NOW;
  return RunOwn("join: " + user, AndThen::kAnew, [&] { return Visited::Join(*object_, user); });
}

Task<void> WatchedActor::OnLeave(std::string user) {
  if (object() == nullptr) return kj::READY_NOW;
  return RunOwn("leave: " + user, AndThen::kAnew, [&] { return Visited::Leave(*object_, user); });
}

kj::Promise<void> WatchedActor::RunTimer(Timer& timer, bool once) {
  return RunOwn("a timer", AndThen::kAnew, [&]() -> kj::Promise<void> {
    timer.over = once;
    auto heir = timer.heir.lock();
    if (heir == nullptr) return kj::READY_NOW;
    auto running = heir->work();
    return running.attach(kj::mv(heir));
  });
}

}  // namespace troupe::testing
