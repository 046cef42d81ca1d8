// Replays the workflows of an actor in a backup, for --check-backup (README.md, W12).
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/host.h"
#include "troupe/workflows/run/execution.h"

namespace troupe::workflows {
namespace {

class OfflineOwner final : public Execution::Owner {
 public:
  explicit OfflineOwner(CheckedActor& actor) : actor_(actor) {}

 private:
  const ActorId& actor_id() const override { return actor_.access().id(); }
  const ActorType& type() const override { return actor_.access().type(); }
  const TypeTable& types() const override { return actor_.registry(); }
  std::string NameOf(const ActorId& other) const override { return actor_.NameOf(other); }
  absl::Time Now() const override { return actor_.access().WallNow(); }
  const Log& log() const override { return actor_.host().log(); }
  void* FindProvided(ActorBase& object, ProvidedType type) const override {
    return ContextOf(object).FindProvided(type);
  }
  kj::Own<CallOrigin> OriginOfTurns() override { return actor_.Origin(); }
  void SetMetadata(const CallMetadata&) override {}

  void Tell(const ActorId&, uint64_t, uint16_t, const Payload&, const CallMetadata&,
            std::string_view) override {
    KJ_FAIL_REQUIRE("a replay has made a call");
  }
  void OnError(const std::string&, const Record&, const kj::Exception&) override {}
  void KeepDeadLetter(const std::string&, const Record&, const Owed&, std::string) override {
    KJ_FAIL_REQUIRE("a replay has given up a compensation");
  }
  void End(const std::string&, Record&, const Input&) override {
    KJ_FAIL_REQUIRE("a replay has ended a workflow");
  }
  void Warn(const char*, const std::string&, const std::string&) override {}

  CheckedActor& actor_;
};

// Throws the error with which the workflow would be stuck.
void ReplayOffline(CheckedActor& actor, Histories& histories, const std::string& id) {
  OfflineOwner owner(actor);
  auto object = actor.MakeObject();
  for (std::optional<MarkerGuess> guess = MarkerGuess(); guess;) {
    Execution execution(owner, histories, id, {.guess = *std::move(guess)});
    execution.Replay(*object).Wait(actor.wait_scope());
    guess = execution.next_guess();
    if (!guess && execution.abort()) Throw(*execution.abort());
  }
}

}  // namespace
}  // namespace troupe::workflows

// Those that are stuck already are counted by themselves, so that a fixed build shows its cure.
void troupe::Workflows::CheckRows(CheckedActor& actor) const {
  using workflows::Status;
  workflows::Histories histories(actor.access().rows(kTable, MapPage::IsWellFormed));
  for (const Status status : {Status::RUNNING, Status::STUCK}) {
    const std::string kind = status == Status::STUCK ? "stuck workflow" : "workflow";
    for (auto id = histories.IdAfter("", status); id; id = histories.IdAfter(*id, status)) {
      actor.Check(kind + "s", absl::StrCat(kind, " \"", absl::Utf8SafeCEscape(*id), "\""),
                  [&] { workflows::ReplayOffline(actor, histories, *id); });
    }
  }
}
