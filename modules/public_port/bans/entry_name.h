// BanEntryName(): the name under which the BanList and its copies keep a ban or a revoked token.
#pragma once

#include <string>

namespace troupe {

// Neither the name of a user who can sign in nor the id of a revoked token has this character.
inline constexpr char kBeforeTokenId = '\n';

// `token_id` is empty for a ban.
inline std::string BanEntryName(const std::string& user, const std::string& token_id) {
  return token_id.empty() ? user : user + kBeforeTokenId + token_id;
}

}  // namespace troupe
