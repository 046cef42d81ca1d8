#include "troupe/compute/node/jobs.h"

#include <algorithm>
#include <map>

#include "node/jobs.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/node/wakeup.h"
#include "troupe/runtime/fail.h"
#include "troupe/watches/watches.h"

namespace troupe {
namespace {

constexpr char kJobsKey[] = "all";
// A node polls the list of jobs this often if it gets no notification. The interval is long, so
// that idle nodes cause almost no load.
constexpr absl::Duration kListEvery = absl::Seconds(2);
constexpr absl::Duration kListAgain = absl::Milliseconds(100);  // After a call that failed.
// Jobs notifies the nodes at most once in this time, however many jobs change. The time grows with
// the list, so that reading the list never takes more than a small part of a node's time.
constexpr absl::Duration kNotifyDelay = absl::Milliseconds(1);
constexpr absl::Duration kNotifyDelayPerJob = absl::Microseconds(20);

class JobsActor final : public compute::Jobs::Actor, public WithWatches {
  Task<void> Touch(bool is_team, std::string name) override {
    if (name.size() > kKeyBytesMax) co_await Fail("the name of a job must be the key of an actor");
    jobs_[{is_team, std::move(name)}] = ++version_;
    NotifySoon();
    co_return;
  }
  Task<void> Close(bool is_team, std::string name) override {
    jobs_.erase({is_team, std::move(name)});
    NotifySoon();
    co_return;
  }
  Task<void> Watch(std::string node, compute::JobWatcher::Ref watcher) override {
    // Only kWatchedMax nodes get notifications. Any further nodes poll the list of jobs.
    if (watchers_.size() >= kWatchedMax && !watchers_.contains(node)) co_return;
    if (node != kLauncherWatcher) WatchNode(context(), node);
    watchers_[node] = std::move(watcher);
  }
  Task<void> OnNotice(const Notice& notice) override {
    watchers_.erase(notice.node);
    co_return;
  }
  Task<void> List(std::string node, compute::Jobs::ListResults::Builder out) const override {
    Write(out.initJobs(jobs_.size()));
    if (auto it = watchers_.find(node); it != watchers_.end()) out.setWatcher(it->second);
    co_return;
  }
  // A notification may have been lost when the actor's previous node died.
  Task<void> OnActivate() override {
    NotifySoon();
    co_return;
  }

  void NotifySoon() {
    if (std::exchange(will_notify_, true)) return;
    const absl::Duration delay = kNotifyDelay + kNotifyDelayPerJob * jobs_.size();
    timer_ = context().StartTimer({.after = delay}, [this] {
      will_notify_ = false;
      for (const auto& [node, watcher] : watchers_) context().Tell(watcher).Changed();
    });
  }
  void Write(capnp::List<compute::JobEntry>::Builder out) const {
    for (unsigned i = 0; const auto& [job, version] : jobs_) {
      out[i].setIsTeam(job.first);
      out[i].setName(job.second.c_str());
      out[i++].setVersion(version);
    }
  }
  void Save(compute::JobsState::Builder out) const override {
    Write(out.initJobs(jobs_.size()));
    out.setVersion(version_);
    auto watchers = out.initWatchers(watchers_.size());
    for (unsigned i = 0; const auto& [node, watcher] : watchers_) {
      watchers[i].setNode(node.c_str());
      watchers[i++].setWatcher(watcher);
    }
  }
  void Load(compute::JobsState::Reader in) override {
    for (auto job : in.getJobs()) jobs_[{job.getIsTeam(), job.getName()}] = job.getVersion();
    version_ = in.getVersion();
    for (auto entry : in.getWatchers()) watchers_[entry.getNode()] = entry.getWatcher();
  }

  std::map<std::pair<bool, std::string>, uint64_t> jobs_;  // The values are versions.
  uint64_t version_ = 0;
  std::map<std::string, compute::JobWatcher::Ref> watchers_;
  bool will_notify_ = false;
  ActorTimer timer_;
};

class JobWatcherObject final : public compute::JobWatcher::Actor {
 public:
  explicit JobWatcherObject(Wakeup& wakeup) : wakeup_(wakeup) {}

 private:
  Task<void> Changed() override {
    wakeup_.Wake();
    co_return;
  }
  Wakeup& wakeup_;
};

std::vector<Job> ReadJobs(capnp::List<compute::JobEntry>::Reader in) {
  std::vector<Job> jobs;
  for (auto job : in) {
    jobs.push_back(
        {job.getIsTeam() ? Job::Kind::kTeam : Job::Kind::kBag, job.getName(), job.getVersion()});
  }
  return jobs;
}

}  // namespace

void HostJobs(Registry& registry) { registry.Host<JobsActor>({.replaced_by_restore = true}); }

bool HostsJobs(const Registry& registry) {
  return registry.Find(capnp::typeId<compute::Jobs>()) != nullptr;
}

bool RunsProgram(const NodeEntry& node) {
  return std::ranges::binary_search(node.types, capnp::typeId<compute::Jobs>());
}

std::vector<const NodeEntry*> ComputeNodes(const ClusterState& map) {
  std::vector<const NodeEntry*> nodes;
  for (const auto& node : map.nodes) {
    if (node.state == NodeState::kUp && RunsProgram(node)) nodes.push_back(&node);
  }
  return nodes;
}

void TouchJob(ActorContext& context, Job::Kind kind, std::string name) {
  context.Tell<compute::Jobs>(kJobsKey).Touch(kind == Job::Kind::kTeam, name);
}

void CloseJob(ActorContext& context, Job::Kind kind, std::string name) {
  context.Tell<compute::Jobs>(kJobsKey).Close(kind == Job::Kind::kTeam, name);
}

Task<std::vector<Job>> ListJobs(Client& client) {
  auto listing = client.Get<compute::Jobs>(kJobsKey).List("");
  auto list = co_await listing;
  co_return ReadJobs(list.getJobs());
}

Task<void> WatchJobs(Client& client, std::string node,
                     std::function<void(const std::vector<Job>&)> on_list) {
  Wakeup wakeup(ClientAccess(client).timer());
  const auto watcher = client.Observe<JobWatcherObject>(wakeup);
  const auto jobs = client.Get<compute::Jobs>(kJobsKey, {.deadline = kListEvery});
  bool warned = false;
  while (true) {
    auto listing = jobs.List(node);
    auto list = co_await Settled(listing);
    const bool refused = !list.ok() && list.error().getType() == kj::Exception::Type::FAILED;
    if (refused && !std::exchange(warned, true)) {
      ClientAccess(client).host().log().Warning("this node runs no teams and bags",
                                                {{"reason", Words(list.error())}});
    }
    if (list.ok()) {
      on_list(ReadJobs(list.value().getJobs()));
      if (!list.value().hasWatcher() ||
          compute::JobWatcher::Ref(list.value().getWatcher()) != watcher.ref()) {
        auto watching = jobs.Watch(node, watcher.ref());
        co_await Settled(watching);
        // Read the list again. A change just before Watch() took effect caused no notification.
        auto again = ListJobs(client);
        if (auto newer = co_await Settled(again); newer.ok()) on_list(newer.value());
      }
    }
    auto sleep = wakeup.Sleep(list.ok() || refused ? kListEvery : kListAgain);
    co_await sleep;
  }
}

}  // namespace troupe
