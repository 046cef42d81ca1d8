// WorkerRequests: does what the workers of a node ask of the rest of the node.
//
// The workers call the functions of WorkerControl on their own event loops, and WorkerRequests does
// the work on the control loop. All other functions must be called on the control loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/worker/worker_control.h"
#include "troupe/membership/membership.h"
#include "troupe/runtime/host.h"

namespace troupe {

class WorkerRequests final : public WorkerControl {
 public:
  // `control` is the Host of the control loop. All arguments outlive this object, except `tasks`,
  // which is destroyed first. Destroy this object only after the workers have stopped. Requests of
  // the workers that still wait at that time are dropped.
  WorkerRequests(Host& control, NodeWorkers& workers, Membership& membership, kj::TaskSet& tasks,
                 NodeSelf& owner);
  ~WorkerRequests() noexcept(false);
  KJ_DISALLOW_COPY(WorkerRequests);

  void Propose(Command command) override;
  void Confirm(size_t worker, kj::Function<void(SharedMap)> done) override;
  void OnEvidence(std::string node, Boot boot, Evidence evidence) override;
  void OnTraffic(std::string node, Boot boot) override;
  void OnDiskFailure(std::string why) override;
  void Forward(size_t from, size_t to, kj::Own<InboundCall> call) override;
  void ForwardParcels(size_t to, std::string parcels) override;
  void ForwardMessages(size_t to, ReplicaId from, std::string messages) override;
  void Status(size_t worker, kj::Function<void(Payload)> done) override;
  void OnNode(size_t worker, kj::Function<kj::Promise<void>(NodeSelf&)> work,
              kj::Function<void()> done) override;

 private:
  struct Anchor {
    WorkerRequests* requests;  // Null once the WorkerRequests is destroyed.
  };

  void ToControl(kj::Function<void(WorkerRequests&)> work);

  Host& control_;
  NodeWorkers& workers_;
  Membership& membership_;
  kj::TaskSet& tasks_;
  NodeSelf& owner_;
  const std::shared_ptr<Anchor> anchor_;
  // The commands from this node's shards that are being sent to the coordinator, each as text.
  std::set<std::string> proposing_;
};

}  // namespace troupe
