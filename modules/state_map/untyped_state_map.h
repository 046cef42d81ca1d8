// UntypedStateMap: the part of StateMap (state_map.h) that does not depend on the types of its keys
// and values. Keys and values are bytes here. This header also has the limits of a StateMap.
//
// Actors use StateMap, not this class. This header is among the public ones only because the
// templates of state_map.h need it. Errors are thrown as kj::Exception.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "capnp/any.h"
#include "capnp/capability.h"
#include "capnp/schema.h"
#include "kj/function.h"
#include "troupe/actors/checks_rows.h"
#include "troupe/actors/module.h"
#include "troupe/actors/shows_rows.h"
#include "troupe/runtime/task.h"

namespace troupe {

class ActorBase;

// Size limit for an encoded key. It is low, because keys are also stored in the inner pages of the
// map's B+-tree.
inline constexpr size_t kStateMapKeyBytesMax = 1024;
// Limit for an encoded value. Each change of an entry replicates its whole value.
inline constexpr size_t kStateMapValueBytesMax = 1 << 20;
// Limits for the length of a map's name, and for the number of non-empty maps of an actor. They are
// low, because adding an entry to any map replicates the list of all the actor's maps.
inline constexpr size_t kStateMapNameBytesMax = 64;
inline constexpr size_t kStateMapsMax = 64;

inline constexpr char kDiskMapCode[] = "D";  // Begins the code of the types of a DiskMap.

// Says which entry a search finds: the nearest one whose key is at or above the given key, and so
// on.
enum class MapSearch : uint8_t { kAtOrAbove, kAbove, kAtOrBelow, kBelow };

// An entry of a map, as it was when it was found. Later changes of the map do not affect it.
struct MapPosition {
  std::shared_ptr<const std::string> page;  // Null if no entry was found.
  size_t index = 0;
  uint64_t writes = 0;  // How often the actor's maps had been changed when the entry was found.

  explicit operator bool() const { return page != nullptr; }
  std::string_view key() const;
  std::string_view value() const;
};

class StateMaps final : public Module, public ChecksRows, public ShowsRows {
 public:
  static constexpr TableId kTable = 1;  // Each row is a page of a B+-tree.
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  bool part_needs_only_rows() const override { return true; }
  const char* subject() const override { return "maps"; }
  std::vector<ShownItem> ListItems(ReadRow read) const override;
  EntryPage ListEntries(ReadRow read, const EntryRequest& request) const override;
};

class UntypedStateMap {
 public:
  // `types` is a code for the types of the keys and values, which is stored with the entries.
  // `values` is set if the values are structs.
  UntypedStateMap(ActorBase& actor, std::string name, std::string types,
                  std::optional<capnp::StructSchema> values);
  KJ_DISALLOW_COPY(UntypedStateMap);

  size_t size() const;
  MapPosition Find(std::string_view key) const;
  // Without a key, returns the first entry in the direction of the search.
  MapPosition Seek(std::optional<std::string_view> key, MapSearch search) const;
  // Moves to the neighbouring entry. `search` is kAbove or kBelow.
  void Advance(MapPosition& position, MapSearch search) const;

  void Put(std::string_view key, std::string_view value);
  bool Erase(std::string_view key);
  void Clear();

  // For a DiskMap, whose leaves may have to be read first.
  Task<MapPosition> FetchAndFind(std::string key) const;
  Task<std::vector<MapPosition>> FetchAndList(std::optional<std::string> key, MapSearch search,
                                              size_t count) const;
  Task<void> FetchAndPut(std::string key, std::string value);
  Task<bool> FetchAndErase(std::string key);
  void ClearUnread();

  // Convert between bytes and a Cap'n Proto struct, which may contain refs. `root` is valid as long
  // as `owner` exists.
  struct Message {
    capnp::AnyPointer::Reader root;
    kj::Own<capnp::ResponseHook> owner;
  };
  static std::string EncodeMessage(kj::FunctionParam<void(capnp::AnyPointer::Builder)> write);
  Message DecodeMessage(std::string_view bytes) const;
  [[noreturn]] static void ThrowTooWide(const UntypedStateMap* map);

 private:
  Rows PagesToRead() const;
  Rows PagesToChange();
  template <typename Operation>
  auto Run(Rows pages, Operation operation) const;
  template <typename Operation>
  Task<void> FetchFor(Operation operation) const;
  std::string Describe() const;
  void RequireDeclared(const ActorType& type) const;

  ActorBase& actor_;
  const std::string name_;
  const std::string types_;
  const std::optional<capnp::StructSchema> values_;
  // How many fields the values have in this program. Set by RequireDeclared().
  mutable std::optional<uint32_t> value_fields_;
};

}  // namespace troupe
