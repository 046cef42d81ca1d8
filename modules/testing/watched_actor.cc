#include "troupe/testing/watched_actor.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/actors/calls/method_context.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/module_context.h"
#include "troupe/fetch/web_client.h"
#include "troupe/reminders/reminders.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/task_group.h"
#include "troupe/testing/difference.h"
#include "troupe/testing/dynamic_text.h"
#include "troupe/watches/watches.h"

namespace troupe::testing {
namespace {

Payload CopyOf(capnp::AnyPointer::Reader value) {
  OutgoingMessage copy;
  copy.root().set(value);
  return Payload::Own(copy.ToWords());
}

// Like kj::evalNow(), but a CaughtObserver sees what `work` throws.
kj::Promise<void> RunNow(kj::FunctionParam<kj::Promise<void>()> work) {
  try {
    return work();
  } catch (...) {
    return troupe::internal::CaughtException();
  }
}

}  // namespace

// The delay gives a node time to die between a request and its answer.
static Task<WebAnswer> AnswerSoon(Host& host, kj::Promise<WebAnswer> answer) {
  return host.timer().afterDelay(5 * kj::MILLISECONDS).then([answer = kj::mv(answer)]() mutable {
    return kj::mv(answer);
  });
}

// The context that the actor's object gets. It forwards everything to the real context, and
// remembers which timers the object has started.
class WatchedActor::Context final : public ModuleContext {
 public:
  Context(WatchedActor& owner, ModuleContext& real) : owner_(owner), real_(real) {}

  const ActorId& id() const override { return real_.id(); }
  CallMetadata Metadata() const override { return real_.Metadata(); }
  std::string KeyBeside(std::string_view name) const override { return real_.KeyBeside(name); }
  Task<void> Sleep(absl::Duration duration) const override {
    owner_.Note(Deed::Kind::kOther, "sleeps");
    owner_.doer_->chain = nullptr;
    return real_.Sleep(duration);
  }
  void Deactivate() override { real_.Deactivate(); }
  void Erase() override {
    owner_.Note(Deed::Kind::kResult, "erases itself");
    real_.Erase();
  }
  uint64_t Random() const override { return real_.Random(); }
  absl::Time Now() const override { return real_.Now(); }
  const Log& log() const override { return real_.log(); }
  void* FindProvided(ProvidedType type) const override { return real_.FindProvided(type); }
  NodeParts node() override { return real_.node(); }
  ActorAccess& Access(std::string_view called) override { return real_.Access(called); }
  kj::Own<CallOrigin> Origin() override { return owner_.Tap(real_.Origin()); }
  kj::Own<CallOrigin> OneWayOrigin() override {
    return owner_.Tap(real_.OneWayOrigin(), Deed::Kind::kTells);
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
  kj::Promise<Payload> Request(const OutsideRequest& request, SendRequest send) override {
    return real_.Request(request, kj::mv(send));
  }

 private:
  kj::Promise<void> RunElsewhere(kj::Function<void()> work,
                                 std::shared_ptr<std::string> result) override {
    owner_.Note(Deed::Kind::kOther, "offloads work");
    return real_.RunElsewhere(kj::mv(work), std::move(result));
  }
  ActorTimer AddTimer(TimerOptions options, ActorTimer::Work work) override {
    auto timer = std::make_shared<Timer>();
    (owner_.heirs_ ? *owner_.heirs_ : owner_.timers_).push_back(timer);
    const bool once = options.every == absl::ZeroDuration();
    *timer = {.of_each_object = owner_.activating_ && !once, .work = kj::mv(work), .heir = timer};
    if (owner_.heirs_) options.after = absl::Hours(24);  // The old object's timer keeps the beat.
    auto run = [this, timer, once] { return owner_.RunTimer(*timer, once); };
    return real_.AddTimer(options, kj::mv(run));
  }

  WatchedActor& owner_;
  ModuleContext& real_;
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
  auto& real = ContextOf(self);
  id_ = real.id();
  pooled_ = id_.key.empty() && kj::runCatchingExceptions([&] { real.Access("a test"); }) != nullptr;
  if (auto stand_in = watch_.stand_ins.find(id_); stand_in != watch_.stand_ins.end()) {
    object_ = stand_in->second.object;
    fake_ = stand_in->second.fake.get();
  } else if (!type_.make) {
    met_ = false;
    Throw(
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
    WebClient::Of(host).SetFake([&watch = watch_, &host](const WebRequest& request) {
      if (watch.provider) return watch.provider->Answer(watch, host, request);
      return AnswerSoon(host, kj::evalNow([&] { return watch.web(request); }));
    });
  }
  return object_;
}

void WatchedActor::AttachObject() const { object_->Attach(*passed_); }

ActorBase& WatchedActor::Unwrapped() {
  if (object() == nullptr) return *this;
  Enter("a workflow of " + type_.name, Doer::Work::kWorkflow, "a workflow");
  has_untapped_refs_ = true;
  if (IsUsers()) watch_.with_workflows.insert(id_);
  return *object_;
}

void WatchedActor::OnWorkflowError(std::string_view method, std::string_view id,
                                   const kj::Exception& error) {
  const std::string what = absl::StrCat("the workflow \"", std::string(id), "\"");
  const std::string end = "failed: " + watch_.Readable(error);
  watch_.log.End(watch_.log.Begin(watch_.now(), TurnLog::Kind::kOwn, id_, watch_.NameOf(id_), what),
                 watch_.now(), end);
  if (!probe_) return;
  probe_->Show(*doer_, absl::StrCat("ran ", what, ": ", end));
  probe_->OnThrown({doer_->name, "the workflow " + std::string(method)}, error);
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
      kj::Exception error = CalleeError(kj::Exception::Type::FAILED, fault.error);
      if (probe_) probe_->on_error_of_test(error);
      return {Logged(turn, method.getProto().getName(), kj::mv(error),
                     [](ListOrder) { return std::string(); }),
              false};
    }
    case CallFault::Kind::kWaits: {
      auto pair = kj::newPromiseAndFulfiller<void>();
      watch_.after(fault.after, [go = kj::mv(pair.fulfiller)]() mutable { go->fulfill(); });
      auto run = [this, interface_id, method_id, call, method, code = UserCode::Current(),
                  tasks = TaskGroup::Current()] {
        const TaskGroup::Scope scope(tasks);
        return RunAs(code, [&] { return Run(interface_id, method_id, call, method).promise; });
      };
      return {pair.promise.then(kj::mv(run)), false};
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
  const MethodInfo& info = type_.hosted->methods.at({interface_id, method_id});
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
  auto running = RunNow([&] {
    return fake_ != nullptr ? RunFake(*fake_, call, method).promise
                            : Dispatch(interface_id, method_id, call);
  });
  if (probe_) {
    // The node, too, makes an ordinary error of one that only other methods declare.
    running = running.catch_([this, interface_id, method_id](kj::Exception&& error) {
      const bool stays = !troupe::internal::FindValue(error) ||
                         type_.hosted->Declares(interface_id, method_id, error);
      return kj::Promise<void>(stays ? kj::mv(error) : CalleeError(error.getType(), Words(error)));
    });
  }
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
  if (probe_ && doer_->work == Doer::Work::kChanges)
    work = work.then([this] { return AwaitEffects(); });
  return work.then(
      [this, turn, what, by = *doer_, tasks = TaskGroup::Current(),
       answer = kj::mv(answer)]() mutable -> kj::Promise<void> {
        std::erase(open_, turn);
        std::string end = answer(ListOrder::kAsWritten);
        const kj::Exception* const unawaited = tasks.FirstUnawaited();
        if (unawaited != nullptr)
          absl::StrAppend(&end, ", but has not awaited the error: ", watch_.Readable(*unawaited));
        watch_.log.End(turn, watch_.now(), end);
        if (probe_) NoteEnd(by, what, end, answer(ListOrder::kSorted));
        if (probe_ && unawaited != nullptr) probe_->on_unawaited(by, *unawaited);
        return kj::READY_NOW;
      },
      [this, turn, what, by = *doer_](kj::Exception&& e) -> kj::Promise<void> {
        std::erase(open_, turn);
        const std::string end = absl::StrCat("failed: ", watch_.Readable(e));
        watch_.log.End(turn, watch_.now(), end);
        if (probe_) {
          NoteEnd(by, what, end, end);
          if (own_.get() == nullptr) probe_->on_error_of_test(e);
          probe_->OnThrown(by, e);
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
                             ": ", DescribeChanges(before, after), ". Such a change can be lost."));
}

void WatchedActor::SaveState(MessageRoot& out) const {
  if (object() == nullptr || own_.get() == nullptr) return;
  NoteErrorOf("Save", [&] { own_->SaveState(out); });
  if (probe_ && (unsaved_ || doer_->work == Doer::Work::kWorkflow))
    NoteSaved(out.root().asReader());
  if (!unsaved_ || !type_.state) return;
  auto saved = TextOf(out.root().asReader(), *type_.state, Namer());
  const std::string changes = last_saved_.empty() ? saved : DescribeChanges(last_saved_, saved);
  watch_.log.Saved(*std::exchange(unsaved_, std::nullopt),
                   changes.empty() ? "the same as before" : changes);
  last_saved_ = std::move(saved);
}

void WatchedActor::LoadState(capnp::AnyPointer::Reader in) {
  if (object() == nullptr || own_.get() == nullptr) return;
  NoteErrorOf("Load", [&] { LoadOwn(in); });
  if (!type_.state) return;
  last_shown_ = last_saved_ = TextOf(in, *type_.state, Namer());
  const auto before = TextOf(in, *type_.state, Namer(), ListOrder::kSorted);
  const auto after = StateText();
  if (before == after || !watch_.reported.insert(id_).second) return;
  watch_.report(absl::StrCat(
      watch_.NameOf(id_),
      ": Load does not restore everything that Save wrote: ", DescribeChanges(before, after),
      ". The missing data is lost whenever the actor gets a new object."));
}

// ---- Turns without a caller, such as timers

kj::Promise<void> WatchedActor::RunOwn(std::string what, AndThen then,
                                       kj::Function<kj::Promise<void>()> work) {
  Enter(absl::StrCat(what, " of ", type_.name), Doer::Work::kChanges, what);
  const auto turn =
      watch_.log.Begin(watch_.now(), TurnLog::Kind::kOwn, id_, watch_.NameOf(id_), what);
  return Logged(turn, what, RunNow(work), [](ListOrder) { return std::string("done"); })
      .then(
          [this, turn, then, tasks = TaskGroup::Current()]() -> kj::Promise<void> {
            if (tasks.FirstUnawaited() != nullptr) watch_.failed.insert(id_);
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
  auto reminded = RunOwn(absl::StrCat("reminder \"", reminder.name, "\""), AndThen::kAnew,
                         [this, &reminder]() -> kj::Promise<void> {
                           return WithReminders::Remind(*object_, reminder);
                         });
  if (!probe_) return reminded;
  return reminded.then([this, by = *doer_] { probe_->on_reminded(by, nullptr); },
                       [this, by = *doer_](kj::Exception&& error) {
                         probe_->on_reminded(by, &error);
                         return kj::_::PropagateException()(kj::mv(error));
                       });
}

Task<void> WatchedActor::OnNotice(const Notice& notice) {
  if (object() == nullptr) return kj::READY_NOW;
  has_untapped_refs_ = true;
  const auto who = notice.who ? watch_.NameOf(notice.who.id()) : absl::StrCat("node ", notice.node);
  return RunOwn(
      absl::StrCat("notice: ", who, " ", troupe::Name(notice.why)), AndThen::kAnew,
      [this, &notice]() -> kj::Promise<void> { return WithWatches::Notify(*object_, notice); });
}

Task<void> WatchedActor::OnJoin(std::string user) {
  if (object() == nullptr) return kj::READY_NOW;
  return RunOwn("join: " + user, AndThen::kAnew,
                [&] { return WithPresence::Join(*object_, user); });
}

Task<void> WatchedActor::OnLeave(std::string user) {
  if (object() == nullptr) return kj::READY_NOW;
  return RunOwn("leave: " + user, AndThen::kAnew,
                [&] { return WithPresence::Leave(*object_, user); });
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

// ---- What it does only for the Probe of a Fuzzer.

void WatchedActor::Note(Deed::Kind kind, std::string text) const {
  if (probe_) probe_->Note(IsUsers() ? kind : Deed::Kind::kOther, *doer_, std::move(text));
}

kj::Own<CallOrigin> WatchedActor::Tap(kj::Own<CallOrigin> origin, Deed::Kind kind) {
  return probe_ && IsUsers() ? probe_->Tap(kj::mv(origin), doer_, kind) : kj::mv(origin);
}

// The node ends a turn only when all its effects are answered. Waiting for them here, too, shows
// the errors of the calls that the code has dropped.
kj::Promise<void> WatchedActor::AwaitEffects() {
  if (effects_->empty()) return kj::READY_NOW;
  kj::Promise<void> last = kj::mv(effects_->back());
  effects_->pop_back();
  return last.then([this] { return AwaitEffects(); });
}

// Refs in parameters and states call by the origin of their message, so these are copied.
kj::Promise<void> WatchedActor::Dispatch(uint64_t interface_id, uint16_t method_id, AnyCall call) {
  if (!probe_ || call.getParams().targetSize().capCount == 0)
    return object_->server().dispatchCall(interface_id, method_id, call).promise;
  auto params = kj::heap<Payload>(CopyOf(call.getParams()));
  auto tapped = kj::heap<MethodContext>(*params, Tap(ContextOf(*this).Origin()));
  auto running = object_->server().dispatchCall(interface_id, method_id, AnyCall(*tapped)).promise;
  auto answered = running.then([call, &results = tapped->results()]() mutable {
    call.getResults().set(results.root().asReader());
  });
  return answered.attach(kj::mv(tapped), kj::mv(params));
}

void WatchedActor::LoadOwn(capnp::AnyPointer::Reader in) {
  if (!probe_) return own_->LoadState(in);
  IncomingMessage tapped(CopyOf(in), Tap(ContextOf(*this).Origin()));
  own_->LoadState(tapped.root());
}

void WatchedActor::NoteErrorOf(const char* function, kj::FunctionParam<void()> work) const {
  if (!probe_) return work();
  try {
    work();
  } catch (...) {
    const kj::Exception error = troupe::internal::CaughtException();
    const std::string after = doer_->place.empty() ? "" : ", after " + doer_->place + ",";
    probe_->OnThrown({doer_->name, absl::StrCat(function, "() of ", type_.name, after)}, error);
    Throw(error);
  }
}

void WatchedActor::Enter(std::string place, Doer::Work work, std::string text) {
  if (!probe_) return;
  const Doer before =
      std::exchange(*doer_, {watch_.NameOf(id_), std::move(place), work, nullptr, effects_});
  probe_->Link(*doer_,
               IsUsers() && (work == Doer::Work::kWorkflow || text.starts_with("reminder")));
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
  if (!type_.hosted->activates) return true;

  const auto effects = [this] {
    const Rows rows = ContextOf(*this).Access("a test").rows(Reminders::kTable);
    return std::tuple(StateText(), probe_->deeds.size(), rows.writes());
  };
  const auto before = effects();
  heirs_.emplace();
  KJ_DEFER(heirs_.reset());
  const TaskGroup::Scope no_group({});  // An error of this activation is none of the turn.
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
    Note(Deed::Kind::kResult, "saves " + TextOf(state, *type_.state, Namer(), ListOrder::kSorted));
    if (last_shown_.empty())  // Nothing was loaded.
      last_shown_ = TextOf(capnp::AnyPointer::Reader(), *type_.state, Namer());
    const std::string text = TextOf(state, *type_.state, Namer());
    const std::string changes = DescribeChanges(std::exchange(last_shown_, text), text);
    if (!changes.empty()) probe_->Show(*doer_, "saves " + changes);
    if (!doer_->place.starts_with("OnActivate"))
      probe_->on_state(type_.state->getProto().getId(), state);
  }
  ActorAccess& access = ContextOf(*own_).Access("a test");
  const Row row = access.rows(Reminders::kTable).Read(kHeadRow);
  Note(Deed::Kind::kResult,
       row ? absl::StrCat("has reminders with the checksum ", std::hash<std::string>()(*row))
           : "has no reminders");
}

}  // namespace troupe::testing
