// PmiLink: connects the keeper of a rank with the PMI server of its machine (pmi/pmi_server.h). The
// link of the machine's first rank starts that server, and ends it.
//
// For the keeper's thread. Errors: RankError.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "troupe/compute/pmi/mpi_scratch.h"
#include "troupe/compute/pmi/pmi_job.h"
#include "troupe/compute/ranks/node_channel.h"
#include "troupe/compute/teams/team_state.h"
#include "troupe/runtime/blocking_thread.h"
#include "troupe/runtime/os/child_process.h"

namespace troupe {

// Returns 32 hexadecimal digits that follow from the team's secret and the epoch. Nobody else can
// guess them, and so cannot take such a name first.
std::string SecretName(const TeamState& team, const std::string& purpose);

class PmiLink {
 public:
  PmiLink(const TeamState& team, int rank);

  // Waits for the server, and returns the rank's variables. Returns nothing if the server has died.
  std::optional<std::vector<std::string>> Connect(BlockingThread& thread);
  int socket() const { return socket_.get(); }

 private:
  void StartServer();
  bool ServerHasDied();

  const TeamState& team_;
  const int rank_;
  PmiJob job_;
  std::optional<MpiScratch> scratch_;
  std::unique_ptr<ChildProcess> server_;
  OwnFd socket_;
};

}  // namespace troupe
