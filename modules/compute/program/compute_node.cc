#include "troupe/compute/program/compute_node.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/node/node_workers.h"
#include "troupe/actors/program/settings.h"
#include "troupe/compute/bags/bag_service.h"
#include "troupe/compute/blobs/blob_service.h"
#include "troupe/compute/node/compute_loop.h"
#include "troupe/compute/node/keeper_notice.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/compute/teams/team_service.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/host_inbox.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// The services of the node. Only the compute thread may call the functions. The thread makes the
// services before it first waits, so they exist whenever it runs posted work.
class ComputeNode::Services final : public BlobBackend {
 public:
  explicit Services(NodeLimits limits) : limits_(std::move(limits)) {}

  void Run(BlockingThread& thread, Machine& machine, const Functions& functions, SharedMap map,
           const Introduction& self) {
    Host& host = thread.host();
    const ClientOptions options{
        {self.address}, self.cluster_name, absl::StrCat("node ", self.node)};
    Client client(host, options);
    ComputeLoop loop{
        machine, host, client, self.node, self.boot, std::move(map), {ref(thread), options, this},
        limits_};
    loop_ = &loop;
    ServiceBudget::Of(host).copy = Restoration::Of(*loop.map).LimitsOutside();
    KJ_DEFER(tasks_ = nullptr; bags_ = nullptr; teams_ = nullptr; blobs_ = nullptr);
    blobs_ = StartBlobService(loop);
    teams_ = StartTeamService(loop, functions.teams);
    bags_ = StartBagService(loop, functions.tasks, functions.worker);
    tasks_ = std::make_unique<Tasks>(host.log(), "compute task failed");
    tasks_->add(WatchJobs(client, self.node, [this](const std::vector<Job>& jobs) {
      for (NodeService* service : all()) service->OnJobs(jobs);
    }));
    while (true) thread.Park();
  }
  // May be called on any thread.
  template <typename Thread>
  LoopRef ref(Thread& thread) {
    return LoopRef(thread.inbox(), tasks_);
  }

  void OnMap(SharedMap map) {
    ServiceBudget::Of(loop_->host).copy = Restoration::Of(*map).LimitsOutside();
    loop_->map = std::move(map);
    for (NodeService* service : all()) service->OnMap();
  }
  void OnArrival(BulkArrival arrival) {
    if (arrival.to.service == BulkAddress::Service::kBlobs) blobs_->OnArrival(kj::mv(arrival));
  }
  // Blobs come last, because the other services may still store some.
  kj::Promise<void> Drain() {
    return bags_->Drain().then([this] { return teams_->Drain(); }).then([this] {
      return blobs_->Drain();
    });
  }

  kj::Promise<Blob> Put(SharedBytes bytes, PutOptions options) override {
    return blobs_->Put(std::move(bytes), options);
  }
  kj::Promise<SharedBytes> Get(Blob blob, uint64_t offset, uint64_t size) override {
    return blobs_->Get(blob, offset, size);
  }
  kj::Promise<void> Erase(Blob blob) override { return blobs_->Erase(blob); }

  ~Services() noexcept override {}

 private:
  std::array<NodeService*, 3> all() const { return {blobs_.get(), teams_.get(), bags_.get()}; }

  const NodeLimits limits_;
  ComputeLoop* loop_ = nullptr;
  std::unique_ptr<BlobService> blobs_;
  std::unique_ptr<NodeService> teams_;
  std::unique_ptr<NodeService> bags_;
  std::unique_ptr<Tasks> tasks_;
};

ComputeNode::ComputeNode(Machine& machine, std::shared_ptr<const Functions> functions,
                         NodeLimits limits)
    : machine_(machine), functions_(std::move(functions)), limits_(std::move(limits)) {}

ComputeNode::~ComputeNode() noexcept(false) = default;

void ComputeNode::OnMap(const SharedMap& map, const Introduction& self) {
  if (services_ != nullptr) {
    thread_->inbox()->Post([services = services_, map] { services->OnMap(map); });
    return;
  }
  auto services = std::make_shared<Services>(limits_);
  thread_ = machine_.StartThread(
      {.name = "compute"},
      [services, &machine = machine_, functions = functions_, map, self](BlockingThread& thread) {
        services->Run(thread, machine, *functions, map, self);
      });
  services_ = std::move(services);
  cluster_ = map->cluster;
}

void ComputeNode::Stop() {
  thread_ = nullptr;
  services_ = nullptr;
}

kj::Promise<void> ComputeNode::OnBulkStream(kj::Own<kj::AsyncIoStream> stream, std::string peer) {
  return ReadBulkAddress(machine_.control(), kj::mv(stream), std::move(peer))
      .then([this](BulkArrival&& arrival) -> kj::Promise<void> {
        if (services_ == nullptr) return Failed("this node is no member of a cluster yet");
        if (arrival.to.cluster != cluster_) return Failed("the peer belongs to another cluster");
        // The node limits how many accepted connections may wait for a handler. This one counts
        // against the limit until the returned promise resolves, that is, until the compute thread
        // has it.
        return services_->ref(*thread_).Call(
            std::make_shared<HostInbox>(machine_.control()),
            [services = services_, arrival = std::make_unique<BulkArrival>(kj::mv(arrival))] {
              services->OnArrival(kj::mv(*arrival));
              return kj::Promise<void>(kj::READY_NOW);
            });
      });
}

kj::Promise<void> ComputeNode::Drain() {
  PassSigtermToKeeper();
  if (services_ == nullptr) return kj::READY_NOW;
  return services_->ref(*thread_)
      .Call(std::make_shared<HostInbox>(machine_.control()),
            [services = services_] { return services->Drain(); })
      .catch_([this](kj::Exception&& e) {
        machine_.control().log().Warning("blobs are not handed over", {{"reason", Words(e)}});
      });
}

Blobs ComputeNode::BlobsFor(Host& worker) {
  const NodeAccess access{services_->ref(*thread_), {}, services_.get()};
  return access.BlobsFor(std::make_shared<HostInbox>(worker));
}

void Compute::AddSettings(std::vector<SettingInfo>& table, SettingSources&) const {
  table.push_back({"shared-dirs", SettingKind::kList, "DIR,...", "",
                   "the path of a directory or file",
                   "Callers may name the files below these directories, for example as the input "
                   "of a MapReduce job. The default is none."});
}

absl::Status Compute::Configure(const Settings& settings, ProgramSetup&) {
  SharedDirs shared{settings.List("shared-dirs")};
  for (const Setting& setting : settings.all()) {
    for (const char* own : {"certs", "config", "data-dir", "gossip-key-file", "permissions"}) {
      if (setting.info.name == own) shared.except.push_back(setting.value);
    }
  }
  SetSharedDirs(std::move(shared));
  return absl::OkStatus();
}

std::unique_ptr<NodeExtension> Compute::Extend(NodeSelf& node) const {
  PassSigtermToKeeper();
  if (!HostsJobs(node.registry())) return nullptr;
  return std::make_unique<ComputeNode>(
      node.machine(), functions_,
      NodeLimits{AuthorizerOf(node.registry()), node.workers().memory().limit_bytes(), files_});
}

}  // namespace troupe
