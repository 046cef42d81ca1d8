// PmiJob: one epoch of a team, as the MPI libraries on one machine see it.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

struct PmiJob {
  void Fields(const auto& visit) { visit(name, socket, scratch, hosts, machines, machine); }
  std::vector<int> RanksOn(int one) const {
    std::vector<int> ranks;
    for (int rank = 0; rank < size(); ++rank) {
      if (machines[rank] == one) ranks.push_back(rank);
    }
    return ranks;
  }
  int size() const { return static_cast<int>(machines.size()); }

  std::string name;    // New in each epoch, because MPI libraries name shared memory after it.
  std::string socket;  // At which this machine's server listens for nodes.
  std::string scratch = "";             // A directory that is removed after the epoch.
  std::vector<std::string> hosts = {};  // The address of each machine.
  std::vector<int> machines = {};       // For each rank, an index into `hosts`.
  int machine = 0;                      // This one.
};

// What the two protocols need from their server. They may call it on any thread.
class PmiEvents {
 public:
  virtual void OnInit(int rank) = 0;
  virtual void OnFinalize(int rank) = 0;
  virtual void OnAbort(int rank, int exit_code, std::string why) = 0;
  // Gives the bytes of this machine. When all machines have given theirs, `done` gets all of them,
  // one after the other.
  virtual void Fence(std::string bytes, std::function<void(std::string_view)> done) = 0;

 protected:
  ~PmiEvents() = default;
};

}  // namespace troupe
