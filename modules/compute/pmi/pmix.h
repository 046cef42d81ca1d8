// Pmix: serves the ranks of one machine by PMIx, which Open MPI speaks.
//
// PMIx has no stable wire format, so this loads the system's libpmix, 4.0 or newer. That library
// has threads and global state: a process may have only one Pmix, and ends without destroying it.
//
// Errors: RankError. Source: the PMIx Standard 4.0, "Server-Specific Interfaces".
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "troupe/compute/pmi/pmi_job.h"

namespace troupe {

class Pmix {
 public:
  // Returns null if the machine has no such library. The arguments must live as long as the
  // process.
  static std::unique_ptr<Pmix> Start(const PmiJob& job, PmiEvents& events);
  Pmix(void* library, const PmiJob& job, PmiEvents& events);

  // Returns the variables, as NAME=VALUE, by which this rank finds the server.
  std::vector<std::string> Admit(int rank);

 private:
  class Infos;
  template <typename Function>
  Function* Find(const char* name) const;
  void StartServer(const std::string& host) const;
  void RegisterJob(const std::string& host) const;

  void* const library_;
  const PmiJob& job_;
  PmiEvents& events_;
};

}  // namespace troupe
