#include "troupe/actors/node/watchdog.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

namespace {

constexpr absl::Duration kLookEvery = absl::Milliseconds(100);
// A worker that has been busy for this long counts as blocked. It gets no new connections, and the
// log and the status say so. An idle worker wakes up much more often (Ticker::kRestMax).
constexpr absl::Duration kBlockedFrom = absl::Milliseconds(500);
constexpr absl::Duration kWatchdogSubmitLimit = absl::Seconds(1);
constexpr size_t kSuspectsMax = 16;
constexpr char kUseOffload[] = "run blocking or long work with Offload()";

}  // namespace

Watchdog::Watchdog(Machine& machine, NodeWorkers& workers, Membership& membership, uint64_t build,
                   std::function<void(std::string)> end)
    : machine_(machine),
      host_(machine.control()),
      workers_(workers),
      membership_(membership),
      build_(build),
      end_(std::move(end)),
      tasks_(host_.log(), "the watchdog failed") {
  for (size_t i = 0; i < workers.size(); ++i) {
    blockages_.push_back({.waited = machine.worker(i).Sample().waited});
  }
  tasks_.add(Watch(host_.clock().Now()));
}

kj::Promise<void> Watchdog::Watch(absl::Time last) {
  return host_.timer().afterDelay(ToKj(kLookEvery)).then([this, last] {
    const absl::Time now = host_.clock().Now();
    for (size_t i = 0; i < blockages_.size(); ++i) Look(i, now - last);
    ForgiveWhatHasEnded();
    return Watch(now);
  });
}

void Watchdog::Look(size_t worker, absl::Duration elapsed) {
  const absl::Time now = host_.clock().Now();
  LoopSample sample = machine_.worker(worker).Sample();
  Blockage& blockage = blockages_[worker];
  const absl::Duration waited = sample.waited - std::exchange(blockage.waited, sample.waited);
  if (waited > kLookEvery && starved_lines_.Admit(now)) {
    host_.log().Warning(
        "an event loop got no processor time: the machine is busy, or a limit was reached",
        {{"ms", absl::ToInt64Milliseconds(waited)}});
  }
  if (sample.pauses != blockage.pauses) {
    const bool by_actors = !blockage.suspects.empty() && blockage.time >= 0.9 * kLookEvery;
    if (by_actors && blocked_lines_.Admit(now)) {
      host_.log().Warning("an event loop was blocked",
                          {{"ms", absl::ToInt64Milliseconds(blockage.time)},
                           {"by", Culprit(blockage)},
                           {"advice", kUseOffload}});
    }
    blockage = {.pauses = sample.pauses, .waited = sample.waited};
    if (sample.code) blockage.suspects.push_back({std::move(sample.code)});
    return workers_.SetBlocked(worker, "");
  }
  // If this look comes late, the process may have been paused. The kernel reports a wait for a
  // processor when the wait is over, so `ran` is negative if it began before the last look.
  const absl::Duration ran = std::min(elapsed - waited, 1.2 * kLookEvery);
  const bool seen = static_cast<bool>(sample.code);
  Note(blockage, std::move(sample.code), ran);
  if (seen) Judge(worker, blockage.suspects.back());
  if (blockage.time < kBlockedFrom) return;
  const int64_t ms = absl::ToInt64Milliseconds(blockage.time);
  workers_.SetBlocked(worker,
                      absl::StrCat(Culprit(blockage), " has blocked a worker for ", ms, " ms"));
  if (blockage.time < 2 * std::max(blockage.told, kBlockedFrom)) return;
  blockage.told = blockage.time;
  host_.log().Warning("a worker is blocked",
                      {{"worker", worker}, {"ms", ms}, {"by", Culprit(blockage)}});
}

// Adds the time since the last look. A method that loops over co_await leaves its code for a moment
// in each round, so the time without any actor's code counts for the code that was seen last.
void Watchdog::Note(Blockage& blockage, UserCode code, absl::Duration ran) {
  const auto add = [ran](absl::Duration& time) { time = std::max(time + ran, absl::Duration()); };
  add(blockage.time);
  auto& suspects = blockage.suspects;
  if (code) {
    const auto known = std::ranges::find_if(
        suspects, [&code](const Suspect& suspect) { return suspect.code.IsSameRun(code); });
    if (known == suspects.end()) {
      if (suspects.size() == kSuspectsMax) suspects.erase(suspects.begin());
      return suspects.push_back({std::move(code)});
    }
    std::rotate(known, known + 1, suspects.end());
  }
  if (!suspects.empty()) add(suspects.back().time);
}

std::string Watchdog::Culprit(const Blockage& blockage) const {
  if (blockage.suspects.empty())
    return "unknown code (troupe's own, or a continuation of a promise)";
  const Suspect& longest = *std::ranges::max_element(blockage.suspects, {}, &Suspect::time);
  const UserCode::Owner& owner = longest.code.owner();
  const char* const place = longest.code.occasion().place;
  return absl::StrCat(2 * longest.time < blockage.time ? "a series of methods, among them " : "",
                      *place == 0 ? "troupe's own work" : place, " on ",
                      NameOf({owner.type, owner.key}, membership_.map().get()));
}

// Returns true if this code has no caller, and has blocked a worker before but has then returned.
// Such code runs again after its shard has failed over. If it caused a failover at its limit each
// time, it would never get done.
bool Watchdog::EndedBefore(const UserCode& code) const {
  const SharedMap map = membership_.map();
  return code.occasion().caller == Caller::kNone &&
         std::ranges::any_of(map->bugs, [&](const Bug& bug) {
           return bug.forgiven && !bug.is_crash() && bug.build == build_ &&
                  bug.type == code.owner().type && bug.key == code.owner().key &&
                  bug.place == code.occasion().place;
         });
}

void Watchdog::Judge(size_t worker, Suspect& suspect) {
  const UserCode::Owner& owner = suspect.code.owner();
  const UserCode::Occasion& occasion = suspect.code.occasion();
  const bool stuck = suspect.time >= kStuckAfterLimits * owner.block_limit;
  if (suspect.time < owner.block_limit || (!stuck && EndedBefore(suspect.code))) return;
  const SharedMap map = membership_.map();
  const NodeEntry* self = map->FindBoot(membership_.boot());
  if (self == nullptr) return;
  if (suspect.number == 0) suspect.number = ++last_number_;
  const Bug bug{
      .node = self->name,
      .boot = self->boot,
      .number = suspect.number,
      .build = build_,
      .cause = "",
      .type = owner.type,
      .key = owner.key,
      .place = std::string(std::string_view(occasion.place).substr(0, CrashNote::kPlaceBytesMax)),
      .call = occasion.call,
      .caller = occasion.caller};
  const bool recorded = std::ranges::any_of(map->bugs, [&bug](const Bug& known) {
    return known.boot == bug.boot && known.number == bug.number;
  });
  const bool ends = stuck && MayEnd();
  const bool down = self->state == NodeState::kDown;
  // Report a bug that the map does not have yet. If the node has been readmitted since the report,
  // because shards needed it, mark it down again only if it must end, or if this worker has a
  // primary again.
  if (!recorded || (!down && (ends || Leads(worker, *map)))) {
    const auto grounds = ends ? MarkDown::Grounds::kStuck : MarkDown::Grounds::kEvidence;
    Submit(MarkDown{self->name, self->boot, self->readmissions, grounds, bug});
  } else if (ends) {
    end_(absl::StrCat(Describe(bug, *map), " for ", absl::ToInt64Seconds(suspect.time),
                      " s, and only a restart can stop it"));
  }
}

bool Watchdog::Leads(size_t worker, const ClusterState& map) const {
  for (size_t shard = worker; shard < map.shards.size(); shard += blockages_.size()) {
    if (map.shards[shard].primary == membership_.boot()) return true;
  }
  return false;
}

// A voter without a data directory loses its vote when it ends. So it ends only if the other voters
// are enough to let its next process in.
bool Watchdog::MayEnd() const {
  const SharedMap map = membership_.map();
  const auto& voters = map->voters;
  const size_t others = std::ranges::count_if(voters, [&](const VoterId& voter) {
    const NodeEntry* node = map->FindNode(voter.node);
    return node != nullptr && node->state == NodeState::kUp && node->boot != membership_.boot();
  });
  return machine_.data_directory() != nullptr || 2 * others > voters.size();
}

// Asks the cluster to forgive the bugs of this process whose code has returned. The node asks for
// its readmission only when they are forgiven.
void Watchdog::ForgiveWhatHasEnded() {
  const SharedMap map = membership_.map();
  for (const Bug& bug : map->bugs) {
    if (bug.boot != membership_.boot() || bug.forgiven) continue;
    const bool blocks = std::ranges::any_of(blockages_, [&bug](const Blockage& blockage) {
      return std::ranges::count(blockage.suspects, bug.number, &Suspect::number) > 0;
    });
    if (!blocks) Submit(Forgive{bug.boot, bug.number});
  }
}

// Sends one command at a time. A later look sends what is still needed then.
void Watchdog::Submit(Command command) {
  if (std::exchange(submitting_, true)) return;
  tasks_.add(membership_.Submit(std::move(command), kWatchdogSubmitLimit)
                 .catch_([](kj::Exception&&) {})
                 .then([this] { submitting_ = false; }));
}

}  // namespace troupe
