#include "troupe/http/json/json_actor.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/inspect.capnp.h"
#include "troupe/json/json_message.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr char kMapCursorMark[] = "m";  // Keeps an empty key from looking like no next page.

// `schema` is that of the items' messages, if the node has sent it.
std::vector<Json> ShowItems(JsonCalls& calls, const TypeSchema& type,
                            const std::optional<capnp::StructSchema>& schema,
                            wire::InspectAnswer::Items::Reader list) {
  std::vector<Json> items;
  for (const auto item : list.getItems()) {
    Json& object = items.emplace_back(Json::Raw(item.getJson().cStr()));
    for (const auto message : item.getMessages()) {
      std::optional<std::vector<uint16_t>> fields;
      if (message.hasFields()) {
        fields.emplace();
        for (const uint16_t field : message.getFields()) fields->push_back(field);
      }
      const std::string json =
          !schema || message.getBytes().size() == 0
              ? "null"
              : ShowFields(calls, type, *schema, Payload::Own(CopyWords(message.getBytes())),
                           fields);
      object.Add({{message.getMember().cStr(), Json::Raw(json)}});
    }
  }
  return items;
}

}  // namespace

Json& ShownActor::AddTo(Json& object) const {
  object.Add({{"version", version}, {"state", Json::Raw(state)}});
  for (const auto& [subject, items] : lists) object.Add({{subject, items}});
  return object;
}

std::string WhyNoActor(const std::string& name) {
  return absl::StrCat(name, " does not exist: it has never stored anything, or has been erased");
}

std::string ShowFields(JsonCalls& calls, const TypeSchema& type, capnp::StructSchema schema,
                       const Payload& snapshot,
                       const std::optional<std::vector<uint16_t>>& fields) {
  IncomingMessage message(snapshot, calls.origin());
  const SharedMap map = calls.map();
  if (map == nullptr) Throw(Disconnected("there is no cluster map yet"));
  Json object = Json::Object({});
  ForEachFieldWithoutSecrets(message.root().getAs<capnp::DynamicStruct>(schema), *map, type.plans(),
                             [&](unsigned index, std::string_view json) {
                               if (fields && std::ranges::count(*fields, index) == 0) return;
                               object.Add({{schema.getFields()[index].getProto().getName().cStr(),
                                            Json::Raw(std::string(json))}});
                             });
  return object.text();
}

Task<ShownActor> ShowActor(JsonCalls& calls, JsonCalls::SharedSchema schema, ActorId actor,
                           SendOptions options) {
  auto asked =
      calls.origin()->Call(actor, kActivationInterface, kInspectMethod, EmptyResults(), options);
  const Payload payload = co_await asked;
  const MessageIn<wire::InspectAnswer> answer(payload.bytes());
  ShownActor shown;
  shown.exists = answer->getExists();
  shown.version = answer->getVersion().cStr();
  const bool has_state = answer->getState().size() > 0;
  shown.snapshot = has_state ? Payload::Own(CopyWords(answer->getState())) : EmptyResults();
  if (has_state && schema->state())
    shown.state = ShowFields(calls, *schema, *schema->state(), shown.snapshot, std::nullopt);
  for (const auto list : answer->getLists())
    shown.lists.emplace_back(list.getSubject().cStr(),
                             ShowItems(calls, *schema, schema->state(), list));
  co_return shown;
}

Task<ShownMapPage> ShowMap(JsonCalls& calls, JsonCalls::SharedSchema schema, ActorId actor,
                           ShowsRows::EntryRequest request, SendOptions options) {
  MessageOut<wire::InspectRequest> message;
  auto entries = message->initEntries();
  entries.setSubject("maps");
  entries.setName(DataOf(request.name));
  entries.setMost(static_cast<uint32_t>(request.most));
  if (request.from) entries.setFrom(DataOf(*request.from));
  if (request.after) {
    std::string key;
    if (!request.after->starts_with(kMapCursorMark) ||
        !absl::WebSafeBase64Unescape(request.after->substr(1), &key))
      Throw(Failed("`after` of a map must be the `next` of the page before"));
    entries.setAfter(DataOf(key));
  }
  auto asked = calls.origin()->Call(actor, kActivationInterface, kInspectMethod,
                                    message.ToPayload(), options);
  const Payload payload = co_await asked;
  const MessageIn<wire::InspectAnswer> answer(payload.bytes());
  const auto& maps = schema->maps();
  const auto map = std::ranges::find(maps, request.name, &TypeSchema::StoredMap::name);
  ShownMapPage page;
  page.actor_exists = answer->getExists();
  for (const auto list : answer->getLists())
    page.entries = ShowItems(calls, *schema, map == maps.end() ? std::nullopt : map->values, list);
  // A method may use a map that its class does not declare.
  if (map == maps.end() && page.entries.empty() && !request.after && !request.from) {
    const auto name_of = [](std::string* out, const auto& one) { out->append(one.name); };
    Throw(Failed(absl::StrCat(schema->name(), " has no map \"", request.name, "\"",
                              maps.empty() ? "" : "; expected one of ",
                              absl::StrJoin(maps, ", ", name_of))));
  }
  if (answer->hasNext())
    page.next = kMapCursorMark + absl::WebSafeBase64Escape(TextOf(answer->getNext()));
  co_return page;
}

}  // namespace troupe
