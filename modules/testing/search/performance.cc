#include "troupe/testing/search/performance.h"

#include "absl/strings/escaping.h"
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

constexpr size_t kLongChain = 50;  // Turns. Few chains that end are longer.
constexpr char kStuck[] = "a workflow is stuck";
constexpr char kCureOfStuck[] =
    "\nIt waits until its code is corrected. If it should fail and compensate instead, let it "
    "throw "
    "a troupe::Error.";
constexpr char kCureOfUnawaited[] =
    "\nKeep each task, and co_await it. To go on after its error, write co_await Settled(task). "
    "For "
    "a call that nobody should wait for, use Tell().";
constexpr size_t kFailuresOfReminder = 5;  // From so many on, `troupe status` shows it, too.

std::string HowToAccept(const std::string& finding) {
  return absl::StrCat(" To accept it:\n  fuzzer.Allow(\"", absl::Utf8SafeCEscape(finding), "\");");
}

// The advice of the nodes is for operators. In a search, no disk is lost.
std::string WithAdviceForTests(const std::string& what) {
  return absl::StrReplaceAll(what, {{"start the nodes that had replicas, or see `troupe recover`",
                                     "memory-only actors do not survive .power_cuts"}});
}

// As long as no node was updated, no change of the code can be the cause.
std::string WithoutAdviceOnUpdates(const std::string& what) {
  return absl::StrReplaceAll(what, {{"run the earlier code, or use Patched()",
                                     "read clocks, random numbers and state only in flow.Step(), "
                                     "and use only what it returns"}});
}

HarnessOptions OptionsOf(const Plan& plan) {
  HarnessOptions options{
      .nodes = kFuzzedNodes, .seed = plan.seed, .renewal = Renewal::kAsInProduction};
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
    if (least > most)
      Throw(Failed(absl::StrCat("there is nothing to choose from ", least, " to ", most)));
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
  size_t version() const override { return 1 + std::ranges::min(run_.versions_); }
  absl::Time Now() override {
    return ClientAccess(run_.harness_.client()).host().clock().WallNow();
  }
  Task<void> Sleep(absl::Duration time) override {
    sleeps_until = run_.Now() + time;
    return ClientAccess(client_).timer().afterDelay(ToKj(time));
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
  const Provided& provided() const override { return *run_.harness_.registry_.provided(); }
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
  if (script.provider) watch_.provider.emplace(*script.provider);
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
  probe_.on_error = [this](const std::string& what, const kj::Exception& error) {
    OnError(what, error);
  };
  probe_.on_error_of_test = [this](const kj::Exception& error) { errors_.Expect(error); };
  probe_.on_link = [this](const Doer& doer) { OnLink(doer); };
  probe_.on_unawaited = std::bind_front(&Performance::OnUnawaited, this);
  probe_.on_reminded = std::bind_front(&Performance::OnReminded, this);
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
    for (const auto& [ids, method] : type.hosted->methods) {
      if (ids.first == id && !places.contains(method.name))
        verdict_.methods_not_run.Append(method.name + "\n");
    }
  }
  return std::move(probe_.deeds);
}

void Performance::Start() {
  for (const auto& prepare : script_.preparations) prepare(harness_);
  programs_ = {&harness_.first_program_};
  for (const Version& version : script_.updates)
    programs_.push_back(&harness_.Derive(*programs_.back(), version));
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
  AwaitPlayers([&] { return !player.busy; });
  player.task = Act(player, step).AsPromise().eagerlyEvaluate(nullptr);
}

void Performance::Finish() {
  while (last_update_) {
    Await([this] { return IsWhole(); });
    if (std::ranges::min(versions_) == std::ranges::max(versions_)) break;
    UpdateOneNode(*last_update_);
  }
  AwaitPlayers([&] { return std::ranges::none_of(players_, &Player::busy); });
  AwaitRest();
  JumpWhileActorsWake(4, absl::ZeroDuration());
  kill_in_call_.reset();
  slowed_.reset();
  if (manner_.patient) {
    Pass(absl::Minutes(1));
    JumpWhileActorsWake(16, kWakesWithin);
  }
  failed_condition_ = Finding::kAtEnd;
  if (last_update_) FindStuckWorkflows(ListWorkflows());
  RunAlone(script_.at_end, "AtEnd()");
  has_ended_ = true;
  if (script_.options.jump > absl::ZeroDuration()) Jump(kLastJump);
  AwaitRest();
  AwaitFailingReminders();
  FindEndlessWaits();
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
  try {
    auto running = code(player);
    co_await running;
    co_return true;
  } catch (...) {
    const kj::Exception error = troupe::internal::CaughtException();
    player.error = watch_.Readable(error);
    if (!IsFromCallee(error) || probe_.errors.contains(Words(error))) {
      OnError(player.doer->place + " gets an error that the test has not allowed", error);
    } else if (!errors_.Passes(error)) {
      Find(failed_condition_, absl::StrCat(player.doer->place, " has thrown: ", player.error));
    }
  }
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
    AwaitPlayers([&] { return !player.busy; });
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
  try {
    return script_.web(*players_.back(), request);
  } catch (...) {
    errors_.Expect(troupe::internal::CaughtException());
    throw;
  }
}

// ---- Progress

// A client may wait for a workflow that waits for hours, so the clocks jump while it does.
void Performance::AwaitPlayers(const std::function<bool()>& done) {
  constexpr absl::Duration kLong = absl::Seconds(3);  // Longer than any fault lasts.
  for (int jumps = 0; jumps < 8 && !RunUntil(done, kLong); ++jumps) {
    if (watch_.with_workflows.empty() || script_.options.jump == absl::ZeroDuration()) break;
    Jump(script_.options.jump);
  }
  Await(done);
}

void Performance::OnLink(const Doer& doer) {
  const size_t turns = doer.chain->turns, limit = script_.options.chain_limit;
  if (turns > kLongChain && turns <= limit) long_chain_at_ = Now();
  if (turns != limit + 1) return;
  Find(Finding::kNoticed,
       absl::StrCat("the actors do not come to rest: ", doer.chain->cause, " has led to more than ",
                    limit, " turns without a pause, the last of them ", doer.place, " on ",
                    doer.name),
       "\nIf so much work is intended, raise .chain_limit.");
}

std::vector<OpenWorkflow> Performance::ListWorkflows() {
  listing_ = true;
  KJ_DEFER(listing_ = false);
  Trial::NoteProgress();
  return harness_.OpenWorkflows();
}

void Performance::FindStuckWorkflows(const std::vector<OpenWorkflow>& open) {
  for (const OpenWorkflow& workflow : open) {
    if (workflow.stuck)
      Find(Finding::kAtEnd, absl::StrCat(kStuck, ": ", workflow.ToString()), kCureOfStuck);
  }
}

// A workflow may sleep for longer than any test waits, or run for ever in a monthly loop. So only a
// wait that no time can end is a finding.
void Performance::FindEndlessWaits() {
  const auto is_hopeless = [](const OpenWorkflow& workflow, const std::vector<OpenWorkflow>& all) {
    return workflow.only_signals || std::ranges::none_of(all, &OpenWorkflow::has_due_time);
  };
  std::vector<OpenWorkflow> open = ListWorkflows();
  // Another workflow may still send the signal, or a call may be on its way.
  for (int jumps = 0; jumps < 3; ++jumps) {
    if (std::ranges::none_of(open, [&](auto& one) { return one.stuck || is_hopeless(one, open); }))
      return;
    const absl::Time before = probe_.busy_at;
    if (script_.options.jump > absl::ZeroDuration()) Jump(kLastJump);
    Pass(kWakesWithin);
    AwaitRest();
    const bool at_rest = probe_.busy_at == before;
    open = ListWorkflows();
    if (at_rest) break;
  }
  FindStuckWorkflows(open);
  // A workflow that waits for a signal says more than its parent, which waits for it.
  std::ranges::stable_partition(open, &OpenWorkflow::only_signals);
  for (const OpenWorkflow& workflow : open) {
    if (workflow.stuck || !is_hopeless(workflow, open)) continue;
    const std::string what = absl::StrCat("the workflow ", workflow.method, " waits for ever");
    Find(Finding::kAtEnd, absl::StrCat(what, ": ", workflow.ToString()),
         absl::StrCat("\nAll faults and actions are over, and its wait has no time limit. If the "
                      "test has just not sent its signal, send that in AtEnd(). To accept the "
                      "wait:\n  fuzzer.Allow(\"",
                      what, "\");"));
  }
}

// A reminder may fail for a while, as long as an action can still fix the cause.
void Performance::OnReminded(const Doer& by, const kj::Exception* error) {
  if (error == nullptr) {
    reminder_failures_.erase({by.name, by.place});
    return;
  }
  if (++reminder_failures_[{by.name, by.place}] < kFailuresOfReminder || !has_ended_) return;
  const std::string what = by.place + " keeps failing";
  Find(Finding::kAtEnd, absl::StrCat(what, " on ", by.name, ": ", watch_.Readable(*error)),
       "\nAll faults and actions are over, and troupe retries it for ever. Catch the error in "
       "OnReminder(), or fix its cause in AtEnd()." +
           HowToAccept(what));
}

// Gives each reminder that has failed the time for kFailuresOfReminder attempts.
void Performance::AwaitFailingReminders() {
  RunUntil([this] { return reminder_failures_.empty(); }, absl::Seconds(5));
}

// ---- Updates

// Only two neighbouring versions ever run side by side.
void Performance::UpdateOneNode(Direction direction) {
  const bool forward = direction == Direction::kForward;
  Await([this] { return IsWhole(); });
  const auto chosen =
      forward ? std::ranges::min_element(versions_) : std::ranges::max_element(versions_);
  if (*chosen == (forward ? programs_.size() - 1 : 0)) return;
  const size_t version = forward ? *chosen + 1 : *chosen - 1;
  const std::string node = cluster().options().nodes[chosen - versions_.begin()];
  last_update_ = direction;
  cluster().Stop(node);
  Disturb(absl::StrCat("node ", node, forward ? " is updated" : " goes back", " to version ",
                       version + 1),
          absl::ZeroDuration(), [this, node, chosen, version] {
            *chosen = version;
            KJ_IF_MAYBE (error, kj::runCatchingExceptions(
                                    [&] { harness_.RestartWith(node, *programs_[version]); }))
              Find(Finding::kNoticed, Words(*error));
          });
}

// ---- Time

bool Performance::RunUntil(const std::function<bool()>& done, absl::Duration limit) {
  const absl::Time end = Now() + limit;
  for (;;) {
    Trial::NoteProgress();
    const bool is_done = cluster().RunUntil(done, std::min(kLookEvery, end - Now()));
    ReadLog();
    for (const auto& [node, program] : harness_.programs_of_nodes_) {
      if (const std::string why = cluster().WhyEnded(node); !why.empty())
        Find(Finding::kNoticed,
             absl::StrCat("node ", node, " does not run the new version: ", why));
    }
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
  RunUntil([&] { return Now() > std::max(retry_by_, long_chain_at_ + kRest); }, absl::Seconds(20));
  const absl::Time now = Now();
  Await([&] { return IsWhole() && !watch_.log.HasOpenSince(now); });
}

// The nodes only log the failures that no caller sees.
void Performance::ReadLog() {
  const auto& lines = cluster().world().log().lines();
  while (lines_read_ < lines.size()) {
    const std::string& line = lines[lines_read_++];
    for (const char* event :
         {"actor suspended", "an actor cannot run", "a subscriber failed", "a turn has not ended",
          "a run is paused", "a method of an observer failed", "an interceptor failed"}) {
      if (const size_t at = line.find(event); at != line.npos)
        Find(Finding::kNoticed, line.substr(at));
    }
    // During an update, a workflow may be stuck on an old node, and go on once that is updated.
    if (const size_t at = line.find(kStuck); at != line.npos && !last_update_)
      Find(Finding::kNoticed, WithoutAdviceOnUpdates(line.substr(at)), kCureOfStuck);
    if (absl::StrContains(line, "a turn without a caller failed"))
      retry_by_ = Now() + Supervision().pause_max;
    if (const size_t at = line.find("what="); absl::StrContains(line, "a dead letter is kept"))
      OnDeadLetter(line.substr(at));
  }
}

// `fields` begins like "what=Account.deposit on Account/bob".
void Performance::OnDeadLetter(const std::string& fields) {
  const std::string finding = "becomes a dead letter: " + fields;
  std::string advice = kCureOfUnawaited;
  if (!absl::StrContains(fields, "has not awaited")) {
    advice =
        "\nHandle the error where it is thrown, or let a caller await it. If the sender of a "
        "one-way call does not mind a declared error, pass {.ignore_declared_errors = true} "
        "to Tell().";
  }
  const size_t key_at = std::min(finding.find(" on "), finding.find('/'));
  Find(Finding::kNoticed, "work fails that no caller waits for, and " + finding,
       advice + HowToAccept(finding.substr(0, key_at)));
}

void Performance::Show(const std::string& line) {
  if (over_ || listing_) return;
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

void Performance::OnError(const std::string& what, const kj::Exception& error) {
  if (errors_.Passes(error)) return;
  Find(Finding::kNoticed, absl::StrCat(what, ": ", errors_.Describe(error)),
       errors_.HowToAllow(error));
}

// AllowError() does not cover this, because the slip is the missing co_await.
void Performance::OnUnawaited(const Doer& by, const kj::Exception& error) {
  errors_.Expect(error);  // If the finding is allowed, the turn's caller may get the error.
  const std::string what = by.place + " has not awaited a task that has failed";
  Find(Finding::kNoticed, absl::StrCat(what, ": ", errors_.Describe(error)),
       kCureOfUnawaited + HowToAccept(what));
}

void Performance::Find(Finding finding, const std::string& what, const std::string& advice) {
  const std::string text = WithAdviceForTests(what);
  if (over_ || IsAllowed(script_, text)) return;
  over_ = true;
  verdict_.finding = finding;
  verdict_.what.Set(text + advice);
}

// ---- The faults. Only one strikes the nodes at a time, so no answered call may be lost.

bool Performance::IsWhole() { return !disturbed_ && cluster().stable(); }

void Performance::Strike(const Step& step) {
  using enum Step::Kind;
  Random random(step.seed);
  ShiftRealClockOfActors(absl::Seconds(1));
  if (step.kind == kDeactivate) return DeactivateAll();
  if (step.kind == kUpdate) return UpdateOneNode(Direction::kForward);
  if (step.kind == kRollback) return UpdateOneNode(Direction::kBack);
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
