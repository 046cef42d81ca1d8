// Crowd: simulates the load of a real service. Clients constantly send points to thousands of
// actors, the players. Each player has some state, adds the points to its total, and sends them on
// to another actor.
//
// Crowd counts the answers over time, which shows for how long there were none or few. A player's
// total must be at least the sum of the points of all answered calls. It may be higher if some
// calls had an unknown outcome.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/storm/crowd.capnp.h"
#include "troupe/storm/workload.h"

namespace troupe::sim {

struct CrowdOptions {
  size_t players = 2000;
  size_t boards = 5;
  size_t state_bytes = 2048;  // Size of each player's state, in bytes.
  size_t clients = 10;        // Number of clients, which run on two machines.
  // Number of callers in all clients together. Each caller makes one call at a time, and pauses
  // after each call.
  size_t callers = 100;
  absl::Duration pause = absl::Milliseconds(10);  // Average pause between two calls.
  absl::Duration deadline = absl::Seconds(30);
};

class Crowd final : public Workload {
 public:
  static void Register(Registry& registry, const CrowdOptions& options);

  // Adds two machines to the cluster, on which the clients of the crowd run.
  Crowd(Testbed& bed, Random random, CrowdOptions options);

  // Calls each player once, and then random players.
  void Start() override;
  bool all_are_there() const { return answered_ >= options_.players; }
  void Check() override;

  uint64_t failed() const { return failed_; }
  const std::string& last_error() const { return last_error_; }

  // Measures the longest outage after `since`. Answers are counted in periods of length kBucket.
  // Returns the length of the longest run of periods that each had fewer than `least` answers.
  absl::Duration LongestBelow(uint64_t least, absl::Time since) const;
  // Returns the average number of answers per period of length kBucket, between `from` and `to`.
  double Rate(absl::Time from, absl::Time to) const;
  static constexpr absl::Duration kBucket = absl::Milliseconds(100);

 private:
  struct Known {
    uint64_t answered = 0;  // Sum of the points in all answered calls.
    uint64_t asked = 0;
  };

  Player::Client Get(size_t caller, size_t player);
  size_t Choose();
  void Next(size_t caller);
  void Rest(size_t caller);
  void Answered(size_t player, uint64_t total, uint64_t least);
  void Failed(size_t player, const kj::Exception& exception);
  size_t Bucket(absl::Time time) const;

  const CrowdOptions options_;
  std::vector<Client*> clients_;
  std::vector<Known> known_;  // What the clients know about each player, indexed by player.
  std::vector<uint64_t> buckets_;
  size_t first_calls_ = 0;
  uint64_t failed_ = 0;
  std::string last_error_;
};

}  // namespace troupe::sim
