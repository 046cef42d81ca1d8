// Workflow: work in steps, as straight code that may wait for days and survives its node.
//
//   order @0 (id :Text, payer :Account, price :UInt64) -> (receipt :Text) $Troupe.workflow;
//   decide @1 (id :Text, approved :Bool) -> () $Troupe.signal;
//
//   class ShopActor final : public Shop::Actor {
//    public:
//     static Task<std::string> Order(Workflow& flow, Account::Ref payer, uint64_t price) {
//       co_await flow.Undoable(payer.Withdraw(price), flow.Later(payer).Deposit(price));
//       const auto decision = co_await flow.Receive<Shop::Decide>(absl::Hours(72));
//       if (!decision->approved) throw troupe::Error("rejected");
//       flow.Step("ship", [](ShopActor& self) { ++self.state_.shipped; });
//       co_return flow.RandomId();
//     }
//   };
//
// troupe records all that the function does through `flow` and its refs, as steps. To go on after a
// failover, it runs the function again, and answers its steps from that history. So the function
// must depend on nothing else, and its destructors must do nothing. See docs/guide/workflows.md.
//
// Used on the actor's event loop. Source: Burckhardt et al., "Durable Functions: Semantics for
// Stateful Serverless", 2021.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "troupe/actors/actor.h"
#include "troupe/actors/checks_rows.h"
#include "troupe/actors/module.h"
#include "troupe/fetch/retry_policy.h"
#include "troupe/fetch/web_request.h"
#include "troupe/json/json.h"
#include "troupe/workflows/race.h"
#include "troupe/workflows/recorded_value.h"
#include "troupe/workflows/started.h"
#include "troupe/workflows/steps.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe {

// A workflow beyond the first two limits is stuck. They bound the time that its replay takes. At
// half of them, Workflow::HistoryIsLong() becomes true, and at three quarters, troupe warns.
inline constexpr uint32_t kWorkflowStepsMax = 10'000;
inline constexpr size_t kWorkflowBytesMax = 8 << 20;
inline constexpr size_t kWorkflowValueBytesMax = 1'000'000;  // Parameters, a result or a signal.
inline constexpr size_t kWorkflowNameBytesMax = 256;         // Of an id.

// What the waits of a cancelled workflow throw: the present one, and each later wait or step. It is
// neither an Error nor a std::exception, so code that handles errors lets it pass, as Settled()
// does. A workflow that has got it ends as cancelled, even if it catches it.
class Cancelled : public kj::Exception {
 public:
  Cancelled();
};

// The result of a wait for a signal with a time limit. It does not convert to bool, so that a
// rejection cannot be mistaken for "it has arrived".
template <typename Signal>
class Received {
 public:
  explicit Received(std::optional<Signal> signal) : signal_(std::move(signal)) {}

  bool timed_out() const { return !signal_; }
  // These throw an Error if the signal has not come in time.
  const Signal& operator*() const;
  const Signal* operator->() const { return &**this; }

 private:
  std::optional<Signal> signal_;
};

// Says how to undo a step. Workflow::Later() makes one, and nothing happens until it is passed to
// Undoable() or OnFailure(). Copies stand for the same compensation.
class Compensation {
 public:
  // For `flow.Later(account).Deposit(5)`, also if that is kept in a variable.
  template <typename T>
  Compensation(Task<T>& call) {
    auto promise = kj::mv(call).AsPromise();
    undo_ = workflows::UndoOf(kj::_::PromiseNode::from(promise));
    call = Task<T>(kj::mv(promise));
  }
  template <typename T>
  Compensation(Task<T>&& call) : Compensation(call) {}

 private:
  friend class Workflow;
  explicit Compensation(workflows::Undo undo)
      : undo_(std::make_shared<workflows::Undo>(std::move(undo))) {}

  std::shared_ptr<workflows::Undo> undo_;
};

namespace workflows {

// The generator declares `SignalInfo<Shop> InfoOfSignal(const Shop::Decide*)` for each signal.
template <typename Of>
struct SignalInfo {
  using Interface = Of;
  const char* name;
};
template <typename T>
concept Signal = requires(const T* signal) {
  InfoOfSignal(signal);
};
template <Signal T>
inline constexpr auto kInfoOf = InfoOfSignal(static_cast<const T*>(nullptr));

// The class of a lambda's first parameter.
template <typename Result, typename Lambda, typename First, typename... Rest>
std::remove_cvref_t<First>* FirstParameterOf(Result (Lambda::*)(First, Rest...) const);
template <typename Work>
using FirstParameter = std::remove_pointer_t<decltype(FirstParameterOf(&Work::operator()))>;

// A literal or a view is recorded as a string.
template <typename T>
using Stored = std::conditional_t<std::is_convertible_v<T, std::string_view>, std::string, T>;

// A class with a reference as a member has no standard layout.
template <typename Work>
concept CapturesByValue = std::is_standard_layout_v<Work>;
template <typename Work>
constexpr void RequireCapturesByValue() {
  static_assert(CapturesByValue<Work>,
                "a replay skips this lambda, so it must not capture by reference: return what the "
                "workflow needs, and capture a provided object by pointer, as in [db = &db]. If it "
                "captures a map, a set or a struct with one, which look the "
                "same to this check, pass that as an argument after the lambda");
}

[[noreturn]] void ThrowOtherClass(const std::type_info& wanted);
[[noreturn]] void ThrowTimedOut(const char* signal);

// Calls `work` with the actor's object, if it takes one.
template <typename Work, typename... Arguments>
auto CallStep(Work& work, [[maybe_unused]] ActorBase& actor, const Arguments&... arguments) {
  if constexpr (std::is_invocable_v<Work&, const Arguments&...>) {
    return work(arguments...);
  } else {
    static_assert(
        requires { typename FirstParameter<Work>; },
        "name the class of the actor, as in [](ShopActor& self) {...}");
    auto* const self = dynamic_cast<FirstParameter<Work>*>(&actor);
    if (self == nullptr) ThrowOtherClass(typeid(FirstParameter<Work>));
    return work(*self, arguments...);
  }
}

}  // namespace workflows

// What a workflow can do, whatever its actor is. Take a troupe::Workflow& in functions that the
// workflows of several actor types share.
class Workflow {
 public:
  explicit Workflow(workflows::Steps& steps) : steps_(steps) {}
  KJ_DISALLOW_COPY(Workflow);

  const std::string& id() const { return steps_.id(); }
  const std::string& key() const { return steps_.actor().key; }  // Of its actor.
  const Log& log() const { return steps_.log(); }                // Writes nothing in a replay.
  // Returns an object of the program, as ActorContext::Use() does. If it may change while the
  // workflow waits, read it within a Step(), so that a replay sees the same.
  template <typename T>
  T& Use() const {
    (void)&::troupe::internal::kIsUsed<T>;
    return *static_cast<T*>(steps_.FindProvided(ProvidedType::Of<T>()));
  }

  // These are steps, so a replay gets the same values.
  absl::Time Now();
  uint64_t Random();
  std::string RandomId();

  // ---- Steps

  // Calls by this ref, and by all refs that the workflow gets, take effect once. They ignore
  // deadlines: each is retried until it has results, or an error of the kind kFailed. If a call
  // fails that the workflow never awaits, the workflow fails. A workflow that it starts by such a
  // ref is its *child*, and is cancelled if it fails or is cancelled itself.
  template <HasRef Interface>
  RefOf<Interface> Get(std::string_view key) {
    return Refer<Interface>(steps_.Origin(), key);
  }

  // Calls `work(actor, arguments...)` once, and records its result. It may do all that a method
  // may, except wait, and may leave out the actor. If it throws, its changes are undone. Step()
  // then throws an Error, and any other exception makes the workflow stuck. A replay does not call
  // it, so it must not change the workflow's variables.
  template <typename Work, typename... Arguments>
  auto Step(std::string_view name, Work work, const Arguments&... arguments) {
    workflows::RequireCapturesByValue<Work>();
    using T = decltype(workflows::CallStep(work, std::declval<ActorBase&>(), arguments...));
    auto run = [&](ActorBase& actor) {
      return recorded::EncodeResultOf(
          [&] { return workflows::CallStep(work, actor, arguments...); });
    };
    return Decode<T>(steps_.RunStep(name, recorded::TagOf<T>(), run));
  }

  // Runs `work(idempotency_key, arguments...)` on another thread. If it throws a troupe::Error of
  // the kind kFailed, it has had no effect, and the workflow gets that error. After any other
  // exception, it runs again with the same key. The key depends on `name`, but not on the captures.
  // So let the name say what is done, as in "refund 30": after a restore, the workflow may decide
  // otherwise.
  template <typename Work, typename... Arguments>
  auto Offload(std::string_view name, Work work, RetryPolicy policy = RetryPolicy(),
               Arguments... arguments) {
    workflows::RequireCapturesByValue<Work>();
    using T = std::decay_t<std::invoke_result_t<Work&, std::string, const Arguments&...>>;
    auto encoded = [work = std::move(work), arguments...](std::string key) mutable {
      return recorded::EncodeResultOf([&] { return work(std::move(key), arguments...); });
    };
    return Task<T>(RunElsewhere(name, recorded::TagOf<T>(), std::move(encoded), policy)
                       .then([this](std::string&& bytes) { return Decode<T>(bytes); }));
  }

  // ---- Waits. Their times are those of the cluster's clock.

  Task<void> Sleep(absl::Duration time);
  Task<void> SleepUntil(absl::Time time);

  // Takes the oldest unread signal of this type, such as Shop::Decide, and waits for one if
  // necessary. A signal that arrives after the limit stays unread.
  template <workflows::Signal Signal>
  Task<Signal> Receive() {
    return Await<Signal>(absl::InfiniteDuration()).then([this](std::string&& bytes) {
      return recorded::DecodeMessage<Signal>(bytes, steps_.Origin());
    });
  }
  template <workflows::Signal Signal>
  Task<Received<Signal>> Receive(absl::Duration limit) {
    return Await<Signal>(limit).then([this](std::string&& bytes) {
      if (bytes.empty()) return Received<Signal>(std::nullopt);
      return Received<Signal>(recorded::DecodeMessage<Signal>(bytes, steps_.Origin()));
    });
  }

  // Waits for the first of the tasks, and returns its value as that alternative of a std::variant,
  // or throws its error. If several have ended already, the first in the list wins. Consumes all
  // tasks. Of the others, a wait ends without taking a signal, and an effect is no longer retried.
  // Calls and children go on, and their errors are ignored.
  template <typename... Tasks>
  auto First(Tasks&&... tasks) -> Task<std::variant<decltype(workflows::WinOf(tasks))...>> {
    using Result = std::variant<decltype(workflows::WinOf(tasks))...>;
    return FirstOf<Result>(std::index_sequence_for<Tasks...>(), tasks...);
  }
  // The same for a list, which must not be empty. Returns the winner's index and value.
  template <typename T, typename Value = decltype(workflows::WinOf(std::declval<Task<T>>()))>
  Task<std::pair<size_t, Value>> First(std::vector<Task<T>>& tasks) {
    if (tasks.empty()) throw Error("First() needs at least one task");
    auto race = kj::heap<workflows::Race<std::pair<size_t, Value>>>(steps_);
    for (size_t i = 0; i < tasks.size(); ++i)
      race->Add(tasks[i], [i](auto&&... value) { return std::pair(i, Value(kj::mv(value)...)); });
    tasks.clear();
    return workflows::Race<std::pair<size_t, Value>>::Run(kj::mv(race));
  }

  // ---- Compensations. If the workflow fails or is cancelled, it waits for its open steps and its
  // children. Then it runs the noted compensations with their recorded arguments, the last first.

  // `flow.Later(account).Deposit(5)` is the compensation that makes this call. If the method is a
  // workflow, the compensation waits for its end.
  template <std::derived_from<AnyRef> Ref>
  Ref Later(const Ref& ref) {
    if (!ref) throw Error("Later() was called with a ref that refers to nobody");
    return Ref(steps_.LaterOrigin(), ref.id(), {});
  }
  // Sends the request as Fetch() does, until its status is below 300. If the step may not have
  // happened, 404 and 410 say that there is nothing to undo. The history keeps the whole request,
  // with its headers.
  Compensation Later(WebRequest request, RetryPolicy policy = RetryPolicy());
  // The same, but `make(answer)` returns the request once the step has succeeded, for example with
  // the id of the payment. Pass the result to Undoable(), together with a Fetch().
  template <std::invocable<const WebAnswer&> Make>
  Compensation Later(Make make, RetryPolicy policy = RetryPolicy()) {
    static_assert(workflows::CapturesByValue<Make>,
                  "this lambda may run after the function has ended, so it must capture by value");
    return LaterFromAnswer(std::move(make), policy);
  }
  // Calls a lambda without captures, which is either a step, `[](ShopActor& self, int n) {...}`, or
  // a function that may do and await all that a workflow may: `[](Workflow& flow, int n) ->
  // Task<void> {...}`.
  template <typename Work, typename... Arguments>
  Compensation Later(std::string_view name, Work, const Arguments&... arguments);

  // Notes `undo` for a call, a request, an Offload() or the Result() of a child, and returns that
  // task. `undo` runs only if the step has or may have taken effect, whether or not it was awaited.
  template <typename T>
  Task<T> Undoable(Task<T> step, const Compensation& undo) {
    auto promise = kj::mv(step).AsPromise();
    if constexpr (!std::is_same_v<T, WebAnswer>) RequireNoAnswer(undo);
    steps_.Note(undo.undo_.get(), &kj::_::PromiseNode::from(promise));
    return promise;
  }
  template <typename T>
  void Undoable(Started<T>, const Compensation&) {
    static_assert(sizeof(Started<T>) == 0,
                  "a child that fails or is cancelled compensates itself: pass its Result()");
  }
  // Notes `undo` for something that has happened, such as a Step().
  void OnFailure(const Compensation& undo) {
    RequireNoAnswer(undo);
    steps_.Note(undo.undo_.get(), nullptr);
  }
  void Withdraw(const Compensation& undo) { steps_.Withdraw(undo.undo_.get()); }
  void Commit() { steps_.Commit(); }  // Withdraws all compensations so far.

  // ---- The history

  uint32_t history_steps() const { return steps_.history_steps(); }
  // True once the workflow should soon continue as its successor.
  bool HistoryIsLong() const { return steps_.HistoryIsLong(); }

  // A marker, by which code can change while workflows wait (docs/guide/updates.md). Put the new
  // steps under `if (flow.Patched("name of the change"))`, and the old ones under `else`. A
  // workflow always gets the same answer for one name. It is true, unless the marker is off, as it
  // is during its rollout, or the workflow had passed the first such call in a build without it.
  // Then it is the answer that fits the workflow's history.
  bool Patched(std::string_view change) { return steps_.Patched(change); }

 protected:
  workflows::Steps& steps_;

 private:
  friend Task<WebAnswer> Fetch(Workflow& flow, WebRequest request, RetryPolicy policy);

  template <typename T>
  T Decode(std::string_view bytes) {
    if constexpr (!std::is_void_v<T>) return recorded::Decode<T>(bytes, steps_.Origin());
  }
  template <typename Signal>
  kj::Promise<std::string> Await(absl::Duration limit) {
    return steps_.Receive(capnp::typeId<recorded::Struct<Signal>>(),
                          workflows::kInfoOf<Signal>.name, limit);
  }
  template <typename Result, size_t... kIndex, typename... Tasks>
  Task<Result> FirstOf(std::index_sequence<kIndex...>, Tasks&... tasks) {
    auto race = kj::heap<workflows::Race<Result>>(steps_);
    (race->Add(tasks, Alternative<Result, kIndex>()), ...);
    return workflows::Race<Result>::Run(kj::mv(race));
  }
  template <typename Result, size_t kIndex>
  static auto Alternative() {
    return [](auto&&... value) { return Result(std::in_place_index<kIndex>, kj::mv(value)...); };
  }
  template <typename Work, typename Arguments>
  static Task<void> RunFunction(workflows::Steps& steps, std::string bytes, workflows::Effect) {
    workflows::FirstParameter<Work> flow(steps);
    const Work work;
    const auto arguments = recorded::Decode<Arguments>(bytes, steps.Origin());
    Task<void> running = std::apply(work, std::tuple_cat(std::tie(flow), Refs(arguments)));
    co_await running;
  }
  template <typename... T>
  static std::tuple<const T&...> Refs(const std::tuple<T...>& values) {
    return values;
  }
  static Compensation LaterFromAnswer(std::function<WebRequest(const WebAnswer&)> make,
                                      RetryPolicy policy);
  static void RequireNoAnswer(const Compensation& undo);
  kj::Promise<std::string> RunElsewhere(std::string_view name, std::string tag,
                                        std::function<std::string(std::string)> work,
                                        RetryPolicy policy);
};

// What a workflow of the actor type `Interface` can do. Its actor's class knows it as Workflow.
template <typename Interface>
class WorkflowOf : public Workflow {
 public:
  using Workflow::Workflow;

  typename Interface::Ref Self() { return ReferTo<Interface>(steps_.Origin(), steps_.actor()); }

  template <workflows::Signal Signal, typename... Limit>
  auto Receive(Limit... limit) {
    using Of = typename decltype(workflows::kInfoOf<Signal>)::Interface;
    static_assert(std::derived_from<typename Interface::Server, typename Of::Server>,
                  "this signal belongs to another actor type, so it would never arrive");
    return Workflow::Receive<Signal>(limit...);
  }

  // `co_return flow.ContinueAs().Bill(period + 1);` lets the workflow begin again with these
  // arguments and an empty history, once its function has returned. The successor has the same id
  // and method. It gets the unread signals, the children and those who await the result, but no
  // compensations.
  template <typename Actor = typename Interface::Actor>
  typename Actor::Successor_ ContinueAs() {
    return {ReferTo<Interface>(steps_.SuccessorOrigin(), steps_.actor()), id()};
  }
};

// Sends an HTTP request, with the same Idempotency-Key in each attempt. Retries it as
// WebRequest::may_retry says, and throws if it gives that up. Returns any other answer, whatever
// its status is.
Task<WebAnswer> Fetch(Workflow& flow, WebRequest request, RetryPolicy policy = RetryPolicy());

// ---- For the methods of an actor with workflows. These are part of the running turn.

using WorkflowStatus = schema::WorkflowInfo::Status;
// Returns nothing if the workflow was never started, or has ended long ago. One that is RUNNING or
// STUCK takes signals. One that is ENDING takes only those for which a compensation waits.
std::optional<WorkflowStatus> StatusOfWorkflow(const ActorContext& context, const std::string& id);
// Returns false if there is no such workflow, or it has completed or failed.
bool CancelWorkflow(ActorContext& context, const std::string& id);

namespace workflows {
void AddSignal(ActorContext& context, const std::string& id, uint64_t signal, std::string_view name,
               std::string_view message);
}

// Does what a call of the signal's method does. Throws if the workflow can no longer receive it.
template <workflows::Signal Signal>
void SignalWorkflow(ActorContext& context, const std::string& id, const Signal& signal) {
  workflows::AddSignal(context, id, capnp::typeId<recorded::Struct<Signal>>(),
                       workflows::kInfoOf<Signal>.name, recorded::EncodeMessage(signal));
}

class Workflows final : public Module, public ChecksRows {
 public:
  static constexpr TableId kTable = 7;

  // An actor remembers a workflow and its result for so long after its end. In that time, a plain
  // start with the same id does nothing. It keeps the history for as long, unless its class says
  // otherwise:
  //
  //   static constexpr absl::Duration kKeepHistories = absl::Hours(90 * 24);
  explicit Workflows(absl::Duration kept = absl::Hours(24)) : kept_(kept) {}

  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  std::vector<Label> labels() const override;
  void AddMethods(FrameworkMethods& methods) const override;
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;
  void CheckRows(CheckedActor& actor) const override;

 private:
  const absl::Duration kept_;
};

// ---- Implementation

template <typename Signal>
const Signal& Received<Signal>::operator*() const {
  if (!signal_) workflows::ThrowTimedOut(workflows::kInfoOf<Signal>.name);
  return *signal_;
}

template <typename Work, typename... Arguments>
Compensation Workflow::Later(std::string_view name, Work, const Arguments&... arguments) {
  static_assert(std::is_empty_v<Work>,
                "a compensation is recorded with its arguments, so it must capture nothing: pass "
                "the values after the lambda, and take them as its further parameters");
  using Tuple = std::tuple<workflows::Stored<std::decay_t<const Arguments>>...>;
  workflows::Undo undo{workflows::Undo::Kind::kStep, std::string(name),
                       std::string(name) + recorded::TagOf<Tuple>(),
                       recorded::Encode(Tuple(arguments...))};
  if constexpr (requires {
                  requires std::derived_from<workflows::FirstParameter<Work>, Workflow>;
                }) {
    undo.kind = workflows::Undo::Kind::kFunction;
    undo.run = RunFunction<Work, Tuple>;
  } else {
    undo.run = [name = undo.name](workflows::Steps& steps, std::string bytes,
                                  workflows::Effect) -> Task<void> {
      std::apply([&](const auto&... values) { Workflow(steps).Step(name, Work(), values...); },
                 recorded::Decode<Tuple>(bytes, steps.Origin()));
      return ReadyNow();
    };
  }
  return Compensation(std::move(undo));
}

}  // namespace troupe
