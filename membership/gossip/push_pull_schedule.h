// PushPullSchedule: which exchanges of views (lists of members) are running, and when to try each
// seed again.
//
// This class only keeps the state; view_exchanges.cc chooses the members to exchange views with.
// Each seed (an address in this node's --join list) is tried at growing intervals until it has
// answered once, however long that takes. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/membership/gossip/swim_options.h"
#include "troupe/runtime/random.h"

namespace troupe {

struct Exchange {
  uint64_t id = 0;
  std::string address;
  std::string name;  // Empty for a seed, whose name is not known.
  absl::Time expires;
  // The buckets (sets of members, see gossip_digest.h) whose members this node sends. Set only in
  // the second request of an exchange (gossip.capnp, PushPull).
  std::vector<uint16_t> buckets = {};
};

class PushPullSchedule {
 public:
  explicit PushPullSchedule(const SwimOptions& options) : options_(options) {}

  // Replaces the seeds. Seeds that were in the old list keep the time of their next try.
  void SetSeeds(absl::Time now, std::vector<std::string> addresses);
  void DropSeed(const std::string& address);  // Removes a seed that is this node itself.
  const auto& seeds() const { return seeds_; }
  std::vector<std::string> DueSeeds(absl::Time now) const;

  void SeedReached(const std::string& address);

  // Starts an exchange. Returns nothing if too many exchanges are running, or if one with this
  // address is running already.
  std::optional<Exchange> Begin(absl::Time now, const std::string& address, const std::string& name,
                                std::vector<uint16_t> buckets = {});
  std::vector<uint16_t> BucketsOf(uint64_t id) const;
  // Ends an exchange and returns it. Returns nothing if the exchange has already expired. Even
  // then, the caller can use a late answer.
  std::optional<Exchange> End(uint64_t id);
  std::vector<Exchange> TakeExpired(absl::Time now);

  // How often a seed has failed, and how long to wait before the next try.
  struct Retry {
    int attempts;
    absl::Duration in;
  };
  // Schedules the next try of a seed that has failed. Returns nothing if `address` is no seed.
  std::optional<Retry> SeedFailed(absl::Time now, const std::string& address, Random& random);

  absl::Time NextDeadline() const;

 private:
  struct Seed {
    absl::Time next_try;
    int attempts = 0;
    bool reached = false;
  };
  SwimOptions options_;
  std::map<std::string, Seed> seeds_;
  std::map<uint64_t, Exchange> under_way_;
  uint64_t next_id_ = 1;
};

}  // namespace troupe
