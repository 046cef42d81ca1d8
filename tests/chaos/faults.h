// Faults: all kinds of faults that can strike a cluster of processes. A seed decides which faults
// happen.
//
// FaultDeck only chooses faults. Each Fault has a function `begin` that causes it, and a function
// `end` that ends it. The deck goes through the wanted kinds in shuffled order, again and again, so
// that each kind is equally frequent.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "chaos_cluster.h"
#include "troupe/runtime/random.h"

namespace troupe::chaos {

struct Fault {
  std::string kind;  // For example "partition".
  std::string what;  // The details, for example "n1 n4 | n2 n3 n5 and the clients".
  absl::Duration length;
  std::function<void()> begin, end;
  // True if a majority of the nodes keeps running during the fault, and these nodes can reach each
  // other and the clients.
  bool leaves_majority = true;
};

// What a fault harms. The number of nodes that are harmed at the same time is limited.
enum class Harm : uint8_t {
  kNode,     // A node is stopped for a while, or ends and loses its memory.
  kNetwork,  // Some or all network links.
  kMachine,  // The whole machine, which all nodes share.
};

// A fault that the simulator has, too, can be chosen by the same name (storm/nemesis.cc).
struct FaultKind {
  const char* name;
  Harm harm;
  const char* help;
  const char* also = nullptr;  // The name in the simulator, if it differs.
};
const std::vector<FaultKind>& FaultKinds();

class FaultDeck {
 public:
  // Returns the kinds of faults to use: those named in `wanted`, or all kinds if `wanted` is empty.
  // Errors: InvalidArgument if a name is unknown.
  static absl::StatusOr<std::vector<std::string>> Kinds(const std::vector<std::string>& wanted);
  // `cluster` must outlive the deck and its faults. At most `at_once` nodes are harmed at a time.
  // The first `spared` nodes are never harmed.
  FaultDeck(ChaosCluster& cluster, std::vector<std::string> kinds, size_t at_once, size_t spared,
            Random random);

  // Returns the faults that happen together next: either one fault, or up to `at_once` faults that
  // harm one node each. Sometimes adds a mild network fault.
  std::vector<Fault> Next();

 private:
  using Nodes = std::vector<size_t>;

  std::string Draw();
  Fault Make(const std::string& kind, size_t node);
  Fault KillOf(size_t node, bool wipe);
  Fault StopOf(size_t node, bool beyond_suspicion);
  Fault BugOn(size_t node, absl::Duration computes);
  Fault FullDisk(size_t node);
  Fault SlowDisk(size_t node);
  Fault FullMemory(size_t node);
  Fault NoFiles(size_t node);
  Fault BusyProcessors();
  Fault Weather(const std::string& kind, double strength);
  Fault Partition();
  Fault OneWay();
  Fault WrongMtu(size_t node);
  Fault ClientsCutOff();
  void CutBetween(const Nodes& from, const Nodes& to);
  absl::Duration Between(double least_seconds, double most_seconds);
  Nodes ShuffledNodes();
  std::string Names(const Nodes& machines) const;
  // Returns the index of the machine on which the clients run. The nodes have the indexes 0 to
  // size() - 1, and the clients have the next one.
  size_t clients() const { return cluster_.size(); }
  bool Has(const char* kind) const;

  ChaosCluster& cluster_;
  const std::vector<std::string> kinds_;
  const size_t at_once_;
  const size_t spared_;
  Random random_;
  std::vector<std::string> deck_;
};

}  // namespace troupe::chaos
