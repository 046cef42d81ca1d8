// FieldCluster: three nodes on the loopback address, each a process of this program, and a client.
//
// The nodes have the settings that `troupe run` gives them, and may use the same processors as the
// calling thread. A thread can have only one FieldCluster at a time. Errors: exceptions.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "bench/server_process.h"
#include "troupe/actors/client.h"
#include "troupe/compute/team.h"
#include "troupe/runtime/uv_machine.h"

inline constexpr char kNodeCommand[] =
    "node";  // The first argument that makes this program a node.

class FieldCluster {
 public:
  static constexpr size_t kNodes = 3;
  static std::string NameOf(size_t node) { return "n" + std::to_string(node + 1); }

  FieldCluster();  // Waits until the cluster has all its members and replicas.

  troupe::Client& client() { return *client_; }
  void Kill(size_t node) { nodes_[node].reset(); }  // By SIGKILL.
  void Sleep(absl::Duration time);

  // Runs the event loop until the task is done. Throws if that takes longer than a minute.
  template <typename T>
  T Wait(troupe::Task<T> task) {
    auto& timer = machine_->control().timer();
    return timer.timeoutAfter(1 * kj::MINUTES, kj::mv(task).AsPromise())
        .wait(machine_->wait_scope());
  }
  // Runs a team function with two ranks on two nodes. Returns the result of rank 0, a number.
  double RunPair(const std::string& function);

 private:
  std::array<std::optional<ChildProcess>, kNodes> nodes_;
  kj::Own<troupe::UvMachine> machine_;
  std::optional<troupe::Client> client_;
};
