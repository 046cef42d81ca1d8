// TeamReport: tells the user of `troupe run` about the restarts and the recovery of one team.
#pragma once

#include "run_cluster.h"
#include "run_saved_step.h"
#include "troupe/compute/team.h"

namespace troupe {

class TeamReport {
 public:
  TeamReport(const RunCluster& cluster, Console& console) : cluster_(cluster), console_(console) {}

  // `deaths` is what RunCluster::deaths() was when the launcher asked for the status.
  void OnStatus(const TeamStatus& status, size_t deaths);
  // Returns true if the run would survive another death without a loss.
  bool HasRecovered() const;
  const TeamStatus& last() const { return last_; }

 private:
  void ReportStart(const TeamStatus& status);
  void ReportReplicas(const TeamStatus& status);

  const RunCluster& cluster_;
  Console& console_;
  TeamStatus last_;
  SavedStepWatch saved_step_;
  // The values of RunCluster::deaths() at the latest report of each kind.
  size_t deaths_recovered_ = 0;
  size_t deaths_warned_ = 0;
};

}  // namespace troupe
