#include "state_bench.h"

#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "bench_cluster.h"
#include "closed_loop.h"
#include "coverage.h"
#include "figures.h"
#include "kj/io.h"
#include "order.troupe.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/random.h"

namespace {

constexpr double kMemoryMebibytes = 256;
constexpr size_t kPlacedAtOnce = 2048;
constexpr uint64_t kMissedOrders = 10'000;
constexpr absl::Duration kCatchUpLimit = absl::Minutes(20);

double SecondsSince(absl::Time began) { return absl::ToDoubleSeconds(absl::Now() - began); }

double PeakMebibytes(pid_t pid) {
  std::ifstream status(absl::StrCat("/proc/", pid, "/status"));
  double kibibytes = 0;
  for (std::string word; status >> word;) {
    if (word == "VmHWM:") status >> kibibytes;
  }
  return kibibytes / 1024;
}

// Returns the times of reads that bypass the page cache, in milliseconds.
std::vector<double> DiskReadTimes(const std::string& directory, troupe::Random& random) {
  constexpr size_t kBlock = 4096;
  alignas(kBlock) char block[kBlock];
  std::vector<double> out;
  for (const auto& entry : std::filesystem::directory_iterator(directory + "/records")) {
    const kj::AutoCloseFd file(open(entry.path().c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC));
    const off_t blocks = file.get() < 0 ? 0 : lseek(file.get(), 0, SEEK_END) / off_t{kBlock};
    for (int i = 0; i < 100 && blocks > 100 && entry.path().extension() == ".sst"; ++i) {
      const absl::Time began = absl::Now();
      if (pread(file.get(), block, kBlock, static_cast<off_t>(random.Below(blocks) * kBlock)) > 0)
        out.push_back(1000 * SecondsSince(began));
    }
  }
  return out;
}

// Makes the next reads of these files go to the disk.
void DropFromPageCache(const std::string& directory) {
  for (const auto& entry : std::filesystem::directory_iterator(directory + "/records")) {
    const kj::AutoCloseFd file(open(entry.path().c_str(), O_RDONLY | O_CLOEXEC));
    posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
  }
}

class StateBench {
 public:
  StateBench(const BenchSettings& settings, Report& report)
      : settings_(settings),
        report_(report),
        cluster_(settings, Places(), {"--memory", absl::StrCat(kMemoryMebibytes, "M")},
                 settings.programs + "/troupe-bench-orders") {}

  void GrowTo(uint64_t orders) {
    name_ = absl::StrCat("state/", orders, "/");
    const absl::Time began = absl::Now();
    const uint64_t before = placed_;
    Place(orders);
    Add("placed", static_cast<double>(orders - before) / SecondsSince(began), "1/s", {},
        absl::StrCat(refused_, " calls were refused so far"));
    MeasureColdCalls();
    Return("return", kMissedOrders);
    NotePeaks();
    RestartAll();
    Add("memory", peak_, "MiB", kMemoryMebibytes, "the highest resident size of any node so far");
  }

  // Afterwards, the last node alone must have all that the first had.
  void ReplaceANode() {
    Return("new_node", 0);
    Add("new_node/memory", PeakMebibytes(cluster_.nodes()[2].pid), "MiB", kMemoryMebibytes, "");
    cluster_.processes().Kill(0, SIGKILL);
    ClosedLoop([this](uint64_t) { return AmendOneOf(placed_); }, 64, Latencies::kIgnore)
        .Run(cluster_.scope(), 3);
  }

 private:
  std::string DirectoryOf(size_t node) const {
    return absl::StrCat(settings_.directory, "/data", node);
  }
  std::vector<NodePlace> Places() const {
    auto places = ClusterProcesses::OnLoopback(3);
    for (size_t i = 0; i < places.size(); ++i) places[i].arguments = {"--data-dir", DirectoryOf(i)};
    return places;
  }
  void Add(const std::string& name, double value, const char* unit, std::optional<double> target,
           std::string detail) {
    report_.Add({name_ + name, value, unit, target, std::move(detail)});
  }
  Order::Ref At(uint64_t number) {
    return cluster_.client().Get<Order>(absl::StrCat("order-", number));
  }
  void Sleep(kj::Duration time) {
    troupe::ClientAccess(cluster_.client()).timer().afterDelay(time).wait(cluster_.scope());
  }

  void Place(uint64_t orders) {
    auto callers = kj::heapArrayBuilder<kj::Promise<void>>(kPlacedAtOnce);
    while (!callers.isFull()) callers.add(PlaceUpTo(orders));
    kj::joinPromises(callers.finish()).wait(cluster_.scope());
  }
  troupe::Task<void> PlaceUpTo(uint64_t orders) {
    while (placed_ < orders) {
      for (const uint64_t number = ++placed_;; ++refused_) {
        auto placing = At(number).Place(number);
        auto placed = co_await troupe::Settled(placing);
        if (placed.ok()) break;
        if (refused_ > orders) co_await troupe::Fail(kj::mv(placed.error()));
        auto waiting =
            troupe::ClientAccess(cluster_.client()).timer().afterDelay(100 * kj::MILLISECONDS);
        co_await waiting;
      }
    }
  }
  kj::Promise<void> AmendOneOf(uint64_t orders) {
    const uint64_t number = 1 + random_.Below(orders);
    return At(number).Amend().AsPromise().then(
        [number](uint64_t found) { KJ_REQUIRE(found == number, "an order was lost"); });
  }

  void MeasureColdCalls() {
    Sleep(3 * kj::SECONDS);
    const auto disk = DiskReadTimes(DirectoryOf(0), random_);
    for (size_t node = 0; node < 3; ++node) DropFromPageCache(DirectoryOf(node));
    const auto measure = [this](uint64_t among) {
      return ClosedLoop([=, this](uint64_t) { return AmendOneOf(among); }, 1, Latencies::kKeep)
          .Run(cluster_.scope(), 3)
          .latencies_us;
    };
    const auto cold = measure(placed_), active = measure(1);
    Add("cold_call/p99", Quantile(cold, 0.99) / 1000, "ms", 5,
        absl::StrCat("a change; median ", absl::SixDigits(Median(cold) / 1000),
                     "; a read of the disk: p99 ", Quantile(disk, 0.99), ", median ",
                     Median(disk)));
    Add("active_call/p99", Quantile(active, 0.99) / 1000, "ms", {},
        absl::StrCat("a change; median ", absl::SixDigits(Median(active) / 1000)));
  }

  void NotePeaks() {
    for (const NodeProcess& node : cluster_.nodes())
      peak_ = std::max(peak_, PeakMebibytes(node.pid));
  }

  void RestartAll() {
    for (size_t node = 0; node < 3; ++node) cluster_.processes().Kill(node, SIGKILL);
    for (size_t node = 0; node < 3; ++node) DropFromPageCache(DirectoryOf(node));
    const absl::Time began = absl::Now();
    for (size_t node = 0; node < 3; ++node) cluster_.processes().Start(node);
    auto calls = kj::heapArrayBuilder<kj::Promise<void>>(kPlacedAtOnce);
    while (!calls.isFull()) calls.add(AmendOneOf(placed_));
    kj::joinPromises(calls.finish()).wait(cluster_.scope());
    Add("restart_of_all", SecondsSince(began), "s", 2,
        "from the start after kill -9, until all shards have answered");
    while (!Cover(*troupe::ClientAccess(cluster_.client()).map()).full())
      Sleep(10 * kj::MILLISECONDS);
  }

  // Kills the last node, and starts it when it has missed so many orders, or with 0 on an empty
  // disk.
  void Return(const std::string& name, uint64_t missed) {
    NotePeaks();
    cluster_.processes().Kill(2, SIGKILL);
    Place(placed_ + std::max<uint64_t>(missed, 1000));
    if (missed == 0) std::filesystem::remove_all(DirectoryOf(2));
    const absl::Time began = absl::Now();
    cluster_.processes().Start(2);
    const auto await = [&](auto done) {
      for (; !done(Cover(*troupe::ClientAccess(cluster_.client()).map()));
           Sleep(10 * kj::MILLISECONDS))
        KJ_REQUIRE(absl::Now() < began + kCatchUpLimit, "the node has not caught up");
      return SecondsSince(began);
    };
    Add(name + "/up", await([](auto cover) { return cover.up == 3; }), "s", 2, "until it serves");
    Add(name + "/in_sync", await([](auto cover) { return cover.full(); }), "s", {},
        missed == 0 ? "on an empty disk" : absl::StrCat("after it has missed ", missed, " orders"));
  }

  const BenchSettings& settings_;
  Report& report_;
  BenchCluster cluster_;
  troupe::Random random_{settings_.seed};
  std::string name_;
  uint64_t placed_ = 0;
  uint64_t refused_ = 0;
  double peak_ = 0;
};

}  // namespace

void RunStateBench(const BenchSettings& settings, Report& report) {
  report.Begin(absl::StrCat("state: durable orders of 272 bytes on three nodes with --memory ",
                            kMemoryMebibytes, "M"));
  const uint64_t most = settings.length == Length::kQuick ? 100'000 : settings.actors;
  StateBench bench(settings, report);
  for (const uint64_t orders : {most / 10, most / 3, most}) bench.GrowTo(orders);
  bench.ReplaceANode();
}
