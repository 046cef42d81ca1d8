#include "troupe/actors/activation/actor_parts.h"

#include <algorithm>
#include <bit>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/activation/refusals.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/invariant.h"

namespace troupe {

namespace {

constexpr char kHookPlace[] = "a function of a module";
constexpr absl::Duration kAskQuarantineAgain = absl::Milliseconds(100);

template <typename Work>
void ForEachTable(TableSet tables, Work work) {
  for (tables &= ~SetOf(kSavepointTable); tables != 0; tables &= tables - 1) {
    work(static_cast<TableId>(std::countr_zero(tables)));
  }
}

}  // namespace

// A user may have written the module, so its code is blamed and contained like that of the actor.
template <typename Work>
kj::Maybe<kj::Exception> ActorParts::RunHook(Work work) {
  const UserCode code = self.CodeFor(kHookPlace);
  const UserCode::Scope scope(code);
  return kj::runCatchingExceptions(work);
}

bool ActorParts::MayRunHooks() const {
  const Quarantine& quarantine = self.worker.quarantine();
  return !quarantine.Concerns(self.id) ||
         !(quarantine.Suspension(self.id) || quarantine.Holds(self.Now(), self.id, kHookPlace));
}

// The loop uses an index, because `work` may add a part.
template <typename Work>
void ActorParts::ForEachDeep(Work work) const {
  for (size_t i = 0; i < parts_.size(); ++i) {
    if (DeepPart* part = parts_[i].deep) work(*part);
  }
}

ActorParts::~ActorParts() {
  for (auto& entry : parts_) {
    self.CodeFor(kHookPlace).Destroy([&entry] { delete entry.part.release(); });
  }
}

void ActorParts::Load() {
  const auto load = [this] {
    if (const UnloadedActor* unloaded = self.shard.cold.FindUnloaded(self.id)) {
      Throw(Failed(absl::StrCat(
          "it needs more than the ", unloaded->read_bytes >> 20, " MiB of memory that node ",
          self.worker.node(), " has free for it: give the nodes more memory, or erase the actor")));
    }
    row_limits.OnLoaded(self, kept.Rows());
    kept.savepoint = Savepoint::Load(kept.Rows());
    const TableSet held = kept.savepoint == nullptr ? 0 : SetOf(kept.savepoint->holder);
    ForEachTable(kept.agenda->tables | held, [this](TableId table) {
      if (self.worker.registry().ModuleOf(table) == nullptr) {
        Throw(Failed(absl::StrCat("it has data of the module with table ", table,
                                  ", which the program on node ", self.worker.node(),
                                  " lacks: run a program with that module")));
      }
      // NextWake() makes troupe's own parts read their rows, so that malformed ones are noticed
      // now. The parts of users' modules run only when they are needed, because they may crash.
      if (table < kFirstOwnTable) (void)Find(table)->NextWake();
    });
    if (kept.savepoint == nullptr) return;
    holder_ = dynamic_cast<Holder*>(Find(kept.savepoint->holder));
    KJ_REQUIRE(holder_ != nullptr, "its savepoint belongs to no module");
  };
  KJ_IF_MAYBE (e, kj::runCatchingExceptions(load)) SetUnfit(*e);
}

void ActorParts::SetUnfit(const kj::Exception& why) {
  unfit_ = Words(why);
  parts_.clear();
  self.shard.OnSuspended(self.id, true);
  self.host.log().Error("an actor cannot run", {{"actor", Name()}, {"why", unfit_}});
}

void ActorParts::DeleteStoredRows() {
  if (const UnloadedActor* unloaded = self.shard.cold.FindUnloaded(self.id)) {
    for (const uint64_t id : unloaded->rows.value()) kept.Rows().DeleteUnread(id);
    return;
  }
  self.shard.commits.store().Scan(IdRange::RowsOf(self.id),
                                  [&](const ActorId& id, const StoredActor&) {
                                    kept.Rows().Set(RowId::Decode(id)->id, nullptr);
                                    return true;
                                  });
}

ActorPart::Names ActorParts::NamesOf(TableId table) const {
  const auto found = std::ranges::find(parts_, table, &Entry::table);
  return found == parts_.end() ? ActorPart::Names() : found->names;
}

ActorPart* ActorParts::Find(TableId table) {
  for (const Entry& entry : parts_) {
    if (entry.table == table) return entry.part.get();
  }
  const Module* module = unfit_.empty() ? self.worker.registry().ModuleOf(table) : nullptr;
  if (module == nullptr) return nullptr;
  return parts_.emplace_back(Entry{table, module->MakePart(*this)}).part.get();
}

DeepPart* ActorParts::FindDeep(TableId table) {
  ActorPart* part = table < kFirstOwnTable ? Find(table) : nullptr;
  return part == nullptr ? nullptr : part->deep();
}

bool ActorParts::busy() const {
  return std::ranges::any_of(parts_,
                             [](const Entry& entry) { return entry.deep && entry.deep->busy(); });
}

// A part that cannot answer may have work.
bool ActorParts::HasOpenWork() {
  bool has_work = false;
  ForEachTable(kept.Rows().tables(), [&](TableId table) {
    const auto ask = [&] { has_work |= Part(table, "its module", "a module").HasOpenWork(); };
    if (RunHook(ask) != nullptr) has_work = true;
  });
  return has_work;
}

size_t ActorParts::CountColdRows() {
  TableSet tables = kept.Rows().tables();
  for (const Entry& entry : parts_) tables |= SetOf(entry.table);  // Its head row may be unsaved.
  size_t rows = 0;
  ForEachTable(tables, [&](TableId table) {
    (void)RunHook([&] { rows += Part(table, "its module", "a module").CountColdRows(); });
  });
  return rows;
}

std::string ActorParts::FindUnknownField(const UnknownFields& unknown) const {
  for (const Entry& entry : parts_) {
    if (auto field = entry.part->FindUnknownField(unknown); !field.empty()) return field;
  }
  return "";
}

ActorPart& ActorParts::Part(TableId table, std::string_view module, std::string_view called) {
  if (ActorPart* part = Find(table)) return *part;
  Throw(Failed(absl::StrCat("actor ", Name(), " called ", std::string(called),
                            ", but this program lacks the module: add ", "With<",
                            std::string(module), ">() to its Main or Registry",
                            table < kFirstOwnTable ? ", or link troupe::all" : ""),
               ErrorCode::kNoSuchModule));
}

kj::Promise<Row> ActorParts::Fetch(TableId table, uint64_t number) {
  ForgetColdRows();
  auto fetched = kj::newPromiseAndFulfiller<Row>();
  const uint64_t id = IdOfRow(table, number);
  self.shard.cold.Read({{IdRange::Only(RowId{self.id, id}.Encode())}},
                       [this, id, turn = kj::mv(fetched.fulfiller)](const ActorId&) mutable {
                         if (turn->isWaiting()) turn->fulfill(kept.Rows().Keep(id));
                       });
  return kj::mv(fetched.promise);
}

// Limits the memory of the rows that were read from the disk, and can be read again. Returns true
// if they were over the limit.
bool ActorParts::ForgetColdRows() {
  constexpr uint64_t kShareOfMemory = 64;  // For the cold rows of one actor.
  const MemoryBudget& budget = self.worker.memory().budget();
  if (budget.limit_bytes() == 0) return false;
  // The limit falls to a quarter with each memory level.
  const uint64_t bytes_max =
      budget.limit_bytes() / kShareOfMemory >> 2 * static_cast<int>(budget.level());
  if (!kept.Rows().ForgetCold(bytes_max)) return false;
  self.shard.cold.LetColdRowsGo(self.id);
  return true;
}

// The rows that a turn has just saved can be forgotten only when the store has them, and no later
// turn may come to do that. The wait begins once this turn has asked for its batch.
void ActorParts::ForgetColdRowsOnceSafe() {
  auto safe = kj::evalLater([this] { return self.stopped ? ReadyNow() : kept.EarlierSafe(); });
  self.tasks.add(safe.then(
      [this] {
        if (!self.stopped) ForgetColdRows();
      },
      [](kj::Exception&&) {}));  // The shard has moved.
}

void ActorParts::Require(Turn turn, std::string_view called) const {
  if (turn == Turn::kChanging) return kept.RequireTurn(called);
  kept.RequireTurnThatGoesOn(called);
  kept.RequireFinal(called);
}

// ---- Calls for parts

void ActorParts::Put(kj::Own<InboundCall> call) {
  Queue& queue = HasFlag(call->header(), kUrgent) ? urgent_ : others_;
  queue.push_back(kj::mv(call));
}

size_t ActorParts::WaitingBefore(const InboundCall& call) const {
  return HasFlag(call.header(), kUrgent) ? urgent_.size() : others_.size();
}

bool ActorParts::erases() const {
  return std::ranges::any_of(others_, [this](const auto& call) {
    return IsErase(call->header()) && call->deadline() > self.Now();
  });
}

bool ActorParts::OfferToHolder(kj::Own<InboundCall>& call) {
  if (IsForPart(*call)) {
    // An urgent call about a claim that the actor does not have need not wait for the running turn.
    if (!HasFlag(call->header(), kUrgent) || !kept.open()) return false;
    auto* const holder = dynamic_cast<Holder*>(FindDeep(TableOf(call->header())));
    return holder != nullptr && holder->Refuses(call);
  }
  CallChain chain = holder_ != nullptr ? call->header().chain : CallChain();
  if (!HolderOf(*call->header().claim).Refuses(call)) return false;
  claim_waits.NoteTurnedAway(self.Now(), std::move(chain));
  return true;
}

Payload ActorParts::Handle(InboundCall& call) {
  if (!IsErase(call.header())) return FindDeep(TableOf(call.header()))->Handle(call);
  if (!owner_.Erase()) return EmptyResults();
  OutgoingMessage results;
  results.root().initAsAnyStruct(0, 0);
  return results.Take();
}

// A call never runs within a turn, because a failure of the turn would undo its changes.
void ActorParts::RunFirst(Queue& queue) {
  TROUPE_INVARIANT(!kept.open(), Name());
  auto call = kj::mv(queue.front());
  queue.pop_front();
  if (!HasFlag(call->header(), kUrgent)) {
    if (auto refusal = CheckTimeLeft(self, *call, self.Now()))
      return call->Finish(*std::move(refusal));
  }
  const CallHeader& header = call->header();
  CallOutcome outcome;
  const auto handle = [&] { outcome = Handle(*call); };
  const auto failure = kj::runCatchingExceptions(handle);
  KJ_IF_MAYBE (e, failure) {
    kept.Rows().Undo();
    outcome = *e;
  }
  Commit();
  if (!IsLetter(header.id) && !HasFlag(header, kRecorded)) {
    // The caller relies on the changes that the answer reports, so a failover must not undo them.
    return calls.FinishWhenSafe(kj::mv(call), std::move(outcome));
  }
  using enum CallAnswers::Retry;
  calls.Answer(kj::mv(call), std::move(outcome), IsPassing(failure) ? kRunsAgain : kGetsThisAnswer);
}

// A call must wait for the running reads if it would destroy their object.
bool ActorParts::WaitsForReads(const InboundCall& call) const {
  if (kept.reads == 0) return false;
  if (IsErase(call.header())) return erases();
  return call.deadline() > self.Now() &&
         self.worker.registry().framework_methods().Is(call.header().method_id,
                                                       FrameworkMethod::kReplacesState);
}

void ActorParts::BetweenTurns() {
  while (kept.savepoint == nullptr && !self.stopped && !others_.empty() &&
         !WaitsForReads(*others_.front()))
    RunFirst(others_);
  ForEachDeep([this](DeepPart& part) {
    if (!self.stopped) part.BetweenTurns();
  });
}

// ---- Waking

// If the part's NextWake() throws, the part counts as overdue. Wake() then meets the error again,
// and reports it.
WakeTime ActorParts::NextWakeOf(TableId table) {
  WakeTime wake{absl::UnixEpoch()};
  (void)RunHook([&] { wake = Part(table, "its module", "a module").NextWake(); });
  return wake;
}

bool ActorParts::PutDueWakes(absl::Time wall_now) {
  if (!unfit_.empty() || kept.agenda == nullptr) return false;
  const auto later = [&] { self.shard.WakeAt(self.id, wall_now + kAskQuarantineAgain); };
  const Quarantine& quarantine = self.worker.quarantine();
  if (!MayRunHooks()) {
    if (!quarantine.Suspension(self.id)) later();
    return true;
  }
  bool any = false;
  ForEachTable(kept.agenda->tables, [&](TableId table) {
    const WakeTime wake = NextWakeOf(table);
    if (wake.Due(wall_now) > wall_now) return;
    any = true;
    // While the Quarantine holds the part's code back, its entry would block the calls behind it.
    // So keep it out of the mailbox, unless it must run at once.
    if (!wake.at_once() && quarantine.Holds(self.Now(), self.id, NamesOf(table).code))
      return later();
    if (!mailbox.PutWake(table)) return;
    self.used = true;
    self.turns.KeepLooking();
  });
  // If nothing is due, the wake time in the agenda may be too early. That happens if the parts
  // could not be asked when rows were saved last.
  if (!any && !kept.open() && UpdateAgenda()) kept.MarkDirty();
  return any;
}

std::optional<PartTurn> ActorParts::Wake(TableId table, std::optional<std::string_view> cut) {
  std::optional<PartTurn> turn;
  asked_turn_ = &turn;
  failed_wake_ = RunHook([&, now = WallNow()] {
    ActorPart& part = Part(table, "its module", "a module");
    // A call that was ahead in the mailbox may have cancelled the work.
    if (cut || part.NextWake().Due(now) <= now) part.Wake(now, cut);
    Commit();
  });
  asked_turn_ = nullptr;
  if (failed_wake_ == nullptr) return turn;
  // Return an empty turn, which OnTurnEnd() makes fail. So the error counts like that of any turn.
  kept.Rows().Undo();
  return PartTurn{{}, "", [](ActorBase&) -> kj::Promise<void> { return kj::READY_NOW; }};
}

void ActorParts::StartTurn(PartTurn turn) {
  if (asked_turn_ == nullptr || asked_turn_->has_value()) {
    Throw(Failed("a module may call StartTurn() only once, in Wake()"));
  }
  if (turn.note.size() > kBegunBytesMax) {
    Throw(Failed(absl::StrCat("the note of a module's turn has ", turn.note.size(),
                              " bytes; at most ", kBegunBytesMax, " are allowed")));
  }
  *asked_turn_ = std::move(turn);
}

kj::Maybe<kj::Exception> ActorParts::OnTurnEnd(TableId table, ActorPart::Next next) {
  if (failed_wake_ != nullptr) return std::exchange(failed_wake_, nullptr);
  return RunHook([&] { Find(table)->OnTurnEnd(next); });
}

bool ActorParts::OnTurnFailed(TableId table, const kj::Exception& failure, ActorPart::Next next) {
  if (erases_now()) return true;
  bool is_taken = false;
  const auto offer = [&] {
    is_taken = Part(table, "its module", "a module").TakesFailure(failure, next);
  };
  if (RunHook(offer) != nullptr) kept.Rows().Undo();
  if (is_taken && FindDeep(table) == nullptr) {  // A deep part can write its own line.
    if (const auto held_back = self.worker.retry_warnings().Admit(self.Now())) {
      self.host.log().Warning("a turn without a caller failed", {{"actor", Name()},
                                                                 {"turn", NamesOf(table).turn},
                                                                 {"error", Words(failure)},
                                                                 {"not_logged", *held_back}});
    }
  }
  if (is_taken) return true;
  if (next == ActorPart::Next::kGoOn) GiveUpTurn(table);
  return false;
}

void ActorParts::GiveUpTurn(TableId table) {
  KJ_IF_MAYBE (e, OnTurnEnd(table, ActorPart::Next::kGoOn)) {
    self.host.log().Error("a module could not give up a turn, which may run again",
                          {{"actor", Name()}, {"error", Words(*e)}});
    return kept.Rows().Undo();
  }
  Commit();
}

// ---- Events for all parts

void ActorParts::OnErase() {
  const UserCode::Scope scope(kept.turn->code);
  ForEachTable(kept.Rows().tables(), [this](TableId table) { Find(table); });
  for (size_t i = 0; i < parts_.size(); ++i) {
    parts_[i].part->OnErase();
    rows(parts_[i].table).Delete(kHeadRow);
  }
}

void ActorParts::OnEnd(ActorEnd end, const std::string& why) {
  ForEachDeep([&](DeepPart& part) { part.OnEnd(end, why); });
}

void ActorParts::OnStop() {
  ForEachDeep([](DeepPart& part) { part.OnStop(); });
}

bool ActorParts::NoteSavedRows() {
  if (kept.rows == nullptr || !kept.rows->TakeNews()) return false;
  if (ForgetColdRows()) ForgetColdRowsOnceSafe();
  UpdateAgenda();
  return true;
}

bool ActorParts::UpdateAgenda() {
  Agenda agenda{kept.Rows().tables()};
  ForEachTable(agenda.tables, [&, may_ask = MayRunHooks()](TableId table) {
    agenda.wake.Add(may_ask || table < kFirstOwnTable ? NextWakeOf(table)
                                                      : WakeTime{absl::UnixEpoch()});
    // NextWakeOf() has met the same error, if there is one, and has seen to its report.
    if (DeepPart* part = FindDeep(table))
      (void)kj::runCatchingExceptions([&] { agenda.labels |= part->labels(); });
  });
  // The replicas get these times as 64-bit nanoseconds. Round them now, so that all replicas have
  // the same agenda.
  for (absl::Time* time : {&agenda.wake.at, &agenda.wake.reckoned}) {
    if (*time == absl::InfinitePast() || *time == absl::InfiniteFuture()) continue;
    *time = absl::FromUnixNanos(std::clamp(absl::ToUnixNanos(*time), INT64_MIN + 1, INT64_MAX - 1));
  }
  const Agenda before = kept.agenda == nullptr ? Agenda() : *kept.agenda;
  if (agenda == before) return false;
  kept.agenda = std::make_shared<const Agenda>(agenda);
  if (agenda.wake != before.wake) kept.AnnounceWake();
  return true;
}

void ActorParts::Commit() {
  if (kept.open()) Throw(Failed("a module may call Commit() only between turns"));
  if (kept.rows == nullptr) return;
  // Calls for parts are checked for room when they arrive, so only Wake() needs a check here.
  if (asked_turn_ != nullptr && kept.rows->UnsavedGrowth() > 0) {
    self.worker.memory().OnTaken(kept.rows->unsaved().bytes());
    std::string why = self.shard.space.WhyNoMemory(MemoryLevel::kFull);
    if (why.empty()) why = row_limits.WhyNoGrowth(*this, RowLimits::kForAllTurns);
    if (!why.empty()) Throw(Overloaded(why, ErrorCode::kMemoryFull));
  }
  kept.rows->Save();
  if (NoteSavedRows()) kept.MarkDirty();
}

// ---- The savepoint

void ActorParts::TakeSavepoint(const Claim& claim, std::string note) {
  // A second savepoint would make the changes since the first one final.
  TROUPE_INVARIANT(kept.savepoint == nullptr && kept.open(), Name());
  kept.savepoint = std::make_unique<Savepoint>(
      Savepoint{claim.table, claim.id, std::move(note), kept.turn->number, kept.state.bytes()});
  holder_ = &HolderOf(claim);
  kept.savepoint->Write(kept.Rows());
  kept.rows->Save();  // The savepoint stays even if the turn fails.
  UpdateAgenda();
}

void ActorParts::Release() {
  for (Letter& letter : kept.savepoint->ListLetters()) kept.Post(std::move(letter));
  EndSavepoint();
}

void ActorParts::RollBack() {
  const Savepoint& savepoint = *kept.savepoint;
  kept.state.Set(savepoint.state);
  kept.state_changed = true;
  savepoint.PutRowsBack(kept.Rows());
  EndSavepoint();
  owner_.OnRollBack();
}

void ActorParts::EndSavepoint() {
  std::exchange(kept.savepoint, nullptr)->Delete(kept.Rows());
  holder_ = nullptr;
  kept.rows->Save();
  NoteSavedRows();
  kept.MarkDirty();
}

}  // namespace troupe
