#include "troupe/http/server/http_actors.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/http/json/json_listing.h"
#include "troupe/http/json/json_lookup.h"
#include "troupe/http/json/json_repairs.h"
#include "troupe/http/server/http_parameters.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

struct ListRequest {
  ActorQuery query;
  bool counts = false;
};

// Throws FAILED if a parameter is wrong.
ListRequest ReadListRequest(const HttpRequest& request) {
  const HttpParameters parameters(request, {"prefix", "where", "after", "limit", "state", "count"});
  ListRequest out{{.prefix = parameters.Text("prefix").value_or(""),
                   .where = parameters.Text("where").value_or(""),
                   .limit = parameters.Limit(),
                   .with_state = parameters.Switch("state")},
                  parameters.Switch("count")};
  if (const auto after = parameters.Text("after");
      after && !(after->starts_with("k") &&
                 absl::WebSafeBase64Unescape(after->substr(1), &out.query.after.emplace())))
    HttpParameters::Refuse("after", "the `next` of the page before", *after);
  return out;
}

JsonLookup ReadLookup(const HttpParameters& parameters) {
  return {
      parameters.Text("by").value_or("{}"),
      parameters.Text("from"),
      parameters.Text("until"),
      {parameters.Switch("descending"), parameters.Limit(), parameters.Text("after").value_or("")}};
}

HttpReply ShowPage(const std::vector<ListedActor>& listed, const std::optional<std::string>& next,
                   const ActorQuery& query, const TypeSchema& type, const ClusterState& map) {
  std::vector<Json> actors;
  for (const ListedActor& actor : listed) actors.push_back(JsonOf(actor, query, type, map));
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
              // The letter keeps an empty key from looking like no next page.
              if (page.next) page.next = "k" + absl::WebSafeBase64Escape(*page.next);
              return ShowPage(page.actors, page.next, query, *schema, *map);
            });
      });
}

Task<HttpReply> FindActors(Host& host, JsonCalls& calls, const HttpRequest& request,
                           const Identify& identify) {
  const SharedMap map = calls.map();
  if (map == nullptr) co_return NoMapYet();
  const auto type = calls.TypeNamed(request.path[1]);
  if (!type.ok()) co_return Problem(404, std::string(type.status().message()));
  JsonCalls::SharedSchema schema = calls.KnownSchemaOf(*type);
  if (schema == nullptr) {
    auto fetching = calls.SchemaOf(*type);
    schema = co_await fetching;
  }
  const auto index = IndexNamed(*schema, request.path[2], *map);
  if (!index.ok()) co_return Problem(404, std::string(index.status().message()));
  ActorQuery shown;
  SendOptions options;
  kj::Promise<IndexPage> finding = nullptr;
  try {
    const HttpParameters parameters(
        request, {"by", "from", "until", "descending", "after", "limit", "state"});
    shown.with_state = parameters.Switch("state");
    options = OptionsOf(request, identify);
    options.id.reset();
    finding = LookUp(calls, *schema, *index, ReadLookup(parameters), options).AsPromise();
  } catch (const kj::Exception& error) {
    co_return Problem(400, Words(error));
  }
  const IndexPage page = co_await finding;
  NodeQueries queries(host, calls.origin(), map);
  auto reading = ActorsOfPage(queries, *type, page, shown, options);
  const std::vector<ListedActor> actors = co_await reading;
  std::optional<std::string> next;
  if (!page.next.empty()) next = page.next;
  co_return ShowPage(actors, next, shown, *schema, *map);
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
