// Fuzzes the pages of an actor's StateMaps, which come from other nodes, from disks and from
// backups. The first piece of an input is a list of operations on the map "m". Each operation has
// two bytes: what to do, and with which key. The other pieces are the pages 0, 1, 2 and so on.
//
// Each operation must either work or report a damaged page, and each loop over the map must end.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "fuzz.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/state/actor_rows.h"
#include "troupe/state_map/state_map_types.h"
#include "troupe/state_map/tree/page_tree.h"

namespace troupe {
namespace {

enum class Operation : uint8_t { kFind, kPut, kPutLarge, kErase, kUp, kDown, kClear, kSave, kUndo };
constexpr size_t kOperations = 9;
constexpr size_t kOperationsMax = 64;  // Of one input, so that each input takes little time.

// Visits the entries from `key` on, as the iterator of a StateMap does.
void Walk(PageTree& tree, std::string key, MapSearch search) {
  while (const MapPosition found = tree.Seek(key, search)) {
    fuzz::Require(MapPage::IsWellFormed(found.page), "the keys of a leaf are sorted");
    const MapPage page(found.page);
    std::string_view next = page.at(found.index).key;
    fuzz::Require(search == MapSearch::kAbove ? next > key : next < key,
                  "a loop over a map never returns to a key");
    key = page.at(search == MapSearch::kAbove ? page.size() - 1 : 0).key;
    MapKey<std::pair<std::string, int64_t>>::Take(next);
  }
}

Rows TableOf(ActorRows& all) { return Rows(all, StateMaps::kTable, MapPage::IsWellFormed); }

void Perform(ActorRows& pages, Operation operation, const std::string& key) {
  PageTree tree(TableOf(pages), "m", "ss");
  switch (operation) {
    case Operation::kFind:
      return void(tree.Find(key));
    case Operation::kPut:
      return tree.Put(key, "value");
    case Operation::kPutLarge:
      return tree.Put(key, std::string(kPageBytes / 2, 'v'));
    case Operation::kErase:
      return void(tree.Erase(key));
    case Operation::kUp:
      return Walk(tree, key, MapSearch::kAbove);
    case Operation::kDown:
      return Walk(tree, key, MapSearch::kBelow);
    case Operation::kClear:
      return tree.Clear();
    case Operation::kSave:
      return pages.Save();
    case Operation::kUndo:
      return pages.Undo();
  }
}

bool CanOpenMap(ActorRows& pages) {
  try {
    PageTree(TableOf(pages), "m", "ss");
    return true;
  } catch (const PageTree::Error&) {
    return false;
  }
}

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  auto input = fuzz::AsBytes(data, size);
  const auto operations = fuzz::TakePiece(input);
  std::vector<Row> store;
  while (!input.empty()) {
    const auto page = fuzz::TakePiece(input);
    store.push_back(
        std::make_shared<std::string>(reinterpret_cast<const char*>(page.data()), page.size()));
  }
  ActorRows pages(SetOf(StateMaps::kTable), [&store](uint64_t id) {
    const uint64_t number = id & kRowNumberMax;
    return number < store.size() ? store[number] : nullptr;
  });
  if (!store.empty() && !MapPage::IsWellFormed(store[kHeadRow])) {
    fuzz::Require(!CanOpenMap(pages), "a map with a damaged head page does not seem empty");
  }
  for (size_t i = 0; i + 1 < operations.size() && i < 2 * kOperationsMax; i += 2) {
    const auto operation = Operation(std::to_integer<size_t>(operations[i]) % kOperations);
    try {
      Perform(pages, operation, std::string(1, std::to_integer<char>(operations[i + 1])));
    } catch (const PageTree::Error&) {
      // An actor may catch the error and go on, so the changes are not undone here.
    }
  }
  PageTree::ClearAll(TableOf(pages));
  fuzz::Require(CanOpenMap(pages), "erasing an actor removes the damage");
  return 0;
}
