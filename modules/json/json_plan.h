// JsonPlan: all that the reader and the writer of JSON must know about one type of a schema.
//
// Cap'n Proto keeps a schema as a message, and decodes it anew for each question, which costs far
// more than converting a value. A plan has the answers: names, offsets and defaults.
//
// Thread-safe. The plans belong to a JsonPlans (json_plans.h).
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "capnp/layout.h"
#include "capnp/schema.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/json/json_plans.h"
#include "troupe/json/service_names.h"

namespace troupe {

// How the name of a field or an enumerant is written.
struct JsonName {
  std::string_view in_schema;
  std::string quoted;
  // Quoted, too, and indexed by NameStyle. Empty unless HasNameForService().
  std::array<std::string, 2> for_service;
};

// Finds the index of a field or an enumerant by a name that was sent.
class JsonNameIndex {
 public:
  void Add(std::string_view name, JsonAnnotations annotations);  // In the order of the indexes.

  // Callers are not updated together with the nodes, so they may still use a former name.
  std::optional<unsigned> Find(std::string_view sent) const;
  std::optional<unsigned> FindFormer(std::string_view sent) const;
  std::optional<unsigned> FindOfService(std::string_view sent) const;

 private:
  using Indexes = absl::flat_hash_map<std::string, unsigned>;
  static std::optional<unsigned> FindIn(const Indexes& indexes, std::string_view name);

  unsigned count_ = 0;
  Indexes current_;
  Indexes former_;
  Indexes given_;   // By $Troupe.jsonName.
  Indexes folded_;  // See FoldedSpellings().
};

struct JsonField {
  static constexpr uint16_t kNotInUnion = capnp::schema::Field::NO_DISCRIMINANT;
  bool is_in_union() const { return discriminant != kNotInUnion; }

  const JsonPlan* type = nullptr;
  uint32_t offset = 0;  // In the struct's data or pointers, in units of the field's own size.
  uint32_t discriminant_offset = 0;
  uint16_t discriminant = kNotInUnion;
  bool is_group = false;
  bool is_secret = false;
  bool has_explicit_default = false;
  uint64_t default_bits = 0;                    // A number is stored XOR these.
  kj::ArrayPtr<const kj::byte> default_bytes;   // Of a Text or a Data.
  const capnp::word* default_object = nullptr;  // Of a list or a struct.
  JsonName name;
};

class JsonPlan {
 public:
  using Kind = capnp::schema::Type::Which;

  // What a struct or an enum consists of.
  struct Members {
    std::vector<JsonField> fields;            // In the order of the schema.
    std::vector<const JsonField*> non_union;  // Likewise.
    std::vector<const JsonField*> of_union;   // Indexed by their discriminants.
    std::vector<JsonName> enumerants;
    JsonNameIndex index;
    bool is_recursive = false;  // See IsRecursiveStruct().
  };

  // `element` is the plan of a list's elements, and null for other types.
  JsonPlan(capnp::Type type, const JsonPlan* element, const JsonPlans& owner);

  // These are compiled at their first use. A generic struct can have new arguments at each level,
  // so compiling all that a struct can contain might never end.
  const Members& members() const {
    if (!is_compiled_.load(std::memory_order_acquire)) Compile();
    return members_;
  }
  const JsonField& inner() const { return members().fields.back(); }  // Of a box or an optional.
  const JsonField& entries() const { return members().fields[0]; }    // Of a map or a set.

  const capnp::Type type;
  const Kind kind;
  const ValueForm form;
  const JsonPlan* const element;
  const capnp::ElementSize size_in_list;
  const capnp::_::StructSize struct_size;
  const bool is_actor_ref;
  const bool has_snake_case;  // $Troupe.snakeCase.

 private:
  void Compile() const;
  JsonField CompileField(capnp::StructSchema::Field field) const;

  const JsonPlans& owner_;
  mutable std::mutex compiling_;
  mutable std::atomic<bool> is_compiled_ = false;
  mutable Members members_;
};

// Returns the plans for schemas that are compiled into the program, and so never go away.
const JsonPlans& PlansOfCompiledSchemas();

}  // namespace troupe
