// Presence: tells an actor when a user has joined it through a socket, and when the user has gone.
//
//   class RoomActor final : public Room::Actor, public troupe::WithPresence {
//     Task<void> OnJoin(std::string user) override { ... }
//     Task<void> OnLeave(std::string user) override { ... }
//   };
//
// For each user, the two alternate exactly, whatever nodes die. Several sockets of a user count as
// one. See docs/guide/public.md. Rules: README.md.
#pragma once

#include <set>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/module.h"
#include "troupe/actors/state/restored_rows.h"

namespace troupe {

// A second base class for actors that users may join. Both functions run as turns.
class WithPresence {
 public:
  // Throw to refuse the user, who reads only declared errors. The turn is undone then.
  virtual Task<void> OnJoin(std::string /*user*/) { return kj::READY_NOW; }
  // If this fails, it counts as a failure of the actor, and runs again later.
  virtual Task<void> OnLeave(std::string /*user*/) { return kj::READY_NOW; }

  // Call these functions of `object`. Join() rejects if its class is not derived from this one.
  static kj::Promise<void> Join(ActorBase& object, const std::string& user);
  static kj::Promise<void> Leave(ActorBase& object, const std::string& user);

 protected:
  ~WithPresence() = default;
};

// Returns the users who are present, without copying them. A user is among them from the start of
// OnJoin() to the start of OnLeave(). The result is valid until the method ends or waits.
const std::set<std::string>& PresentUsers(const ActorContext& context);

class Presence final : public Module, public RestoredRows {
 public:
  // A user whose last connection is lost stays for the time `grace`, or --presence-grace.
  // An actor has seats for `users_max` users, and reads them all when it is activated.
  explicit Presence(absl::Duration grace = absl::Seconds(10), size_t users_max = 100'000)
      : grace_(grace), users_max_(users_max) {}

  static constexpr TableId kTable = 9;
  void AddSettings(std::vector<SettingInfo>& settings, SettingSources&) const override;
  absl::Status Configure(const Settings& settings, ProgramSetup&) override;
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  void AddMethods(FrameworkMethods& methods) const override;
  std::shared_ptr<ShardPart> StartShard(ModuleShard& shard) const override;
  bool lists_actors() const override { return true; }
  std::string RestoredHead(std::string_view row) const override;

 private:
  absl::Duration grace_;
  size_t users_max_;
};

}  // namespace troupe
