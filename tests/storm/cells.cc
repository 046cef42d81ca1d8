#include "troupe/storm/cells.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/task.h"
#include "troupe/storm/nemesis.h"

namespace troupe::sim {
namespace {

constexpr size_t kDescribedMax = 20;
constexpr int kCounters = 5, kRegisters = 3, kPairs = 3, kCellBurst = 6;
constexpr absl::Duration kCellPause = absl::Milliseconds(60);  // Average between calls of a loop.
constexpr absl::Duration kLongDeadline = absl::Seconds(30);
constexpr absl::Duration kShortDeadline = absl::Seconds(2);
const std::string kFirst = "client1", kSecond = "client2", kHasty = "client3";

class CellActor final : public Actor<Cell, CellState> {
 public:
  explicit CellActor(std::shared_ptr<PlantedBug> planted) : planted_(std::move(planted)) {}

 private:
  kj::Promise<void> misbehave(MisbehaveContext) override {
    return planted_ != nullptr && *planted_ ? (*planted_)() : kj::READY_NOW;
  }
  kj::Promise<void> add(AddContext call) override {
    call.getResults().setValue(value_ += call.getParams().getBy());
    return kj::READY_NOW;
  }
  kj::Promise<void> get(GetContext call) override {
    call.getResults().setValue(value_);
    return kj::READY_NOW;
  }
  kj::Promise<void> write(WriteContext call) override {
    value_ = call.getParams().getValue();
    return kj::READY_NOW;
  }
  kj::Promise<void> addTo(AddToContext call) override { return AddTo(call); }
  Task<void> AddTo(AddToContext call) {
    value_ += call.getParams().getBy();
    auto request = context().Get<Cell>(call.getParams().getOther().cStr()).addRequest();
    request.setBy(call.getParams().getBy());
    auto sent = request.send();
    auto reply = co_await sent;
    call.getResults().setValue(value_);
  }
  void Save(CellState::Builder out) const override { out.setValue(value_); }
  void Load(CellState::Reader in) override { value_ = in.getValue(); }

  const std::shared_ptr<PlantedBug> planted_;
  uint64_t value_ = 0;
};

std::string Key(const char* what, int number) { return absl::StrCat(what, number); }

// Returns the name under which the history records a call. For registers, the history says "read"
// instead of "get", as the model in linearizability.h expects.
std::string HistoryCall(const std::string& key, const std::string& call) {
  return key.starts_with("register") && call == "get" ? "read" : call;
}
std::string HistoryValue(const std::string& key, uint64_t value) {
  return key.starts_with("register") && value == 0 ? "" : absl::StrCat(value);
}

}  // namespace

void Cells::Register(Registry& registry, std::shared_ptr<PlantedBug> planted) {
  registry.Host<CellActor>([planted] { return std::make_unique<CellActor>(planted); });
}

const std::vector<std::string>& Cells::client_names() {
  static const std::vector<std::string> names = {kFirst, kSecond, kHasty};
  return names;
}

Cells::Cells(Testbed& bed, Random random) : Workload("cells", bed, random) {
  for (const auto& name : client_names()) bed_.AddClient(name);
}

std::optional<Model> Cells::ModelOf(const std::string& key) const {
  if (key.starts_with("from") || key.starts_with("to")) return std::nullopt;
  return key.starts_with("register") ? Model::kRegister : Model::kCounter;
}

void Cells::Start() {
  stopped_ = false;
  for (int i = 0; i < kCounters; ++i) {
    CountLoop(i == 0 ? kHasty : kFirst, Key("counter", i));
    ReadLoop(Key("counter", i));
  }
  for (int i = 0; i < kRegisters; ++i) {
    for (const auto& client : client_names()) RegisterLoop(client, Key("register", i));
  }
  for (int i = 0; i < kPairs; ++i) PairLoop(i);
  BurstLoop(kFirst, "burst0");
  BurstLoop(kHasty, "burst1");
}

// ---- One call

kj::Promise<uint64_t> Cells::Send(const std::string& client, const std::string& key,
                                  const std::string& call, uint64_t argument) {
  auto cell = bed_.client(client).Get<Cell>(
      key, {.deadline = client == kHasty ? kShortDeadline : kLongDeadline});
  if (call == "get") {
    return cell.getRequest().send().then([](auto&& reply) { return reply.getValue(); });
  }
  if (call == "write") {
    auto request = cell.writeRequest();
    request.setValue(argument);
    return request.send().then([](auto&&) { return uint64_t{0}; });
  }
  if (call == "addTo") {
    auto request = cell.addToRequest();
    request.setOther(absl::StrCat("to", key.substr(4)));  // "from1" calls "to1".
    request.setBy(argument);
    return request.send().then([](auto&& reply) { return reply.getValue(); });
  }
  auto request = cell.addRequest();
  request.setBy(argument);
  return request.send().then([](auto&& reply) { return reply.getValue(); });
}

void Cells::Call(const std::string& client, const std::string& key, const std::string& call,
                 uint64_t argument, Done done) {
  const absl::Time now = bed_.Now();
  std::vector<std::string> arguments;
  if (call != "get") arguments.push_back(absl::StrCat(argument));
  const std::string object =
      absl::StrCat(key, lives_[key] == 0 ? "" : absl::StrCat("~", lives_[key]));
  const auto number = history_.Invoke(now, client, object, HistoryCall(key, call), arguments);
  ++open_;
  calls_.emplace(number, Open{client, key, call, now});
  tasks_.add(Send(client, key, call, argument)
                 .then([this, number, done](uint64_t value) { Returned(number, value, done); },
                       [this, number, done](kj::Exception&& e) { Failed(number, e, done); }));
}

void Cells::Returned(History::Number number, uint64_t value, const Done& done) {
  --open_;
  auto open = calls_.extract(number).mapped();
  ++answered_;
  history_.Return(bed_.Now(), number, open.call == "write" ? "" : HistoryValue(open.object, value));
  done(&value);
}

void Cells::Failed(History::Number number, const kj::Exception& exception, const Done& done) {
  --open_;
  auto open = calls_.extract(number).mapped();
  ++unknown_;
  if (IsUnexplained(exception)) {
    Report(absl::StrCat(open.client, ": ", open.call, " at ", open.object,
                        " failed: ", Words(exception)));
  }
  const absl::Duration took = bed_.Now() - open.since;
  if (took > kLongDeadline + absl::Seconds(5)) {
    Report(absl::StrCat(open.client, ": ", open.call, " at ", open.object, " ended only after ",
                        absl::FormatDuration(took)));
  }
  done(nullptr);
}

// A loop that pauses counts as open, so that no loop is left when Start() is called again.
void Cells::Later(const std::string& client, std::function<void()> next) {
  if (stopped_) return;
  ++open_;
  const auto pause = kCellPause * (0.5 + random_.Unit());
  auto& timer = ClientAccess(bed_.client(client)).timer();
  tasks_.add(timer.afterDelay(ToKj(pause)).then([this, next = std::move(next)] {
    --open_;
    if (!stopped_) next();
  }));
}

// ---- Loops that make calls

// Adds to a counter that no other client changes. Each answer must be higher than the last one: by
// exactly 1, or by more if adds with an unknown outcome took effect in between.
void Cells::CountLoop(const std::string& client, const std::string& key) {
  auto& counter = counters_[key];
  ++counter.asked;
  Call(client, key, "add", 1, [this, client, key, before = counter](auto* value) {
    auto& counter = counters_[key];
    if (value != nullptr && counter.life == before.life) {
      ++counter.done;
      if (*value <= before.newest || *value < counter.done || *value > counter.asked) {
        Report(absl::StrCat(key, ": add answered ", *value, " after ", before.newest, ", of ",
                            counter.done, " answered and ", counter.asked, " asked"));
      }
      counter.newest = std::max(counter.newest, *value);
    }
    Later(client, [this, client, key] { CountLoop(client, key); });
  });
}

// Reads a counter again and again. No read may return less than an answer that came before the read
// began.
void Cells::ReadLoop(const std::string& key) {
  const auto before = counters_[key];
  Call(kSecond, key, "get", 0, [this, key, before](auto* value) {
    auto& counter = counters_[key];
    if (value != nullptr && counter.life == before.life) {
      if (*value < before.newest || *value > counter.asked) {
        Report(absl::StrCat(key, ": a read answered ", *value, "; ", before.newest,
                            " was answered before, ", counter.asked, " asked"));
      }
      counter.newest = std::max(counter.newest, *value);
    }
    Later(kSecond, [this, key] { ReadLoop(key); });
  });
}

// Reads and writes a register, an actor that holds one value. The history of these calls is checked
// at the end.
void Cells::RegisterLoop(const std::string& client, const std::string& key) {
  auto done = [this, client, key](auto*) {
    Later(client, [this, client, key] { RegisterLoop(client, key); });
  };
  if (random_.Chance(0.5)) {
    Call(client, key, "get", 0, done);
  } else {
    Call(client, key, "write", next_value_++, done);
  }
}

void Cells::PairLoop(int pair) {
  const std::string client = pair == 0 ? kHasty : kSecond, from = Key("from", pair);
  auto& counter = counters_[from];
  ++counter.asked;
  ++counters_[Key("to", pair)].asked;
  Call(client, from, "addTo", 1, [this, client, from, pair, life = counter.life](auto* v) {
    auto &counter = counters_[from], &other = counters_[Key("to", pair)];
    if (v != nullptr && counter.life == life) {
      counter.newest = std::max(counter.newest, *v);
      ++counter.done;
      ++other.done;
    }
    Later(client, [this, pair] { PairLoop(pair); });
  });
}

// Makes several calls at once, and checks that they take effect in the order in which they were
// made.
void Cells::BurstLoop(const std::string& client, const std::string& key) {
  struct Burst {
    std::vector<uint64_t> answers = std::vector<uint64_t>(kCellBurst);
    int open = kCellBurst;
  };
  auto burst = std::make_shared<Burst>();
  counters_[key].asked += kCellBurst;
  for (size_t i = 0; i < kCellBurst; ++i) {
    Call(client, key, "add", 1,
         [this, client, key, burst, i, before = counters_[key]](auto* value) {
           auto& counter = counters_[key];
           if (value != nullptr && counter.life == before.life) {
             ++counter.done;
             burst->answers[i] = *value;
             counter.newest = std::max(counter.newest, *value);
             if (*value <= before.newest || *value > counter.asked) {
               Report(absl::StrCat(key, ": add answered ", *value, " after ", before.newest));
             }
           }
           if (--burst->open != 0) return;
           std::erase(burst->answers, 0u);
           if (counter.life == before.life &&
               std::adjacent_find(burst->answers.begin(), burst->answers.end(),
                                  std::greater_equal<>()) != burst->answers.end()) {
             Report(absl::StrCat(key, ": a burst's calls took effect out of order"));
           }
           Later(client, [this, client, key] { BurstLoop(client, key); });
         });
  }
}

// ---- Final checks

uint64_t Cells::Read(const std::string& key) {
  const auto got = std::make_shared<std::optional<uint64_t>>();
  Call(kSecond, key, "get", 0, [got](auto* value) {
    if (value != nullptr) *got = *value;
  });
  if (AwaitIdle() && !*got) Report(absl::StrCat(key, ": cannot be read after healing"));
  return got->value_or(0);
}

void Cells::Check() {
  if (!AwaitIdle()) return;
  for (const auto& [key, counter] : counters_) {
    const uint64_t value = Read(key);
    if (value >= counter.done && value >= counter.newest && value <= counter.asked) continue;
    Report(absl::StrCat(key, ": holds ", value, "; ", counter.done, " were answered, the newest ",
                        counter.newest, ", and ", counter.asked, " asked"));
  }
  for (int i = 0; i < kRegisters; ++i) Read(Key("register", i));
}

void Cells::Forget(const std::set<ShardId>& shards) {
  auto map = bed_.NewestMap();
  auto lost = [&](const std::string& key) {
    const ActorId actor{capnp::typeId<Cell>(), key};
    return shards.contains(ShardOf(actor, *map));
  };
  for (auto& [key, counter] : counters_) {
    if (lost(key)) counter = Counter{++lives_[key], 0, 0, 0};
  }
  for (int i = 0; i < kRegisters; ++i) {
    if (lost(Key("register", i))) ++lives_[Key("register", i)];
  }
}

std::string Cells::DescribeOpen() {
  std::string out = Workload::DescribeOpen();
  const auto map = bed_.NewestMap();
  size_t said = 0;
  for (const auto& [number, open] : calls_) {
    if (++said > kDescribedMax) break;
    const ActorId actor{capnp::typeId<Cell>(), open.object};
    const auto* node = map ? map->FindBoot(map->shards[ShardOf(actor, *map)].primary) : nullptr;
    absl::StrAppend(&out, "\n  ", open.client, " waits for ", open.call, " at ", open.object, " (",
                    node == nullptr ? "" : node->name, ") since ",
                    absl::FormatDuration(bed_.Now() - open.since));
  }
  return out;
}

}  // namespace troupe::sim
