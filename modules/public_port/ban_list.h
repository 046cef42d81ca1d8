// BanList: the actor type that stores the bans of users (bans.h). A program hosts it like any other
// type, and together with Topic, through which it wakes the nodes:
//
//   troupe::Main(argc, argv).Host<troupe::BanList>().Host<troupe::Topic>().Run();
//
// Without troupe::all, also add the modules Reminders, StateMaps and Topics. Like all state, bans
// outlast a restart of the whole cluster only if the nodes have data directories.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "troupe/actors/actor.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/public_port/ban_list.capnp.h"
#include "troupe/state_map/state_map.h"

namespace troupe {

inline constexpr char kBanListKey[] = "all";  // Of the cluster's one list, and of its topic.

class BanList final : public Actor<schema::BanList, schema::BanListState> {
  // Names that are refused until some time, which counts in milliseconds since 1970.
  struct Entries {
    void Put(const std::string& name, int64_t until_ms);
    void Drop(const std::string& name);
    void DropEnded(absl::Time now);

    StateMap<std::string, int64_t> until;
    // An index of the entries that end, the earliest first. Its values mean nothing.
    StateMap<std::pair<int64_t, std::string>, uint8_t> ending;
  };

  kj::Promise<void> ban(BanContext call) override;
  kj::Promise<void> unban(UnbanContext call) override;
  kj::Promise<void> revoke(RevokeContext call) override;
  kj::Promise<void> kick(KickContext call) override;
  kj::Promise<void> disconnect(DisconnectContext call) override;
  kj::Promise<void> lapse(LapseContext call) override;
  kj::Promise<void> bannedUntil(BannedUntilContext call) override;
  kj::Promise<void> list(ListContext call) override;
  kj::Promise<void> removals(RemovalsContext call) override;
  kj::Promise<void> changes(ChangesContext call) override;
  void Save(schema::BanListState::Builder) const override {}
  void Load(schema::BanListState::Reader) override {}

  void Announce(schema::BanChange::Kind kind, const std::string& user,
                kj::FunctionParam<void(schema::BanChange::Builder)> add_details);
  void NoteRemovals(schema::BanChange::Builder change);
  void WriteNewest(schema::BanMark::Builder out) const;
  bool Knows(schema::BanMark::Reader mark) const;

  Entries bans_{{*this, "until"}, {*this, "ending"}};                   // By user.
  Entries revoked_{{*this, "revokedUntil"}, {*this, "revokedEnding"}};  // By BanEntryName().
  StateMap<uint64_t, schema::BanChange> changes_{*this, "changes"};     // The newest, by number.
  StateMap<uint64_t, uint64_t> removals_{*this, "removals"};  // Nonces by name (bans/removals.h).
};

}  // namespace troupe
