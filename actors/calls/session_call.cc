#include "troupe/actors/calls/session_call.h"

#include <cstring>
#include <string_view>

#include "troupe/actors/calls/proxied_call.h"

namespace troupe {
namespace {

// The metadata entry with the bytes of a SessionCall. It never leaves the worker, and nodes strip
// entries with this prefix from what clients send.
constexpr std::string_view kSessionCallEntry = "troupe-session";

}  // namespace

void SetSessionCall(const SessionCall& call, SendOptions& options) {
  options.metadata = options.metadata.With(
      kSessionCallEntry, {reinterpret_cast<const char*>(&call), sizeof(SessionCall)});
}

void ProxyIfOfSession(CallHeader& header) {
  const std::string_view entry = header.metadata.Find(kSessionCallEntry);
  if (entry.size() != sizeof(SessionCall) || !HasKey(header.id)) return;
  SessionCall call;
  std::memcpy(&call, entry.data(), sizeof(SessionCall));
  header.metadata = header.metadata.With(kSessionCallEntry, "");
  SetProxied({.sender = {kSessionSender, call.session},
              .sequence = call.number,
              .first_open = call.oldest},
             header);
  // No other call has this lane. So the calls of a session have no order, and the shard notices if
  // another call comes with the same number.
  const Id128& key = std::get<ClientCall>(header.id).client;
  header.sending.lane = DerivedId(key, header.actor, header.interface_id, header.method_id, 0).lo;
}

}  // namespace troupe
