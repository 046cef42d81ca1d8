// KnownFields: the fields of a method's parameters or results that this program has. It finds
// values in a message that the program would ignore or drop (docs/protocol.md P6.8).
//
// Immutable. Unlike UnknownFields, it needs no cluster map, because a client may be newer than all
// nodes. It treats every bit outside of the known fields as a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "capnp/any.h"
#include "capnp/schema.h"
#include "troupe/rpc/payload.h"

namespace troupe {

class KnownFields {
 public:
  explicit KnownFields(capnp::StructSchema schema);

  capnp::StructSchema schema() const { return structs_.front().schema; }

  // Says where the message has an unknown field with a value, an unknown member of a union or an
  // unknown enumerant, as in "a field of `Item`". An empty text, list or struct is no value.
  // Returns nothing for a malformed message, whose reader will report it.
  std::optional<std::string> FindUnknown(const Payload& message) const;

 private:
  struct Tag {  // Selects a member of a union.
    uint32_t offset = 0;
    uint16_t value = 0;
  };
  struct Choice {  // An enum, or the tag of a union.
    std::vector<Tag> tags;
    uint32_t offset = 0;  // In multiples of 16 bits.
    uint16_t mask = 0;    // The default, with which an enum is XORed.
    uint32_t count = 0;
    std::string what;
  };
  struct Pointer {  // A known field that leads to structs, or to a list of enums.
    std::vector<Tag> tags;
    uint32_t index = 0;
    size_t lists = 0;  // How many lists lie between the field and `inner`.
    size_t inner = 0;
  };
  struct Struct {
    capnp::StructSchema schema;
    std::string what;
    std::vector<uint8_t> bits = {};  // Those of the data section that belong to a known field.
    uint32_t pointer_count = 0;
    std::vector<Choice> choices = {};
    std::vector<Pointer> pointers = {};
    capnp::Type type = {};
  };

  size_t IndexOf(capnp::Type type);
  void AddFields(capnp::StructSchema schema, const std::vector<Tag>& tags, Struct& out);
  void AddField(capnp::StructSchema::Field field, const std::vector<Tag>& tags, Struct& out);
  const std::string* FindIn(const Struct& layout, capnp::AnyStruct::Reader in) const;
  const std::string* FindBelow(const Struct& layout, capnp::AnyPointer::Reader in,
                               size_t lists) const;

  std::vector<Struct> structs_;  // The root is the first.
};

}  // namespace troupe
