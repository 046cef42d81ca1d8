// WorkerLinks: the extra links of a busy client, each to one worker of a node.
//
// A client's first link to a node leads to one of its workers, which hands the calls for other
// workers' shards over to them. That costs two changes of threads for each call. So a client that
// makes many calls to the shards of a worker dials this worker, too, and closes the link when it
// has become quiet again. An extra link only saves time: without it, calls go by the first link.
// Rule: docs/channels.md C8.
//
// Used on one event loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/task.h"

namespace troupe {

class WorkerLinks final : private Link::Receiver {
 public:
  // A client is busy for a worker if it sends so many calls to its shards within this time. They
  // then soon pay for a handshake.
  static constexpr int kBusyCalls = 256;
  static constexpr absl::Duration kBusyWithin = absl::Seconds(1);
  // A link is closed when the client has not been busy for this long. It is much longer than
  // kBusyWithin, so that a client with pauses does not dial again and again.
  static constexpr absl::Duration kQuietTime = absl::Seconds(30);
  // After a dial has failed or a link has broken, the worker is not dialed for this long.
  static constexpr absl::Duration kPauseAfterLoss = absl::Seconds(10);
  // Each link takes a file descriptor and a read buffer, and a large cluster has thousands of
  // workers.
  static constexpr size_t kLinksMax = 256;

  class Owner {
   public:
    virtual Introduction Introduce() const = 0;
    virtual void OnWorkerLinkUp(Link& link) = 0;
    virtual void OnWorkerLinkFrame(Link& link, Frame& frame) = 0;
    // The link is destroyed after this call, and NoteCall() no longer returns it.
    virtual void OnWorkerLinkDown(const Link& link, const std::string& detail) = 0;
    virtual bool HasCallsOn(const Link& link) const = 0;

   protected:
    ~Owner() = default;
  };

  // `first_links` lead to the worker `first_worker` of each node, modulo its number of workers. All
  // objects passed by reference must outlive this one.
  WorkerLinks(Host& host, const LinkPool& first_links, uint16_t first_worker, Owner& owner)
      : host_(host), first_links_(first_links), first_worker_(first_worker), owner_(owner) {}
  KJ_DISALLOW_COPY(WorkerLinks);

  // Closes the links to processes that have ended or are down.
  void OnMap(const ClusterState& map);
  // Counts a call to `shard` at the process `primary`. Returns the extra link to the shard's worker
  // there, or null if the call is to go by the first link.
  Link* NoteCall(ShardId shard, Boot primary);
  void ForEach(absl::FunctionRef<void(Link&)> act);

 private:
  // One worker of one process.
  struct Target {
    std::string node;
    Boot boot = 0;
    uint16_t worker = 0;
    int calls = 0;  // Since `counted_from`.
    absl::Time counted_from = {};
    absl::Time busy_at = {};
    absl::Time no_dial_before = absl::InfinitePast();
    kj::Own<Link> link = {};
    std::optional<Task<void>> task = {};  // Set while the worker is dialed or has a link.
  };
  using Key = std::pair<Id128, uint16_t>;  // The nonce of the process, and the worker.

  void OnFrame(Link& link, Frame& frame) override { owner_.OnWorkerLinkFrame(link, frame); }
  void OnEnd(Link& link, LinkEnd end, std::string detail) override;
  void OnCounted(Target& target);
  Task<void> KeepLink(Target& target, Route route);
  void Close(Target& target, const std::string& why);

  Host& host_;
  const LinkPool& first_links_;
  const uint16_t first_worker_;
  Owner& owner_;
  std::map<Key, Target> targets_;
  std::vector<Target*> target_of_shard_;  // Null where the first link leads to the right worker.
  size_t open_ = 0;                       // The targets that have a task.
};

}  // namespace troupe
