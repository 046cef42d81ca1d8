#include "troupe/actors/activation/offline_run.h"

#include <deque>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/activation/method_metadata.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/fail.h"

namespace troupe {

// The journals of a shard. Its map has no types, so a call that is not recorded waits for ever.
class OfflineRuns::Shard final : private Journals::Owner {
 public:
  explicit Shard(CheckedActor& actor) : actor(actor), journals_(actor.host(), log_, *this) {
    map_.roles.push_back({.name = "", .shards = 1});
  }

  void AddSegment(ActorId row, std::string_view bytes) {
    segments_[std::move(row)] = bytes_.emplace_back(bytes);
  }
  std::shared_ptr<Journal> JournalOf(const ActorId& id) {
    if (!segments_.empty()) Load();
    return journals_.Find(id);
  }
  std::optional<Payload> ParamsOfLetter(Id128 run) const {
    const auto found = params_.find(run);
    return found == params_.end() ? std::nullopt : std::optional(found->second);
  }

  CheckedActor& actor;

 private:
  void Load() {
    const ChannelLog::Loaded loaded = log_.Load(std::exchange(segments_, {}));
    if (loaded.malformed) Throw(Failed("the backup is malformed: a log of calls cannot be read"));
    for (HeldLetter* letter : loaded.letters) {
      if (letter->kind() == Letter::Kind::kStep) journals_.Load(*letter);
    }
    for (const HeldLetter* letter : loaded.letters) {
      if (!letter->told() && letter->kind() != Letter::Kind::kAsk) continue;
      if (const Journal* journal = journals_.FindWithEffects(*letter))
        params_[journal->run()] = letter->params();
    }
  }

  const ClusterState& map() const override { return map_; }
  void MarkDirty() override {}
  void TickAt(absl::Time) override {}
  Id128 PostTo(ShardId, Letter, absl::Time) override { Throw(Failed("a check has made a call")); }
  std::string NameOfCall(const ActorId& callee, uint64_t interface_id,
                         uint16_t method_id) const override {
    return absl::StrCat(NameOfMethod(actor.registry(), callee.type, interface_id, method_id),
                        " on ", actor.NameOf(callee));
  }

  ClusterState map_;
  std::deque<std::string> bytes_;
  ChannelLog::Segments segments_;  // Empty once they are loaded.
  ChannelLog log_{0, 0};
  Journals journals_;
  std::map<Id128, Payload> params_;  // Of the letters whose runs have effects.
};

class OfflineRuns::Run final : public OfflineRun, private Journal::Execution {
 public:
  Run(Shard& shard, SharedBegun begun, std::shared_ptr<Journal> journal)
      : shard_(shard),
        actor_(shard.actor),
        begun_(std::move(begun)),
        journal_(std::move(journal)) {}
  ~Run() noexcept(false) override { *self_ = nullptr; }

  std::string method() const override {
    if (begun_->kind == BegunTurn::Kind::kPart) return "";
    return info() != nullptr ? info()->name : absl::StrCat("method ", begun_->header.method_id);
  }
  TableId table() const override { return begun_->table; }
  Verdict Replay(ActorBase& object, ActorPart* part) override;

  CallMetadata Metadata() const override {
    return call_.get() == nullptr ? CallMetadata()
                                  : MetadataForMethod(begun_->header.metadata, call_.get());
  }
  absl::Time Now() override {
    const auto clock = [this] { return actor_.access().WallNow(); };
    return frame_ ? journal_->Now(clock) : clock();
  }
  uint64_t Random() override { return frame_ ? journal_->Random() : actor_.host().RandomId().lo; }
  kj::Own<CallOrigin> Origin() override;
  kj::Own<CallOrigin> OneWayOrigin() override;
  kj::Own<CallScope> BeginScope() override;
  kj::Promise<void> Sleep(absl::Duration duration) override;
  std::optional<Id128> TakeEffectId(const std::string& target) override {
    if (!frame_) return std::nullopt;
    return frame_->TakeId({0, target}, kActivationInterface, 0);
  }
  kj::Promise<Payload> Request(const OutsideRequest& request) override;
  kj::Promise<void> Offload(std::shared_ptr<std::string> result) override;
  void StartTurn(PartTurn turn) override { part_turn_.emplace(kj::mv(turn)); }
  void NoteNeedsNode(std::string_view called) override {
    if (needs_node_.empty()) needs_node_ = called;
  }

 private:
  class Calls;
  class Tells;
  class Scope;
  using enum Verdict::Kind;

  // Code that sleeps more often than this before its last recorded effect polls for something.
  static constexpr int kSkippedWaitsMax = 1000;

  static kj::Promise<Payload> NoOutcome() { return kj::NEVER_DONE; }

  const MethodInfo* info() const {
    return actor_.access().type().FindMethod(begun_->header.interface_id, begun_->header.method_id);
  }
  StepKey TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                   const Payload& params, const SendOptions& options);
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            const Payload& params, const SendOptions& options);
  kj::Promise<Payload> CallByLetter(StepKey key, const Payload& params, bool is_effect);
  kj::Promise<void> Skip(absl::Duration duration);
  void RunUntilIdle(kj::FunctionParam<bool()> is_done);
  std::optional<Verdict> Activate(ActorBase& object);
  std::optional<Verdict> FindWork(ActorPart* part);
  Verdict Judge() const;
  Verdict Pauses(std::string why) const;

  void OnShared() override {}
  void OnRefused() override {}
  const TaskGroup& task_group() const override { return tasks_; }

  Shard& shard_;
  CheckedActor& actor_;
  const SharedBegun begun_;
  const std::shared_ptr<Journal> journal_;
  const std::shared_ptr<Run*> self_ = std::make_shared<Run*>(this);  // Refs may outlive the run.
  const TaskGroup tasks_ = TaskGroup::Begin();
  kj::Own<InboundCall> call_;  // The run has either this, or a turn of a part.
  std::optional<PartTurn> part_turn_;
  std::optional<TurnFrame> frame_;  // Set while the replay runs.
  std::multimap<absl::Duration, Fulfiller<void>> skipped_;
  std::string needs_node_;
};

class OfflineRuns::Run::Calls final : public CallOrigin {
 public:
  explicit Calls(Run& run) : run_(run.self_) {}
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    if (*run_ == nullptr) return NoOutcome();
    return (*run_)->Call(target, interface_id, method_id, params, options);
  }

 private:
  const std::shared_ptr<Run*> run_;
};

// One-way calls leave only at the end of their turn, so no journal has them.
class OfflineRuns::Run::Tells final : public CallOrigin {
 public:
  kj::Promise<Payload> Call(const ActorId&, uint64_t, uint16_t, Payload,
                            const SendOptions&) override {
    return NoOutcome();
  }
  StartedCall Start(const ActorId&, uint64_t, uint16_t, Payload, const SendOptions&) override {
    return {EmptyResults()};
  }
};

class OfflineRuns::Run::Scope final : public CallScope {
 public:
  Scope(Run& run, Id128 id) : run_(run.self_), self_(run.actor_.access().id()), id_(id) {}

  // All tentative calls that lead to a recorded effect have recorded answers. Any other must fail,
  // so that the module gives up, and the journal can tell which effect is left out.
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    if (run() == nullptr) return NoOutcome();
    auto answer =
        run()->CallByLetter(run()->TakeStep(target, interface_id, method_id, params, options),
                            params, !options.checksum);
    if (!options.checksum) return answer;
    return answer.exclusiveJoin(run()->Skip(absl::InfiniteDuration()).then([] {
      return kj::Promise<Payload>(Failed("its first execution has not made this call"));
    }));
  }
  Host* host() override { return run() == nullptr ? nullptr : &run()->actor_.host(); }
  Id128 id() const override { return id_; }
  const ActorId& self() const override { return self_; }
  kj::Promise<void> Sleep(absl::Duration duration) override {
    return run() == nullptr ? kj::Promise<void>(kj::NEVER_DONE) : run()->Sleep(duration);
  }
  std::optional<absl::Time> latest() const override { return std::nullopt; }
  void NoteNoEffect(const ActorId& callee, Id128 call) override {
    if (run() != nullptr) run()->journal_->NoteNoEffect(call, callee);
  }
  std::optional<uint64_t> RecallOrNote(Id128 name, uint64_t choice) override {
    return run() == nullptr ? std::nullopt : run()->journal_->RecallOrNote(name, choice);
  }

 private:
  Run* run() const { return *run_ != nullptr && (*run_)->frame_ ? *run_ : nullptr; }

  const std::shared_ptr<Run*> run_;
  const ActorId self_;
  const Id128 id_;
};

// ---- Steps

kj::Own<CallOrigin> OfflineRuns::Run::Origin() { return kj::refcounted<Calls>(*this); }
kj::Own<CallOrigin> OfflineRuns::Run::OneWayOrigin() { return kj::refcounted<Tells>(); }

kj::Own<CallScope> OfflineRuns::Run::BeginScope() {
  if (!frame_) Throw(Failed("it begins a transaction outside of a method"));
  const Id128 name = frame_->TakeId(actor_.access().id(), kActivationInterface, 0);
  return kj::refcounted<Scope>(*this, Id128{name.hi, journal_->RecallOrNote(name, 0).value_or(0)});
}

StepKey OfflineRuns::Run::TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id,
                                   const Payload& params, const SendOptions& options) {
  return {options.id ? *options.id : frame_->TakeStep(callee, interface_id, method_id), callee,
          interface_id, method_id,
          options.checksum
              ? *options.checksum
              : CallFingerprint(interface_id, method_id, params, SchemaOfParams(options))};
}

kj::Promise<Payload> OfflineRuns::Run::Call(const ActorId& target, uint64_t interface_id,
                                            uint16_t method_id, const Payload& params,
                                            const SendOptions& options) {
  if (!frame_ || !IsOrdered({target, interface_id, method_id})) {
    NoteNeedsNode("a call that no journal records");
    return NoOutcome();
  }
  StepKey key = TakeStep(target, interface_id, method_id, params, options);
  if (IsObserverKey(target.key) || IsPoolKey(target.key))
    return journal_->Make(std::move(key), {[] { return NoOutcome(); }});
  const ActorType* const type = actor_.registry().Find(target.type);
  const MethodInfo* const method = type ? type->FindMethod(interface_id, method_id) : nullptr;
  const bool is_read = options.is_read || (method != nullptr && method->read_only);
  if (!is_read || journal_->HasLettersFor(target))
    return CallByLetter(std::move(key), params, !is_read);
  return journal_->Make(std::move(key), {[] { return NoOutcome(); }, nullptr, Query::Kind::kRead});
}

kj::Promise<Payload> OfflineRuns::Run::CallByLetter(StepKey key, const Payload& params,
                                                    bool is_effect) {
  return journal_->Call({.key = std::move(key),
                         .header = {},
                         .params = params,
                         .deadline = absl::InfiniteFuture(),
                         .has_own_deadline = true,
                         .is_effect = is_effect});
}

kj::Promise<Payload> OfflineRuns::Run::Request(const OutsideRequest& request) {
  if (!frame_) return NoOutcome();
  return journal_->Make(TakeStep({0, request.target.substr(0, kKeyBytesMax)}, 0, 0, request.content,
                                 {.checksum = ArgumentHash(0, 0, request.content)}),
                        {.attempt = [] { return NoOutcome(); },
                         .kind = request.has_effect ? Query::Kind::kEffect : Query::Kind::kOther});
}

kj::Promise<void> OfflineRuns::Run::Offload(std::shared_ptr<std::string> result) {
  if (!frame_) return kj::NEVER_DONE;
  return journal_
      ->Make(TakeStep({0, "an Offload()"}, 0, result != nullptr, {}, {.checksum = 0}),
             {[] { return NoOutcome(); }})
      .then([result](Payload&& recorded) {
        if (result != nullptr) *result = UnpackBytes(recorded);
      });
}

kj::Promise<void> OfflineRuns::Run::Sleep(absl::Duration duration) {
  if (!frame_) return Skip(duration);
  auto attempt = [this, duration] { return Skip(duration).then([] { return EmptyResults(); }); };
  return journal_
      ->Make(TakeStep({0, "a Sleep()"}, 0, 0, {}, {.checksum = 0}),
             {.attempt = kj::mv(attempt), .kind = Query::Kind::kSleep})
      .ignoreResult();
}

// Resolves when nothing else can run, and all shorter waits have ended.
kj::Promise<void> OfflineRuns::Run::Skip(absl::Duration duration) {
  return skipped_.emplace(duration, Fulfiller<void>())->second.MakePromise();
}

// ---- The replay

void OfflineRuns::Run::RunUntilIdle(kj::FunctionParam<bool()> is_done) {
  for (int waits = 0; waits < kSkippedWaitsMax; ++waits) {
    actor_.wait_scope().poll();
    std::erase_if(skipped_, [](const auto& wait) { return !wait.second.waiting(); });
    if (skipped_.empty() || is_done()) return;
    skipped_.extract(skipped_.begin()).mapped().Fulfill();
  }
}

// This and the next function return a verdict if the replay cannot begin.
std::optional<OfflineRun::Verdict> OfflineRuns::Run::Activate(ActorBase& object) {
  std::optional<Verdict> verdict =
      Verdict{kUnknown, "its OnActivate() waits for something that needs a running node"};
  const auto running =
      kj::evalNow([&]() -> kj::Promise<void> { return object.OnActivate(); })
          .then([&] { verdict.reset(); },
                [&](kj::Exception&& e) { verdict = Pauses("its OnActivate() fails: " + Words(e)); })
          .eagerlyEvaluate(nullptr);
  RunUntilIdle([&] { return !verdict || verdict->kind == kPauses; });
  return verdict;
}

std::optional<OfflineRun::Verdict> OfflineRuns::Run::FindWork(ActorPart* part) {
  if (begun_->kind == BegunTurn::Kind::kPart) {
    if (part != nullptr) part->Wake(actor_.access().WallNow(), begun_->note);
    if (!part_turn_) return Pauses("this build does not begin it again");
    return std::nullopt;
  }
  if (info() == nullptr) return Pauses("this build lacks its method");
  const std::optional<Payload> params = begun_->kind == BegunTurn::Kind::kCall
                                            ? std::optional(journal_->KeptParams())
                                            : shard_.ParamsOfLetter(journal_->run());
  if (!params || params->empty()) return Verdict{kUnknown, "its shard does not store its call"};
  call_ =
      kj::heap<InboundCall>(begun_->header, *params, absl::InfiniteFuture(), [](CallOutcome&&) {});
  return std::nullopt;
}

OfflineRun::Verdict OfflineRuns::Run::Replay(ActorBase& object, ActorPart* part) {
  if (auto verdict = Activate(object)) return *std::move(verdict);
  if (auto verdict = FindWork(part)) return *std::move(verdict);
  const CallHeader& header = begun_->header;
  std::optional<MethodContext> context;
  kj::Promise<void> running = nullptr;
  const ActorId& self = actor_.access().id();
  frame_.emplace(self,
                 part_turn_ ? DerivedId(part_turn_->id, self, 0, table(), 0) : journal_->run(),
                 header.chain);
  journal_->Attach(*this);
  KJ_DEFER(journal_->Detach(); frame_.reset());  // Before the destructors of the code run.
  const auto work = [&]() -> kj::Promise<void> {
    if (part_turn_) return part_turn_->work(object);
    context.emplace(call_->params(), Origin());
    return object.server()
        .dispatchCall(header.interface_id, header.method_id, AnyCall(*context))
        .promise;
  };
  running = kj::evalNow([&] { return tasks_.Run(work); })
                .then([this] { return journal_->WhenSettled(nullptr); },
                      [this](kj::Exception&& e) { return journal_->WhenSettled(kj::mv(e)); })
                .eagerlyEvaluate(nullptr);
  RunUntilIdle([this] { return journal_->DescribeOmittedEffects().empty(); });
  return Judge();
}

OfflineRun::Verdict OfflineRuns::Run::Judge() const {
  if (journal_->DescribeOmittedEffects().empty()) return {kFits};
  // A node would wait a moment before it calls the run paused, but here nothing more can happen.
  const std::string why = journal_->WhyPaused(actor_.host().clock().Now() + absl::Hours(1));
  if (!why.empty() || !needs_node_.empty()) return Pauses(why);
  const std::string wait = journal_->DescribeWait();
  return {kUnknown, absl::StrCat("its replay waits for ", wait.empty() ? "something" : wait,
                                 ", whose outcome is not recorded")};
}

// A node might have gone on where the check has refused something.
OfflineRun::Verdict OfflineRuns::Run::Pauses(std::string why) const {
  if (needs_node_.empty()) return {kPauses, std::move(why)};
  return {kUnknown, absl::StrCat("it uses ", needs_node_, ", which needs a running node")};
}

OfflineRuns::OfflineRuns(CheckedActor& actor) : shard_(std::make_unique<Shard>(actor)) {}
OfflineRuns::~OfflineRuns() noexcept(false) = default;

void OfflineRuns::AddRow(ActorId row, std::string_view books) {
  if (ChannelLog::IsSegment(row)) shard_->AddSegment(std::move(row), books);
}

std::unique_ptr<OfflineRun> OfflineRuns::Find(std::string_view books) {
  if (!BooksSummary::Of(books).has_begun) return nullptr;
  auto journal = shard_->JournalOf(shard_->actor.access().id());
  if (journal == nullptr || !journal->has_effects()) return nullptr;
  return std::make_unique<Run>(*shard_, ActorBooks::Read(books, {}).begun, std::move(journal));
}

}  // namespace troupe
