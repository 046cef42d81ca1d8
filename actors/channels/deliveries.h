// Deliveries: the letters that wait in a shard for their actors, or for pools and observers. Hands
// them over in order, and retries them after a pause if they are refused (docs/channels.md C5, C9,
// R1).
//
// The letters of one caller for one target form a *lane*. A letter is *open* from when it is handed
// over until its call has ended. Most calls end at once, so a lane is made only when a letter waits
// or stays open.
//
// Only one one-way letter of a lane is open at a time. So a caller that floods an actor takes only
// one place in its mailbox, and keeps no other caller waiting. Awaited letters without a deadline
// are also open one at a time, because they are retried like one-way letters, and must not be
// overtaken meanwhile.
//
// Used on one event loop only.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "troupe/actors/calls/long_turn.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/channels/channel_worker.h"
#include "troupe/actors/channels/held_letter.h"

namespace troupe {

// Returns true for a pool or an observer, which belong to no shard.
bool IsOutsideOfShards(ActorView target);

// kTold is for one-way calls, and kAwaited for calls whose caller waits for the answer.
enum class LaneKind : uint8_t { kTold, kAwaited };

class Deliveries final : private TurnSlice::Waiter {
 public:
  class Owner {
   public:
    virtual void DeliverSoon() = 0;  // Asks for a call of Run().
    virtual void TickAt(absl::Time time) = 0;
    virtual bool AdmitsLetters(LaneKind kind) const = 0;
    // Returns false if the target is cold, and too many actors are being woken already. The owner
    // calls Run() when that may have changed.
    virtual bool MayTell(ActorView target) const = 0;
    // Gives the call to its actor. The actor finishes the call in the same batch as the changes
    // that the call has made.
    virtual void Deliver(const Letter& letter, kj::Own<InboundCall> call) = 0;
    // Returns true if the run of the letter has begun, and has had effects.
    virtual bool HasEffects(const Letter& letter) const = 0;
    // Called when the letter has its final outcome, and will not be retried.
    virtual void OnDone(HeldLetter& letter, const CallOutcome& outcome) = 0;

   protected:
    ~Owner() = default;
  };

  // All arguments outlive this object. It must outlive the calls that it makes.
  Deliveries(Host& host, ChannelWorker& worker, Owner& owner);

  void Add(HeldLetter& letter);
  bool HasLaneOf(const Letter& letter) { return AllLanes().contains(letter.lane()); }
  bool has_ready() const {
    return !running_ && (!pressing_.empty() || !arrived_.empty() || has_ready_lane());
  }
  size_t bytes() const { return bytes_; }  // The size of all one-way letters.

  bool has_waiting_asks() const { return awaited_bytes_ > open_awaited_bytes_; }
  // Opens the awaited letter that was just added, for a call that has begun without it. Returns the
  // function that takes the call's outcome. No other awaited letter may be waiting.
  InboundCall::Answer OpenNewest(CallHeader& call);
  // Hands over the letters that are ready, for as long as the worker's time slice lasts.
  void Run();
  void Tick(absl::Time now);
  void Stop();  // Ends all handing over, and ignores the outcomes of open letters.

  // Opens the letter whose run a failover has interrupted, and returns its call. Returns null if
  // the letter is gone or already open.
  kj::Own<InboundCall> Reopen(CallHeader cut);
  // Returns a letter that has been refused for seconds, or null.
  const Letter* FindRefused() const;
  // Finds the targets for which at least `bytes` of one-way letters wait, where each lane counts as
  // `lane_bytes` more. Returns for each target one of its letters, and the sum of the bytes.
  std::map<Congestion::Place, std::pair<const Letter*, size_t>> FindBacklogs(size_t bytes,
                                                                             size_t lane_bytes);

  // Returns how many one-way letters wait, and replaces `longest` if one has waited longer. Letters
  // that are being refused do not count for `longest`.
  size_t NoteWaits(LongestWait& longest) const;

  // ---- For operators: the letters of one lane that are not handed over, and have no deadline.
  struct Waiting {
    std::string lane;
    ActorId caller, target;
    size_t letters = 0;
    std::string trouble;
  };
  std::vector<Waiting> ListTold();
  // Makes the letters fail with `why`, except those that must not be lost. Returns how many fail.
  size_t Drop(const Waiting& waiting, const kj::Exception& why);

 private:
  struct Lane;
  using Lanes = RecycledMap<std::string_view, std::unique_ptr<Lane>>;
  struct Lane : Recycled {
    explicit Lane(const Letter& letter);
    RecycledString name;
    Lanes::iterator place;
    LetterQueue waiting;
    // The letter that was opened last. Valid only while it is the only open one.
    const Letter* opened = nullptr;
    LaneKind kind = LaneKind::kTold;
    int room = 1;         // How many more letters may be opened.
    uint16_t open = 0;    // How many letters are open.
    bool listed = false;  // The lane is in a ready list, `cold_` or `paused_`.
    bool slowed = false;  // Its next letter has waited because of a congestion.
    absl::Duration pause;
    // When the first refusal since the last success came.
    absl::Time refused_since = absl::InfiniteFuture();
    std::string trouble;                     // Why a letter was last sent back or refused.
    Congestion::Place target = 0;            // 0 until it is needed.
    std::unique_ptr<Router::Caller> caller;  // Only for a pool or an observer.
  };

  bool has_ready_lane() const {
    return !(ready_told_.empty() && ready_awaited_.empty() && cold_.empty());
  }
  // Returns the time of the loop's timer, which is cheaper than reading the clock.
  uint32_t Milliseconds() const;
  Lane& LaneOf(const Letter& letter);  // Creates the lane if necessary.
  void Enqueue(HeldLetter& letter);
  Lanes& AllLanes();  // First moves the letters that have arrived into their lanes.
  void OnSlice() override;
  bool HandOverNext(LetterQueue& arrived);
  bool HandOverNext(LaneKind kind);
  bool MustWait(const Letter& letter) const;
  bool HasRoomFor(const Letter& awaited) const;
  void MakeReady(Lane& lane);
  Lane* TakeReady(LaneKind kind);
  void HandOver(HeldLetter& letter);
  void HandOver(Lane& lane);
  void GoOn(Lane& lane);
  bool SlowDown(Lane& lane);
  HeldLetter& Open(Lane& lane);
  InboundCall::Answer AnswerOf(Lane& lane, HeldLetter& letter);
  kj::Own<InboundCall> CallOf(Lane& lane, HeldLetter& letter);
  void CallOutside(Lane& lane);
  void End(Lane& lane, HeldLetter& letter, const CallOutcome& outcome);
  bool IsRetried(const HeldLetter& letter, const kj::Exception& error) const;
  bool HasWaitedTooLong(Lane& lane);
  void Pause(Lane& lane, const kj::Exception* error);

  Host& host_;
  ChannelWorker& worker_;
  Owner& owner_;
  // The letters that have arrived, but are in no lane yet. They are younger than all letters in
  // lanes. Awaited and urgent letters are in `pressing_`.
  LetterQueue pressing_, arrived_;
  Lanes lanes_;
  RecycledList<Lane*> ready_told_, ready_awaited_;
  RecycledList<Lane*> cold_;  // Lanes that wait until Owner::MayTell() allows their target.
  std::multimap<absl::Time, Lane*> paused_;
  size_t bytes_ = 0;
  size_t awaited_bytes_ = 0;
  size_t open_awaited_bytes_ = 0;
  bool running_ = false;  // Run() is under way, or the end of a slice has interrupted it.
  bool stopped_ = false;
  Tasks tasks_;
};

}  // namespace troupe
