#include "chaos_run.h"

#include <algorithm>
#include <cstdio>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "hosted.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe::chaos {
namespace {

constexpr absl::Duration kFoundingLimit = absl::Seconds(90);
constexpr absl::Duration kStopLimit = absl::Seconds(40);
constexpr absl::Duration kSilenceMax = absl::Seconds(2);
constexpr absl::Duration kListen = absl::Milliseconds(50);
constexpr absl::Duration kCalm = absl::Milliseconds(500);
// Only this many violations of each checker are shown, because people read only the first ones.
constexpr size_t kViolationsMax = 5;
// Some actors grow with each call. A longer run than this makes as many calls to them, more slowly.
constexpr absl::Duration kFullSpeedFor = absl::Minutes(5);

}  // namespace

ChaosRun::ChaosRun(UvMachine& machine, Ground& ground, ChaosOptions options)
    : host_(machine.control()),
      options_(std::move(options)),
      cluster_(machine, ground, options_.binary, options_.seed,
               std::bind_front(&ChaosRun::Violation, this)),
      deck_(cluster_, options_.kinds, options_.at_once, options_.soak ? 1 : 0,
            Random(options_.seed).Fork("faults")),
      random_(Random(options_.seed).Fork("run")) {}

void ChaosRun::Run() {
  Drive({});
  if (options_.soak) JudgeGrowth();
  cluster_.Stop(kStopLimit);
  CheckNodes();
  findings_.seconds = Seconds();
}

bool ChaosRun::Found() {
  for (size_t i = 0; i < cluster_.size(); ++i) cluster_.Start(i);
  if (const std::string trouble = cluster_.Healthy(kFoundingLimit); !trouble.empty()) {
    Throw(Overloaded("the nodes did not form a cluster: " + trouble));
  }
  Say(absl::StrCat("founded: ", cluster_.size(), " nodes, ready"));
  using namespace sim;
  races_ = Add(std::make_unique<Races>(cluster_, random_.Fork("races")));
  Add(std::make_unique<Cells>(cluster_, random_.Fork("cells")));
  Add(std::make_unique<Ledgers>(cluster_, random_.Fork("ledgers"), LedgerOptions::Light()));
  Add(std::make_unique<Crowd>(cluster_, random_.Fork("crowd"), kCrowd));
  Registry of_nodes;
  const double slowness = std::max(1.0, absl::FDivDuration(options_.length, kFullSpeedFor));
  for (const auto& make : HostWorkloads(of_nodes, options_.seed, slowness)) Add(make(cluster_));
  return findings_.healthy = true;
}

void ChaosRun::Strike() {
  served_since_ = host_.clock().Now();
  const auto failed = [this](kj::Exception&& e) { Violation("exception", Words(e)); };
  auto watching = Watch().AsPromise().exclusiveJoin(Listen().AsPromise()).eagerlyEvaluate(failed);
  const absl::Time until = served_since_ + options_.length;
  while (host_.clock().Now() < until && findings_.violations.empty()) Round();
}

// Each round has ended its own faults.
bool ChaosRun::Heal() {
  for (const auto& workload : workloads_) workload->Stop();
  return findings_.healthy;
}

void ChaosRun::Round() {
  cluster_.Run(kCalm + absl::Milliseconds(static_cast<int64_t>(random_.Below(1000))));
  auto faults = deck_.Next();
  absl::Duration length = absl::ZeroDuration();
  const size_t first = findings_.faults.size();
  bool majority = true;
  for (const auto& fault : faults) majority = majority && fault.leaves_majority;
  served_since_ = majority ? host_.clock().Now() : absl::InfiniteFuture();
  for (auto& fault : faults) {
    length = std::max(length, fault.length);
    Say(absl::StrFormat("fault %d: %s: %s, for %.1f s", findings_.faults.size() + 1, fault.kind,
                        fault.what, absl::ToDoubleSeconds(fault.length)));
    findings_.faults.push_back(
        {Seconds(), fault.kind, fault.what, absl::ToDoubleSeconds(fault.length), -1});
    fault.begin();
  }
  // All faults of this round end at the same time, so that they overlap.
  cluster_.Run(length);
  for (auto& fault : faults) fault.end();
  const absl::Time ended = served_since_ = host_.clock().Now();
  const std::string trouble = cluster_.Healthy(options_.health_limit);
  const double took = absl::ToDoubleSeconds(host_.clock().Now() - ended);
  if (!trouble.empty()) {
    findings_.healthy = false;
    return Violation("healing",
                     absl::StrCat("not healthy ", absl::FormatDuration(options_.health_limit),
                                  " after the fault: ", trouble));
  }
  // At this point, `troupe status` says that all is well. So every shard must answer.
  cluster_.AskEveryShard(kSilenceMax);
  for (size_t i = first; i < findings_.faults.size(); ++i) {
    findings_.faults[i].healthy_after_seconds = took;
  }
  uint64_t answered = 0;
  for (const auto& workload : workloads_) answered += workload->answered();
  Say(absl::StrFormat("ended; healthy after %.1f s; %d calls answered", took, answered));
}

Task<void> ChaosRun::Watch() {
  for (;;) {
    auto pause = host_.timer().afterDelay(1 * kj::SECONDS);
    co_await pause;
    CheckNodes();
  }
}

Task<void> ChaosRun::Listen() {
  absl::Time answered = host_.clock().Now();
  uint64_t answers = 0;
  bool told = false;
  for (;;) {
    auto pause = host_.timer().afterDelay(ToKj(kListen));
    const absl::Time before = host_.clock().Now();
    co_await pause;
    const absl::Time now = host_.clock().Now();
    // If the sleep took far too long, this test process was stalled, and its clients could not
    // receive answers. That is not the cluster's fault, so the time without answers starts again.
    if (now - before > 4 * kListen) answered = now;
    if (std::exchange(answers, races_->answered()) != races_->answered()) {
      answered = now;
      told = false;
    }
    const absl::Duration silence = now - std::max(answered, served_since_);
    findings_.silent_seconds = std::max(findings_.silent_seconds, absl::ToDoubleSeconds(silence));
    if (silence <= kSilenceMax || std::exchange(told, true)) continue;
    Violation("liveness",
              absl::StrCat("no call has been answered for ", absl::FormatDuration(silence),
                           " though most nodes reach each other and the clients"));
  }
}

void ChaosRun::CheckNodes() {
  cluster_.LookForTroubles();
  for (size_t i = 0; i < cluster_.size(); ++i) {
    const size_t bytes = cluster_.MemoryOf(i);
    if (bytes > options_.memory_max && findings_.memory_bytes <= options_.memory_max) {
      Violation("memory",
                absl::StrCat(cluster_.name(i), " has ", bytes >> 20, " MiB resident; expected ",
                             options_.memory_max >> 20, " at most"));
    }
    findings_.memory_bytes = std::max(findings_.memory_bytes, bytes);
  }
  if (options_.soak) spared_memory_.push_back(cluster_.MemoryOf(0));
}

// Checks for memory leaks in the node that was never killed. The first third of the run is warm-up.
// After that, the node's memory may grow only by a margin for the allocator and for large calls.
void ChaosRun::JudgeGrowth() {
  constexpr size_t kSlack = 48u << 20;
  auto median = [this](size_t begin, size_t end) {
    std::vector<size_t> part(spared_memory_.begin() + static_cast<ptrdiff_t>(begin),
                             spared_memory_.begin() + static_cast<ptrdiff_t>(end));
    std::nth_element(part.begin(), part.begin() + static_cast<ptrdiff_t>(part.size() / 2),
                     part.end());
    return part[part.size() / 2];
  };
  const size_t all = spared_memory_.size();
  if (all < 12) return;
  const size_t warm = median(all / 3, all / 2), last = median(all - all / 6, all);
  findings_.growth = static_cast<double>(last) / static_cast<double>(warm);
  Say(absl::StrFormat("memory of %s, which was never killed: %d MiB when warm, %d MiB at the end",
                      cluster_.name(0), warm >> 20, last >> 20));
  if (last > warm + warm / 5 + kSlack) {
    Violation("memory", absl::StrCat("the memory of ", cluster_.name(0), " grew from ", warm >> 20,
                                     " to ", last >> 20, " MiB"));
  }
}

void ChaosRun::Say(const std::string& text) {
  std::printf("%7.1f s  %s\n", Seconds(), text.c_str());
  std::fflush(stdout);
}

void ChaosRun::Violation(const std::string& checker, const std::string& text) {
  if (++findings_.counts[checker] > kViolationsMax) return;
  findings_.violations.push_back(absl::StrCat(checker, ": ", text));
  Say("VIOLATION: " + findings_.violations.back());
}

}  // namespace troupe::chaos
