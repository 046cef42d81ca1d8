// Overload: decides when a worker refuses new calls of clients, and when these should come back
// (docs/channels.md C20).
// A refused caller is told when to come back. The worker books that time for it, as a restaurant
// books a table, and lets the call pass when it returns. So the queue is at the clients, where it
// takes none of the node's memory, and callers are still served in order.
//
// Does no I/O and reads no clock. Like CoDel (Nichols and Jacobson, 2012), it lets a burst pass and
// keeps a standing queue short. But it judges a call when it arrives, by the wait that lies ahead.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"

namespace troupe {

class Overload {
 public:
  // Called when the worker becomes *saturated*, which means that actors wait for its processor.
  void OnSaturated(absl::Time now) {
    if (now > last_turn_ + kRestMax + kInterval) {  // No refused caller will come back now.
      promised_ = promised_to_moved_ = now;
      places_ = older_places_ = {};
    }
    if (now > last_turn_ + kTarget) {
      since_ = now;
      turns_since_ = 0;
    }
    last_turn_ = now;
  }
  // Called when a turn begins while the worker is saturated. Each sample is capped, so that one
  // slow method does not make all turns seem slow.
  void OnTurn(absl::Time now) {
    const int64_t took = absl::ToInt64Nanoseconds(std::min(now - last_turn_, kSampleMax));
    last_turn_ = now;
    ++turns_since_;
    samples_ = std::min(samples_ + 1, kSamplesMax);
    turn_nanos_ += (took - turn_nanos_) / samples_;
  }

  // Estimates how many turns fit into `time`.
  size_t TurnsIn(absl::Duration time) const {
    return 1 + absl::ToInt64Nanoseconds(time) / (turn_nanos_ + 1);
  }
  // Counts the *backlog* of a waiting actor, that is, its calls from actors, until the result is
  // dropped. `each` is the time that one such call takes.
  auto CountBacklog(size_t calls, absl::Duration each) {
    awaited_turn_ += (std::min(each, kSampleMax) - awaited_turn_) / 8;
    const auto at = backlogs_.insert(each * calls);
    all_backlogs_ += *at;
    if (backlogs_.size() > 1) backlogs_seen_ = last_turn_;
    return kj::defer([this, at] { all_backlogs_ -= backlogs_.extract(at).value(); });
  }
  // Notes that the method has been seen to await a call of another actor.
  void OnAwaits(const MethodInfo* method) { awaiting_.insert(method); }
  // Called when the worker takes over a shard, whose callers may have waited at its former worker.
  void OnTakeover(absl::Time now) { takeover_ = now; }

  // Returns how long a call should stay away from the saturated worker, or nullopt if it is
  // admitted. `turns` turns would run before it. The caller comes back only if the result is less
  // than `patience`, and only then is a time booked for it.
  std::optional<absl::Duration> Judge(absl::Time now, const InboundCall& call, size_t turns,
                                      absl::Duration patience) {
    // Only methods that await calls wait behind backlogs. The longest backlog does not count,
    // because one busy actor is no overload.
    const bool awaits = now < backlogs_seen_ + absl::Seconds(2) && awaiting_.contains(call.method);
    absl::Duration cost = absl::Nanoseconds(turn_nanos_), backlog;
    if (awaits) cost = std::max(cost, awaited_turn_);
    if (awaits && !backlogs_.empty()) backlog = all_backlogs_ - *backlogs_.rbegin();
    if (turns < kTurnsMin && backlog <= kTarget) return std::nullopt;
    // A short burst passes, and so does a call that comes back, unless the answer would be late.
    const bool in_time = now + 2 * (cost * turns + backlog) < call.deadline();
    if ((IsBurst(now, turns) || HasWaited(now, call.header())) && in_time) return std::nullopt;
    // A caller that comes back early keeps its booked time.
    if (const Place* kept = PlaceOf(call.header());
        kept != nullptr && now + kTarget < kept->from && kept->from < now + patience) {
      refused_ = now;
      return kept->from - now;
    }
    // A backlog is a rough guess, so it must not put callers off for long.
    const auto end = std::max(promised_, now + cost * turns + std::min(backlog, 4 * kTarget));
    // After a takeover, calls that say they have waited at the former worker go ahead. Nobody can
    // check that claim, so they form a second queue, which is no faster than the first.
    const bool moved = in_time && SaysItHasWaited(call.header()) &&
                       now < takeover_ + kDeadlineDefault && promised_to_moved_ < end;
    const auto begin = moved ? std::max(promised_to_moved_, now) : end;
    const absl::Duration away = begin - now - kTarget;
    const bool passes = away <= absl::ZeroDuration();
    if (passes ? moved : away < patience) {
      promised_ = end + cost;
      if (moved) promised_to_moved_ = begin + cost;
      if (!passes) KeepPlace(now, call.header(), {now + away, call.deadline()});
    }
    if (passes) return std::nullopt;
    refused_ = now;
    return away;
  }
  bool IsRefusing(absl::Time now) const { return now < refused_ + kInterval; }

 private:
  // Returns true if the saturation has just begun, and `turns` turns will not take long. The moving
  // average may still be that of other methods, so this uses only the turns of this saturation.
  bool IsBurst(absl::Time now, size_t turns) const {
    return now < since_ + kInterval &&
           (turns_since_ < kTurnsMin || (now - since_) / turns_since_ * turns < kBurstMax);
  }

  // The booked time, in which the calls of one lane may come back.
  struct Place {
    absl::Time from, until;
  };
  static Id128 NameOfPlace(const CallHeader& call) {
    return DerivedId(call.sending.sender, call.actor, 0, 0, call.sending.lane);
  }
  Place* FindPlace(const Id128& name) {
    for (auto* places : {&places_, &older_places_}) {
      if (const auto found = places->find(name); found != places->end()) return &found->second;
    }
    return nullptr;
  }
  // A lane keeps the first time that it was given.
  void KeepPlace(absl::Time now, const CallHeader& call, Place place) {
    const Id128 name = NameOfPlace(call);
    if (const Place* first = FindPlace(name); first != nullptr && first->from > now) return;
    if (places_.size() >= kPlacesMax) older_places_ = std::exchange(places_, {});
    places_[name] = place;
  }
  static bool SaysItHasWaited(const CallHeader& call) {
    return call.patience == wire::Patience::HAS_WAITED ||
           call.patience == wire::Patience::MAY_HAVE_RUN;
  }
  Place* PlaceOf(const CallHeader& call) {
    return SaysItHasWaited(call) ? FindPlace(NameOfPlace(call)) : nullptr;
  }
  // Returns true if the call comes back at its booked time, or a little earlier, because the
  // caller's clock may be fast. The booking then lasts for kInterval, for the other calls of the
  // lane.
  bool HasWaited(absl::Time now, const CallHeader& call) {
    Place* const place = PlaceOf(call);
    if (place == nullptr || now + kTarget < place->from || now > place->until) return false;
    place->until = std::min(place->until, now + kInterval);
    return true;
  }

  static constexpr size_t kPlacesMax = 1 << 15;  // 3 MB. A forgotten caller waits once more.
  static constexpr absl::Duration kTarget = absl::Milliseconds(50);  // The acceptable wait.
  // How long a burst may last.
  static constexpr absl::Duration kInterval = absl::Milliseconds(100);
  // The most work that a burst may queue. A flood begins like a burst, and all later calls wait
  // behind the calls that were admitted.
  static constexpr absl::Duration kBurstMax = absl::Milliseconds(150);
  static constexpr absl::Duration kSampleMax = absl::Milliseconds(20);
  static constexpr int64_t kSamplesMax = 128;
  static constexpr size_t kTurnsMin = 8;  // With fewer, the worker could run out of work.

  std::map<Id128, Place> places_, older_places_;
  std::multiset<absl::Duration> backlogs_;
  absl::Duration all_backlogs_;
  absl::Duration awaited_turn_;  // The moving average of the turns in backlogs.
  std::set<const MethodInfo*> awaiting_;
  absl::Time backlogs_seen_ = absl::InfinitePast();  // When two actors last had a backlog.
  absl::Time since_;                                 // When the present saturation began.
  size_t turns_since_ = 0;
  absl::Time refused_ = absl::InfinitePast();
  absl::Time last_turn_ = absl::InfinitePast();
  absl::Time promised_ = absl::InfinitePast();           // The worker is booked until then.
  absl::Time promised_to_moved_ = absl::InfinitePast();  // The end of the second queue.
  absl::Time takeover_ = absl::InfinitePast();
  int64_t turn_nanos_ = 0;  // The moving average of all turns.
  int64_t samples_ = kSamplesMax / 8;
};

}  // namespace troupe
