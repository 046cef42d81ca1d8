// The methods by which the parts of actors (actor_part.h) call each other. Their interface is
// kActivationInterface, and the number of a method says which module takes it, and how.
//
// Pure.
#pragma once

#include <cstdint>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/rows.h"

namespace troupe {

enum PartMethodFlags : uint8_t {
  // If the call is one-way and fails, it goes back to the part that has made it.
  kReturns = 1 << 3,
  // The call runs once, even if a client retries it.
  kRecorded = 1 << 4,
  // The call ends a claim. So it runs while the actor has a savepoint, and is not refused for lack
  // of room. If it is one-way, it overtakes other one-way calls.
  kUrgent = 1 << 5,
  kForClients = 1 << 6,  // Clients may make the call, too.
  kWraps = 1 << 7,       // The call contains one of the actor's own methods: see Module::Unwrap().
};

// Returns the id of a method. `table` names the module, and `number`, which must be below 8, tells
// its methods apart.
constexpr uint16_t PartMethod(TableId table, uint8_t number, unsigned flags) {
  return static_cast<uint16_t>(table << 8 | flags | number);
}

// Erases the called actor (docs/protocol.md P6.30). The results are empty if the actor had no
// state, and else an empty struct. The core runs this method, but only if a module has entered it
// (activation/framework_methods.h). The table in its number belongs to no module, and has no rows.
inline constexpr uint16_t kEraseMethod = PartMethod(6, 0, kRecorded | kForClients);
inline bool IsErase(const CallHeader& call) {
  return call.interface_id == kActivationInterface && call.method_id == kEraseMethod;
}

// Leaves or revokes a will (Will in channels/notes.h). The shard of the called actor takes this
// one-way call itself.
inline constexpr uint16_t kWillMethod = PartMethod(6, 1, kUrgent);

// These take a CallHeader or a Letter::Content. TableOf() returns 0 unless the call is for a part.
template <typename Call>
TableId TableOf(const Call& call) {
  return call.interface_id == kActivationInterface ? static_cast<TableId>(call.method_id >> 8) : 0;
}
template <typename Call>
bool HasFlag(const Call& call, PartMethodFlags flag) {
  return TableOf(call) != 0 && (call.method_id & flag) != 0;
}

// Returns true if the call must run once, and in the order of its lane. Only the framework's own
// methods, which have ids below 256, may run twice and in any order.
inline bool IsOrdered(const CallHeader& call) {
  return call.interface_id != kActivationInterface || TableOf(call) != 0;
}

}  // namespace troupe
