#include "troupe/http/server/http_session.h"

#include <algorithm>
#include <charconv>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {
namespace {

// Callers without credentials are one principal, so only a random name keeps their sessions apart.
constexpr size_t kSessionNameBytesMin = 20;
constexpr size_t kSessionNameBytesMax = 64;
constexpr uint64_t kSessionNumberMax = (uint64_t{1} << 53) - 1;  // JavaScript rounds larger ones.

bool IsSessionName(std::string_view name) {
  return name.size() >= kSessionNameBytesMin && name.size() <= kSessionNameBytesMax &&
         std::ranges::all_of(name,
                             [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; });
}

// Removes a blank and a number from the beginning of `text`. Returns 0 if they are not there.
uint64_t TakeCallNumber(std::string_view& text) {
  if (!text.starts_with(' ')) return 0;
  uint64_t number = 0;
  const auto read = std::from_chars(text.data() + 1, text.data() + text.size(), number);
  text.remove_prefix(read.ptr - text.data());
  return number <= kSessionNumberMax ? number : 0;
}

}  // namespace

std::optional<SessionCall> ParseSessionHeader(std::string_view value) {
  const std::string_view name = value.substr(0, value.find(' '));
  value.remove_prefix(name.size());
  const uint64_t number = TakeCallNumber(value);
  const uint64_t oldest = TakeCallNumber(value);
  if (!IsSessionName(name) || !value.empty() || oldest == 0 || number < oldest ||
      number - oldest >= kSessionWindow)
    return std::nullopt;
  return SessionCall{.session = HashedId(name).lo, .number = number, .oldest = oldest};
}

std::optional<HttpReply> ReadSession(const HttpRequest& request, uint32_t format_level,
                                     SendOptions& options) {
  if (!request.session) return std::nullopt;
  const auto call = ParseSessionHeader(*request.session);
  if (!call) {
    return Problem(400, absl::StrCat("header Troupe-Session: expected a random name of ",
                                     kSessionNameBytesMin, " to ", kSessionNameBytesMax,
                                     " letters or digits, the number of the call, and that of the "
                                     "oldest open call, which is less than ",
                                     kSessionWindow, " lower"));
  }
  if (!options.id)
    return Problem(400, "header Troupe-Session: expected the header Idempotency-Key beside it");
  // The client may retry, because the level may have risen on another node first.
  if (format_level < kLevelOfSessions) {
    return Problem(503, "this cluster has no sessions before `troupe raise-level` is run",
                   "disconnected");
  }
  options.session = call;
  return std::nullopt;
}

std::optional<HttpReply> SessionConflictOf(const kj::Exception& error) {
  if (ErrorCodeOf(error) != ErrorCode::kRetryMismatch || IsFromCallee(error)) return std::nullopt;
  return Problem(409,
                 "the session has ended this call, or has given its number to another one; this "
                 "request did not run, but an earlier one may have");
}

}  // namespace troupe
