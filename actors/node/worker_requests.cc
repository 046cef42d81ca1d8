#include "troupe/actors/node/worker_requests.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

// How many commands this node may have in flight to the cluster's coordinator on behalf of its
// shards. Further commands are dropped, and the shards send them again later.
constexpr size_t kProposalsMax = 4096;
constexpr absl::Duration kProposalLimit = absl::Seconds(2);

}  // namespace

WorkerRequests::WorkerRequests(Host& control, NodeWorkers& workers, Membership& membership,
                               kj::TaskSet& tasks, NodeSelf& owner)
    : control_(control),
      workers_(workers),
      membership_(membership),
      tasks_(tasks),
      owner_(owner),
      anchor_(std::make_shared<Anchor>(Anchor{this})) {}

WorkerRequests::~WorkerRequests() noexcept(false) { anchor_->requests = nullptr; }

void WorkerRequests::ToControl(kj::Function<void(WorkerRequests&)> work) {
  control_.PostControl([anchor = anchor_, work = kj::mv(work)]() mutable {
    if (anchor->requests != nullptr) work(*anchor->requests);
  });
}

// Sends a command to the coordinator, unless the same command is already under way. The replicas of
// shards retry their commands until the cluster map shows the result.
void WorkerRequests::Propose(Command command) {
  ToControl([command = std::move(command)](WorkerRequests& self) mutable {
    auto description = Describe(command);
    if (self.proposing_.size() >= kProposalsMax) return;
    if (!self.proposing_.insert(description).second) return;
    self.tasks_.add(self.membership_.Submit(std::move(command), kProposalLimit)
                        .catch_([&self, description](kj::Exception&& e) {
                          self.control_.log().Debug(
                              "command not done", {{"command", description}, {"reason", Words(e)}});
                        })
                        .then([&self, description] { self.proposing_.erase(description); }));
  });
}

void WorkerRequests::Confirm(size_t worker, kj::Function<void(SharedMap)> done) {
  ToControl([worker, done = kj::mv(done)](WorkerRequests& self) mutable {
    auto answer = [&workers = self.workers_, worker, done = kj::mv(done)](SharedMap map) mutable {
      if (!workers.running()) return;
      workers.Post(worker, [done = kj::mv(done), map = std::move(map)](Worker&) mutable {
        done(std::move(map));
      });
    };
    self.tasks_.add(self.membership_.Confirm()
                        .catch_([](kj::Exception&&) { return SharedMap(); })
                        .then(kj::mv(answer)));
  });
}

void WorkerRequests::OnEvidence(std::string name, Boot boot, Evidence evidence) {
  ToControl([name = std::move(name), boot, evidence](WorkerRequests& self) {
    self.membership_.OnEvidence(name, boot, evidence);
  });
}

void WorkerRequests::OnTraffic(std::string name, Boot boot) {
  ToControl([name = std::move(name), boot](WorkerRequests& self) {
    self.membership_.OnTraffic(name, boot);
  });
}

void WorkerRequests::OnDiskFailure(std::string why) {
  ToControl([why = std::move(why)](WorkerRequests& self) { self.owner_.OnDiskFailure(why); });
}

void WorkerRequests::Forward(size_t from, size_t to, kj::Own<InboundCall> call) {
  workers_.Forward(from, to, kj::mv(call));
}

void WorkerRequests::ForwardParcels(size_t to, std::string parcels) {
  workers_.ForwardParcels(to, std::move(parcels));
}

void WorkerRequests::ForwardMessages(size_t to, ReplicaId from, std::string messages) {
  workers_.ForwardMessages(to, from, std::move(messages));
}

void WorkerRequests::Status(size_t worker, kj::Function<void(Payload)> done) {
  auto status = std::make_shared<Payload>();
  const auto collect = [status](NodeSelf& node) {
    return node.CollectStatus().then([status](Payload&& got) { *status = std::move(got); });
  };
  OnNode(worker, kj::cp(collect),
         [status, done = kj::mv(done)]() mutable { done(std::move(*status)); });
}

void WorkerRequests::OnNode(size_t worker, kj::Function<kj::Promise<void>(NodeSelf&)> work,
                            kj::Function<void()> done) {
  ToControl([worker, work = kj::mv(work), done = kj::mv(done)](WorkerRequests& self) mutable {
    self.tasks_.add(
        work(self.owner_).then([&workers = self.workers_, worker, done = kj::mv(done)]() mutable {
          workers.Post(worker, [done = kj::mv(done)](Worker&) mutable { done(); });
        }));
  });
}

}  // namespace troupe
