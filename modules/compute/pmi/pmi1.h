// Pmi1: answers the ranks of one machine in PMI-1, the protocol by which MPICH and its derivatives
// ask their launcher. Each question and each answer is a line of words such as `key=value`.
//
// Does no I/O. Not thread-safe.
// Source: Balaji et al., "PMI: a scalable parallel process-management interface", 2010.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "troupe/compute/pmi/pmi_job.h"

namespace troupe {

class Pmi1 {
 public:
  using Answer = std::function<void(int rank, const std::string& line)>;
  // `events` must call back on this object's thread.
  Pmi1(const PmiJob& job, PmiEvents& events, Answer answer);

  void OnLine(int rank, std::string_view line);  // Without its end.

  // MPICH 4.0 has a barrier in MPI_Finalize(). A rank that waits there does not answer the
  // ranks that still close their connections to it, so over TCP the job may never end. Later
  // versions do without that barrier. If the first function says that ranks are in it, and nothing
  // happens for a while, the second lets them pass.
  bool IsInLastBarrier() const { return has_addresses_ && !waiting_.empty(); }
  void OpenLastBarrier();

 private:
  std::string Put(const std::string& key, const std::string& value);
  void OnBarrier(int rank);
  void OnFenced(std::string_view bytes);

  const PmiJob& job_;
  PmiEvents& events_;
  const Answer answer_;
  const size_t ranks_here_ = job_.RanksOn(job_.machine).size();
  std::map<std::string, std::string> values_;
  std::string fresh_;  // What was put since the last barrier, as lines of a key and a value.
  bool has_addresses_ = false;  // True if the last keys were those with which MPI_Init() ends.
  bool is_open_ = false;
  std::set<int> waiting_;  // The ranks in the barrier.
};

}  // namespace troupe
