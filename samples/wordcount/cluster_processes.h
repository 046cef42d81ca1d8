// ClusterProcesses: starts real node processes, kills them, and starts them again.
//
// The nodes use free ports of 127.0.0.1, or each node has an address in its own network namespace.
// The thread that starts the nodes must live as long as the nodes: with Orphans::kDie, the kernel
// kills the nodes when that thread ends.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

// Where a node runs.
struct NodePlace {
  std::string address = {};  // The address on which the node listens, as host:port.
  // The address at which others reach the node, if it differs from `address`.
  std::string dialed = {};
  // The file descriptor of the network namespace in which the node runs, or -1 for the namespace of
  // this process. With a namespace the node also gets its own pid namespace, as if it ran on
  // another machine.
  int network_namespace = -1;
  int cpu = -1;  // The processor that the node is pinned to, or -1 for any.
  // Flags for this node only. On the command line, they follow the flags for all nodes.
  std::vector<std::string> arguments = {};
  // Variables such as "NAME=value", added to the environment of this process.
  std::vector<std::string> environment = {};
};

// One node process.
struct NodeProcess {
  std::string name;
  std::string address;
  std::string log_file;
  NodePlace place;
  pid_t pid = 0;             // The process id, or 0 if the node does not run.
  bool told_to_end = false;  // This process has got SIGTERM. A second one ends it at once.
};

// What happens to the nodes when this process ends.
enum class Orphans { kDie, kLive };

struct ClusterPlan {
  std::string binary;     // The node's program, which accepts the flags of troupe::Main.
  std::string directory;  // Where the nodes' logs are written.
  std::vector<NodePlace> places;
  // Flags for all nodes. On the command line, they follow the flags for the name, the addresses and
  // the number of nodes.
  std::vector<std::string> arguments = {};
  Orphans orphans = Orphans::kDie;
  std::string prefix = "n";  // With "n" the nodes are named "n1", "n2", ...
  // The first `founders` nodes create the cluster together, and the others join it later. If
  // `founders` is 0, all nodes create the cluster together.
  size_t founders = 0;
};

class ClusterProcesses {
 public:
  explicit ClusterProcesses(ClusterPlan plan);
  ~ClusterProcesses();  // Kills the nodes that still run, unless Release() was called.
  ClusterProcesses(const ClusterProcesses&) = delete;
  ClusterProcesses& operator=(const ClusterProcesses&) = delete;

  // Returns places with free ports on 127.0.0.1.
  static std::vector<NodePlace> OnLoopback(int count);

  void StartAll();           // Starts the nodes that create the cluster.
  void Start(size_t index);  // Throws std::runtime_error if the node cannot be started.
  // Sends `signal`. Waits for the end of the process only after SIGKILL.
  void Kill(size_t index, int signal);
  void Stop();  // Sends SIGTERM to all nodes and waits for them.
  // If the node's process has ended, returns its exit status as waitpid() gives it. Returns each
  // status only once, and none after Kill() with SIGKILL.
  std::optional<int> Ended(size_t index);
  void Release() { released_ = true; }

  const std::vector<NodeProcess>& nodes() const { return nodes_; }
  std::vector<std::string> addresses() const;  // The addresses at which clients reach the nodes.
  int IndexOf(const std::string& name) const;  // Returns -1 if no node has that name.

 private:
  size_t Founders() const;

  const ClusterPlan plan_;
  std::vector<NodeProcess> nodes_;
  bool released_ = false;
};
