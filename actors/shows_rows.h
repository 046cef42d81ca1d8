// ShowsRows: lets operators see what a module keeps for an actor, in `troupe show`, by HTTP and in
// the dashboard. A module derives from it, too.
//
//   const char* subject() const override { return "plans"; }
//   std::vector<ShownItem> ListItems(ReadRow read) const override {
//     return {{Json::Object({{"name", Parse(*read(kHeadRow)).name}})}};
//   }
//
// The actor need not be active, and its code does not run. `read` gives the rows of the module's
// table without the changes that can still be undone, or null. If a row is only on the disk, `read`
// throws an object that the module must let pass, and the function is called again later.
//
// All event loops use it at once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/actors/rows.h"
#include "troupe/runtime/json_text.h"

namespace troupe {

struct ShownItem {
  // A struct of the user's schema, which becomes a member of the item, with its secrets hidden.
  struct Message {
    std::string member;
    std::string bytes;
    std::optional<std::vector<uint16_t>> fields = std::nullopt;  // If set, only these are shown.
  };

  Json object;  // It must have no secret.
  // These are structs of the state in ListItems(), and values of the map in ListEntries().
  std::vector<Message> messages = {};
};

class ShowsRows {
 public:
  using ReadRow = absl::FunctionRef<Row(uint64_t number)>;

  virtual const char* subject() const = 0;  // Names the list of items, such as "maps".
  // Called only for an actor that has rows in the module's table.
  virtual std::vector<ShownItem> ListItems(ReadRow read) const = 0;

  // For a module whose items are too large to be shown whole.
  struct EntryRequest {
    std::string name;                  // Of the item.
    std::optional<std::string> after;  // EntryPage::next of the page before.
    std::optional<std::string> from;   // The first key, as an operator has typed it.
    size_t most = 0;
  };
  struct EntryPage {
    std::vector<ShownItem> entries = {};
    std::optional<std::string> next = std::nullopt;
  };
  virtual EntryPage ListEntries(ReadRow, const EntryRequest&) const { return {}; }

 protected:
  ~ShowsRows() = default;
};

}  // namespace troupe
