#include "troupe/state_map/untyped_state_map.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/schemas/unknown_fields.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/state_map/tree/page_tree.h"

namespace troupe {
namespace {

constexpr std::string_view kCalled = "a function of a StateMap";

Rows PagesOf(ActorAccess& actor) { return actor.rows(StateMaps::kTable, MapPage::IsWellFormed); }

struct MapsPart final : ActorPart {
  explicit MapsPart(ActorAccess& actor) : type(actor.type()), pages(PagesOf(actor)) {}
  void OnErase() override { PageTree::ClearAll(pages); }
  size_t CountColdRows() const override { return PageTree::CountColdLeaves(pages); }
  // The values cannot all be read before the actor runs, and a method must not stop halfway. So
  // this goes by who has written them.
  std::string FindUnknownField(const UnknownFields& unknown) const override {
    for (const auto& [name, fields] : type.stored.field_counts) {
      std::string field = unknown.AnyInStored(name);
      if (!field.empty() && PageTree::ValueFieldsOf(pages, name) > fields) return field;
    }
    return "";
  }
  const ActorType& type;
  Rows pages;
};

}  // namespace

std::unique_ptr<ActorPart> StateMaps::MakePart(ActorAccess& actor) const {
  return std::make_unique<MapsPart>(actor);
}

std::string_view MapPosition::key() const { return MapPage(page).at(index).key; }
std::string_view MapPosition::value() const { return MapPage(page).at(index).value; }

UntypedStateMap::UntypedStateMap(ActorBase& actor, std::string name, std::string types,
                                 std::optional<capnp::StructSchema> values)
    : actor_(actor), name_(std::move(name)), types_(std::move(types)), values_(values) {
  StoredStructs::OnMap(name_, types_, values_);
}

std::string UntypedStateMap::Describe() const {
  return absl::StrCat("StateMap \"", name_, "\" of actor ",
                      ContextOf(actor_).Access(kCalled).Name(), ": ");
}

void UntypedStateMap::ThrowTooWide(const UntypedStateMap* map) {
  Throw(Failed((map == nullptr ? "" : map->Describe()) +
               "a stored number does not fit its type in this program: use the "
               "wider type that it was stored with"));
}

// The cluster can only protect a map that the node has told it about when it started.
void UntypedStateMap::RequireDeclared(const ActorType& type) const {
  const StoredStructs& stored = type.stored;
  const auto declared = stored.by_name.find(name_);
  const bool is_declared =
      values_ ? declared != stored.by_name.end() &&
                    declared->second.getProto().getId() == values_->getProto().getId()
              : stored.maps.contains(name_);
  if (!is_declared) {
    Throw(Failed(absl::StrCat(
        Describe(), "the map is not declared: make it a member of the actor's class, or give that ",
        "the public function `static void Declare(troupe::Declarations& declare) { declare.Map",
        values_ ? absl::StrCat("<", values_->getShortDisplayName().cStr(), ">") : "", "(\"", name_,
        "\"); }`")));
  }
  value_fields_ = values_ ? stored.field_counts.at(name_) : 0;
}

Rows UntypedStateMap::PagesToRead() const {
  ActorAccess& actor = ContextOf(actor_).Access(kCalled);
  // Otherwise nobody would report its loss, list the actor, or let it expire.
  if (!actor.type().has_state) {
    Throw(Failed(absl::StrCat(
        Describe(), "its type says that it has no state: write $Troupe.actor(state = \"",
        actor.type().name, "State\") in the schema; that struct may be empty")));
  }
  if (!value_fields_) RequireDeclared(actor.type());
  return static_cast<MapsPart&>(actor.Part(StateMaps::kTable, "troupe::StateMaps", kCalled)).pages;
}

Rows UntypedStateMap::PagesToChange() {
  ContextOf(actor_).Access(kCalled).Require(ActorAccess::Turn::kChanging,
                                            "a function that changes a StateMap");
  const Rows pages = PagesToRead();
  // The limits are checked before a change begins, so that a refused change leaves the map intact.
  const Rows::Room room = pages.CheckRoom();
  if (room == Rows::Room::kTurnIsFull) {
    Throw(Failed(
        absl::StrCat(Describe(), "this turn has changed ", kTurnRowBytesMax >> 20,
                     " MiB of the actor's maps, which is the limit: make the changes in several "
                     "calls")));
  }
  if (room == Rows::Room::kTooManyWait) {
    Throw(Overloaded(absl::StrCat(
        Describe(), kWaitingRowBytesMax >> 20,
        " MiB of earlier changes of the actor's maps still wait for the replicas; call "
        "again later")));
  }
  return pages;
}

// Calls `operation` with the tree of this map, and adds the names of map and actor to its errors.
template <typename Operation>
auto UntypedStateMap::Run(Rows pages, Operation operation) const {
  try {
    PageTree tree(pages, name_, types_);
    return operation(tree);
  } catch (const PageTree::Error& error) {
    Throw(Failed(Describe() + error.what));
  }
}

size_t UntypedStateMap::size() const {
  return Run(PagesToRead(), [](PageTree& tree) { return tree.size(); });
}

MapPosition UntypedStateMap::Find(std::string_view key) const {
  return Run(PagesToRead(), [&](PageTree& tree) { return tree.Find(key); });
}

MapPosition UntypedStateMap::Seek(std::optional<std::string_view> key, MapSearch search) const {
  return Run(PagesToRead(), [&](PageTree& tree) { return tree.Seek(key, search); });
}

void UntypedStateMap::Advance(MapPosition& position, MapSearch search) const {
  // Stepping back from index 0 wraps around to SIZE_MAX, so one bounds check covers both ends.
  const size_t next = search == MapSearch::kAbove ? position.index + 1 : position.index - 1;
  if (position.writes == PagesToRead().writes() && next < MapPage(position.page).size()) {
    position.index = next;
  } else {
    position = Seek(position.key(), search);
  }
}

void UntypedStateMap::Put(std::string_view key, std::string_view value) {
  Run(PagesToChange(), [&](PageTree& tree) { tree.Put(key, value, *value_fields_); });
}

bool UntypedStateMap::Erase(std::string_view key) {
  return Run(PagesToChange(), [&](PageTree& tree) { return tree.Erase(key); });
}

void UntypedStateMap::Clear() {
  Run(PagesToChange(), [](PageTree& tree) { tree.Clear(); });
}

// ---- DiskMap

// Retries `operation` until it has all its leaves. It finds out before it changes anything.
template <typename Operation>
Task<void> UntypedStateMap::FetchFor(Operation operation) const {
  for (std::vector<Row> fetched;;) {
    uint64_t leaf = 0;
    try {
      operation();
      co_return;
    } catch (const PageTree::OnDiskOnly& page) {
      leaf = page.number;
    }
    auto fetching = ContextOf(actor_).Access(kCalled).Fetch(StateMaps::kTable, leaf);
    Row row = co_await fetching;
    fetched.push_back(std::move(row));
  }
}

Task<MapPosition> UntypedStateMap::FetchAndFind(std::string key) const {
  MapPosition found;
  auto fetching = FetchFor([&] { found = Find(key); });
  co_await fetching;
  co_return found;
}

Task<std::vector<MapPosition>> UntypedStateMap::FetchAndList(std::optional<std::string> key,
                                                             MapSearch search, size_t count) const {
  const MapSearch step = search == MapSearch::kAtOrAbove ? MapSearch::kAbove : MapSearch::kBelow;
  std::vector<MapPosition> found;
  auto fetching = FetchFor([&] {
    while (found.size() < count) {
      MapPosition next = found.empty() ? Seek(key, search) : found.back();
      if (!found.empty()) Advance(next, step);
      if (!next) return;
      found.push_back(std::move(next));
    }
  });
  co_await fetching;
  co_return found;
}

Task<void> UntypedStateMap::FetchAndPut(std::string key, std::string value) {
  return FetchFor([this, key = std::move(key), value = std::move(value)] { Put(key, value); });
}

Task<bool> UntypedStateMap::FetchAndErase(std::string key) {
  bool erased = false;
  auto fetching = FetchFor([&] { erased = Erase(key); });
  co_await fetching;
  co_return erased;
}

// A savepoint could not put back the leaves that were never read.
void UntypedStateMap::ClearUnread() {
  ContextOf(actor_).Access(kCalled).Require(ActorAccess::Turn::kFinal, "DiskMap::Clear()");
  Clear();
}

std::string UntypedStateMap::EncodeMessage(
    kj::FunctionParam<void(capnp::AnyPointer::Builder)> write) {
  OutgoingMessage message;
  write(message.root());
  return std::string(message.Borrow().bytes());
}

UntypedStateMap::Message UntypedStateMap::DecodeMessage(std::string_view bytes) const {
  auto message =
      kj::heap<ResponseMessage>(Payload::Own(CopyWords(bytes)), ContextOf(actor_).Origin());
  const auto root = message->root();
  return {root, kj::mv(message)};
}

}  // namespace troupe
