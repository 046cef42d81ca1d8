// JsonCalls: calls actors with parameters and results in JSON, for programs that know the schemas
// of the actors at run time only.
//
// For one event loop only. Uses the newest schema of a type that any node has, so that it drops no
// field during an update (docs/protocol.md P6.8). Keeps a schema until other processes host the
// type.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "capnp/schema.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/registry.h"
#include "troupe/http/json/type_schema.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/task.h"

namespace troupe {

class JsonCalls {
 public:
  // `map` returns the newest cluster map, or null if there is none. `registry` has the types that
  // this program hosts. It may be null, else it outlives this object.
  JsonCalls(kj::Own<CallOrigin> origin, kj::Function<SharedMap()> map, const Registry* registry);
  ~JsonCalls() noexcept(false);
  KJ_DISALLOW_COPY(JsonCalls);

  // Returns the id of the type with this name. Also finds interfaces that only clients implement
  // (Registry::Know()). Errors: as troupe::TypeNamed(), or Unavailable if there is no map yet.
  absl::StatusOr<uint64_t> TypeNamed(std::string_view name);

  using SharedSchema = std::shared_ptr<const TypeSchema>;
  // Resolves to the schema of a type. Rejects with UNIMPLEMENTED if no node hosts the type, or if
  // the nodes that host it run an old version of troupe, which cannot send schemas. Other errors
  // are those of any call.
  kj::Promise<SharedSchema> SchemaOf(uint64_t type);
  // Returns that schema if it is kept here, and otherwise null.
  SharedSchema KnownSchemaOf(uint64_t type);

  // Converts the parameters of a call from a JSON object to a message. An empty text counts as an
  // empty object. Throws the same errors as FromJson().
  Payload ParamsOf(const TypeSchema::Method& method, std::string_view json);
  std::function<bool(uint64_t type)> hides_type;  // From the refs in parameters. May be null.
  // Calls a method, and resolves to its results as a JSON object. Rejects as any call does.
  kj::Promise<std::string> Call(SharedSchema schema, const TypeSchema::Method& method,
                                const ActorId& actor, Payload params, SendOptions options);
  // The two halves of Call(), for whoever wants to see the size of the results in between.
  kj::Promise<Payload> Send(const TypeSchema::Method& method, const ActorId& actor, Payload params,
                            SendOptions options);
  std::string ResultsOf(const TypeSchema::Method& method, Payload results);

  struct Declared {
    std::string name;
    std::string value;  // A JSON object.
  };
  // Returns nothing unless `method` declares this error.
  std::optional<Declared> FindDeclared(const TypeSchema::Method& method,
                                       const kj::Exception& error);

  // Resolves to the state of an actor, or to "null" if it has none.
  kj::Promise<std::string> State(SharedSchema schema, const ActorId& actor, SendOptions options);

  // Returns the parameters or results of a call as JSON. `message` is a whole Cap'n Proto message.
  // If it is empty, because the message was too large to be kept, returns "{...}".
  std::string Show(capnp::StructSchema schema, kj::ArrayPtr<const kj::byte> message);

  SharedMap map() { return map_(); }
  const Registry* registry() const { return registry_; }
  kj::Own<CallOrigin> origin() { return Share(origin_); }

 private:
  struct Known {
    SharedSchema schema;
    uint64_t map_version = 0;  // The newest map for which `nodes_hash` was computed.
    uint64_t nodes_hash = 0;   // Hash of the processes that host the type.
  };

  Task<Payload> WithNewestSchema(kj::Promise<Payload>& called, uint64_t type, SharedMap before);
  // Returns the same method in the newest schema that was fetched, which may be `method` itself.
  const TypeSchema::Method& NewestForm(const TypeSchema::Method& method) const;

  kj::Own<CallOrigin> origin_;
  kj::Function<SharedMap()> map_;
  const Registry* registry_;
  std::map<uint64_t, Known> known_;
};

}  // namespace troupe
