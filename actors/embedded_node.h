// EmbeddedNode: a node inside a program that has its own main(), threads and signal handling.
//
//   troupe::EmbeddedNode node(troupe::Main({"--listen", "127.0.0.1:7100"}).Host<CounterActor>());
//   troupe::Client client({node.address()});
//
// The node runs on threads of its own. Unless it is asked to, it installs no signal handler,
// changes no limit of the process, and never ends it. See docs/guide/embedding.md.
//
// Threads: any thread may use it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/main.h"
#include "troupe/runtime/error.h"

namespace troupe {

struct EmbeddedNodeOptions {
  // Installs handlers for fatal signals, which tell the cluster whose code has crashed, and then
  // call the earlier handlers. Also ends the process when an actor takes all its memory. Without
  // this, a call that crashes one node is retried on the next. The constructor throws if another
  // node of the process has set this.
  bool handles_crashes = false;
  // Called on the node's thread if the node has ended without a call of Stop(). `why` is empty if
  // an operator has told the node to end.
  std::function<void(const std::optional<Error>& why)> on_end = nullptr;
};

class EmbeddedNode {
 public:
  // Returns when the node listens. Throws an Error that names the setting if it cannot start.
  explicit EmbeddedNode(Main main, EmbeddedNodeOptions options = {});
  ~EmbeddedNode();  // Like Stop(), but never throws. Where that cannot wait, the node ends later.
  KJ_DISALLOW_COPY(EmbeddedNode);

  const std::string& address() const;  // For a Client, as "host:port".

  // Waits until the node has joined its cluster. Calls need not wait for this. Throws an Error of
  // the kind kOverloaded after `limit`, and of another kind if the node has ended.
  void WaitUntilReady(absl::Duration limit);

  // Hands the shards over, leaves the cluster, and ends the threads. After `limit`, the node ends
  // as if it were killed. A worker that an actor blocks is left behind. Throws an Error if the node
  // has not left in an orderly way, now or before; it has ended even then. In an actor's code or in
  // a child of fork(), it only throws.
  void Stop(absl::Duration limit = absl::Minutes(1));

 private:
  class Guest;
  const std::shared_ptr<Guest> guest_;
};

}  // namespace troupe
