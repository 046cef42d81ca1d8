// Redaction: takes secrets out of the requests, answers and values that operators see (README.md,
// W17).
//
// No schema describes a request, so its secrets are known by their names, by their looks, and by
// being equal to a value that is secret elsewhere. Pure.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "capnp/dynamic.h"
#include "troupe/fetch/web_request.h"

namespace troupe::workflows {

// Of a body or a value. A dead letter keeps 4 KiB of its description.
inline constexpr size_t kShownBytesMax = 2000;

// Returns valid UTF-8 with about `bytes_max` bytes at most. If it was cut, it ends with "…".
std::string CutText(std::string_view text, size_t bytes_max);

// Returns true for a name such as "apiKey" or "fetch the token".
bool SuggestsSecret(std::string_view name);

struct ShownRequest {
  std::string line;  // Such as "POST /refunds?token=<secret>". It has neither host nor headers.
  std::string body;
};
ShownRequest ShowRequest(const WebRequest& request);
// Returns the body of the answer. A service may repeat the credentials of `request` in it.
std::string ShowAnswer(const WebRequest& request, const WebAnswer& answer);

class Redaction {
 public:
  // Learns the names of the fields with $Troupe.secret, at whatever depth. Returns true if there
  // are any.
  bool LearnNames(capnp::StructSchema schema);
  void LearnValues(capnp::DynamicStruct::Reader message);  // Those of the same fields.
  void LearnCredentials(const WebRequest& request);        // Those of its headers and its URL.
  void LearnSecret(std::string_view value);
  std::vector<std::string> ValuesIn(std::string_view bytes) const;  // Of those that it has learned.

  // Each of these returns its argument without what it has learned. The last three also hide each
  // value whose name or looks suggest a secret, and learn that value.
  std::string Text(std::string text) const;
  std::string Target(std::string_view path_and_query);
  std::string Form(std::string_view form);
  std::string Body(std::string_view json_or_prose);

 private:
  bool ContainsSecret(capnp::Type type, std::set<uint64_t>& seen);
  void LearnFrom(const capnp::DynamicValue::Reader& value);
  void LearnAllOf(capnp::DynamicValue::Reader secret);
  void Learn(std::string_view secret, size_t bytes_min);
  bool IsSecretName(std::string_view name) const;
  std::string HideFields(std::string_view form);
  std::string HideMembers(std::string json);
  std::string HideAfterName(std::string prose) const;

  struct LongerFirst {
    bool operator()(const std::string& a, const std::string& b) const {
      return a.size() != b.size() ? a.size() > b.size() : a < b;
    }
  };
  std::set<std::string, LongerFirst> values_;  // One may contain another.
  std::set<std::string> names_;                // In lower case, with only letters and digits.
};

}  // namespace troupe::workflows
