// Call: a call on its way between a caller and an actor, in one process or between two.
//
// Calls are plain values with one owner each. A call that goes to another worker of the same
// process is moved, and a call that goes to another process is encoded (call_wire.h). Within a
// process, a deadline is a time of Clock::Now(). Between processes, the time left until the
// deadline is sent instead.
#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "kj/exception.h"
#include "kj/function.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/actors/calls/call_id.h"
#include "troupe/actors/calls/call_outcome.h"
#include "troupe/actors/calls/call_times.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/recycled.h"
#include "troupe/runtime/recycled_promise.h"

namespace troupe {

struct MethodInfo;

// An actor that waits for the answer to a call.
struct ChainLink {
  ActorId actor;
  uint64_t turn = 0;         // Which of its turns waits (see LinkOf()). 0 for a $readOnly method.
  bool has_effects = false;  // True if the turn has had other effects, and so cannot be undone.
};
using CallChain = RecycledVector<ChainLink>;

// Marks a call whose changes are tentative: a module can still undo them after the call has
// succeeded. From the first such call until the module decides, the actor has a savepoint, and runs
// only calls with the same claim.
struct Claim {
  uint8_t table = 0;  // Names the module, which derives its own claim from this struct.
  Id128 id;
};

// All that belongs to a call, except for its parameters and its deadline.
struct CallHeader {
  ActorId actor;
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  CallId id = {};
  // The actors that wait for the answer to this call, the outermost caller first.
  CallChain chain = {};
  Sending sending = {};
  std::shared_ptr<const Claim> claim = nullptr;  // Set by Module::Unwrap(), and never sent.
  CallMetadata metadata = {};
  // True if the call comes from actor code, although `id` has the form of a client's call. This is
  // the case for calls from `$readOnly` methods, from stateless pool objects, and from an actor's
  // helper objects (child_objects.h).
  bool by_actor = false;
  // True if the calling code is not replayed after a failover, and so must not await a change.
  bool only_reads = false;
  // True if the sender knows that the method is `$readOnly`. Never sent.
  bool is_read = false;
  wire::Patience patience = wire::Patience::WILL_WAIT;
  // Not 0 for a local call: a call between two actors of one shard that does not wait for
  // replication (P6.24). The value is the shard's epoch. The call may depend on changes that only
  // this primary has, so it never leaves the process, and does not run in another epoch. (If the
  // call was made for a letter, the next primary makes a new call for that letter.)
  Epoch local_epoch = 0;
  ShardId local_shard = 0;  // The shard of a local call.

  // Returns true if the called actor itself waits for this call, which is then a cycle.
  bool calls_back() const { return std::ranges::count(chain, actor, &ChainLink::actor) > 0; }
};

// An overloaded worker tells a caller when to come back. The caller waits at most this long,
// because the overload may end sooner (C20).
inline constexpr absl::Duration kRestMax = absl::Seconds(2);

// Returns the outcome for a call that a node cannot take. That is normally the refusal `why`. But a
// refusal promises that the call has had no effect, so if an earlier sending may have run, the
// outcome is Moved, and the caller tries again (C7).
CallOutcome RefusalOf(wire::Patience call, kj::Exception why);
// Fulfills or rejects the promise of a caller. Moved becomes the error DISCONNECTED.
void Settle(Fulfiller<Payload>& caller, CallOutcome&& outcome);

// Returns true if no client waits for the call, not even through other actors.
inline bool IsUnattended(const CallId& id) {
  const auto* call = std::get_if<ActorCall>(&id);
  return call != nullptr && (call->told || call->unattended);
}
// Returns true for a temporary error, which is an error of any type except FAILED.
inline bool IsPassing(const kj::Maybe<kj::Exception>& failure) {
  KJ_IF_MAYBE (e, failure) return e->getType() != kj::Exception::Type::FAILED;
  return false;
}

// Base class for objects that are notified when a call begins, ends and is answered: see
// interception.h.
class CallHook {
 public:
  virtual ~CallHook() = default;
  virtual void OnBegin() = 0;  // Called when the call begins to run.
  virtual void OnEnd() = 0;
  virtual void OnFinish(const CallOutcome& outcome) = 0;  // Called last, when the call is answered.
};

// A call that has arrived at the node that is to run it, whether from a client, in a letter, or
// from an actor of the same shard. An InboundCall is answered exactly once. If it is destroyed
// without an answer, it answers Moved, and the caller sends the call again.
class InboundCall : public Recycled {
 public:
  using Answer = RecycledFunction<void(CallOutcome&&)>;
  // Keeps track of the call while it is open, and of the retries that wait for its answer.
  class Watcher {
   public:
    virtual void OnClosed(InboundCall& call) = 0;  // Called by the call's destructor.
    // Answers those retries of the call whose deadlines have passed with `error()`. Returns the
    // first deadline of the other retries.
    virtual absl::Time EndLateRetries(InboundCall& call,
                                      absl::FunctionRef<kj::Exception()> error) = 0;

   protected:
    ~Watcher() = default;
  };

  template <typename Header>
  InboundCall(Header&& header, Payload params, absl::Time deadline, Answer answer)
      : header_(std::forward<Header>(header)),
        params_(std::move(params)),
        deadline_(deadline),
        answer_(kj::mv(answer)) {}
  // Makes a call that has no Answer yet, and must be passed to Attend().
  InboundCall(std::invocable auto make_header, Payload params, absl::Time deadline)
      : header_(make_header()), params_(std::move(params)), deadline_(deadline) {}
  ~InboundCall() noexcept(false) {
    if (!answered_) Finish(Moved{0, "the node stopped serving before it answered", {}, true});
    if (watcher != nullptr) watcher->OnClosed(*this);
  }
  KJ_DISALLOW_COPY(InboundCall);

  const CallHeader& header() const { return header_; }
  const Payload& params() const { return params_; }
  absl::Time deadline() const { return deadline_; }
  absl::Time arrived() const { return arrived_; }  // Set by Measure().
  bool answered() const { return answered_; }
  bool sent_back() const { return sent_back_; }  // True if the answer was Moved.

  // Answers the call. Does nothing if the call was already answered, for example because its
  // deadline has passed.
  void Finish(CallOutcome&& outcome) {
    if (answered_) return;
    answered_ = true;
    sent_back_ = outcome.moved() != nullptr;
    if (times_ != nullptr) NoteTime(outcome);
    if (hook_) hook_->OnFinish(outcome);
    if (outcome.results() == nullptr) Keep();
    if (attendant_ == nullptr) return (*answer_)(std::move(outcome));
    Dismiss().results = std::move(*outcome.results());
  }

  // Passes `call` to `deliver`, and returns its results if it has them by the time that `deliver`
  // returns. Most calls between actors do, and so need nothing that remembers them, such as a lane
  // or a letter. Any other call is *kept*: `keep` sets up what remembers it, and returns the
  // function that is to take its outcome. Attend() then returns nullopt.
  using Keeper = absl::FunctionRef<Answer(CallHeader&)>;
  static std::optional<Payload> Attend(kj::Own<InboundCall> call, auto deliver, Keeper keep) {
    Attendant attendant{call.get(), keep};
    call->attendant_ = &attendant;
    KJ_DEFER(if (attendant.call != nullptr) attendant.call->Keep());
    deliver(kj::mv(call));
    return std::move(attendant.results);
  }
  // Makes Attend() keep the call now. Does nothing to a call that has its Answer.
  void Keep() {
    if (attendant_ != nullptr) answer_.emplace(Dismiss().keep(header_));
  }

  // Counts the call, and measures the time from `now` to its answer. `times` outlives this object.
  void Measure(CallTimes& times, absl::Time now) {
    times_ = &times;
    arrived_ = now;
    times.OnArrival();
  }

  // Call this when the call is about to run. Returns null if it still has enough time. Otherwise
  // returns the end of an error message, which is to follow the name of the call.
  const char* WhyTooLate(absl::Time now) {
    if (deadline_ <= now) return " waited for its turn past its deadline";
    return times_ == nullptr || now <= arrived_ ? nullptr : WhyTooLittleIsLeft(now);
  }

  void SetMetadata(CallMetadata metadata) { header_.metadata = std::move(metadata); }
  void ExtendDeadline(absl::Time deadline) { deadline_ = std::max(deadline_, deadline); }
  CallHeader& ChangeHeader() { return header_; }
  void SetHook(std::unique_ptr<CallHook> hook) { hook_ = std::move(hook); }
  bool hooked() const { return hook_ != nullptr; }
  void NoteBegin() {
    if (hook_) hook_->OnBegin();
  }
  void NoteEnd() {
    if (hook_) hook_->OnEnd();
  }

  // The called method, once the node has looked it up. Null before that.
  mutable const MethodInfo* method = nullptr;
  Watcher* watcher = nullptr;

  // Drops the call without an answer, because the event loop of its caller has ended.
  void Abandon() {
    Keep();
    answered_ = true;
  }

 private:
  // Lives on the stack of Attend(). It and the call point to each other until the call is answered
  // or kept. One of these happens before either is destroyed, so neither pointer can dangle.
  struct Attendant {
    InboundCall* call;
    Keeper keep;
    std::optional<Payload> results = std::nullopt;
  };
  Attendant& Dismiss() {
    attendant_->call = nullptr;
    return *std::exchange(attendant_, nullptr);
  }
  const char* WhyTooLittleIsLeft(absl::Time now);
  void NoteTime(const CallOutcome& outcome);

  CallHeader header_;
  Payload params_;
  absl::Time deadline_;
  std::optional<Answer> answer_;
  Attendant* attendant_ = nullptr;  // Takes the place of `answer_` within Attend().
  std::unique_ptr<CallHook> hook_;  // Null if the call has no hook.
  CallTimes* times_ = nullptr;      // Null if the call is not measured.
  absl::Time arrived_;
  // When the call began to run, if it had waited for more than half of its time by then.
  absl::Time begun_late_ = absl::InfiniteFuture();
  bool answered_ = false;
  bool sent_back_ = false;
};

// Calls with this interface id are handled by troupe itself, not by a method of the actor
// (see "Calls" in call.capnp). No actor has an interface with this id. Here are the methods of the
// core. Modules add others (activation/framework_methods.h).
inline constexpr uint64_t kActivationInterface = 0;
inline constexpr uint16_t kUnsuspendMethod = 1;
// Methods for programs that know an actor's schema only at run time (schemas.capnp).
// kSchemaMethod returns the schema of the actor's type. kStateMethod returns the actor's state, or
// an empty message if it has none.
inline constexpr uint16_t kSchemaMethod = 24;
inline constexpr uint16_t kStateMethod = 25;
// Returns the calls that wait for a turn of the actor, to find cycles (call.capnp, WaitersRequest).
inline constexpr uint16_t kWaitersMethod = 30;
// Lists, retries or ends the paused runs and dead letters of the actor's shard (repair.capnp).
inline constexpr uint16_t kRepairMethod = 31;
inline constexpr uint16_t kInspectMethod = 33;  // Shows all that an actor has (inspect.capnp).
// Tells a shard about changes of an index. A module must enter it if a type has $Troupe.index.
inline constexpr uint16_t kIndexMethod = 34;

// Runs `answer`, which reads the parameters of `call`, and then answers it or takes it over. If
// `answer` throws before it has done either, the call fails with that error. A later exception is
// passed on.
void FailIfMalformed(kj::Own<InboundCall>& call, kj::FunctionParam<void()> answer);

void EncodeActor(const ActorId& actor, wire::ActorName::Builder out);
ActorId DecodeActor(wire::ActorName::Reader in);  // Throws if the key is too long.

void EncodeChain(const CallChain& chain, wire::Chain::Builder out);
CallChain DecodeChain(wire::Chain::Reader in);  // Throws if it is too long.

// Errors of calls. `what` names the call.
kj::Exception ResultsTooLarge(const std::string& what, size_t bytes);
kj::Exception RetryMismatch(const std::string& what);
// The end of an error message. Its beginning says which change an actor has tried to await.
inline constexpr char kWhereNoEffectIsAllowed[] =
    " in a timer, OnActivate(), OnDeactivate() or a $Troupe.readOnly method. These are not "
    "replayed after a failover, so the change could happen twice or be left half done: make it in "
    "an ordinary method, which a timer or OnActivate() can reach by Tell()";
kj::Exception ArrivedLate(const std::string& actor);

// Returns the deadline that a node uses for a call that has arrived. It is a little earlier than
// the caller's deadline, so that the caller gets the error of this node, which says more than its
// own.
absl::Time DeadlineHere(absl::Time now, absl::Duration time_left);

// Returns an id for something that the run `inbound` begins, such as a transaction. A retry of the
// run gets the same id. `ordinal` tells apart the ids that one run derives from equal arguments.
Id128 DerivedId(const Id128& inbound, const ActorId& callee, uint64_t interface_id,
                uint16_t method_id, uint64_t ordinal);
// Returns the id of the run that a call begins, whether a client or an actor has made it.
Id128 InboundId(const CallHeader& call);
// Returns the number that identifies a turn in CallHeader::chain. `inbound` is the id of the call
// that the turn runs. Never 0.
inline uint64_t LinkOf(const Id128& inbound) { return (inbound.hi ^ inbound.lo) | 1; }

}  // namespace troupe
