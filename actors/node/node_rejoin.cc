// Node::Impl: joins a cluster as if this process were new, after the old cluster has excluded or
// forgotten this node, or after the node has given up a cluster that it had founded alone
// (docs/protocol.md P2.11, P2.12, P2.14).
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/node/node_impl.h"
#include "troupe/actors/replication/shard_journal.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Waits until everything that the old workers have written is on the disk, because the new workers
// read this data. If this node gives up its own cluster, also deletes all shards from its disk,
// because they must not become copies of another cluster's shards (P3.19).
kj::Promise<void> LeaveRecords(Machine& machine, const Registry& registry,
                               const Membership::Watcher::Outcast& outcast) {
  using Kind = Membership::Watcher::Outcast::Kind;
  RecordStore* records = machine.record_store();
  if (records == nullptr || registry.FindDurable() == nullptr) return kj::READY_NOW;
  std::vector<RecordChange> changes;
  if (outcast.kind == Kind::kAlone) changes.push_back(ShardJournal::AllShards());
  return records->Write(machine.control(), std::move(changes));
}

}  // namespace

// Called by membership_ when this node must leave its cluster and join anew. JoinAnew() destroys
// membership_, so it must not run within this call, and is deferred to a promise.
void Node::Impl::OnOutcast(const Outcast& outcast) {
  if (draining_ || joining_anew_) return;
  // If the workers do not run yet, do nothing. membership_ calls this function again later.
  if (outcast.kind != Outcast::Kind::kPutOut && !workers_.running()) return;
  // A blocked worker cannot be stopped. The watchdog ends the process if it stays blocked.
  // Nor can a redo log whose disk hangs.
  const bool stuck = workers_.AnyBlocked() || (redo_log_ && !redo_log_->Trouble().empty());
  if (outcast.kind == Outcast::Kind::kForgotten && stuck) return;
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
                  if (idle && !draining_) return JoinAnew(outcast);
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
kj::Promise<void> Node::Impl::JoinAnew(const Outcast& outcast) {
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
  return LeaveRecords(machine_, registry_, outcast)
      .then([this, kind = outcast.kind]() -> kj::Promise<void> {
        // A forgotten node stays in the same generation, so it must keep its vote (P2.3).
        if (kind == Outcast::Kind::kForgotten) return kj::READY_NOW;
        return Membership::ForgetCluster(machine_);
      })
      .then([this]() -> kj::Promise<void> {
        auto started = StartMembership();
        if (!started.ok()) return troupe::Failed(std::string(started.message()));
        return kj::READY_NOW;
      });
}

}  // namespace troupe
