#include "troupe/storm/races.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/storm/workload.capnp.h"

namespace troupe::sim {
namespace {

constexpr size_t kCallsMax = 400;  // Maximum number of calls to one actor.
// Maximum number of calls with an unknown outcome to one actor. Each such call may double the time
// that the check for linearizability takes.
constexpr size_t kUnknownMax = 6;
constexpr size_t kChecksAtOnce = 32;
constexpr size_t kRacers = 6, kCallersOfRacer = 2;  // Clients, and concurrent callers in each.

// How long each client waits for an answer. Some clients give up before a failover is over.
constexpr absl::Duration kLimits[] = {absl::Milliseconds(300), absl::Seconds(2), absl::Seconds(10),
                                      absl::Seconds(20)};

// Returns true if the call was refused because a limit was reached. Such a call has not run.
bool IsRefusal(const kj::Exception& e, const std::string& words) {
  return e.getType() == kj::Exception::Type::OVERLOADED &&
         (absl::StrContains(words, "the mailbox of ") ||
          absl::StrContains(words, "calls are unanswered"));
}

// Returns true if neither faults nor lack of time can explain the error. A "Stale" error is fine:
// it only means that the caller has already made newer calls.
bool IsWrong(const kj::Exception& e, const std::string& words) {
  return (e.getType() == kj::Exception::Type::FAILED && !absl::StrContains(words, "Stale")) ||
         e.getType() == kj::Exception::Type::UNIMPLEMENTED;
}

class SlateActor final : public Actor<Slate, SlateState> {
  kj::Promise<void> read(ReadContext call) override {
    call.getResults().setValue(value_);
    return kj::READY_NOW;
  }
  kj::Promise<void> write(WriteContext call) override {
    value_ = call.getParams().getValue().cStr();
    return kj::READY_NOW;
  }
  kj::Promise<void> cas(CasContext call) override {
    const bool done = value_ == call.getParams().getExpected().cStr();
    if (done) value_ = call.getParams().getValue().cStr();
    call.getResults().setDone(done);
    return kj::READY_NOW;
  }
  void Save(SlateState::Builder out) const override { out.setValue(value_); }
  void Load(SlateState::Reader in) override { value_ = in.getValue().cStr(); }
  std::string value_;
};

}  // namespace

void Races::Register(Registry& registry) { registry.Host<SlateActor>(); }

void Races::Start() {
  for (size_t i = 0; i < kRacers; ++i) {
    const std::string client = absl::StrCat("racer", i);
    bed_.AddClient(client);
    for (size_t caller = 0; caller < kCallersOfRacer; ++caller) {
      tasks_.add(Caller(client, kLimits[i % std::size(kLimits)], Random(random_.Next())));
    }
  }
}

void Races::Check() {
  if (!AwaitIdle()) return;
  for (Subject& subject : all_) {
    tasks_.add(CheckOne(subject));
    if (open_ >= kChecksAtOnce && !AwaitIdle()) return;
  }
  AwaitIdle();
}

// The last value of a counter must be at least the sum of the answered adds, and at most that sum
// plus all adds with an unknown outcome.
Task<void> Races::CheckOne(Subject& subject) {
  const bool counts = ModelOf(subject.key) == Model::kCounter;
  ++open_;
  auto read = Perform("racer0", subject, {counts ? "get" : "read", {}}, kIdleLimit);
  const bool answered = co_await read;
  --open_;
  if (!answered) bed_.problem("healing", subject.key + " cannot be read after healing");
  if (!answered || !counts) co_return;
  const uint64_t last = std::stoull(subject.last_read);
  if (last < subject.added) bed_.problem("lost write", subject.key + " lost an answered add");
  if (last > subject.added + subject.maybe_added) {
    bed_.problem("doubled write", subject.key + " added twice");
  }
}

// These histories are short, so the search must decide each of them.
size_t Races::JudgeHistory(const LinearizabilityLimits&) {
  const size_t undecided = Workload::JudgeHistory({});
  if (undecided > 0) {
    bed_.problem("linearizability", absl::StrCat(undecided, " races could not be judged"));
  }
  return undecided;
}

Task<void> Races::Caller(std::string client, absl::Duration limit, Random random) {
  ++open_;
  while (!stopped_) {
    auto pause = ClientAccess(bed_.client(client))
                     .timer()
                     .afterDelay((2 + random.Below(20)) * kj::MILLISECONDS);
    co_await pause;
    Subject& subject = Pick(random.Below(in_use_.size()));
    auto done = Perform(client, subject, Choose(subject, random), limit);
    co_await done;
  }
  --open_;
}

Task<bool> Races::Perform(std::string client, Subject& subject, Action action,
                          absl::Duration limit) {
  ++subject.calls;
  const uint64_t by = action.call == "add" ? std::stoull(action.arguments[0]) : 0;
  const auto number =
      history_.Invoke(bed_.Now(), client, subject.key, action.call, action.arguments);
  auto sent = Send(bed_.client(client), subject.key, action, limit);
  auto outcome = co_await Settled(sent);
  if (outcome.ok()) {
    ++answered_;
    subject.added += by;
    if (action.arguments.empty()) subject.last_read = outcome.value();
    history_.Return(bed_.Now(), number, outcome.value());
    co_return true;
  }
  const std::string words = Words(outcome.error());
  if (IsWrong(outcome.error(), words)) Report("a call failed: " + words);
  if (IsRefusal(outcome.error(), words)) {
    history_.Refuse(bed_.Now(), number);
  } else {
    ++subject.unknown;
    subject.maybe_added += by;
  }
  co_return false;
}

Races::Subject& Races::Pick(size_t slot) {
  Subject*& subject = in_use_[slot];
  if (subject == nullptr || subject->calls >= kCallsMax || subject->unknown >= kUnknownMax) {
    all_.push_back({absl::StrCat(slot % 2 == 0 ? "register-" : "counter-", all_.size())});
    subject = &all_.back();
  }
  return *subject;
}

Races::Action Races::Choose(const Subject& subject, Random& random) {
  const uint64_t die = random.Below(100);
  if (ModelOf(subject.key) == Model::kCounter) {
    if (die < 30) return {"get", {}};
    // The amounts differ, so that a wrong sum shows which add is missing or doubled.
    return {"add", {absl::StrCat(1 + random.Below(1'000'000))}};
  }
  if (die < 40) return {"read", {}};
  const std::string value = absl::StrCat(++next_value_);
  if (die < 70) return {"write", {value}};
  return {"cas", {subject.last_read, value}};
}

kj::Promise<std::string> Races::Send(Client& client, const std::string& key, const Action& action,
                                     absl::Duration limit) {
  const CallOptions options{.deadline = limit};
  const auto& arguments = action.arguments;
  if (action.call == "get" || action.call == "add") {
    auto ref = client.Get<Cell>(key, options);
    if (action.call == "get") {
      return ref.getRequest().send().then([](auto&& r) { return absl::StrCat(r.getValue()); });
    }
    auto request = ref.addRequest();
    request.setBy(std::stoull(arguments[0]));
    return request.send().then([](auto&& r) { return absl::StrCat(r.getValue()); });
  }
  auto ref = client.Get<Slate>(key, options);
  if (action.call == "read") {
    return ref.readRequest().send().then([](auto&& r) { return std::string(r.getValue().cStr()); });
  }
  if (action.call == "write") {
    auto request = ref.writeRequest();
    request.setValue(arguments[0]);
    return request.send().then([](auto&&) { return std::string(); });
  }
  auto request = ref.casRequest();
  request.setExpected(arguments[0]);
  request.setValue(arguments[1]);
  return request.send().then([](auto&& r) { return std::string(r.getDone() ? "true" : "false"); });
}

}  // namespace troupe::sim
