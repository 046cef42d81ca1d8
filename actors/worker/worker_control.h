// WorkerControl: what the workers of a node can ask of the rest of the node.
//
// Thread-safe. Callbacks named `done` run on the event loop of the worker that asks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "kj/function.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/node_extension.h"
#include "troupe/membership/membership.h"
#include "troupe/rpc/payload.h"

namespace troupe {

class WorkerControl {
 public:
  virtual void Propose(Command command) = 0;
  // Asks a majority of the voters to confirm the newest cluster map (P4.2). Passes the confirmed
  // map to `done`, or null if no confirmation could be obtained.
  virtual void Confirm(size_t worker, kj::Function<void(SharedMap)> done) = 0;
  virtual void OnEvidence(std::string node, Boot boot, Evidence evidence) = 0;
  virtual void OnTraffic(std::string node, Boot boot) = 0;
  // See NodeSelf::OnDiskFailure().
  virtual void OnDiskFailure(std::string why) = 0;
  // Passes a call from worker `from` to worker `to`, which owns the shard of the call. The call is
  // answered on the event loop of `from`. If the inbox of `to` is full, the call goes back to its
  // caller, perhaps a little later, and the caller sends it again.
  virtual void Forward(size_t from, size_t to, kj::Own<InboundCall> call) = 0;
  // Passes parcels to the worker that has their shards. They are lost if its inbox is full.
  virtual void ForwardParcels(size_t to, std::string parcels) = 0;
  // Passes messages and batches from the node `from`, as a ReplicaFrame, to the worker that has
  // their shards. They are lost if its inbox is full, or if many such frames wait for it.
  virtual void ForwardMessages(size_t to, ReplicaId from, std::string messages) = 0;
  // Passes the encoded StatusFrame of the whole node to `done`.
  virtual void Status(size_t worker, kj::Function<void(Payload)> done) = 0;
  // Runs `work` on the control loop, and `done` when its promise has resolved.
  virtual void OnNode(size_t worker, kj::Function<kj::Promise<void>(NodeSelf&)> work,
                      kj::Function<void()> done) = 0;

 protected:
  ~WorkerControl() = default;
};

}  // namespace troupe
