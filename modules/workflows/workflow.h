// Workflow: work in steps, as straight code that may wait for days and survives its node.
//
//   class OrderActor final : public troupe::WithWorkflows<Order, OrderActor> {
//    public:
//     static Task<void> Place(Workflow& flow, Account::Ref payer, uint64_t price) {
//       co_await payer.Withdraw(price);
//       flow.OnFailure(payer).Deposit(price);
//       if (!co_await flow.Receive("approval", absl::Hours(72))) throw std::runtime_error("late");
//       flow.Step("ship", [](OrderActor& order) { order.state_.shipped = true; });
//     }
//   };
//
// troupe records all that the function does through `flow` and its refs, as steps. To go on after a
// wait, it runs the function again, and answers its steps from that history. So the function must
// depend on nothing else, and its destructors must do nothing. See docs/guide/workflows.md.
//
// Used on the actor's event loop. Source: Burckhardt et al., "Durable Functions: Semantics for
// Stateful Serverless", 2021.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "troupe/actors/actor.h"
#include "troupe/actors/module.h"
#include "troupe/fetch/web_request.h"
#include "troupe/rpc/status.h"
#include "troupe/workflows/recorded_value.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe {

// A workflow beyond these limits is stuck. They bound the time that its replay takes.
inline constexpr uint32_t kWorkflowStepsMax = 10'000;
inline constexpr size_t kWorkflowBytesMax = 8 << 20;
inline constexpr size_t kWorkflowValueBytesMax = 1'000'000;  // Parameters, a result or a signal.
inline constexpr size_t kWorkflowNameBytesMax = 256;         // Of an id.

inline constexpr ErrorCode kWorkflowCancelled{257};

// Says how an effect outside the cluster is retried. An attempt that is cut short, as by a
// failover, does not count.
struct RetryPolicy {
  absl::Duration pause_min = absl::Milliseconds(100);  // Doubles with each failure.
  absl::Duration pause_max = absl::Seconds(10);
  // The workflow gets the last error when either of these is reached.
  absl::Duration give_up_after = absl::Hours(24);
  uint32_t attempts_max = UINT32_MAX;
};

// What a workflow can do without knowing the class of its actor. Pass it to functions that several
// workflows share.
class AnyWorkflow {
 public:
  // How the module runs it. Values are bytes of recorded_value.h.
  class Steps {
   public:
    using Attempt = std::function<kj::Promise<std::string>(Host& host, std::string key)>;
    virtual const std::string& id() const = 0;
    virtual const ActorId& actor() const = 0;
    virtual kj::Own<CallOrigin> Origin() = 0;
    virtual kj::Own<CallOrigin> CompensatingOrigin() = 0;
    virtual void AddCompensation(kj::Function<kj::Promise<void>()> undo) = 0;
    virtual std::string Record(std::string_view name, std::string_view tag,
                               kj::FunctionParam<std::string(ActorBase&)> work) = 0;
    // Without a signal, the result is empty.
    virtual kj::Promise<std::string> Wait(std::optional<std::string_view> signal, std::string tag,
                                          absl::Duration limit) = 0;
    // `what` must be the same in a replay. Only an attempt that has FAILED is not retried.
    virtual kj::Promise<std::string> Perform(std::string name, std::string_view what,
                                             RetryPolicy policy, Attempt attempt) = 0;
    virtual bool Patched(std::string_view change) = 0;

   protected:
    ~Steps() = default;
  };
  explicit AnyWorkflow(Steps& steps) : steps_(steps) {}
  KJ_DISALLOW_COPY(AnyWorkflow);

  const std::string& id() const { return steps_.id(); }
  const std::string& key() const { return steps_.actor().key; }  // Of its actor.

  // Calls by this ref, and by all refs that the workflow gets, take effect once. They ignore
  // deadlines: each is retried until it has results, or a FAILED error.
  template <HasRef Interface>
  RefOf<Interface> Get(std::string_view key) {
    return Refer<Interface>(steps_.Origin(), key);
  }

  // Sends an HTTP request, with the same Idempotency-Key in each attempt. Retries it if there is no
  // answer, or the status is 408, 429 or from 500 on.
  NamedTask<WebAnswer> Fetch(WebRequest request, RetryPolicy policy = {});

  // Runs `work(idempotency_key)` on another thread, and again if it throws. It must capture by
  // value. The key depends on `name`, but not on the captures. So let the name say what is done, as
  // in "refund 30": after a restore, the workflow may decide otherwise.
  template <typename Work, typename T = std::invoke_result_t<Work&, std::string>>
  NamedTask<T> Offload(std::string_view name, Work work, RetryPolicy policy = {}) {
    auto encoded = [work = std::move(work)](std::string key) mutable {
      return recorded::EncodeResultOf([&] { return work(std::move(key)); });
    };
    return RunElsewhere(name, recorded::TagOf<T>(), std::move(encoded), policy)
        .then([this](std::string&& bytes) { return recorded::Decode<T>(bytes, steps_.Origin()); });
  }

  Task<void> Sleep(absl::Duration time) { return steps_.Wait({}, "", time).ignoreResult(); }

  // Takes the oldest signal of this name (WithWorkflows::Signal()), and waits for one if necessary.
  // Returns nothing, or false, if `limit` passes first.
  template <typename T>
  Task<std::optional<T>> Receive(std::string_view signal,
                                 absl::Duration limit = absl::InfiniteDuration()) {
    return steps_.Wait(signal, recorded::TagOf<T>(), limit).then([this](std::string&& bytes) {
      return bytes.empty() ? std::nullopt
                           : std::optional(recorded::Decode<T>(bytes, steps_.Origin()));
    });
  }
  Task<bool> Receive(std::string_view signal, absl::Duration limit = absl::InfiniteDuration());

  absl::Time Now();
  uint64_t Random();

  // Note a call or a request that undoes a step: `flow.OnFailure(account).Deposit(5)`. If the
  // function ends with an error, these are made one after another, the last one first.
  template <std::derived_from<AnyRef> Ref>
  typename Ref::Interface::Tell OnFailure(const Ref& ref) {
    return typename Ref::Interface::Tell(AnyRef(steps_.CompensatingOrigin(), ref.id(), {}));
  }
  void OnFailure(WebRequest request, RetryPolicy policy = {});

  // Returns false for a workflow that has passed this place in a program without this call. Put the
  // new steps under `if (flow.Patched("name of the change"))`, and the old ones under `else`.
  bool Patched(std::string_view change) { return steps_.Patched(change); }

 protected:
  Steps& steps_;

 private:
  kj::Promise<std::string> RunElsewhere(std::string_view name, std::string tag,
                                        std::function<std::string(std::string)> work,
                                        RetryPolicy policy);
};

template <typename ActorClass>
class Workflow : public AnyWorkflow {
 public:
  using AnyWorkflow::AnyWorkflow;

  // Calls `work(actor)` once, and records its result. It may do all that a method may, except wait.
  // If it throws, its changes are undone, and Step() throws. A replay does not call it, so it must
  // not change the workflow's variables: capture them with [=].
  template <typename Work, typename T = std::decay_t<std::invoke_result_t<Work&, ActorClass&>>>
  T Step(std::string_view name, Work work) {
    auto run = [&](ActorBase& actor) {
      return recorded::EncodeResultOf([&] { return work(static_cast<ActorClass&>(actor)); });
    };
    return recorded::Decode<T>(steps_.Record(name, recorded::TagOf<T>(), run), steps_.Origin());
  }
};

// The part of WithWorkflows that depends on no types.
class WorkflowOwner {
 public:
  virtual Task<void> BeginWorkflow(AnyWorkflow::Steps& steps, uint64_t interface_id,
                                   uint16_t method_id, capnp::AnyStruct::Reader params) = 0;

 protected:
  ~WorkflowOwner() = default;
};

namespace workflows {
using Admin = schema::HasWorkflows;
void Start(ActorContext& context, const std::string& id, uint64_t interface_id, uint16_t method_id,
           capnp::AnyStruct::Reader params);
void Signal(ActorContext& context, const std::string& id, std::string_view signal,
            std::string value);
void Cancel(ActorContext& context, const std::string& id);
void Terminate(ActorContext& context, const std::string& id);
void List(ActorContext& context, const std::string& after, size_t limit,
          Admin::ListWorkflowsResults::Builder out);
void Describe(ActorContext& context, const std::string& id,
              Admin::DescribeWorkflowResults::Builder out);
}  // namespace workflows

// The base class of `ActorClass`, in place of Interface::Actor. For each method with
// $Troupe.workflow, the class has a public static function, which takes a Workflow& in place of
// `id`.
template <typename Interface, typename ActorClass>
class WithWorkflows : public Interface::Actor, public WorkflowOwner {
  static_assert(std::derived_from<typename Interface::Server, schema::HasWorkflows::Server>,
                "the interface must extend HasWorkflows of /troupe/workflows/workflows.capnp");

 protected:
  using Workflow = ::troupe::Workflow<ActorClass>;

  // These are part of the running turn. They throw FAILED unless the workflow `id` is under way.
  template <typename T>
  void Signal(const std::string& id, std::string_view signal, const T& value) {
    workflows::Signal(this->context(), id, signal, recorded::Encode(value));
  }
  void Signal(const std::string& id, std::string_view signal) {
    workflows::Signal(this->context(), id, signal, recorded::TagOf<void>());
  }
  Task<void> CancelWorkflow(std::string id, bool terminate = false) override {
    (terminate ? workflows::Terminate : workflows::Cancel)(this->context(), id);
    return kj::READY_NOW;
  }

 private:
  Task<void> ListWorkflows(std::string after, uint16_t limit,
                           workflows::Admin::ListWorkflowsResults::Builder out) const final {
    workflows::List(const_cast<WithWorkflows*>(this)->context(), after, limit, out);
    return kj::READY_NOW;
  }
  Task<void> DescribeWorkflow(std::string id,
                              workflows::Admin::DescribeWorkflowResults::Builder out) const final {
    workflows::Describe(const_cast<WithWorkflows*>(this)->context(), id, out);
    return kj::READY_NOW;
  }
  Task<void> StartWorkflow(std::string id, uint64_t interface_id, uint16_t method_id,
                           capnp::AnyStruct::Reader params) final {
    workflows::Start(this->context(), id, interface_id, method_id, params);
    return kj::READY_NOW;
  }
  Task<void> BeginWorkflow(AnyWorkflow::Steps& steps, uint64_t interface_id, uint16_t method_id,
                           capnp::AnyStruct::Reader params) final {
    auto flow = kj::heap<Workflow>(steps);
    auto run =
        Interface::Actor::template RunWorkflow<ActorClass>(*flow, interface_id, method_id, params);
    if (run.Returned() != nullptr) return kj::READY_NOW;
    return kj::mv(run).AsPromise().attach(kj::mv(flow));
  }
};

class Workflows final : public Module {
 public:
  static constexpr TableId kTable = 7;

  // An actor remembers a workflow for so long after its end, and starts none under the same id.
  explicit Workflows(absl::Duration kept = absl::Hours(24)) : kept_(kept) {}

  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  void AddMethods(FrameworkMethods& methods) const override;
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;

 private:
  const absl::Duration kept_;
};

}  // namespace troupe
