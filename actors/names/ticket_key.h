// TicketKey: the key in a ref that carries a ticket. A module hands out such refs, and checks each
// call through them (ActorPart::CheckTicket()). A call that passes needs no other permission.
//
// Plain values; pure. The key is "troupe-facet:", a secret of 32 hexadecimal digits, ":", and the
// key of the actor. The caller sends the secret in the metadata of the call. Its first two digits
// are the table of the module. Nobody can guess the others.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "troupe/runtime/ids.h"

namespace troupe {

inline constexpr char kTicket[] = "troupe-facet";  // The metadata key of the secret.

struct TicketKey {
  std::string secret;  // 32 hexadecimal digits.
  std::string key;     // The key of the actor.

  static std::string NewSecret(uint8_t table, Id128 random);
  static uint8_t TableOf(std::string_view secret);  // 0 if the secret is malformed.

  std::string Encode() const;
  // Returns nothing if `key` is an ordinary key.
  static std::optional<TicketKey> Decode(std::string_view key);
};

}  // namespace troupe
