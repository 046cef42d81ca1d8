// CallRates: how many calls per second a cluster answers, and how fast.
//
// Calculates the rates from two status reports of each node: the newest one, and one that is about
// two seconds older. Pure; not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/calls/call_times.h"
#include "troupe/ops/status/status_report.h"

namespace troupe {

struct CallRate {
  double calls = 0;         // Answered per second.
  double failed = 0;        // See CallTotals::failed. Per second.
  double refused = 0;       // See CallTotals::refused. Per second.
  uint64_t unanswered = 0;  // Waiting or running now.
  // Half of the calls took at most `median`, and 99 of 100 calls took at most `p99`. Both are zero
  // if there were no calls.
  absl::Duration median;
  absl::Duration p99;
};

class CallRates {
 public:
  void OnAnswer(absl::Time now, const NodeAnswer& answer);
  // Forgets all status reports of a node. Call this when the node no longer answers.
  void Forget(const std::string& node) { samples_.erase(node); }

  // All calls to actors on one node.
  CallRate OfNode(const std::string& node) const;
  // The calls to actors of each type on all nodes. The keys are the ids of the types.
  std::map<uint64_t, CallRate> ByType() const;
  CallRate OfAll() const;

 private:
  struct Sample {
    absl::Time at;
    uint64_t boot = 0;
    std::map<uint64_t, CallTotals> calls;
  };
  // How many calls were answered between two samples, in all and per second.
  struct Sum {
    CallTotals calls;
    double calls_rate = 0, failed_rate = 0, refused_rate = 0;
    void Add(const CallTotals& first, const CallTotals& last, absl::Duration time);
  };
  static CallRate RateOf(const Sum& sum);
  // `samples` are the samples of one node. Adds the node's calls to actors of each type to the sum
  // that `sum_for` returns for this type.
  static void AddTo(const std::deque<Sample>& samples,
                    const std::function<Sum&(uint64_t type)>& sum_for);

  std::map<std::string, std::deque<Sample>> samples_;  // The key is the node's name.
};

}  // namespace troupe
