#include "troupe/http/json/json_calls.h"

#include <algorithm>
#include <utility>

#include "absl/hash/hash.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/declared_error.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/schemas/encode_schema.h"
#include "troupe/json/json_message.h"
#include "troupe/membership/map/hosted_types.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kSchemaLimit = absl::Seconds(10);
constexpr uint64_t kHasWorkflowsInterface = 0xa36678774931e5b4;  // In workflows.capnp.

// Returns a hash of the set of processes that host the type. It changes when such a node is added,
// removed or restarted, because it covers their boot numbers, which are new at each start. It also
// changes when the node with the newest schema goes down or comes up.
uint64_t HashOfHostingNodes(uint64_t type, const ClusterState& map) {
  std::vector<Boot> boots;
  for (const NodeEntry& node : map.nodes) {
    if (std::ranges::binary_search(node.types, type)) boots.push_back(node.boot);
  }
  const NodeEntry* const newest = FindNodeWithNewestSchema(map, type);
  return absl::HashOf(boots, newest == nullptr ? 0 : newest->boot);
}

}  // namespace

JsonCalls::JsonCalls(kj::Own<CallOrigin> origin, kj::Function<SharedMap()> map,
                     const Registry* registry)
    : origin_(kj::mv(origin)), map_(kj::mv(map)), registry_(registry) {}
JsonCalls::~JsonCalls() noexcept(false) = default;

absl::StatusOr<uint64_t> JsonCalls::TypeNamed(std::string_view name) {
  const SharedMap map = map_();
  if (map == nullptr) return absl::UnavailableError("there is no cluster map yet");
  auto type = ::troupe::TypeNamed(name, *map);
  if (type.ok() || registry_ == nullptr) return type;
  for (const auto& [id, schema] : registry_->languages()) {
    if (absl::EqualsIgnoreCase(std::string(name), schema.getShortDisplayName().cStr())) return id;
  }
  return type;
}

JsonCalls::SharedSchema JsonCalls::KnownSchemaOf(uint64_t type) {
  const SharedMap map = map_();
  const auto it = known_.find(type);
  if (map == nullptr || it == known_.end()) return nullptr;
  Known& known = it->second;
  if (known.map_version != map->version && known.nodes_hash != HashOfHostingNodes(type, *map)) {
    known_.erase(it);
    return nullptr;
  }
  known.map_version = map->version;
  return known.schema;
}

kj::Promise<JsonCalls::SharedSchema> JsonCalls::SchemaOf(uint64_t type) {
  if (SharedSchema known = KnownSchemaOf(type)) return known;
  const SharedMap map = map_();
  if (map == nullptr) return Disconnected("there is no cluster map yet");
  auto keep = [this, type, map](SharedSchema schema) {
    known_[type] = {schema, map->version, HashOfHostingNodes(type, *map)};
    return schema;
  };
  const bool is_mixed = FindNodeWithNewestSchema(*map, type) != nullptr;
  if (registry_ != nullptr && !is_mixed) {
    const ActorType* own = registry_->Find(type);
    const auto language = registry_->languages().find(type);
    if (own != nullptr) {
      return keep(std::make_shared<const TypeSchema>(EncodeTypeSchema(*own)));
    }
    if (language != registry_->languages().end()) {
      return keep(std::make_shared<const TypeSchema>(EncodeTypeSchema(language->second)));
    }
  }
  return origin_
      ->Call({type, is_mixed ? PoolKey(kToNewestSchema) : ""}, kActivationInterface, kSchemaMethod,
             EmptyResults(), {.deadline = kSchemaLimit})
      .then(
          [keep](Payload&& payload) { return keep(std::make_shared<const TypeSchema>(payload)); });
}

kj::Promise<std::string> JsonCalls::Call(SharedSchema schema, const TypeSchema::Method& method,
                                         const ActorId& actor, Payload params,
                                         SendOptions options) {
  return Send(method, actor, std::move(params), std::move(options))
      .then([this, schema = std::move(schema), &method](Payload&& results) {
        return ResultsOf(method, std::move(results));
      });
}

kj::Promise<Payload> JsonCalls::Send(const TypeSchema::Method& method, const ActorId& actor,
                                     Payload params, SendOptions options) {
  if (!options.deadline) options.deadline = method.deadline;
  SharedMap before = map_();
  auto called = origin_->Call(actor, method.interface_id, method.id, std::move(params), options);
  return WithNewestSchema(called, actor.type, std::move(before)).AsPromise();
}

// A node with a newer schema may have joined during the call, and answered it.
Task<Payload> JsonCalls::WithNewestSchema(kj::Promise<Payload>& called, uint64_t type,
                                          SharedMap before) {
  auto results = co_await Settled(called);
  if (!results.ok()) co_await Fail(kj::mv(results.error()));
  const SharedMap map = map_();
  if (map != before && FindNodeWithNewestSchema(*map, type) != nullptr) {
    auto fetched = SchemaOf(type);
    co_await Settled(fetched);
  }
  co_return std::move(results).value();
}

const TypeSchema::Method& JsonCalls::NewestForm(const TypeSchema::Method& method) const {
  for (const auto& [type, known] : known_) {
    if (&known.schema->plans() == method.plans) return method;
  }
  for (const auto& [type, known] : known_) {
    if (const auto* newer = known.schema->Find(method.interface_id, method.id)) return *newer;
  }
  return method;
}

std::string JsonCalls::ResultsOf(const TypeSchema::Method& method, Payload results) {
  const TypeSchema::Method& newest = NewestForm(method);
  const bool needs_newest = &newest != &method && KnownFields(method.results).FindUnknown(results);
  const TypeSchema::Method& form = needs_newest ? newest : method;
  IncomingMessage message(std::move(results), Share(origin_));
  const auto root = message.Struct().as<capnp::DynamicStruct>(form.results);
  // The texts in the results of troupe's own methods may have been cut within a letter.
  return method.interface_id == kHasWorkflowsInterface ? ToJson(root, *map_(), *form.plans)
                                                       : ResultsToJson(root, *map_(), *form.plans);
}

std::optional<JsonCalls::Declared> JsonCalls::FindDeclared(const TypeSchema::Method& method,
                                                           const kj::Exception& error) {
  std::optional<Declared> found;
  for (const capnp::StructSchema schema : method.errors) {
    internal::ReadDeclared(error, schema.getProto().getId(), [&](capnp::AnyPointer::Reader in) {
      found = {schema.getShortDisplayName().cStr(),
               ToJson(in.getAs<capnp::DynamicStruct>(schema), *map_(), *method.plans)};
    });
  }
  return found;
}

Payload JsonCalls::ParamsOf(const TypeSchema::Method& method, std::string_view json) {
  OutgoingMessage message;
  auto root = message.root().initAs<capnp::DynamicStruct>(method.params);
  if (!json.empty()) FromJson(json, root, origin_, *map_(), hides_type, *method.plans);
  return message.Take();
}

std::string JsonCalls::Show(capnp::StructSchema schema, kj::ArrayPtr<const kj::byte> message) {
  if (message.size() == 0) return "{...}";
  IncomingMessage incoming(Payload::Own(CopyWords(message)), Share(origin_));
  return ToJsonWithoutSecrets(incoming.root().getAs<capnp::DynamicStruct>(schema), *map_());
}

kj::Promise<std::string> JsonCalls::State(SharedSchema schema, const ActorId& actor,
                                          SendOptions options) {
  if (!schema->state()) {
    return Failed(absl::StrCat("actors of type ", schema->name(), " keep no state"));
  }
  return origin_->Call(actor, kActivationInterface, kStateMethod, EmptyResults(), options)
      .then([this, schema = std::move(schema), map = map_()](Payload&& payload) -> std::string {
        IncomingMessage state(std::move(payload), Share(origin_));
        auto root = state.root();
        if (root.isNull()) return "null";
        return ToJsonWithoutSecrets(root.getAs<capnp::DynamicStruct>(*schema->state()), *map,
                                    schema->plans());
      });
}

}  // namespace troupe
