// PublishedKeys: fetches the keys at a JWKS address, now and then, and when a token comes that
// none of the known keys has signed.
//
// Lives on the control loop. While the address fails, the old keys stay.
#pragma once

#include <atomic>
#include <string>

#include "troupe/permissions/watched_file.h"
#include "troupe/public_port/users/jwt_keys.h"
#include "troupe/runtime/task.h"

namespace troupe {

inline constexpr absl::Duration kKeysRefetchPause = absl::Seconds(3);  // Whatever tokens come.
inline constexpr absl::Duration kKeysRefresh = absl::Minutes(5);  // A withdrawn key counts so long.

class PublishedKeys {
 public:
  PublishedKeys(Host& host, std::string address, Newest<JwtKeys>& keys);

  // These two are thread-safe. Want() asks for a further fetch, and returns its number.
  uint64_t Want() { return wanted_ = begun_ + 1; }
  bool HasSucceeded(uint64_t fetch) const { return succeeded_ >= fetch; }

  const std::string& trouble() const { return trouble_; }

 private:
  Task<void> Follow();
  Task<absl::Status> FetchOnce();

  Host& host_;
  const std::string address_;
  Newest<JwtKeys>& keys_;
  std::atomic<uint64_t> wanted_ = 0, begun_ = 0, succeeded_ = 0;  // Fetches are numbered from 1.
  std::string text_;     // The last good answer. The same again keeps the workers' checked tokens.
  std::string trouble_;  // Why the last fetch has failed, or empty.
  Task<void> following_;
};

}  // namespace troupe
