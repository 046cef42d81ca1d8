#include "troupe/sim/sim_schedule.h"

#include <cstring>
#include <utility>

#include "kj/debug.h"

namespace troupe::internal {
namespace {

// The most entries that may run at one instant of virtual time. More than that means that entries
// add each other endlessly and time stands still.
constexpr uint64_t kInstantMax = 2'000'000;

}  // namespace

void SimSchedule::Insert(Queue& queue, Key key, Entry&& entry) {
  places_[entry.id] = Place{&queue, key};
  queue.emplace(key, kj::mv(entry));
}

SimSchedule::Id SimSchedule::Add(int64_t when, Entry&& entry) {
  if (entry.gate != nullptr && entry.gate->dead_) return 0;
  const Id id = entry.id = ++last_id_;
  Insert(queue_, Key{std::max(when, now_), ++last_order_}, kj::mv(entry));
  return id;
}

SimSchedule::Id SimSchedule::At(int64_t when, SimEvent kind, SimGate* gate,
                                kj::Function<void()> run) {
  return Add(when, Entry{0, kind, gate, nullptr, kj::mv(run)});
}

SimSchedule::Id SimSchedule::At(int64_t when, SimEvent kind, SimThread& thread,
                                kj::Function<void()> run) {
  return Add(when, Entry{0, kind, &thread.gate_, &thread, kj::mv(run)});
}

SimSchedule::Id SimSchedule::Wake(SimThread& thread, kj::Function<void()> run) {
  if (thread.gate_.dead_) return 0;
  if (thread.gate_.paused_ || thread.TakesTime()) {
    return At(now_, SimEvent::kWake, thread, kj::mv(run));
  }
  run();
  return 0;
}

SimSchedule::Id SimSchedule::Wake(SimGate& gate, kj::Function<void()> run) {
  return Wake(*gate.threads_.front(), kj::mv(run));
}

void SimSchedule::Cancel(Id id) {
  auto place = places_.find(id);
  if (place == places_.end()) return;
  auto [queue, key] = place->second;
  places_.erase(place);
  // Takes the entry out of the queue first, and destroys it afterwards, when this function returns.
  // Destroying an entry can run destructors that call back into this SimSchedule. They must find
  // the entry gone from both `places_` and the queue.
  auto entry = queue->extract(key);
}

bool SimSchedule::RunNext(int64_t limit) {
  running_ = nullptr;
  auto next = queue_.begin();
  if (next == queue_.end() || next->first.when > limit) {
    if (limit > now_) at_this_instant_ = 0;
    now_ = std::max(now_, limit);
    return false;
  }
  if (next->first.when > now_) at_this_instant_ = 0;
  now_ = next->first.when;
  CountAtThisInstant();
  auto node = queue_.extract(next);
  Entry& entry = node.mapped();
  if (entry.gate != nullptr && entry.gate->paused_) {
    Insert(entry.gate->held_, node.key(), kj::mv(entry));
    return true;
  }
  SimThread* thread = entry.thread;
  if (thread != nullptr && (thread->busy_until_ > now_ || !thread->line_.empty())) {
    StandInLine(*thread, node.key(), kj::mv(entry));
    return true;
  }
  Run(entry);
  return true;
}

bool SimSchedule::NextIsInput(int64_t limit) const {
  if (queue_.empty() || queue_.begin()->first.when > limit) return false;
  const SimEvent kind = queue_.begin()->second.kind;
  return kind == SimEvent::kSegment || kind == SimEvent::kDatagram || kind == SimEvent::kDial ||
         kind == SimEvent::kTimer || kind == SimEvent::kPost;
}

void SimSchedule::Run(Entry& entry) {
  places_.erase(entry.id);
  Mix(static_cast<uint64_t>(now_));
  Mix(static_cast<uint64_t>(entry.kind));
  Mix(entry.gate == nullptr ? 0 : entry.gate->gate_id_);
  running_ = entry.thread;
  if (running_ != nullptr) running_->OnWake();
  entry.run();
}

// ---- Busy threads

void SimSchedule::StandInLine(SimThread& thread, Key key, Entry&& entry) {
  // A loop that was busy reads its sockets first, and only then checks which timers are due. So a
  // timer goes behind the messages that arrived while the loop was busy.
  if (entry.kind == SimEvent::kTimer) key.when = std::max(key.when, thread.busy_until_);
  Insert(thread.line_, key, kj::mv(entry));
  if (thread.free_ == 0) CallWhenFree(thread);
}

void SimSchedule::CallWhenFree(SimThread& thread) {
  thread.free_ = At(thread.busy_until_, SimEvent::kFree, &thread.gate_, [this, &thread]() {
    thread.free_ = 0;
    RunFirstInLine(thread);
  });
}

void SimSchedule::RunFirstInLine(SimThread& thread) {
  if (thread.line_.empty()) return;
  if (thread.busy_until_ > now_) return CallWhenFree(thread);
  auto node = thread.line_.extract(thread.line_.begin());
  if (!thread.line_.empty()) CallWhenFree(thread);
  Run(node.mapped());
}

void SimSchedule::CountAtThisInstant() {
  KJ_REQUIRE(++at_this_instant_ < kInstantMax,
             "simulated time does not advance: there are too many events at the same instant",
             now_);
}

void SimSchedule::Pause(SimGate& gate) { gate.paused_ = true; }

void SimSchedule::Resume(SimGate& gate) {
  gate.paused_ = false;
  Queue held = std::exchange(gate.held_, {});
  for (auto& [key, entry] : held) Insert(queue_, Key{now_, ++last_order_}, kj::mv(entry));
}

void SimSchedule::Silence(SimGate& gate) { gate.dead_ = true; }

void SimSchedule::Kill(SimGate& gate) {
  Silence(gate);
  Queue doomed = std::exchange(gate.held_, {});
  for (SimThread* thread : gate.threads_) doomed.merge(thread->line_);
  for (auto it = queue_.begin(); it != queue_.end();) {
    auto here = it++;
    if (here->second.gate == &gate) doomed.insert(queue_.extract(here));
  }
  for (auto& [key, entry] : doomed) places_.erase(entry.id);
}

void SimSchedule::Clear() {
  Queue doomed = std::exchange(queue_, {});  // Empties queue_ first, as destructors may use it.
  places_.clear();
}

void SimSchedule::Mix(uint64_t value) {
  uint64_t z = hash_ ^ (value + 0x9E3779B97F4A7C15ull + (hash_ << 6) + (hash_ >> 2));
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9ull;
  hash_ = z ^ (z >> 27);
}

void SimSchedule::Mix(std::span<const std::byte> bytes) {
  uint64_t hash = 0xcbf29ce484222325ull ^ bytes.size();
  const auto take = [&](size_t count) {
    uint64_t word = 0;
    std::memcpy(&word, bytes.data(), count);
    bytes = bytes.subspan(count);
    hash = (hash ^ word) * 0x9E3779B97F4A7C15ull;
    hash ^= hash >> 29;
  };
  while (bytes.size() >= sizeof(uint64_t)) take(sizeof(uint64_t));  // One load for each word.
  if (!bytes.empty()) take(bytes.size());
  Mix(hash);
}

}  // namespace troupe::internal
