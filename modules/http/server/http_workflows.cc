#include "troupe/http/server/http_workflows.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/http/json/json_workflows.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

constexpr size_t kHttpPageWorkflowsMax = 1000;  // The most that one actor answers.

std::string CursorOf(const WorkflowPlace& place) {
  return absl::StrCat(place.type, ".", absl::WebSafeBase64Escape(place.key), ".",
                      absl::WebSafeBase64Escape(place.id));
}

bool ReadCursor(const std::string& cursor, WorkflowPlace& out) {
  const std::vector<std::string> parts = absl::StrSplit(cursor, '.');
  return parts.size() == 3 && absl::SimpleAtoi(parts[0], &out.type) &&
         absl::WebSafeBase64Unescape(parts[1], &out.key) &&
         absl::WebSafeBase64Unescape(parts[2], &out.id);
}

// Throws FAILED if the parameter is wrong.
void ReadWorkflowParameter(JsonCalls& calls, const std::string& name, const std::string& value,
                           WorkflowFilter& filter, WorkflowPaging& paging) {
  const auto expect = [&](bool holds, const std::string& expected) {
    if (holds) return;
    Throw(
        Failed(absl::StrCat("parameter ", name, ": expected ", expected, ", got \"", value, "\"")));
  };
  if (name == "type") {
    const auto type = calls.TypeNamed(value);
    if (!type.ok()) Throw(Failed(std::string(type.status().message())));
    filter.type = *type;
  } else if (name == "status") {
    const absl::Status known = CheckWorkflowStatus(value);
    if (!known.ok()) Throw(Failed(absl::StrCat("parameter ", known.message())));
    filter.status = value;
  } else if (name == "after") {
    expect(ReadCursor(value, paging.after.emplace()), "the `next` of the page before");
  } else if (size_t& limit = paging.limit; name == "limit") {
    expect(absl::SimpleAtoi(value, &limit) && limit >= 1 && limit <= kHttpPageWorkflowsMax,
           absl::StrCat("1 to ", kHttpPageWorkflowsMax));
  } else if (name == "id") {
    filter.id = value;
  } else {
    expect(name == "prefix" || name == "where", "id, status, type, prefix, where, after or limit");
    (name == "prefix" ? filter.prefix : filter.where) = value;
  }
}

// What was found is worth knowing even if some types or actors have not answered.
HttpReply ShowWorkflowPage(const WorkflowPage& page) {
  if (page.workflows.empty() && !page.errors.empty()) return ProblemOf(page.errors.front(), false);
  std::vector<std::string> errors;
  errors.reserve(page.errors.size());
  for (const kj::Exception& error : page.errors) errors.push_back(Words(error));
  const auto next = page.next ? std::optional(CursorOf(*page.next)) : std::nullopt;
  return {
      .body =
          Json::Object({{"workflows", page.workflows}, {"next", next}, {"errors", errors}}).text()};
}

}  // namespace

kj::Promise<HttpReply> ListWorkflowsByHttp(Host& host, JsonCalls& calls, const HttpRequest& request,
                                           const Identify& identify) {
  if (calls.map() == nullptr) return NoMapYet();
  WorkflowFilter filter;
  WorkflowPaging paging;
  SendOptions options;
  KJ_IF_MAYBE (error, kj::runCatchingExceptions([&] {
                 for (const auto& [name, value] : request.query)
                   ReadWorkflowParameter(calls, name, value, filter, paging);
                 options = OptionsOf(request, identify);
               })) {
    return Problem(400, Words(*error));
  }
  options.id.reset();  // An idempotency key is for one call, and these only read.
  return FindWorkflows(host, calls, std::move(filter), std::move(paging), std::move(options))
      .then([](WorkflowPage&& page) { return ShowWorkflowPage(page); });
}

}  // namespace troupe
