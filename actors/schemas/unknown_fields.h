// UnknownFields: the stored fields of an actor type that another program of the cluster has, and
// this one lacks. It finds out whether a state has values in them (docs/protocol.md P6.8).
//
// Pure. The fields come from the outline in the cluster map, which has those of every program that
// has hosted the type. So no state is searched while all programs have the same fields, and stray
// bytes in a struct that a client has sent never count as a field.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "capnp/any.h"

namespace troupe {

class UnknownFields {
 public:
  // Takes the outlines of this program and of the cluster. Returns null if no field is unknown.
  static std::unique_ptr<const UnknownFields> Compare(std::string_view own,
                                                      std::string_view of_cluster);

  // A field can be kept if it lies in the state's own struct, and in no union that this program
  // writes. This copies such fields to `to`, an empty struct of the same size. Returns false if
  // `state` has none.
  bool CopyKeepable(capnp::AnyStruct::Reader state, capnp::AnyStruct::Builder to) const;

  // Returns the name, such as "Item.discount", of a field that has a value in `state` and cannot be
  // kept, or "". An empty text or list is no value, and neither is a struct without values, unless
  // the field has another default. With kUnionMembers, only looks for a union that is set to a
  // member which this program does not know. Throws if `state` is malformed.
  enum class Search : uint8_t { kAll, kUnionMembers };
  std::string FindUnkeepable(capnp::AnyStruct::Reader state, Search search = Search::kAll) const;

  // Returns the name of any unknown field in the stored struct of this name (StoredStructs), or "".
  std::string AnyInStored(const std::string& name) const;

 private:
  class Comparison;

  struct Tag {            // Selects a member of a union.
    uint64_t offset = 0;  // In multiples of 16 bits.
    uint16_t value = 0;
  };
  struct Field {
    std::string name;
    std::vector<Tag> tags;  // The tags that the unions around the field must have.
    enum class Kind : uint8_t { kData, kText, kList, kStruct, kOtherPointer } kind = Kind::kData;
    uint64_t offset = 0;  // In multiples of `bits`, or the index of the pointer.
    uint8_t bits = 0;     // The width of a field of the kind kData.
    size_t lists = 0;     // How many lists lie between the field and `inner`.
    int inner = -1;       // The index of the Struct that the field leads to, if it matters.

    bool is_known = false;
    bool is_in_known_union = false;
    // The field is a new member of a union, so even an empty value is unknown.
    bool is_new_member = false;
  };
  struct Struct {
    std::vector<Field> fields;  // The unknown fields, and the known ones that contain any.
    std::string any_unknown;    // The name of an unknown field in this struct or below.
  };

  static bool IsSelected(const Field& field, capnp::AnyStruct::Reader in);
  const Field* FindIn(const Struct& layout, capnp::AnyStruct::Reader in, Search search) const;
  const Field* FindAt(const Field& field, capnp::AnyStruct::Reader in, Search search) const;
  const Field* FindBelow(const Struct& layout, capnp::AnyPointer::Reader in, size_t lists,
                         Search search) const;
  const Struct* FindRoot(const std::string& use) const;

  std::vector<Struct> structs_;
  std::map<std::string, int> roots_;
};

}  // namespace troupe
