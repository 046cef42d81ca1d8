// ReadTurns: runs the $readOnly methods of an actor. They may run at the same time, but never while
// a turn is running that may change the actor.
//
// Used on one event loop only. Each method is a turn of its own, and changes nothing.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/container/btree_map.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_object.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/call_answers.h"
#include "troupe/actors/activation/call_origins.h"

namespace troupe {

class ReadTurns {
 public:
  ReadTurns(ActorSelf& self, KeptState& kept, CallAnswers& calls, CallOrigins& origins,
            ActorObject& object)
      : self_(self), kept_(kept), calls_(calls), origins_(origins), object_(object) {}
  KJ_DISALLOW_COPY(ReadTurns);

  void Start(kj::Own<InboundCall> call);
  // Returns the call of the method whose code runs now. Returns null if that is not known, as in
  // the callback of a promise.
  const InboundCall* Current();
  // Returns the metadata of that call. Throws FAILED if the call is not known and some running read
  // has metadata, because a guess could give one caller the rights of another.
  CallMetadata Metadata();

  // Ends methods that have run for `limit`. `error` gets the name of the method, and returns the
  // error for its caller.
  void EndOverdue(absl::Time now, absl::Duration limit,
                  kj::Function<kj::Exception(const std::string&)> error);
  // Drops all calls. Their callers send the calls again, to another replica of the shard.
  void Abandon();

  std::string Oldest() const;  // Name of the method that began first. Empty if none runs.
  // Returns the approximate start time of the longest-running method: the time at which the
  // periodic EndOverdue() first saw it. Returns InfiniteFuture if no method runs, or if
  // EndOverdue() has not been called since that method began.
  absl::Time OldestSeen() const;

 private:
  struct Read {
    kj::Own<InboundCall> call;
    ReadTicket ticket;
    uint64_t code = 0;  // Its UserCode::Occasion::call.
    std::unique_ptr<MethodContext> context = {};
    TaskGroup tasks = TaskGroup::Begin();
    absl::Time seen = absl::InfiniteFuture();
    Continuation running = {};
  };
  uint64_t UnusedCode(uint64_t wanted);
  void WaitFor(Read begun, kj::Promise<void> running);
  std::unique_ptr<Read> Take(uint64_t number);
  void End(Read& read, kj::Maybe<kj::Exception> failure);

  ActorSelf& self_;
  KeptState& kept_;
  CallAnswers& calls_;
  CallOrigins& origins_;
  ActorObject& object_;
  std::map<uint64_t, std::unique_ptr<Read>> reads_;  // The reads that wait, by rising numbers.
  absl::btree_map<uint64_t, uint64_t> by_code_;      // Their numbers, by Read::code.
  uint64_t next_ = 1;
  // The call whose method has been started, and has neither returned nor waited yet.
  const InboundCall* starting_ = nullptr;
};

}  // namespace troupe
