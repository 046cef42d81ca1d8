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
#include "troupe/http/server/http_parameters.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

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

// These throw FAILED if a parameter is wrong.
WorkflowFilter ReadWorkflowFilter(JsonCalls& calls, const HttpParameters& parameters) {
  WorkflowFilter filter{.prefix = parameters.Text("prefix").value_or(""),
                        .where = parameters.Text("where").value_or(""),
                        .status = parameters.Text("status").value_or(""),
                        .id = parameters.Text("id").value_or("")};
  if (const absl::Status known = CheckWorkflowStatus(filter.status); !known.ok())
    Throw(Failed(absl::StrCat("parameter ", known.message())));
  if (const std::optional<std::string> name = parameters.Text("type")) {
    const auto type = calls.TypeNamed(*name);
    if (!type.ok()) Throw(Failed(std::string(type.status().message())));
    filter.type = *type;
  }
  return filter;
}

WorkflowPaging ReadWorkflowPaging(const HttpParameters& parameters) {
  WorkflowPaging paging{.limit = parameters.Limit()};
  const std::optional<std::string> after = parameters.Text("after");
  if (after && !ReadCursor(*after, paging.after.emplace()))
    HttpParameters::Refuse("after", "the `next` of the page before", *after);
  return paging;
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
                 const HttpParameters parameters(
                     request, {"id", "status", "type", "prefix", "where", "after", "limit"});
                 filter = ReadWorkflowFilter(calls, parameters);
                 paging = ReadWorkflowPaging(parameters);
                 options = OptionsOf(request, identify);
               })) {
    return Problem(400, Words(*error));
  }
  options.id.reset();  // An idempotency key is for one call, and these only read.
  return FindWorkflows(host, calls, std::move(filter), std::move(paging), std::move(options))
      .then([](WorkflowPage&& page) { return ShowWorkflowPage(page); });
}

}  // namespace troupe
