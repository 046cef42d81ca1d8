// Node::Impl: joins a cluster as if this process were new, after the old cluster has excluded or
// forgotten this node, after the node has given up a cluster that it had founded alone, or after it
// has found its files damaged (docs/protocol.md P2.11, P2.12, P2.14, P3.31).
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/node/node_impl.h"
#include "troupe/rpc/status.h"

namespace troupe {

// Called by membership_ when this node must leave its cluster and join anew. JoinAnew() destroys
// membership_, so it must not run within this call, and is deferred to a promise.
void Node::Impl::OnOutcast(const Outcast& outcast) {
  if (draining_ || joining_anew_) return;
  // If the workers do not run yet, do nothing. membership_ calls this function again later.
  if (outcast.kind != Outcast::Kind::kPutOut && !workers_.running()) return;
  // A blocked worker cannot be stopped. The watchdog ends the process if it stays blocked.
  if (outcast.keeps_vote() && workers_.AnyBlocked()) return;
  joining_anew_ = true;
  auto& host = machine_.control();
  auto idle =
      outcast.kind != Outcast::Kind::kAlone
          ? kj::evalLater([] { return true; })
          : workers_.SumOfStatus(Worker::Admission::kTakesNone).then([](WorkerStatus&& sum) {
              return sum.answered == 0 && sum.activations == 0 && sum.stored_actors == 0 &&
                     sum.restoring == 0;
            });
  rejoin_ = idle.then([this, outcast, &host](bool idle) -> kj::Promise<void> {
                  if (idle && !draining_) return JoinAnew(outcast).AsPromise();
                  if (outcast.kind != Outcast::Kind::kAlone) return kj::READY_NOW;
                  const std::string notice = absl::StrCat(
                      outcast.why,
                      "; it has state or has answered calls, so it continues alone. To let it "
                      "join, end it and start it again with --join ",
                      outcast.addresses.front(),
                      machine_.data_directory() == nullptr ? "" : " on an empty data directory");
                  if (membership_->notice() != notice) host.log().Error(notice);
                  membership_->SetNotice(notice);
                  return workers_.SumOfStatus(Worker::Admission::kTakesCalls).ignoreResult();
                })
                .then([this] { joining_anew_ = false; })
                .eagerlyEvaluate([this](kj::Exception&& e) {
                  outcome_.Fail(absl::StrCat("joining anew failed: ", Words(e)));
                });
}

// Joins the cluster like a new process, but keeps the port and the lock of the data directory.
Task<void> Node::Impl::JoinAnew(Outcast outcast) {
  machine_.control().log().Warning(
      "stops serving and joins anew",
      {{"reason", outcast.why}, {"by", absl::StrJoin(outcast.addresses, ",")}});
  watchdog_ = nullptr;
  workers_.Stop();
  for (const auto& extension : extensions_) extension->Stop();
  saw_whole_voters_ = false;
  boot_ = 0;
  tasks_ = NewTasks();
  requests_ = nullptr;  // From now on, requests of the old workers are ignored.
  auto options = options_.membership;
  options.joins_only = true;
  options.advertise = membership_->Introduce().address;
  options.gossip_keys = membership_->gossip_keys();  // They may have changed since the start.
  options.seeds.insert(options.seeds.end(), outcast.addresses.begin(), outcast.addresses.end());
  membership_ = nullptr;  // Closes the old membership's socket.
  membership_ = std::make_unique<Membership>(machine_, std::move(options),
                                             static_cast<Membership::Watcher&>(*this));
  if (disk_ != nullptr) {
    co_await disk_->Close();
    // The shards of a cluster that is given up must not become copies of another's (P3.19).
    if (outcast.kind == Outcast::Kind::kAlone) co_await disk_->Erase();
  }
  if (!outcast.keeps_vote()) co_await Membership::ForgetCluster(machine_);
  const absl::Status started = StartMembership();
  if (!started.ok()) co_await troupe::Fail(troupe::Failed(std::string(started.message())));
}

}  // namespace troupe
