// Operator: looks at the cluster as `troupe status`, `runs` and `dead-letters` do, and repairs what
// they show. It touches no payment that no record names.
//
// Its functions let the cluster's time pass. Destroy it before the cluster.
#pragma once

#include <optional>
#include <string>

#include "ledger.h"
#include "outside.h"
#include "troupe/sim/cluster.h"

namespace troupe::life {

class Operator final : private kj::TaskSet::ErrorHandler {
 public:
  Operator(sim::Cluster& cluster, Ledger& ledger, Outside& outside, Random random);

  // Begins a retry of all dead letters, or a retry or an acceptance of all paused runs, although
  // their cause may still be there. Nodes may be down.
  void BeginHastyRepair();

  // These two need a cluster without faults.
  // Returns nothing, and sets `why_not`, if `status` has not shown all records that the lists have.
  std::optional<Survey> Look(std::string& why_not);
  void Mend(const Survey& survey);

 private:
  void taskFailed(kj::Exception&&) override {}  // A fault has ended a hasty repair.
  RepairReport Ask(RepairSubject subject, RepairAction action, const std::string& which = "*");
  void ListWorkflows(const std::string& key, Survey& survey);
  void CountCents(Survey& survey);
  std::string ReadStatus(Survey& survey);
  void MendByHand(const Survey& survey, const Entry& entry);

  sim::Cluster& cluster_;
  Client& client_;
  Ledger& ledger_;
  Outside& outside_;
  Random random_;
  kj::TaskSet tasks_{*this};
};

}  // namespace troupe::life
