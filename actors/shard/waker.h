// Waker: activates the actors of a shard for which no caller waits, and no faster than the node can
// run them (docs/protocol.md P6.13). These are actors whose wake time has come, actors that a
// module nudges, and cold actors that get a one-way call.
//
// Millions of actors may be due at the same time. If all were activated at once, they would fill
// the memory, and calls would wait behind them. So only a limited number of wakes may be *open* on
// a worker, and fewer while they delay the calls (wake_window.h). A wake is open until its actor
// has been read from the disk, has had its turn on the event loop, and the replicas have its
// change. If the actor's method waits for something, the wake does not wait with it.
//
// Used on one event loop only.
#pragma once

#include <memory>

#include "troupe/actors/activation/activation_shard.h"
#include "troupe/actors/shard/activations.h"
#include "troupe/actors/shard/shard_storage.h"
#include "troupe/actors/shard/wake_list.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class WakeWindow;

// Counts open wakes. A wake is open until all copies of the token from Add() are destroyed, so a
// wake that is dropped anywhere stops counting. Tokens may outlive this object.
class OpenWakes {
 public:
  OpenWakes();
  // Wakes for letters have their own count, so that neither kind can starve the other.
  enum By : uint8_t { kShard, kLetter };
  std::shared_ptr<void> Add(By by) const {
    return std::make_shared<std::shared_ptr<bool>>(all_[by]);
  }
  size_t count(By by) const { return static_cast<size_t>(all_[by].use_count() - 1); }
  const std::shared_ptr<WakeWindow>& window() const { return window_; }  // For the kind kShard.

 private:
  const std::shared_ptr<WakeWindow> window_;
  const std::shared_ptr<bool> all_[2] = {std::make_shared<bool>(), std::make_shared<bool>()};
};

class Waker {
 public:
  class Owner {
   public:
    // Calls `then` when the actor is active, perhaps at once, or never.
    virtual void Activate(const ActorId& actor, kj::Function<void(Activation&)> then) = 0;
    virtual void OnWakeEnded() = 0;  // MayWakeForLetter() may have become true.

   protected:
    ~Owner() = default;
  };

  // All references outlive this object. `of_worker` counts the wakes of all shards of the worker.
  Waker(Owner& owner, ActivationShard& shard, const Activations& activations, const ShardDisk& disk,
        const OpenWakes& of_worker);
  KJ_DISALLOW_COPY(Waker);

  // ---- Wake times. They are in the cluster's time.

  void Start() { list_.List(worker_.WallNow()); }  // Takes the wake times from the store.
  void Stop() { list_.Clear(); }
  void WakeAt(const ActorId& actor, absl::Time due) { list_.Set(actor, due); }
  // Called when an actor of a durable shard is no longer active. `wake` is its stored wake time.
  void OnRetired(const ActorId& actor, const WakeTime& wake) {
    list_.OnRetired(worker_.WallNow(), actor, wake);
  }
  absl::Time next() const { return list_.next(); }  // When WakeDue() has work.
  void WakeDue();

  // ---- Limits

  // Returns how many wakes of the kind kShard may begin now.
  size_t Allow();
  // Returns false if `target` is cold, and too many actors are being woken for letters.
  bool MayWakeForLetter(ActorView target) const;
  // Called when the turn of a woken actor was refused, for lack of memory or for a congestion.
  void OnRefused() { refused_ = clock_.Now(); }

  // Opens a wake, whatever the limits say, and calls `wake` when the actor is active.
  void Begin(const ActorId& actor, OpenWakes::By cause, kj::Function<void(Activation&)> wake);

 private:
  Owner& owner_;
  ActivationShard& shard_;
  ActivationWorker& worker_;
  Clock& clock_;
  const Activations& activations_;
  const ShardDisk& disk_;
  const OpenWakes& of_worker_;
  WakeList list_;
  OpenWakes of_shard_;
  Tasks ends_;
  absl::Time allowed_ = absl::InfinitePast();  // When Allow() last returned more than 0.
  absl::Time refused_ = absl::InfinitePast();
  // The cluster's time minus the steady clock, at the last WakeDue().
  absl::Duration wall_offset_ = -absl::InfiniteDuration();
};

}  // namespace troupe
