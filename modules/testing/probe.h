// Probe: notes all that actors and clients do in one run of a Fuzzer, so that two runs can be
// compared. It reports calls that cannot succeed to Watch::report.
//
// Single-threaded. It must outlive the nodes and clients.
#pragma once

#include <deque>
#include <list>

#include "troupe/actors/call_scope.h"
#include "troupe/testing/watch.h"

namespace troupe::testing {

// The turns that follow from one call of a client, or from one timer, with no pause between them.
struct Chain {
  std::string cause;  // The place of the first turn.
  size_t turns = 0;
};

// Each resolves when a call that may change another actor has ended, awaited or not.
using EndsOfEffects = std::vector<kj::Promise<void>>;

// An actor's object or a client.
struct Doer {
  enum class Work : uint8_t { kChanges, kReads, kWorkflow, kTest };
  std::string name;        // Such as "Counter/visits".
  std::string place = {};  // The code that began last, such as "Counter.add".
  Work work = Work::kTest;
  std::shared_ptr<Chain> chain = nullptr;     // Of the turn. Null for a client, and after a pause.
  std::weak_ptr<EndsOfEffects> effects = {};  // Only an actor has them.
};

struct Deed {
  enum class Kind : uint8_t {
    kBegins,
    kResult,  // An answer, an error or a state.
    kCalls,   // It waits for a call that may change something.
    kTells,
    kOther,  // Two runs of a correct program may differ here, as in a read that fills a cache.
  } kind;
  Doer by;
  std::string text;
  absl::Time at;
};

// When an actor's object is replaced by a loaded one, without its node noticing.
enum class Swap : uint8_t { kNever, kAfterChanges, kAlways };

class Probe {
 public:
  // Note() adds a deed, and Show() a line of the story that users read.
  void Note(Deed::Kind kind, const Doer& by, std::string text);
  void Show(const Doer& by, const std::string& text) { show(by.name + " " + text); }
  // `by` has thrown the error, or has got it from a call.
  void OnThrown(const Doer& by, const kj::Exception& error);
  void OnError(const Doer& by, const kj::Exception& error);
  // Finds the chain of the turn that `doer` begins. `wakes` is true for a reminder or a workflow.
  void Link(Doer& doer, bool wakes);

  // These return an origin that notes the calls of `by`, and shortens their deadlines to `limit`.
  kj::Own<CallOrigin> Tap(kj::Own<CallOrigin> real, std::shared_ptr<Doer> by, Deed::Kind kind,
                          absl::Duration limit = absl::InfiniteDuration());
  kj::Own<CallScope> Tap(kj::Own<CallScope> real, std::shared_ptr<Doer> by);

  // Describes actors that have waited for each other since `since`. Empty if there are none.
  std::string FindDeadlock(absl::Time since) const;

  // ---- Set before the run
  Watch* watch = nullptr;
  Swap swap = Swap::kNever;
  uint64_t swapped_type = 0;  // 0: all types.
  std::function<void(const std::string&)> show;
  // The running code waits for an effect elsewhere. `callee` is null unless that is a method.
  std::function<void(const ActorId* callee)> on_wait;
  std::function<void(uint64_t struct_id, capnp::AnyPointer::Reader)> on_state;
  // `what` says who has met the error, and how.
  std::function<void(const std::string& what, const kj::Exception&)> on_error;
  std::function<void(const kj::Exception&)> on_error_of_test;  // Such as that of a fake.
  std::function<void(const Doer&)> on_link;
  // The code of a turn has succeeded, but has not awaited this error.
  std::function<void(const Doer&, const kj::Exception&)> on_unawaited;
  // OnReminder() has ended. `error` is null if it has succeeded.
  std::function<void(const Doer&, const kj::Exception* error)> on_reminded;

  // ---- What it has seen
  std::vector<Deed> deeds;
  std::set<std::string> errors;  // The words of all errors of turns and calls.
  std::optional<Doer> fetcher;   // Has begun a request that has not arrived yet.
  ActorId last_called;
  absl::Time busy_at = absl::InfinitePast();  // The last deed of an actor, except in timers.
  bool has_unknown = false;                   // A client does not know whether its call has run.

 private:
  template <typename Base>
  class Tapped;
  class TappedScope;
  struct Wait {
    Doer by;
    std::string callee;
    absl::Time since;
  };
  struct Wake {
    absl::Time at = absl::InfinitePast();
    std::shared_ptr<Chain> chain;
  };
  std::list<Wait> waits_;
  // The chains of the calls that are on their way, by their actor and method.
  std::map<std::pair<std::string, std::string>, std::deque<std::shared_ptr<Chain>>> sent_;
  std::map<std::string, Wake> last_wakes_;  // By actor.
};

}  // namespace troupe::testing
