// Reads the texts of the annotation $Troupe.index, for the code generator and for nodes alike.
//
// Pure.
#pragma once

#include <cctype>
#include <cstdint>
#include <sstream>
#include <string>
#include <vector>

namespace troupe {

inline constexpr uint64_t kIndexAnnotation = 0xd3b8e61f7a4c902d;  // As in troupe.capnp.
// Each index costs every change of an actor a comparison, and each of its entries some memory.
inline constexpr size_t kIndexesOfTypeMax = 16;

// Returns the names in a text such as "restaurant, status".
inline std::vector<std::string> NamesOfIndexedFields(std::string text) {
  for (char& letter : text) letter = letter == ',' ? ' ' : letter;
  std::istringstream words(text);
  std::vector<std::string> names;
  for (std::string name; words >> name;) names.push_back(name);
  return names;
}

// Returns the name of an index that the schema does not name, such as "byRestaurantAndStatus".
inline std::string DefaultNameOfIndex(const std::string& by, const std::string& order) {
  std::string name;
  for (std::string field : NamesOfIndexedFields(NamesOfIndexedFields(by).empty() ? order : by)) {
    field[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(field[0])));
    name.append(name.empty() ? "by" : "And").append(field);
  }
  return name;
}

}  // namespace troupe
