// Removals: how the BanList and its copies remember that a user was banned, was kicked from a
// place, or was refused a topic that it had been reading, which is a *lapse*.
//
// A *removal* has a name, which is a hash, and the nonce of its change. The signatures of a
// reader's places depend on these nonces, so a removal makes all earlier places void
// (users/reader_start.h).
//
// Pure. The names are stored, and so must never change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "troupe/actors/names/actor_id.h"
#include "troupe/permissions/rules.h"
#include "troupe/public_port/ban_list.capnp.h"

namespace troupe {

// Each worker with a public port keeps all in memory, which takes about 2 MB.
inline constexpr size_t kRemovalsMax = 100'000;
// A list that is full drops all removals, and keeps only this one, which counts for every reader.
inline constexpr uint64_t kRemovalOfAll = 0;

uint64_t RemovalByBan(const std::string& user);
// `place` is a topic's language and name (kRead), or an actor (kJoin).
uint64_t RemovalByKick(const std::string& user, Verb verb, const ActorId& place);
uint64_t RemovalByLapse(const std::string& user, const ActorId& topic);
// Returns the names of the removals that this change makes.
std::vector<uint64_t> RemovalsIn(schema::BanChange::Reader change);

}  // namespace troupe
