#include "troupe/http/server/http_actors.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/http/json/json_listing.h"
#include "troupe/http/json/json_repairs.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kHttpPageActorsMax = 1000;  // The worker writes the JSON of a page in one step.

struct ListRequest {
  ActorQuery query;
  bool counts = false;
};

// Throws FAILED if a parameter is wrong.
ListRequest ReadListRequest(const HttpRequest& request) {
  ListRequest out;
  for (const auto& parameter : request.query) {
    const std::string &name = parameter.first, &value = parameter.second;
    const auto expect = [&](bool holds, const std::string& expected) {
      if (holds) return;
      Throw(Failed(
          absl::StrCat("parameter ", name, ": expected ", expected, ", got \"", value, "\"")));
    };
    if (name == "prefix") {
      out.query.prefix = value;
    } else if (name == "where") {
      out.query.where = value;
    } else if (name == "after") {
      expect(value.starts_with("k") &&
                 absl::WebSafeBase64Unescape(value.substr(1), &out.query.after.emplace()),
             "the `next` of the page before");
    } else if (size_t& limit = out.query.limit; name == "limit") {
      expect(absl::SimpleAtoi(value, &limit) && limit >= 1 && limit <= kHttpPageActorsMax,
             absl::StrCat("1 to ", kHttpPageActorsMax));
    } else {
      expect(name == "state" || name == "count", "prefix, where, after, limit, state or count");
      expect(value.empty() || value == "true" || value == "false", "true or false");
      (name == "state" ? out.query.with_state : out.counts) = value != "false";
    }
  }
  return out;
}

HttpReply ShowPage(const ActorPage& page, const ActorQuery& query, const TypeSchema& type,
                   const ClusterState& map) {
  std::vector<Json> actors;
  for (const ListedActor& actor : page.actors) actors.push_back(JsonOf(actor, query, type, map));
  std::optional<std::string> next;
  // The letter keeps an empty key from looking like no next page.
  if (page.next) next = "k" + absl::WebSafeBase64Escape(*page.next);
  return {.body = Json::Object({{"actors", actors}, {"next", next}}).text()};
}

}  // namespace

kj::Promise<HttpReply> ListActors(Host& host, JsonCalls& calls, const HttpRequest& request,
                                  const Identify& identify) {
  const SharedMap map = calls.map();
  if (map == nullptr) return NoMapYet();
  const auto type = calls.TypeNamed(request.path[1]);
  if (!type.ok()) return Problem(404, std::string(type.status().message()));
  ListRequest asked;
  SendOptions options;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] {
                 asked = ReadListRequest(request);
                 options = OptionsOf(request, identify);
               })) {
    return Problem(400, Words(*e));
  }
  if (asked.counts) {
    return NodeQueries(host, calls.origin(), map)
        .Count(*type, asked.query, options)
        .then([](uint64_t n) {
          return HttpReply{.body = Json::Object({{"count", n}}).text()};
        });
  }
  return calls.SchemaOf(*type).then(
      [&host, &calls, map, query = asked.query, options](JsonCalls::SharedSchema schema) {
        return NodeQueries(host, calls.origin(), map)
            .List(schema->id(), query, options)
            .then([map, query, schema](ActorPage&& page) {
              return ShowPage(page, query, *schema, *map);
            });
      });
}

kj::Promise<HttpReply> EraseActor(Host& host, JsonCalls& calls, const HttpRequest& request,
                                  const Identify& identify) {
  const SharedMap map = calls.map();
  if (map == nullptr) return NoMapYet();
  const auto type = calls.TypeNamed(request.path[1]);
  if (!type.ok()) return Problem(404, std::string(type.status().message()));
  SendOptions options;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { options = OptionsOf(request, identify); }))
    return Problem(400, Words(*e));
  const absl::Time late = host.clock().Now() + options.TimeLimit() * 0.9;
  return NodeQueries(host, calls.origin(), map)
      .Erase({*type, request.path[2]}, options)
      .then(
          [](bool had) {
            return HttpReply{.body = Json::Object({{"erased", had}}).text()};
          },
          [&host, late](kj::Exception&& e) { return ProblemOf(e, host.clock().Now() > late); });
}

kj::Promise<HttpReply> RepairByHttp(JsonCalls& calls, const HttpRequest& request,
                                    const Identify& identify) {
  const SharedMap map = calls.map();
  if (map == nullptr) return NoMapYet();
  const std::vector<std::string>& path = request.path;
  RepairRequest asked{path[0] == "runs" ? RepairSubject::kRuns : RepairSubject::kDeadLetters};
  if (path.size() > 1) {
    const auto action = RepairActionNamed(asked.subject, path.size() > 2 ? path[2] : "show");
    if (!action.ok()) return Problem(404, std::string(action.status().message()));
    asked.action = *action;
    if (!IsRepairTarget(asked.which = path[1])) {
      return Problem(400, absl::StrCat("expected an id, TYPE%2FKEY, or its beginning and *, got \"",
                                       path[1], "\""));
    }
  }
  SendOptions options;
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { options = OptionsOf(request, identify); }))
    return Problem(400, Words(*e));
  return Repair(calls.origin(), *map, asked, options)
      .then([&calls](RepairReport&& report) { return WithParamsAsJson(calls, std::move(report)); })
      .then([subject = asked.subject](RepairReport&& report) {
        // What the other shards have done is still worth knowing.
        return HttpReply{.status = report.errors.empty() ? 200u : 503u,
                         .body = JsonOfRepair(subject, report).text()};
      });
}

}  // namespace troupe
