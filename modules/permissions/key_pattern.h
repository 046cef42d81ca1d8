// KeyPattern: the keys that a rule names, such as `{user}`, `{tenant}/*` or `lobby`.
//
// Pure. A key is first cut into its parts, in the same way for all callers. Then the parts are
// compared with the caller's claims. So no name, however odd, reaches the keys of another.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// What is known about a user, such as {"roles", "admin"}. A list has one entry for each item.
using Claims = std::multimap<std::string, std::string, std::less<>>;

// Whom rules judge.
struct Subject {
  std::string_view name = {};  // Stands for {user}. Empty for an anonymous caller.
  const Claims* claims = nullptr;

  bool Has(std::string_view claim, std::string_view value) const;
};

class KeyPattern {
 public:
  static absl::StatusOr<KeyPattern> Parse(std::string_view text);  // Errors: InvalidArgument.

  // Leaves to `other`, a pattern for the same type, the keys that both would cut differently.
  // Beside `{user}/*` and `team-{team}`, `{user}` matches neither "ann/x" nor "team-x".
  void YieldTo(const KeyPattern& other);

  // If the key matches, returns the part for which `*` stands.
  std::optional<std::string_view> Match(std::string_view key, const Subject& who) const;

  std::vector<std::string> claims() const;
  // Returns the key with the name of `who` in place of {user}, and `rest` in place of `*`. Returns
  // nothing if that would be the key of somebody else, because the name has a separator.
  std::optional<std::string> KeyFor(const Subject& who, std::string_view rest) const;

 private:
  struct Part {
    std::string before;
    std::string claim;
    std::string stops = "{}";  // The value ends before these. Braces belong to KeyBeside().
    std::vector<std::string> taken = {};  // The key must not go on with these instead.
  };
  const std::string& After(size_t part) const;

  std::vector<Part> parts_;
  std::string end_;
  bool open_ = false;  // Ends with `*`.
};

}  // namespace troupe
