// TapSwitch: an Ethernet switch in user space that can delay, lose, reorder and cut off frames.
//
// Connects the network namespaces of a NetworkLab with Joint::kTaps. Each pair of sender and
// receiver has its own rule. The kernel does not need netem for this. Threads: the switch runs on
// its own thread, and its public functions are thread-safe. At most kHeldMax frames of a pair wait
// in the switch; further frames are lost, as in any switch. Which frames a rule loses depends on
// the seed and on the order of frames, so also on timing.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <queue>
#include <random>
#include <thread>
#include <vector>

#include "absl/time/time.h"

// What happens to the frames from one machine to another.
struct LinkRule {
  bool cut = false;
  absl::Duration delay = absl::ZeroDuration();
  // The maximum of a random extra delay. Frames still arrive in order.
  absl::Duration jitter = absl::ZeroDuration();
  double loss = 0;  // The share of frames that are lost, 0 to 1.
  // The share of frames that are delayed by `late`, so that other frames overtake them.
  double reorder = 0;
  absl::Duration late = absl::ZeroDuration();
  double duplicate = 0;          // The share of frames that arrive twice.
  size_t packet_max = SIZE_MAX;  // Larger frames are lost, as in a tunnel with a wrong MTU.
  friend bool operator==(const LinkRule&, const LinkRule&) = default;
};

// The interface with which faults set the rules of links. TapSwitch and LoopbackProxy implement it.
class LinkRules {
 public:
  virtual ~LinkRules() = default;
  virtual size_t machines() const = 0;
  virtual void SetRule(size_t from, size_t to, LinkRule rule) = 0;
  void SetAll(LinkRule rule);
};

class TapSwitch final : public LinkRules {
 public:
  static constexpr size_t kHeldMax = 4096;

  // `taps` are the descriptors from NetworkLab::taps(), which must outlive this object.
  TapSwitch(std::vector<int> taps, uint64_t seed);
  ~TapSwitch() override;
  TapSwitch(const TapSwitch&) = delete;
  TapSwitch& operator=(const TapSwitch&) = delete;

  size_t machines() const override { return taps_.size(); }
  void SetRule(size_t from, size_t to, LinkRule rule) override;

 private:
  struct Pair {
    LinkRule rule;
    size_t held = 0;
    absl::Time last_due = absl::InfinitePast();
  };
  struct Held {
    absl::Time due;
    uint64_t number;
    size_t from, to;
    std::vector<uint8_t> frame;
    // Sorts the frames for std::priority_queue, which returns the greatest element first: the frame
    // that is due first counts as the greatest.
    bool operator<(const Held& other) const {
      return due != other.due ? due > other.due : number > other.number;
    }
  };

  void Run();
  void Take(size_t from);
  void Carry(size_t from, size_t to, const uint8_t* frame, size_t size);
  void Hold(size_t from, size_t to, const uint8_t* frame, size_t size, absl::Time due);
  void SendDue(absl::Time now);
  bool Chance(double share);
  Pair& PairOf(size_t from, size_t to) { return pairs_[from * taps_.size() + to]; }

  const std::vector<int> taps_;
  std::mutex mutex_;  // Guards pairs_.
  std::vector<Pair> pairs_;
  std::priority_queue<Held> held_;
  uint64_t next_ = 0;
  std::mt19937_64 random_;
  std::atomic<bool> ending_ = false;
  std::thread thread_;
};
