// Deliveries: the letters that wait in a shard for their actors, or for pools and observers. Hands
// them over in order, and again after a pause if they are refused (docs/channels.md C5, C9, R1).
//
// Used on one event loop only. Most letters run at once, as direct calls (C12). Those of one caller
// that must wait for one target form a *lane*. Only the first one-way letter of a lane is in the
// actor's mailbox, so a flood keeps no other caller waiting. The same holds for awaited letters
// without a deadline: they are retried like one-way letters, and must not be overtaken meanwhile.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/actors/activation/activation_worker.h"
#include "troupe/actors/activation/long_turn.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/channels/held_letter.h"

namespace troupe {

// Returns true for a pool or an observer, which belong to no shard.
bool IsOutsideOfShards(ActorView target);

enum class LaneKind : uint8_t { kTold, kAwaited };

class Deliveries final : private TurnSlice::Waiter {
 public:
  class Owner {
   public:
    virtual void DeliverSoon() = 0;  // Asks for a call of Run().
    virtual void TickAt(absl::Time time) = 0;
    virtual bool AdmitsLetters(LaneKind kind) const = 0;
    // Returns false while too many cold actors are being woken to add this one. Run() follows.
    virtual bool MayTell(ActorView target) const = 0;
    // Gives the call to its actor, which finishes it in the same change as its effect.
    virtual void Deliver(const Letter& letter, kj::Own<InboundCall> call) = 0;
    // Does nothing, and returns nothing, unless the letter can run as a direct call. The results
    // are empty if it has become an ordinary one.
    virtual std::optional<Payload> RunDirectly(
        const HeldLetter& letter, absl::FunctionRef<kj::Own<InboundCall>()> make_call) = 0;
    virtual bool HasEffects(const Letter& letter) const = 0;  // Its run has begun, and has some.
    virtual void OnDone(HeldLetter& letter, const CallOutcome& outcome) = 0;

   protected:
    ~Owner() = default;
  };

  // All arguments outlive this object. It must outlive the calls that it makes.
  Deliveries(Host& host, ActivationWorker& worker, Owner& owner);

  void Add(HeldLetter& letter);
  bool HasLaneOf(const Letter& letter) { return AllLanes().contains(letter.lane()); }
  bool has_ready() const {
    return !running_ && (!pressing_.empty() || !arrived_.empty() || has_ready_lane());
  }
  size_t bytes() const { return bytes_; }  // Of the one-way letters.

  bool has_waiting_asks() const { return awaited_bytes_ > open_awaited_bytes_; }
  // Returns the call of the awaited letter that was just added, if no other one waits.
  kj::Own<InboundCall> OpenNewest();
  void Run();
  void Tick(absl::Time now);
  void Stop();  // From now on, nothing happens.

  // Returns the call of the letter whose turn a failover has cut short, or null if it is gone.
  kj::Own<InboundCall> Reopen(CallHeader cut);
  const Letter* FindRefused() const;  // Returns one that has been refused for seconds, or null.
  // Returns one letter of each target for which at least `bytes` wait, and their sum, by its place.
  // Each lane counts as `lane_bytes` more.
  std::map<Congestion::Place, std::pair<const Letter*, size_t>> FindBacklogs(size_t bytes,
                                                                             size_t lane_bytes);

  // Returns how many one-way letters wait. Those that are refused do not count for `longest`.
  size_t NoteWaits(LongestWait& longest) const;

  // ---- For operators: the letters of one lane that are not handed over, and have no deadline.
  struct Waiting {
    std::string lane;
    ActorId caller, target;
    size_t letters = 0;
    std::string trouble;
  };
  std::vector<Waiting> ListTold();
  size_t Drop(const Waiting& waiting, const kj::Exception& why);  // Returns how many have failed.

 private:
  struct Lane;
  using Lanes = RecycledMap<std::string_view, std::unique_ptr<Lane>>;
  struct Lane : Recycled {
    explicit Lane(const Letter& letter);
    RecycledString name;
    Lanes::iterator place;
    LetterQueue waiting;
    const Letter* opened = nullptr;  // The last one. It may be gone unless it is the only open one.
    LaneKind kind = LaneKind::kTold;
    int room = 1;         // How many more letters may be handed over.
    uint16_t open = 0;    // How many are.
    bool listed = false;  // Ready, cold or paused.
    bool slowed = false;  // Its next letter has waited because of a congestion.
    absl::Duration pause;
    absl::Time refused_since = absl::InfiniteFuture();  // Without a success in between.
    std::string trouble;                     // Why a letter was last sent back or refused.
    Congestion::Place target = 0;            // 0 until it is needed.
    std::unique_ptr<Router::Caller> caller;  // Only for a pool or an observer.
  };

  bool has_ready_lane() const {
    return !(ready_told_.empty() && ready_awaited_.empty() && cold_.empty());
  }
  uint32_t Milliseconds() const;       // Of the loop's timer, which costs no reading of the clock.
  Lane& LaneOf(const Letter& letter);  // Makes it if necessary.
  void Enqueue(HeldLetter& letter);
  Lanes& AllLanes();  // Enqueues the letters that have arrived.
  void OnSlice() override;
  bool HandOverNext(LetterQueue& arrived);
  bool HandOverNext(LaneKind kind);
  bool RunWithoutLane(HeldLetter& letter);
  bool HasRoomFor(const Letter& awaited) const;
  void MakeReady(Lane& lane);
  Lane* TakeReady(LaneKind kind);
  void HandOver(Lane& lane);
  void GoOn(Lane& lane);
  bool SlowDown(Lane& lane);
  HeldLetter& Open(Lane& lane);
  kj::Own<InboundCall> CallOf(Lane& lane, HeldLetter& letter);
  void CallOutside(Lane& lane);
  void End(Lane& lane, HeldLetter& letter, const CallOutcome& outcome);
  bool IsRetried(const HeldLetter& letter, const kj::Exception& error) const;
  bool HasWaitedTooLong(Lane& lane);
  void Pause(Lane& lane, const kj::Exception* error);

  Host& host_;
  ActivationWorker& worker_;
  Owner& owner_;
  // These are younger than all letters in lanes. Awaited and urgent ones are pressing.
  LetterQueue pressing_, arrived_;
  Lanes lanes_;
  RecycledList<Lane*> ready_told_, ready_awaited_;
  RecycledList<Lane*> cold_;  // These wait for Owner::MayTell().
  std::multimap<absl::Time, Lane*> paused_;
  size_t bytes_ = 0;
  size_t awaited_bytes_ = 0;
  size_t open_awaited_bytes_ = 0;
  bool running_ = false;  // Run() is under way, or the end of a slice has interrupted it.
  bool stopped_ = false;
  Tasks tasks_;
};

}  // namespace troupe
