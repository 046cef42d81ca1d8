#include "troupe/ops/check/actor_checks.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/quarantine.h"
#include "troupe/actors/activation/too_new.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

constexpr char kThisBuild[] = "this build";

// An item may take as long as a node lets code block before it ends
// (ActorTypeOptions::block_limit). A CI job has an end, so even a type without that limit gets one.
absl::Duration TimeLimitOf(const ActorType& type) {
  return std::min(30 * type.options.block_limit, absl::Minutes(10));
}

// A module never sees a cold row without asking the disk, and an actor may have more of them than
// fit into memory.
void AddHotRow(const ActorUpdate& image, std::map<uint64_t, Row>& rows) {
  const auto row = RowId::Decode(ActorId(image.actor));
  if (row && !IsColdRow(row->id)) rows[row->id] = std::make_shared<const std::string>(image.state);
}

Row FindRow(const std::map<uint64_t, Row>& rows, uint64_t id) {
  const auto found = rows.find(id);
  return found == rows.end() ? nullptr : found->second;
}

}  // namespace

ActorChecks::ActorChecks(UvMachine& machine, const BackupOnDisk& backup, Registry& registry,
                         const TypeComparison& types, CheckReport& report)
    : machine_(machine),
      backup_(backup),
      registry_(registry),
      types_(types),
      report_(report),
      done_(report.last()) {
  names_.types = backup.backup.info.types;
}

void ActorChecks::Run() {
  for (const auto& [shard, lineage] : backup_.backup.info.lineages) {
    if (shard >= done_.shard) CheckShard(shard);
  }
}

// A shard has all rows before all states, and the rows of one actor are neighbours.
void ActorChecks::CheckShard(ShardId shard) {
  position_ = {shard, 0};
  ActorId owner;
  RowsById rows;
  OfflineRuns runs(*this);
  for (const auto next = backup_.backup.open(shard); const auto page = next();) {
    for (const ActorUpdate& image : *page) {
      if (image.actor.type == kRowType) runs.AddRow(ActorId(image.actor), image.books);
      const ActorView actor = OwnerOf(image.actor);
      if (!types_.readable.contains(actor.type)) continue;
      if (image.actor.type != kRowType) {
        CheckRowsOf(owner, std::exchange(rows, {}));
        CheckActor(image, runs);
        continue;
      }
      if (!ActorView::Equal()(actor, owner))
        CheckRowsOf(std::exchange(owner, ActorId(actor)), std::exchange(rows, {}));
      AddHotRow(image, rows);
    }
  }
  CheckRowsOf(owner, rows);
}

void ActorChecks::Select(ActorId id, ActorRows::Stored rows) {
  const ActorType& type = *registry_.Find(id.type);
  actor_.emplace(host(), registry_, type, std::move(id), backup_.backup.info.made_at,
                 std::move(rows));
}

void ActorChecks::CheckRowsOf(const ActorId& owner, const RowsById& rows) {
  if (rows.empty()) return;
  Select(owner, [&rows](uint64_t id) { return FindRow(rows, id); });
  for (TableId table = 1; table < kTablesMax; ++table) {
    if (rows.contains(IdOfRow(table, kHeadRow))) CheckTable(table);
  }
  actor_.reset();
}

void ActorChecks::CheckTable(TableId table) {
  const auto* module = dynamic_cast<const ChecksRows*>(registry_.ModuleOf(table));
  if (module == nullptr) return;
  if (unknown_fields() != nullptr && module->part_needs_only_rows()) {
    Check("maps", "its maps", [&] {
      const std::string field = actor_->FindPart(table)->FindUnknownField(*unknown_fields());
      const std::string why = WhyRowsAreTooNew(actor_->type(), field, kThisBuild);
      if (!why.empty()) Throw(Failed(why));
    });
  }
  KJ_IF_MAYBE (error, kj::runCatchingExceptions([&] { module->CheckRows(*this); }))
    Check("rows", absl::StrCat("its rows of table ", table), [&] { Throw(*error); });
}

// Few classes read their rows in Load(), so these are looked up only then.
void ActorChecks::CheckActor(const ActorUpdate& image, OfflineRuns& runs) {
  std::optional<RowsById> rows;
  Select(ActorId(image.actor), [this, &rows](uint64_t id) {
    if (!rows) rows = ReadRowsOf(actor_->id());
    return FindRow(*rows, id);
  });
  Check("states", "its state", [&] { LoadState(image); });
  const std::unique_ptr<OfflineRun> run = runs.Find(image.books);
  if (run != nullptr) CheckRun(image, *run);
  actor_.reset();
}

void ActorChecks::CheckRun(const ActorUpdate& image, OfflineRun& run) {
  const std::string name = run.table() == 0 ? run.method() : "reminder or notice";
  Judge("waiting methods", "its waiting " + name, [&]() -> Finding {
    using enum CheckReport::Verdict;
    actor_->BeginReplay(run);
    auto object = LoadState(image);
    ActorPart* part = nullptr;
    KJ_IF_MAYBE (error, kj::runCatchingExceptions([&] {
                   if (run.table() != 0) part = actor_->FindPart(run.table());
                 })) {
      if (ErrorCodeOf(*error) != kNeedsNode) Throw(*error);
      return {kNotChecked, Words(*error)};
    }
    const auto [kind, why] = run.Replay(*object, part);
    if (kind == OfflineRun::Verdict::Kind::kPauses)
      return {kProblem, "it would be paused, because " + why};
    return {kind == OfflineRun::Verdict::Kind::kFits ? kFits : kNotChecked, why};
  });
}

kj::Own<ActorBase> ActorChecks::LoadState(const ActorUpdate& image) {
  const TableSet tables = ActorBooks::Read(image.books, {}).summary.agenda.tables;
  for (TableId table = 1; table < kTablesMax; ++table) {
    if ((tables & SetOf(table)) == 0 || registry_.ModuleOf(table) != nullptr) continue;
    Throw(Failed(
        absl::StrCat("it has data of the module with table ", table, ", which this build lacks")));
  }
  auto object = MakeObject();
  if (image.state.empty()) return object;
  IncomingMessage state(Payload::Own(CopyWords(image.state)), Origin());
  const std::string why = WhyStateIsTooNew(actor_->type(), state, unknown_fields(), kThisBuild);
  if (!why.empty()) Throw(Failed(why));
  object->LoadState(state.root());
  return object;
}

ActorChecks::RowsById ActorChecks::ReadRowsOf(const ActorId& owner) const {
  const IdRange range = IdRange::RowsBeforeCold(owner);
  RowsById rows;
  for (MergedShard merged(LayersOf(backup_.chain, position_.shard), MergedShard::Result::kImages,
                          range.first);
       merged.get() != nullptr && ActorView::Less()(merged.get()->actor, range.end); merged.Next())
    AddHotRow(*merged.get(), rows);
  return rows;
}

std::string ActorChecks::NameOf(const ActorId& other) const {
  const ActorType* type = registry_.Find(other.type);
  return type == nullptr ? troupe::NameOf(other, &names_) : other.ToString(type->name);
}

void ActorChecks::Check(std::string_view kind, std::string_view item,
                        kj::FunctionParam<void()> check) {
  Judge(kind, item, [&] {
    check();
    return Finding();
  });
}

void ActorChecks::Judge(std::string_view kind, std::string_view item,
                        kj::FunctionParam<Finding()> judge) {
  ++position_.item;
  if (position_ <= done_) return;
  const ActorType& type = actor_->type();
  report_.Begin(position_, absl::StrCat(std::string(kind), " of ", type.name),
                absl::StrCat(actor_->Name(), ", ", std::string(item)), TimeLimitOf(type));
  Finding finding;
  const auto failure = kj::runCatchingExceptions([&] {
    // The crash handler then names the actor above its stack trace.
    const UserCode::Scope scope(
        CodeOfActor(host(), type, actor_->id().key).For({.place = "the check of a backup"}));
    finding = judge();
  });
  using enum CheckReport::Verdict;
  KJ_IF_MAYBE (error, failure)
    return report_.End(ErrorCodeOf(*error) == kNeedsNode ? kNotChecked : kProblem, Words(*error));
  report_.End(finding.verdict, finding.why);
}

}  // namespace troupe
