#include "troupe/testing/search/performance.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/client_access.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/testing/search/real_clock.h"
#include "troupe/testing/search/trial.h"
#include "troupe/testing/watched_actor.h"

namespace troupe::testing {
namespace {

constexpr absl::Duration kLookEvery = absl::Milliseconds(100);
constexpr absl::Duration kRest = absl::Milliseconds(300);  // Without a turn.
constexpr absl::Duration kDeadlocked = absl::Seconds(2);
constexpr absl::Duration kLastJump = absl::Hours(24 * 40);  // Wakes even monthly reminders.
constexpr absl::Duration kWakesWithin = absl::Seconds(2);   // An idle shard sees a jump late.
constexpr size_t kLineBytesMax = 300;
constexpr char kTwoBodies[] = " sends two bodies with one Idempotency-Key: ";

// The advice of the nodes is for operators. In a search, no code changes and no disk is lost.
std::string WithAdviceForTests(const std::string& what) {
  return absl::StrReplaceAll(
      what,
      {{"run the earlier code, or use Patched()",
        "read clocks, random numbers and state only in flow.Step(), and use only what it returns"},
       {"start the nodes that had replicas, or see `troupe recover`",
        "$Troupe.memoryOnly actors do not survive .power_cuts"}});
}

HarnessOptions OptionsOf(const Plan& plan) {
  HarnessOptions options{.nodes = 3, .seed = plan.seed, .renewal = Renewal::kAsInProduction};
  options.cluster.world.log_lines_max = SIZE_MAX;  // The run's time bounds them.
  return options;
}

}  // namespace

class Performance::Player final : public Scenario {
 public:
  Player(Performance& run, std::string name, Client& client)
      : doer(std::make_shared<Doer>(Doer{name})),
        run_(run),
        client_(client),
        random_(Random(run.plan_.seed).Fork(name)) {}

  void Begin(const Step& step) {
    step_ = &step;
    random_ = Random(step.seed);
    choices_ = 0;
  }

  int64_t Number(int64_t least, int64_t most) override {
    KJ_REQUIRE(least <= most, "there is nothing to choose from", least, most);
    const uint64_t span = static_cast<uint64_t>(most) - static_cast<uint64_t>(least);
    uint64_t value = span == UINT64_MAX ? random_.Next() : random_.Below(span + 1);
    // Bugs like the ends of a range, and equal values.
    if (random_.Chance(0.3)) value = random_.Chance(0.3) ? span : value % 2;
    if (const size_t choice = choices_++; step_ != nullptr && choice < kChoicesSimplified) {
      if (step_->simplified.contains(choice)) value = std::min(span, step_->simplified.at(choice));
      run_.verdict_.choices[step_->number][choice] = value;
    }
    return static_cast<int64_t>(least + value);
  }
  std::string NewId() override { return absl::StrCat("id", ++run_.ids_); }
  Client& client() override { return client_; }
  absl::Time Now() override { return run_.harness_.client().host().clock().WallNow(); }
  Task<void> Sleep(absl::Duration time) override {
    sleeps_until = run_.Now() + time;
    return client_.timer().afterDelay(ToKj(time));
  }

  const std::shared_ptr<Doer> doer;
  absl::Duration limit = absl::InfiniteDuration();
  bool busy = false;
  absl::Time sleeps_until = absl::InfinitePast();
  std::string error;  // Of the last attempt that has failed.
  std::optional<Task<void>> task;

 private:
  kj::Own<CallOrigin> Origin() override {
    return run_.probe_.Tap(ClientAccess(client_).Origin(), doer, Deed::Kind::kCalls, limit);
  }
  kj::Promise<capnp::Response<capnp::AnyPointer>> AskForState(const ActorId& actor) override {
    auto asked = ClientAccess(client_).Origin()->Call(actor, kActivationInterface, kStateMethod,
                                                      EmptyResults(), {});
    return asked.then([this](Payload&& state) {
      auto message = kj::heap<ResponseMessage>(std::move(state), Origin());
      const auto root = message->root();
      return capnp::Response<capnp::AnyPointer>(root, kj::mv(message));
    });
  }
  std::vector<std::string> Keys() const override {
    std::vector<std::string> keys;
    while (keys.size() < run_.script_.options.keys) keys.push_back(absl::StrCat("k", keys.size()));
    return keys;
  }
  std::shared_ptr<void>& Model(std::type_index type) override { return run_.models_[type]; }

  Performance& run_;
  Client& client_;
  Random random_;
  const Step* step_ = nullptr;
  size_t choices_ = 0;
};

Performance::Performance(const Script& script, const Plan& plan, Manner manner, Verdict& verdict)
    : script_(script),
      plan_(plan),
      manner_(manner),
      verdict_(*new (&verdict) Verdict),
      harness_(OptionsOf(plan), {[] { return false; }, [](const std::string&) {}}) {
  diversion_ = script.divert([this](const std::string& why) {
    Find(failed_condition_,
         absl::StrCat(
             "a condition does not hold: ", why,
             probe_.has_unknown
                 ? "\nA call got no answer, and may have taken effect. Bounds allow for that; "
                   "{.timeouts = false} avoids it."
                 : ""));
  });
  watch_.probe = &probe_;
  watch_.report = [this](const std::string& why) { Find(Finding::kNoticed, why); };
  if (script.web) harness_.FakeWeb([this](const WebRequest& sent) { return AnswerRequest(sent); });
  probe_.watch = &watch_;
  probe_.swap = manner.swap;
  probe_.show = [this](const std::string& line) { Show(line); };
  probe_.on_state = [this](uint64_t id, capnp::AnyPointer::Reader state) {
    for (auto [at, end] = script_.of_states.equal_range(id); at != end; ++at) {
      KJ_IF_MAYBE (e, kj::runCatchingExceptions([&check = at->second, state] { check(state); }))
        Find(Finding::kCondition, "a condition does not hold: " + Words(*e));
    }
  };
  probe_.on_wait = [this](const ActorId* callee) { OnWait(callee); };
}

Performance::~Performance() = default;

std::vector<Deed> Performance::Run() {
  try {
    Start();
    for (const Step& step : plan_.steps) Take(step);
    Finish();
  } catch (const Over&) {
  } catch (...) {
    Find(Finding::kNoticed, Words(troupe::internal::CaughtException()));
  }
  over_ = true;
  std::set<std::string> places;
  for (const Deed& deed : probe_.deeds) places.insert(deed.by.place);
  for (const auto& [id, type] : watch_.types) {
    if (!type.make || type.of_troupe) continue;
    for (const auto& [ids, method] : watch_.registry.Find(id)->methods) {
      if (ids.first == id && !places.contains(method.name))
        verdict_.methods_not_run.Append(method.name + "\n");
    }
  }
  return std::move(probe_.deeds);
}

void Performance::Start() {
  for (const auto& prepare : script_.preparations) prepare(harness_);
  while (players_.size() < script_.options.clients) {
    const std::string name = absl::StrCat("client", players_.size() + 1);
    players_.push_back(std::make_unique<Player>(*this, name, cluster().AddClient(name)));
    cluster().Await(players_.back()->client().Connected(kDeadlineDefault));
  }
  for (const char* name : {"the test", "the web"})
    players_.push_back(std::make_unique<Player>(*this, name, harness_.client()));
  verdict_.start = harness_.start_;
  Jump(absl::ZeroDuration());
  // A harmless difference in one type ends a comparison, and must not always hide the other types.
  if (plan_.seed % 2 == 0)
    probe_.swapped_type =
        std::next(watch_.types.begin(), plan_.seed / 2 % watch_.types.size())->first;
  RunAlone(script_.at_start, "AtStart()");
}

void Performance::Take(const Step& step) {
  Pass(step.pause);
  ++verdict_.steps_begun;
  if (step.kind != Step::Kind::kAction) return Strike(step);
  Player& player = *players_[step.client];
  Await([&] { return !player.busy; });
  player.task = Act(player, step).AsPromise().eagerlyEvaluate(nullptr);
}

void Performance::Finish() {
  Await([&] { return std::ranges::none_of(players_, &Player::busy); });
  AwaitRest();
  JumpWhileActorsWake(4, absl::ZeroDuration());
  kill_in_call_.reset();
  slowed_.reset();
  if (manner_.patient) {
    Pass(absl::Minutes(1));
    JumpWhileActorsWake(16, kWakesWithin);
  }
  failed_condition_ = Finding::kAtEnd;
  RunAlone(script_.at_end, "AtEnd()");
  if (script_.options.jump > absl::ZeroDuration()) Jump(kLastJump);
  AwaitRest();
}

void Performance::JumpWhileActorsWake(int times, absl::Duration wait) {
  while (script_.options.jump > absl::ZeroDuration() && times-- > 0) {
    const absl::Time before = probe_.busy_at;
    Jump(script_.options.jump);
    Pass(wait);
    AwaitRest();
    if (probe_.busy_at == before) return;
  }
}

// ---- The code of the test

Task<void> Performance::Act(Player& player, const Step& step) {
  const Script::Action& action = script_.actions[step.action];
  player.busy = true;
  player.Begin(step);
  player.limit = std::exchange(next_limit_, absl::InfiniteDuration());
  if (player.limit < absl::InfiniteDuration())
    slowed_ = step.seed % 3 == 0 ? Slowed::kOfClient : Slowed::kOfActor;
  player.doer->place = absl::StrCat("the action \"", action.name, "\"");
  const bool succeeded = co_await Attempt(action.code, player);
  verdict_.succeeded[step.number] = succeeded;
  if (!succeeded) verdict_.errors.Append(absl::StrCat(action.name, "\t", player.error, "\n"));
  player.limit = absl::InfiniteDuration();
  player.doer->place = "Always()";
  for (const Script::Code& code : script_.always) co_await Attempt(code, player);
  player.busy = false;
}

Task<bool> Performance::Attempt(const Script::Code& code, Player& player) {
  auto running = kj::evalNow([&] { return code(player).AsPromise(); });
  auto outcome = co_await Settled(running);
  if (outcome.ok()) co_return true;
  player.error = watch_.Readable(outcome.error());
  if (IsFromCallee(outcome.error()) && !probe_.errors.contains(Words(outcome.error())))
    Find(failed_condition_, absl::StrCat(player.doer->place, " has thrown: ", player.error));
  co_return false;
}

void Performance::RunAlone(const std::vector<Script::Code>& codes, const char* place) {
  Player& player = *players_[script_.options.clients];
  player.doer->place = place;
  for (const Script::Code& code : codes) {
    player.busy = true;
    auto ended = Attempt(code, player).AsPromise().then([this, &player, place](bool succeeded) {
      if (!succeeded) Find(failed_condition_, absl::StrCat(place, " has thrown: ", player.error));
      player.busy = false;
    });
    player.task = ended.eagerlyEvaluate(nullptr);
    Await([&] { return !player.busy; });
  }
}

WebAnswer Performance::AnswerRequest(const WebRequest& request) {
  const std::string key(FindHeader(request.headers, "Idempotency-Key"));
  const std::string text =
      absl::StrCat("gets ", request.url, " ", request.body, " with the idempotency key ", key);
  Doer by = std::exchange(probe_.fetcher, std::nullopt)
                .value_or(Doer{"", "a request", Doer::Work::kWorkflow});
  by.name = "the web";
  probe_.Show(by, text);
  probe_.Note(Deed::Kind::kCalls, by, text);
  const std::string& first = requests_.try_emplace(request.url + key, request.body).first->second;
  if (!key.empty() && first != request.body) {
    Find(Finding::kNoticed, absl::StrCat(by.place, kTwoBodies, first, " and ", request.body));
  }
  return script_.web(*players_.back(), request);
}

// ---- Time

bool Performance::RunUntil(const std::function<bool()>& done, absl::Duration limit) {
  const absl::Time end = Now() + limit;
  for (;;) {
    Trial::NoteProgress();
    const bool is_done = cluster().RunUntil(done, std::min(kLookEvery, end - Now()));
    ReadLog();
    if (!IsWhole()) whole_since_ = Now();
    if (const absl::Time since = Now() - kDeadlocked; whole_since_ < since) {
      const std::string waits = probe_.FindDeadlock(since);
      if (!waits.empty()) Find(Finding::kNoticed, "actors wait for each other:" + waits);
    }
    if (over_) throw Over();
    if (is_done || Now() >= end) return is_done;
  }
}

void Performance::Pass(absl::Duration time) {
  RunUntil([] { return false; }, time);
}

void Performance::Await(const std::function<bool()>& done) {
  if (RunUntil(done, Harness::kAwaitLimit)) return;
  std::string waiting;
  for (const auto& player : players_) {
    if (!player->busy) continue;
    absl::StrAppend(
        &waiting, "\n  ", player->doer->place, " still waits after ",
        absl::FormatDuration(Harness::kAwaitLimit),
        player->sleeps_until >= Now() ? ", in scenario.Sleep(). Leave long times to .jump." : "");
  }
  Find(Finding::kNoticed,
       absl::StrCat("the run does not come to an end:", waiting, watch_.log.DescribeOpen(Now()),
                    IsWhole() ? "" : "\n" + cluster().Describe()));
  throw Over();
}

// Actors with periodic work never rest, so this waits only a while for that.
void Performance::AwaitRest() {
  Await([&] { return IsWhole(); });
  const absl::Time start = Now();
  RunUntil([&] { return Now() > std::max(start, probe_.busy_at) + kRest; }, absl::Seconds(2));
  RunUntil([&] { return Now() > retry_by_; }, absl::Seconds(20));
  const absl::Time now = Now();
  Await([&] { return IsWhole() && !watch_.log.HasOpenSince(now); });
}

// The nodes only log the failures that no caller sees.
void Performance::ReadLog() {
  const auto& lines = cluster().world().log().lines();
  while (lines_read_ < lines.size()) {
    const std::string& line = lines[lines_read_++];
    for (const char* event : {"actor suspended", "a workflow is stuck", "an actor cannot run",
                              "a subscriber failed", "a turn has not ended", "a run is paused"}) {
      if (const size_t at = line.find(event); at != line.npos)
        Find(Finding::kNoticed, line.substr(at));
    }
    if (absl::StrContains(line, "a turn without a caller failed"))
      retry_by_ = Now() + Supervision().pause_max;
    if (const size_t at = line.find("what="); absl::StrContains(line, "a dead letter is kept"))
      Find(Finding::kNoticed,
           "work fails that no caller waits for, and becomes a dead letter: " + line.substr(at));
  }
}

void Performance::Show(const std::string& line) {
  if (over_) return;
  std::string text = line.substr(0, kLineBytesMax);
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' '; }, ' ');
  text = absl::StrFormat("%9.3f s  %s\n", absl::ToDoubleSeconds(Now() - harness_.start_), text);
  constexpr char kTick[] = " ran a timer: done\n";
  const std::string tick = std::exchange(tick_, text.ends_with(kTick) ? text : "");
  if (!tick_.empty()) return;
  if (text.starts_with(tick.substr(0, tick.rfind(kTick)) + " saves")) verdict_.story.Append(tick);
  verdict_.story.Append(text);
  if (line.starts_with("* ")) verdict_.faults.Append(text);
}

void Performance::Find(Finding finding, const std::string& text) {
  const std::string what = WithAdviceForTests(text);
  if (over_ || IsAllowed(script_, what)) return;
  over_ = true;
  verdict_.finding = finding;
  verdict_.what.Set(what);
}

// ---- The faults. Only one strikes the nodes at a time, so no answered call may be lost.

bool Performance::IsWhole() { return !disturbed_ && cluster().stable(); }

void Performance::Strike(const Step& step) {
  using enum Step::Kind;
  Random random(step.seed);
  ShiftRealClockOfActors(absl::Seconds(1));
  if (step.kind == kDeactivate) return DeactivateAll();
  if (step.kind == kJump)
    return Jump(script_.options.jump / (1 << random.Below(1 + random.Below(12))));
  if (step.kind == kHurry) {
    next_limit_ = absl::Milliseconds(100);
    return Show("* the next action has deadlines of " + absl::FormatDuration(next_limit_));
  }
  Await([this] { return IsWhole(); });
  const std::vector<std::string> nodes = cluster().names();
  const bool aimed = probe_.last_called.type != 0 && random.Chance(0.8);
  const std::string node =
      aimed ? cluster().PrimaryOf(probe_.last_called) : nodes[random.Below(nodes.size())];
  if (!cluster().has(node)) return;
  if (step.kind == kKill) {
    Kill(node, random);
  } else if (step.kind == kKillInCall) {
    kill_in_call_ = random;
  } else if (step.kind == kPartition) {
    cluster().Isolate(node);
    Disturb("node " + node + " is cut off", absl::Milliseconds(random.Below(1500)),
            [this] { cluster().Heal(); });
  } else if (step.kind == kLoseAnswers) {
    Show("* the clients lose their connections to node " + node);
    for (const auto& client : cluster().client_names())
      cluster().world().ResetConnections(client, node);
  } else if (step.kind == kMove) {
    cluster().Leave(node);
    Disturb("node " + node + " hands its actors over, and restarts", absl::ZeroDuration(),
            [this, node] { cluster().Restart(node); });
  } else {
    for (const auto& name : nodes) cluster().PowerOff(name, SimDiskAfter::kKeep);
    Disturb("all nodes lose power", absl::Milliseconds(100), [this, nodes] {
      for (const auto& name : nodes) cluster().Restart(name);
    });
  }
}

// Lets the faults strike that have waited for a call.
void Performance::OnWait(const ActorId* callee) {
  constexpr absl::Duration kSlow = absl::Milliseconds(400);
  if (over_) return;
  const UserCode code = UserCode::Current();
  if (callee != nullptr && slowed_ == (code ? Slowed::kOfActor : Slowed::kOfClient)) {
    slowed_.reset();
    Show("* " + watch_.NameOf(*callee) + " is slow");
    watch_.faults.Add(*callee, "", {.kind = CallFault::Kind::kWaits, .after = kSlow});
    retry_by_ = std::max(retry_by_, Now() + kSlow + kSlow / 4);
  }
  if (!code || !kill_in_call_) return;
  Random random = *std::exchange(kill_in_call_, std::nullopt);
  const absl::Duration delay = absl::Microseconds(random.Below(8000));
  watch_.after(delay,
               [this, actor = ActorId{code.owner().type, code.owner().key}, random]() mutable {
                 if (IsWhole()) Kill(cluster().PrimaryOf(actor), random);
               });
}

void Performance::Kill(const std::string& node, Random& random) {
  if (!cluster().has(node)) return;
  cluster().Kill(node, SimDiskAfter::kKeep);
  Disturb("node " + node + " is killed, and restarts", absl::Milliseconds(random.Below(400)),
          [this, node] { cluster().Restart(node); });
}

// Calls `mend` after `time`, or later if a node is still leaving then.
void Performance::Disturb(const std::string& what, absl::Duration time,
                          std::function<void()> mend) {
  if (!std::exchange(disturbed_, true)) Show("* " + what);
  watch_.after(time, [this, what, mend] {
    for (const auto& node : cluster().names()) {
      if (cluster().leaving(node)) return Disturb(what, absl::Milliseconds(20), mend);
    }
    disturbed_ = false;
    mend();
  });
}

void Performance::DeactivateAll() {
  Show("* all actors are deactivated");
  std::vector objects(watch_.objects.begin(), watch_.objects.end());
  std::ranges::sort(objects, {}, &WatchedActor::number);
  for (WatchedActor* object : objects) {
    if (!object->pooled()) object->Leave();
  }
}

void Performance::Jump(absl::Duration time) {
  if (time > absl::ZeroDuration()) Show("* the wall clocks jump by " + absl::FormatDuration(time));
  harness_.wall_ahead_ += time;
  ShiftRealClockOfActors(time);
  for (const auto& machines : {cluster().options().nodes, cluster().client_names()}) {
    for (const auto& name : machines) cluster().world().SetWallClock(name, harness_.wall_ahead_);
  }
}

}  // namespace troupe::testing
