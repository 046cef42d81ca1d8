#include "chaos_cluster.h"

#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "capnp/serialize.h"
#include "chaos.capnp.h"
#include "coverage.h"
#include "hosted.h"
#include "node_ending.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/storm/shard_keys.h"

namespace troupe::chaos {
namespace {

namespace fs = std::filesystem;

constexpr absl::Duration kAnswerLimit = absl::Seconds(2);
constexpr absl::Duration kLookPause = absl::Milliseconds(50);
constexpr auto kPollPause = 5 * kj::MILLISECONDS;

// If a node logs one of these texts, its program has an error, whatever faults have struck the
// node.
constexpr const char* kBroken[] = {"terminate called",      "*** Fatal",         "Assertion",
                                   "this node has to exit", "task failed",       "tick failed",
                                   "dialing failed",        "bookkeeping failed"};

std::string TextFrom(const std::string& path, size_t begin) {
  std::ifstream file(path, std::ios::binary);
  file.seekg(static_cast<std::streamoff>(begin));
  std::ostringstream out;
  out << file.rdbuf();
  return out.str();
}

std::string EndOf(int status) {
  if (WIFSIGNALED(status)) return absl::StrCat("was ended by signal ", WTERMSIG(status));
  return absl::StrCat("ended with exit code ", WEXITSTATUS(status));
}

}  // namespace

ChaosCluster::ChaosCluster(UvMachine& machine, Ground& ground, std::string binary, uint64_t seed,
                           sim::Problem report)
    : Testbed(std::move(report)),
      host_(machine.control()),
      scope_(machine.wait_scope()),
      began_(host_.clock().Now()),
      ground_(ground) {
  ClusterPlan plan;
  plan.binary = std::move(binary);
  plan.directory = ground.directory().path();
  plan.places = ground.places();
  for (auto& place : plan.places)
    place.environment.push_back(absl::StrCat(kSeedVariable, "=", seed));
  for (size_t i = 0; seed % 2 == 1 && i < plan.places.size(); ++i)  // Machines of two sizes.
    plan.places[i].arguments.push_back(absl::StrCat("--workers=", 1 + i % 2));
  plan.arguments = {"--drain-limit", "5s"};
  processes_ = std::make_unique<ClusterProcesses>(std::move(plan));
  log_begin_.resize(size());
  log_seen_.resize(size());
  may_end_.resize(size());
  watcher_ = &AddClient("watcher");
  auto told = machine.OnSignal({SIGINT, SIGTERM}).then([this](int signal) { signal_ = signal; });
  background_.push_back(told.eagerlyEvaluate(nullptr));
}

// ---- Testbed

bool ChaosCluster::RunUntil(std::function<bool()> done, absl::Duration limit) {
  for (const absl::Time end = Now() + limit; !done();) {
    if (Now() >= end) return false;
    host_.timer().afterDelay(kPollPause).wait(scope_);
    if (signal_ != 0) throw Interrupted{signal_};
  }
  return true;
}

void ChaosCluster::After(absl::Duration delay, std::function<void()> step) {
  auto done = host_.timer().afterDelay(ToKj(delay)).then([step] { step(); });
  background_.push_back(
      done.eagerlyEvaluate([this](kj::Exception&& e) { problem("exception", Words(e)); }));
}

std::vector<std::string> ChaosCluster::names() {
  std::vector<std::string> out;
  for (const auto& node : processes_->nodes()) out.push_back(node.name);
  return out;
}

SharedMap ChaosCluster::NewestMap() {
  SharedMap newest;
  for (const auto& [name, client] : clients_) {
    const SharedMap& map = ClientAccess(*client).map();
    if (map && (!newest || map->version > newest->version)) newest = map;
  }
  return newest;
}

Client& ChaosCluster::AddClient(const std::string& name) {
  const ClientOptions options{.nodes = addresses(), .name = name};
  return *(clients_[name] = std::make_unique<Client>(host_, options));
}

// ---- Faults

void ChaosCluster::Start(size_t node) {
  std::error_code none_yet;
  const auto size = fs::file_size(processes_->nodes()[node].log_file, none_yet);
  log_begin_[node] = none_yet ? 0 : size;
  if (!running(node)) processes_->Start(node);
}

void ChaosCluster::Kill(size_t node) { processes_->Kill(node, SIGKILL); }

void ChaosCluster::Signal(size_t node, int signal) { processes_->Kill(node, signal); }

void ChaosCluster::Misbehave(size_t node, absl::Duration time) {
  const SharedMap map = ClientAccess(*watcher_).map();
  for (int i = 0; i < 1000; ++i) {
    const ActorId actor{capnp::typeId<Tally>(), absl::StrCat("bug", map->version, "-", i)};
    if (map->shards[ShardOf(actor, *map)].primary != map->FindNode(name(node))->boot) continue;
    auto request = watcher_->Get<Tally>(actor.key).misbehaveRequest();
    request.setNode(name(node).c_str());
    request.setMilliseconds(static_cast<uint64_t>(absl::ToInt64Milliseconds(time)));
    return background_.push_back(
        request.send().ignoreResult().eagerlyEvaluate([](kj::Exception&&) {}));
  }
}

void ChaosCluster::ExhaustFiles(size_t node) {
  if (!running(node)) return;
  std::vector<bool> used(1 << 16);
  std::error_code gone;
  for (const auto& entry : fs::directory_iterator(absl::StrCat("/proc/", pid(node), "/fd"), gone)) {
    const auto number = std::stoul(entry.path().filename().string());
    if (number < used.size()) used[number] = true;
  }
  rlimit limit;
  prlimit(pid(node), RLIMIT_NOFILE, nullptr, &limit);
  limit.rlim_cur = static_cast<rlim_t>(std::find(used.begin(), used.end(), false) - used.begin());
  prlimit(pid(node), RLIMIT_NOFILE, &limit, nullptr);
}

void ChaosCluster::RestoreFiles(size_t node) {
  if (!running(node)) return;
  rlimit ours, theirs;
  getrlimit(RLIMIT_NOFILE, &ours);
  prlimit(pid(node), RLIMIT_NOFILE, nullptr, &theirs);
  theirs.rlim_cur = std::min(ours.rlim_cur, theirs.rlim_max);
  prlimit(pid(node), RLIMIT_NOFILE, &theirs, nullptr);
}

// Uses `ulimit -m`, which a node obeys although Linux does not. Unlike a control group, this needs
// no rights.
void ChaosCluster::LimitMemory(size_t node, uint64_t percent) {
  if (!running(node)) return;
  uint64_t size = 0, resident = 0, of_files = 0;  // In pages.
  std::ifstream(absl::StrCat("/proc/", pid(node), "/statm")) >> size >> resident >> of_files;
  const uint64_t bytes = (resident - of_files) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  rlimit limit;
  prlimit(pid(node), RLIMIT_RSS, nullptr, &limit);
  limit.rlim_cur = percent == 0 ? limit.rlim_max : bytes * 100 / percent;
  prlimit(pid(node), RLIMIT_RSS, &limit, nullptr);
}

// ---- Health

void ChaosCluster::LookForTroubles() {
  for (size_t i = 0; i < size(); ++i) {
    if (auto status = processes_->Ended(i); status && !may_end_[i]) {
      problem("nodes", absl::StrCat(name(i), " ", EndOf(*status), " by itself"));
    }
    if (auto said = LogTrouble(i); !said.empty()) problem("nodes", said);
  }
}

std::string ChaosCluster::LogTrouble(size_t node) {
  const std::string text = TextFrom(processes_->nodes()[node].log_file, log_seen_[node]);
  // Reads only whole lines. An incomplete last line is read next time.
  const size_t end = text.rfind('\n');
  if (end == text.npos) return "";
  log_seen_[node] += end + 1;
  std::istringstream lines(text.substr(0, end));
  for (std::string line; std::getline(lines, line);) {
    if (IsSanitizerReport(line)) return absl::StrCat(name(node), " says: ", line);
    for (const char* broken : kBroken) {
      if (line.find(broken) == line.npos) continue;
      if (may_end_[node] && line.find("this node has to exit") != line.npos) continue;
      return absl::StrCat(name(node), " says: ", line);
    }
  }
  return "";
}

bool ChaosCluster::Ready(size_t node) const {
  const std::string text = TextFrom(processes_->nodes()[node].log_file, log_begin_[node]);
  return text.find(absl::StrCat(" ", name(node), " ready ")) != text.npos;
}

std::string ChaosCluster::ShardTrouble() const {
  if (!ClientAccess(*watcher_).map()) return "no node has told its map";
  const Coverage cover = Cover(*ClientAccess(*watcher_).map());
  if (cover.up != size()) return absl::StrCat(cover.up, " of ", size(), " nodes are up");
  if (cover.full()) return "";
  return absl::StrCat(cover.serving, " of ", cover.shards, " shards serve, some with ",
                      cover.fewest_replicas, " of ", cover.wanted_replicas, " replicas");
}

Task<std::string> ChaosCluster::Trouble() {
  for (size_t i = 0; i < size(); ++i) {
    if (!running(i)) co_return absl::StrCat(name(i), " does not run");
    if (!Ready(i)) co_return absl::StrCat(name(i), " is not ready");
  }
  if (auto trouble = ShardTrouble(); !trouble.empty()) co_return trouble;
  for (size_t i = 0; i < size(); ++i) {
    auto asked = ClientAccess(*watcher_).Status(name(i), kAnswerLimit);
    auto answer = co_await Settled(asked);
    if (!answer.ok()) co_return Words(answer.error());
    capnp::FlatArrayMessageReader reader(answer.value().words());
    auto status = reader.getRoot<wire::StatusFrame>();
    if (status.getMapVersion() < ClientAccess(*watcher_).map()->version) {
      co_return absl::StrCat(name(i), " has an older map");
    }
    for (auto member : status.getMembers()) {
      const std::string state = member.getState().cStr();
      const std::string who = member.getName().cStr();
      if (state != "alive" && processes_->IndexOf(who) >= 0) {
        co_return absl::StrCat(name(i), " thinks that ", who, " is ", state);
      }
    }
  }
  co_return std::string();
}

std::string ChaosCluster::Healthy(absl::Duration limit) {
  for (const absl::Time deadline = Now() + limit;; Run(kLookPause)) {
    std::string trouble = Trouble().AsPromise().wait(scope_);
    if (trouble.empty() || Now() > deadline) return trouble;
  }
}

void ChaosCluster::AskEveryShard(absl::Duration limit) {
  kj::Vector<kj::Promise<void>> asked;
  for (const auto& [shard, key] :
       sim::KeysOfAllShards(capnp::typeId<Tally>(), *NewestMap(), "asked-")) {
    // Asks as a busy client, whose map and links nobody has waited for.
    auto answer = client("racer0").Get<Tally>(key, {.deadline = limit}).getRequest().send();
    asked.add(answer.ignoreResult().catch_([this, shard = shard](kj::Exception&& e) {
      problem("truth",
              absl::StrCat("all seems well, but shard ", shard, " does not answer: ", Words(e)));
    }));
  }
  kj::joinPromises(asked.releaseAsArray()).wait(scope_);
}

void ChaosCluster::Stop(absl::Duration limit) {
  for (size_t i = 0; i < size(); ++i) Signal(i, SIGTERM);
  const absl::Time deadline = Now() + limit;
  for (size_t i = 0; i < size(); ++i) {
    std::optional<int> status;
    if (!RunUntil([&] { return (status = processes_->Ended(i)) || !running(i); },
                  deadline - Now())) {
      problem("nodes", absl::StrCat(name(i), " did not end within ", absl::FormatDuration(limit)));
      Kill(i);
    } else if (status.value_or(0) != 0) {
      problem("nodes", absl::StrCat(name(i), ", told to end, ", EndOf(*status)));
    }
  }
}

size_t ChaosCluster::MemoryOf(size_t node) const {
  if (!running(node)) return 0;
  std::ifstream file(absl::StrCat("/proc/", pid(node), "/statm"));
  size_t all = 0, resident = 0;
  file >> all >> resident;
  return resident * static_cast<size_t>(sysconf(_SC_PAGESIZE));
}

}  // namespace troupe::chaos
