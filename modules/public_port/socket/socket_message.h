// SocketMessage: what a client says on a socket. README.md explains the members.
//
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/http/feeds/reader_place.h"

namespace troupe {

// docs/security.md has a row for each.
enum class SocketRequest : uint8_t {
  kHello,
  kToken,
  kPing,
  kSchema,
  kCall,
  kPublish,
  kSubscribe,
  kUnsubscribe,
  kJoin,
  kLeave
};

struct SocketRequestForm {
  SocketRequest id;
  const char* type;
  const char* members;  // Besides "type". All are optional but "id" and "path".
  const char* path = "";
};
inline constexpr char kMembersOfSocketCalls[] =
    "id path params timeout idempotencyKey failFast oldest retried";
inline constexpr SocketRequestForm kSocketRequests[] = {
    {SocketRequest::kHello, "hello", "token session connection parts clock"},
    {SocketRequest::kToken, "token", "token"},
    {SocketRequest::kPing, "ping", "clock"},
    {SocketRequest::kSchema, "schema", "id"},
    {SocketRequest::kCall, "call", kMembersOfSocketCalls, "/actors/TYPE/KEY/METHOD"},
    {SocketRequest::kPublish, "publish", kMembersOfSocketCalls, "/topics/TYPE/NAME/METHOD"},
    {SocketRequest::kSubscribe, "subscribe", "id path after", "/topics/TYPE/NAME"},
    {SocketRequest::kUnsubscribe, "unsubscribe", "id"},
    {SocketRequest::kJoin, "join", "id path", "/actors/TYPE/KEY"},
    {SocketRequest::kLeave, "leave", "id"},
};

struct SocketMessage {
  static SocketMessage Read(std::string_view json);

  // Says what was expected. If it is set, only `id` and `retried` count, as far as they were read.
  std::string mistake;
  SocketRequest type = SocketRequest::kPing;
  uint64_t id = 0;                // 0 if there is none.
  std::vector<std::string> path;  // Decoded. Has the form of the type.

  std::string token;
  std::string session;
  uint64_t connection = 0;
  bool parts = false;
  std::optional<absl::Duration> clock;

  std::string params;  // A JSON object, or empty.
  std::optional<absl::Duration> timeout;
  std::string idempotency_key;
  bool fail_fast = false;
  uint64_t oldest = 0;
  bool retried = false;

  ReaderPlace after;
};

}  // namespace troupe
