#include "diary.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "diary_actor.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"

namespace troupe::sim {
namespace {

constexpr int kDiaries = 2;
// Maximum number of calls to one diary (a test actor). It takes too long to check a longer history.
constexpr int kCallsMax = 150;
constexpr size_t kOpenDiariesMax = 60;
// Average pause between two calls of one client loop.
constexpr absl::Duration kDiaryPause = absl::Milliseconds(50);
constexpr absl::Duration kDiaryDeadline = absl::Seconds(20);
constexpr absl::Duration kHastyDiaryDeadline = absl::Seconds(1);
// In a healthy cluster, a reminder must be handled within this time after it was due.
constexpr absl::Duration kLate = absl::Seconds(3);
// At the end of a run, the diaries (test actors) may need time to handle missed reminders. So they
// are checked again and again, but at most this many times.
constexpr int kDiaryLooksMax = 15;
const char* const kClients[] = {"diarist1", "diarist2"};

}  // namespace

DiaryHabits::DiaryHabits(Random r) : random(r) {
  const absl::Duration idle[] = {absl::Milliseconds(60), absl::Milliseconds(300), absl::Seconds(2),
                                 absl::ZeroDuration()};
  options.idle_timeout = idle[random.Below(4)];
  failures = random.Chance(0.5) ? 0.05 : 0;
  auto& supervision = options.supervision;
  supervision.window = absl::Seconds(10);
  supervision.pause_min = absl::Milliseconds(20);
  supervision.pause_max = absl::Milliseconds(200);
  supervision.suspended_for = absl::Seconds(1);
}

void Diaries::Register(Registry& registry, std::shared_ptr<DiaryHabits> habits) {
  registry.Host<DiaryActor>([habits] { return std::make_unique<DiaryActor>(habits); },
                            habits->options);
}

Diaries::Diaries(Testbed& bed, Random random, std::shared_ptr<DiaryHabits> habits)
    : Workload("diaries", bed, random), habits_(std::move(habits)) {
  for (const char* client : kClients) bed_.AddClient(client);
}

void Diaries::Start() {
  for (const char* client : kClients) {
    for (int i = 0; i < 2; ++i) Repeat(client, kDiaryPause, [this, client] { Next(client); });
  }
}

void Diaries::Stop() {
  stopped_ = true;
  habits_->failures = 0;
}

std::string Diaries::AnyKey() {
  const int diary = static_cast<int>(random_.Below(kDiaries));
  const auto key = absl::StrCat("diary", diary, ".", calls_[diary]++ / kCallsMax);
  keys_.insert(key);
  return key;
}

void Diaries::Next(const std::string& client) {
  if (open_ >= kOpenDiariesMax) return;
  const std::string key = AnyKey();
  auto diary = bed_.client(client).Get<Diary>(
      key, {.deadline = random_.Chance(0.1) ? kHastyDiaryDeadline : kDiaryDeadline});
  const double kind = random_.Unit();
  const uint64_t by = 1 + random_.Below(1000);
  if (kind < 0.4) {
    auto call = Begin(client, key, "get", 0);
    Watch(call, diary.lookRequest().send().then([this, call](auto&& reply) {
      Returned(call, reply.getValue(), reply.getWrong());
    }));
  } else if (kind < 0.9) {
    Add(client, key, diary);
  } else if (kind < 0.94) {
    auto call = Begin(client, key, "erase", 0);
    Watch(call, diary.eraseRequest().send().then([this, call](auto&&) {
      --open_;
      history_.Return(bed_.Now(), call.number, "");
    }));
  } else {
    auto call = Begin(client, key, "bump", by);
    call.fails = true;
    auto request = diary.failRequest();
    request.setBy(by);
    Watch(call, request.send().then([this, call](auto&&) {
      --open_;
      bed_.problem("failed turn", absl::StrCat(call.key, ": a call that fails was answered"));
    }));
  }
}

void Diaries::Add(const std::string& client, const std::string& key, Diary::Client diary) {
  const uint64_t count = random_.Chance(0.2) ? 4 : 1;
  const uint64_t parting = random_.Below(3 * count);
  for (uint64_t i = 0; i < count; ++i) {
    const uint64_t by = 1 + random_.Below(1000);
    auto call = Begin(client, key, "add", by);
    auto request = diary.addRequest();
    request.setBy(by);
    request.setParting(i == parting);
    request.setClient(client);
    request.setOrder(next_order_++);
    Watch(call, request.send().then([this, call](auto&& reply) {
      Returned(call, reply.getValue(), reply.getWrong());
    }));
  }
}

Diaries::Call Diaries::Begin(const std::string& client, const std::string& key,
                             const std::string& call, uint64_t by) {
  std::vector<std::string> arguments;
  if (by != 0) arguments.push_back(absl::StrCat(by));
  ++open_;
  return {client, key, false, history_.Invoke(bed_.Now(), client, key, call, std::move(arguments))};
}

void Diaries::Watch(const Call& call, kj::Promise<void> promise) {
  tasks_.add(promise.then([] {}, [this, call](kj::Exception&& e) { Ended(call, e); }));
}

void Diaries::Returned(const Call& call, uint64_t value, kj::StringPtr wrong) {
  --open_;
  history_.Return(bed_.Now(), call.number, absl::StrCat(value));
  Wrong(call.key, wrong);
}

void Diaries::Wrong(const std::string& key, kj::StringPtr wrong) {
  if (wrong.size() == 0) return;
  Report(absl::StrCat(key, ": ", wrong.cStr()));
}

// Records in the history whether a failed call took effect, as far as the error shows that
// (docs/semantics.md).
void Diaries::Ended(const Call& call, const kj::Exception& exception) {
  --open_;
  const absl::Time now = bed_.Now();
  const std::string words = Words(exception);
  const auto says = [&words](const char* text) { return words.find(text) != std::string::npos; };
  if (call.fails && says("told to fail") && says("a call")) {
    return history_.Refuse(now, call.number);
  }
  const bool nothing = says("could not go on") || says("is suspended") ||
                       says("did not get its turn") || says("waited for its turn") ||
                       says("mailbox of") || says("a later call of its caller has begun");
  if (nothing) return history_.Refuse(now, call.number);
  if (!IsUnexplained(exception)) return;
  bed_.problem("exactly once", absl::StrCat(call.client, " at ", call.key, ": ", words));
}

// ---- Final checks

void Diaries::Check() {
  // Waits until no diary is suspended any more. troupe suspends an actor that fails too often.
  bed_.Run(2 * habits_->options.supervision.suspended_for);
  for (int i = 1; i <= kDiaryLooksMax; ++i) {
    if (!AwaitIdle()) return;
    told_.clear();
    for (const auto& key : keys_) Ask(key);
    AwaitIdle();
    // For each reminder, a diary calls the actor "tower". Ask the tower last, so that it has
    // already received the calls for all reminders that the diaries have just reported.
    Ask(kTower);
    if (!AwaitIdle()) return;
    if (Judge(i == kDiaryLooksMax)) return;
    bed_.Run(absl::Seconds(2));
  }
}

void Diaries::Ask(const std::string& key) {
  ++open_;
  auto request = bed_.client(kClients[0]).Get<Diary>(key).tellRequest();
  tasks_.add(request.send().then(
      [this, key](auto&& reply) {
        --open_;
        auto state = reply.getState();
        Wrong(key, state.getWrong());
        auto& told = told_[key];
        for (int64_t due : state.getServed()) told.served.push_back(due);
        for (auto ring : state.getRung()) {
          told.rung.push_back({ring.getDiary().cStr(), ring.getDue()});
        }
      },
      [this, key](kj::Exception&& e) {
        --open_;
        bed_.problem("healing", absl::StrCat(key, " cannot be asked after healing: ", Words(e)));
      }));
}

bool Diaries::Judge(bool last) {
  // The client's wall clock is up to 50 ms off, which is much less than kLate.
  auto& clock = ClientAccess(bed_.client(kClients[0])).host().clock();
  const int64_t late = absl::ToUnixNanos(clock.WallNow() - kLate);
  const auto& tower = told_[kTower].rung;
  const std::set<std::pair<std::string, int64_t>> rung(tower.begin(), tower.end());
  bool on_time = true;
  for (const auto& [key, told] : told_) {
    if (key == kTower) continue;
    // After a node's clock has jumped, the diaries there handle all missed reminders one by one,
    // and are late for a while. So in runs with such jumps, late reminders are not an error.
    const bool judged = !habits_->clocks_jump;
    if (judged && (told.served.empty() || told.served.back() < late)) {
      on_time = false;
      if (last) Report(absl::StrCat(key, " has served no reminder, or has served reminders late"));
    }
    for (int64_t due : told.served) {
      if (rung.contains({key, due})) continue;
      Report(absl::StrCat(key, " has served ", due, ", but the tower got no call about it"));
    }
  }
  return on_time;
}

}  // namespace troupe::sim
