// Outline: the part of a schema on which all programs must agree that read each other's messages
// or stored state: the number, name, type, place and default value of each field, and the number
// and name of each method.
//
// Pure. An outline is a short text, which actors/schemas/schema_outline.h makes from a schema. Two
// outlines fit if they agree on all items that both have. Structs are compared by where they are
// used, not by their names or ids, unless they are built in. Every function accepts any text.
// Rules: docs/protocol.md P1.9.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// An outline as data.
struct OutlineParts {
  struct Item {  // A method, field or enumerant.
    std::string name;
    // A field's type, or a method's parameters and results. A type is a number of
    // capnp::schema::Type::Which, "#" and the index of a declaration, or "*" and the type of a
    // list's elements.
    std::vector<std::string> types = {};
    // A field's offset in its struct, in multiples of its size. For each union around it, the
    // outermost first, "/OFFSET=TAG" follows: where the union's tag is, and which one selects it.
    std::string place = "-";
    std::string value = "-";  // Stands for a field's default value.
    bool dropped = false;     // Only an earlier program had the item.
    // The names that $Troupe.renamed lists, and those that the item has had in other programs.
    std::set<std::string> other_names = {};
  };
  struct Declaration {
    char kind = 's';  // 's' for a struct, 'e' for an enum, 'i' for an interface.
    std::string name;
    std::map<unsigned, Item> items = {};

    // Begins the names of the structs that mean more than their fields, such as "Troupe.Time" and
    // "Troupe.Duration". Such a struct fits no struct of another name.
    static constexpr char kBuiltIn[] = "Troupe.";
    bool is_built_in() const { return name.starts_with(kBuiltIn); }
  };

  // Map::code stands for the types of a map's keys and values. It has this value, which fits any
  // other, if the program has not named these types.
  static constexpr char kAnyCode[] = "-";
  struct Map {  // A StateMap or DiskMap.
    std::string code = kAnyCode;
    bool dropped = false;
  };

  // Begins the use of a type that is stored under its id, such as the result of a step.
  static constexpr char kById[] = "type ";

  std::map<std::string, std::string> roots;  // The type of each use, such as "state".
  std::vector<Declaration> declarations;
  std::map<std::string, Map> maps;  // By their names, in quotes.
  uint32_t version = 0;             // ActorTypeOptions::state_version.
  // False in the outlines of 1.0.0-rc.1, whose programs could rename fields without saying so.
  bool declares_renames = false;
  // The ids of the indexes that one program declares (index_memo.h). They are not merged.
  std::set<uint64_t> indexes;

  // Returns null if `type` is no declaration, or if that was cut off a long outline.
  const Declaration* Find(const std::string& type) const;
  // Counts the fields of the structs that the values of these types can contain.
  uint32_t CountFields(std::vector<std::string> types) const;

  static OutlineParts Parse(std::string_view text);  // Skips malformed lines.
  std::string ToText() const;
};

// Returns a number that rises with each change after which the previous program may be unable to
// run an actor (P6.8): a higher version, or a new stored field, unless that field is directly in
// the struct of the state, and outside all unions.
uint64_t RankOf(std::string_view outline);

// What error messages call the sources of two outlines.
struct OutlineSides {
  std::string older = "the one";
  std::string newer = "the other";
};

// Returns an outline with all items of both, so that whatever fits it fits both. Items that `newer`
// lacks are marked as dropped. Merging again with `older` or `newer`, on its side, changes nothing.
// Errors: InvalidArgument with the first conflict, such as "`deposit` is method 0 of Account in the
// one and method 1 in the other".
absl::StatusOr<std::string> MergeOutlines(std::string_view older, std::string_view newer,
                                          const OutlineSides& sides = {});

}  // namespace troupe
