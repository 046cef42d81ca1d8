// HttpParameters: the query of a request that lists something.
//
// Pure. Its functions throw FAILED, naming the parameter and what was expected.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/http/server/http_message.h"
#include "troupe/rpc/status.h"

namespace troupe {

class HttpParameters {
 public:
  // `request` must outlive this object. It may have only the parameters that are `known`.
  HttpParameters(const HttpRequest& request, const std::vector<std::string>& known)
      : request_(request) {
    for (const auto& [name, value] : request.query) {
      if (std::ranges::count(known, name) > 0) continue;
      Refuse(
          name,
          absl::StrCat(absl::StrJoin(known.begin(), known.end() - 1, ", "), " or ", known.back()),
          value);
    }
  }

  std::optional<std::string> Text(const std::string& name) const {
    std::optional<std::string> text;
    for (const auto& [given, value] : request_.query) {
      if (given == name) text = value;
    }
    return text;
  }
  bool Switch(const std::string& name) const {
    const std::string text = Text(name).value_or("false");
    if (!text.empty() && text != "true" && text != "false") Refuse(name, "true or false", text);
    return text != "false";
  }
  // Returns the parameter `limit`, which is the size of a page.
  size_t Limit() const {
    constexpr size_t kMost = 1000;  // The worker writes the JSON of a page in one step.
    const std::string text = Text("limit").value_or("100");
    size_t limit = 0;
    if (!absl::SimpleAtoi(text, &limit) || limit < 1 || limit > kMost)
      Refuse("limit", absl::StrCat("1 to ", kMost), text);
    return limit;
  }

  [[noreturn]] static void Refuse(const std::string& name, const std::string& expected,
                                  const std::string& value) {
    Throw(
        Failed(absl::StrCat("parameter ", name, ": expected ", expected, ", got \"", value, "\"")));
  }

 private:
  const HttpRequest& request_;
};

}  // namespace troupe
