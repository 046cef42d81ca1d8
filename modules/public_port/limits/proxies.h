// Proxies: finds the address of a client whose requests come through proxies.
//
// Pure and immutable.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/numeric/int128.h"

namespace troupe {

class Proxies {
 public:
  // Says whether `text` is an address, or a network such as "10.0.0.0/8" or "fd00::/8".
  static bool IsNetwork(const std::string& text) { return Parse(text).has_value(); }
  explicit Proxies(const std::vector<std::string>& networks);  // Leaves out other texts.

  bool Has(std::string_view peer) const;  // `peer` is "host:port".
  // Returns the nearest address that is no proxy. Each proxy appends its own peer to
  // X-Forwarded-For, so the client may have made up all entries before that. For IPv6 it returns a
  // network such as "2001:db8::/64", because one machine may use all addresses of that.
  std::string ClientOf(std::string_view peer, std::string_view forwarded_for = "") const;

 private:
  struct Range {
    absl::uint128 first, last;
  };
  static std::optional<Range> Parse(const std::string& text);

  std::vector<Range> ranges_;
};

}  // namespace troupe
