// Owner: whom the public port holds responsible for a connection, a request or some memory.
//
// The owner is the user, or the address if there is no user. So the users behind one router do not
// share a limit, and an anonymous client cannot get a new limit by connecting again.
//
// A plain value.
#pragma once

#include <string>
#include <string_view>

namespace troupe {

class Owner {
 public:
  // `user` is empty for an anonymous client. `address` is a result of Proxies::ClientOf().
  Owner(std::string_view user, std::string_view address)
      : text_(user.empty() ? std::string(address) : std::string(kUserPrefix).append(user)) {}

  bool is_user() const { return text_.starts_with(kUserPrefix); }
  // One of these two is empty.
  std::string_view user() const { return is_user() ? view().substr(kUserPrefix.size()) : ""; }
  std::string_view address() const { return is_user() ? "" : view(); }
  // The same text that PublicOwnerOf() finds in the metadata of this owner's calls.
  const std::string& text() const { return text_; }

  friend bool operator==(const Owner&, const Owner&) = default;

 private:
  static constexpr std::string_view kUserPrefix = "user:";
  std::string_view view() const { return text_; }

  std::string text_;
};

}  // namespace troupe
