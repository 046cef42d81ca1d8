#include "troupe/actors/names/ticket_key.h"

#include <charconv>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace troupe {
namespace {

constexpr std::string_view kTicketPrefix = "troupe-facet:";
constexpr size_t kSecretDigits = 32;

}  // namespace

std::string TicketKey::NewSecret(uint8_t table, Id128 random) {
  return absl::StrFormat("%02x%014x%016x", table, random.hi >> 8, random.lo);
}

uint8_t TicketKey::TableOf(std::string_view secret) {
  uint8_t table = 0;
  if (secret.size() == kSecretDigits) std::from_chars(&secret[0], &secret[2], table, 16);
  return table;
}

std::string TicketKey::Encode() const {
  return absl::StrCat(std::string(kTicketPrefix), secret, ":", key);
}

std::optional<TicketKey> TicketKey::Decode(std::string_view key) {
  if (!key.starts_with(kTicketPrefix)) return std::nullopt;
  key.remove_prefix(kTicketPrefix.size());
  if (key.size() <= kSecretDigits || key[kSecretDigits] != ':') return std::nullopt;
  const auto secret = key.substr(0, kSecretDigits);
  const bool hex = std::ranges::all_of(
      secret, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
  if (!hex) return std::nullopt;
  return TicketKey{std::string(secret), std::string(key.substr(kSecretDigits + 1))};
}

}  // namespace troupe
