// TypeSchema: the schema of an actor type, known at run time only. With it, a program can call
// actors although it was built without their schema.
//
// Nodes send the schemas that are compiled into them (schemas.capnp, TypeSchema). Immutable after
// construction, and thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "capnp/schema-loader.h"
#include "capnp/schema.h"
#include "kj/common.h"
#include "troupe/json/json_plans.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/json_text.h"

namespace troupe {

// Returns the default value that the schema sets for a field, as JSON. An enum value is returned as
// its name in quotes. Returns nullopt if the schema sets no default value, or if the field is not a
// number, a text, an enum, a bool, a time or a duration.
std::optional<Json> DefaultOf(capnp::StructSchema::Field field);

class TypeSchema {
 public:
  struct Method {
    std::string name;  // For example "add".
    capnp::InterfaceSchema::Method schema;
    uint64_t interface_id = 0;
    uint16_t id = 0;
    bool read_only = false;
    std::optional<absl::Duration> deadline = std::nullopt;  // As the schema sets it.
    std::vector<capnp::StructSchema> errors = {};           // $Troupe.throws.
    const JsonPlans* plans = nullptr;                       // The plans() of its TypeSchema.
    capnp::StructSchema params = {}, results = {};          // Of `schema`, which looks them up.
  };

  struct StoredMap {  // A StateMap or a DiskMap.
    std::string name;
    std::string code;  // Of its types (state_map_types.h). Empty if the map is only declared.
    std::optional<capnp::StructSchema> values;
  };

  // Throws FAILED if `encoded` is not a message of EncodeTypeSchema().
  explicit TypeSchema(const Payload& encoded);
  KJ_DISALLOW_COPY(TypeSchema);

  uint64_t id() const { return id_; }
  const std::string& name() const { return name_; }  // For example "Counter".
  // The methods of the type by name, with inherited methods. If the type itself has a method with
  // the same name as an inherited one, only the type's own method is listed.
  const std::map<std::string, Method, std::less<>>& methods() const { return methods_; }
  // These functions return null if there is no such method.
  const Method* Find(std::string_view method) const;
  const Method* Find(uint64_t interface_id, uint16_t method_id) const;
  const std::optional<capnp::StructSchema>& state() const { return state_; }
  uint32_t state_version() const { return state_version_; }
  const std::vector<StoredMap>& maps() const { return maps_; }
  const Payload& encoded() const { return encoded_; }
  // For the functions of json_message.h, if they convert a struct of this type.
  const JsonPlans& plans() const { return plans_; }

  // Returns the methods and the state in the schema language of Cap'n Proto, for people to read.
  std::string ToText() const;

 private:
  void AddMethods(capnp::InterfaceSchema interface);

  const Payload encoded_;
  capnp::SchemaLoader loader_;
  JsonPlans plans_;
  uint64_t id_ = 0;
  std::string name_;
  std::map<std::string, Method, std::less<>> methods_;
  std::optional<capnp::StructSchema> state_;
  uint32_t state_version_ = 0;
  std::vector<StoredMap> maps_;
};

}  // namespace troupe
