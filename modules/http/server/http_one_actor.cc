#include "troupe/http/server/http_one_actor.h"

#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/http/json/json_actor.h"
#include "troupe/http/json/json_patch.h"
#include "troupe/http/server/http_parameters.h"
#include "troupe/json/json_document.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

struct AskedActor {
  ActorId actor;
  std::string name;
  SharedMap map;
  SendOptions options;
  std::optional<ShowsRows::EntryRequest> entries = std::nullopt;
  NodeQueries::Patch patch = {};  // Without its values and fields.
  std::string patch_json = {};
};

std::optional<ShowsRows::EntryRequest> ReadEntryRequest(const HttpRequest& request) {
  HttpParameters parameters(request, {"map", "from", "after", "limit"});
  const std::optional<std::string> map = parameters.Text("map");
  if (!map && !request.query.empty()) Throw(Failed("expected the parameter map, or none"));
  if (!map) return std::nullopt;
  return ShowsRows::EntryRequest{*map, parameters.Text("after"), parameters.Text("from"),
                                 parameters.Limit()};
}

void ReadPatchBody(const std::string& body, AskedActor& asked) {
  const JsonDocument document(body);
  if (!document.ok()) Throw(Failed("this is not valid JSON: " + document.error()));
  const JsonValue& root = document.root();
  const bool has_by = root["by"].is_string();
  if (!root["version"].is_string() || !root["patch"].is_object() ||
      absl::StripAsciiWhitespace(std::string(root["reason"].text())).empty() ||
      root.size() != (has_by ? 4 : 3)) {
    Throw(Failed(
        R"(expected {"version": TEXT, "reason": TEXT, "patch": OBJECT}, with the version that GET has shown and a reason that is not empty)"));
  }
  asked.patch.version = root["version"].text();
  asked.patch.reason = root["reason"].text();
  asked.patch.claimed_name = root["by"].text();
  asked.patch_json = root["patch"].Spelling();
}

HttpReply NoSuchActor(const AskedActor& asked) {
  HttpReply reply = Problem(404, WhyNoActor(asked.name));
  reply.body = Json::Raw(reply.body)
                   .Add({{"actor", asked.name},
                         {"shard", ShardOf(asked.actor, *asked.map)},
                         {"exists", false}})
                   .text();
  return reply;
}

HttpReply WithItsPlace(const AskedActor& asked, const ShownActor& shown) {
  const ClusterState& map = *asked.map;
  const ShardId shard = ShardOf(asked.actor, map);
  const NodeEntry* const primary = map.FindBoot(map.shards[shard].primary);
  std::vector<std::string> followers;
  for (const ReplicaId replica : map.shards[shard].isr) {
    const NodeEntry* const node = map.FindBoot(replica);
    if (node != nullptr && node != primary) followers.push_back(node->name);
  }
  Json object = Json::Object({{"actor", asked.name},
                              {"shard", shard},
                              {"node", primary == nullptr ? "" : primary->name},
                              {"followers", followers}});
  return {.body = shown.AddTo(object).text()};
}

Task<HttpReply> AnswerAbout(Host& host, JsonCalls& calls, AskedActor asked) {
  auto fetching = calls.SchemaOf(asked.actor.type);
  const JsonCalls::SharedSchema schema = co_await fetching;
  if (asked.entries) {
    auto listing = ShowMap(calls, schema, asked.actor, *asked.entries, asked.options);
    const ShownMapPage page = co_await listing;
    if (!page.actor_exists) co_return NoSuchActor(asked);
    HttpReply reply;
    reply.body = Json::Object({{"entries", page.entries}, {"next", page.next}}).text();
    co_return reply;
  }
  SendOptions reading = asked.options;
  reading.id.reset();
  auto showing = ShowActor(calls, schema, asked.actor, reading);
  const ShownActor shown = co_await showing;
  if (!shown.exists) co_return NoSuchActor(asked);
  if (asked.patch_json.empty()) co_return WithItsPlace(asked, shown);

  if (asked.patch.version != shown.version) Throw(StateHasChanged(asked.name));
  try {
    NodeQueries::Patch read = ReadPatch(calls, *schema, shown, asked.patch_json);
    asked.patch.values = std::move(read.values);
    asked.patch.fields = std::move(read.fields);
  } catch (const kj::Exception& error) {
    co_return Problem(400, Words(error));
  }
  auto applying =
      NodeQueries(host, calls.origin(), asked.map).Apply(asked.actor, asked.patch, asked.options);
  const std::string version = co_await applying;
  HttpReply reply;
  reply.body = Json::Object({{"version", version}}).text();
  co_return reply;
}

}  // namespace

Task<HttpReply> ShowOrPatchActor(Host& host, JsonCalls& calls, const HttpRequest& request,
                                 std::string body, const Identify& identify) {
  AskedActor asked;
  asked.map = calls.map();
  if (asked.map == nullptr) co_return NoMapYet();
  const auto type = calls.TypeNamed(request.path[1]);
  if (!type.ok()) co_return Problem(404, std::string(type.status().message()));
  try {
    asked.actor = {*type, UserKey(request.path[2])};
    if (asked.actor.key.size() > kKeyBytesMax)
      Throw(Failed(absl::StrCat("the key has more than ", kKeyBytesMax, " bytes")));
    asked.name = NameOf(asked.actor, asked.map.get());
    asked.options = OptionsOf(request, identify);
    if (request.reads()) {
      asked.entries = ReadEntryRequest(request);
    } else {
      ReadPatchBody(body, asked);
    }
  } catch (const kj::Exception& error) {
    co_return Problem(400, Words(error));
  }
  auto answering = AnswerAbout(host, calls, std::move(asked));
  co_return co_await answering;
}

}  // namespace troupe
