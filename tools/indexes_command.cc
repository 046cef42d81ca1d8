#include "indexes_command.h"

#include <algorithm>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "call_command.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/http/json/json_listing.h"
#include "troupe/http/json/json_lookup.h"
#include "troupe/membership/map/index_memo.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

uint64_t IndexedType(const std::string& name, const ClusterState& map) {
  const auto type = TypeNamed(name, map);
  if (!type.ok()) Throw(Unimplemented(std::string(type.status().message())));
  return *type;
}

void AddWords(Flags& flags, CallCommand& command) {
  AddClusterFlags(flags, command.cluster);
  AddCallOnlyFlags(flags, command);
  flags.Words("", [&command](const std::string& word) {
    command.words.push_back(word);
    return true;
  });
}

void PrintIndex(const HostedType& type, const StateIndex& index, const ClusterState& map,
                bool json) {
  std::vector<std::string> by;
  by.reserve(index.by.size());
  for (const auto& field : index.by) by.emplace_back(field.getProto().getName().cStr());
  std::optional<std::string> order;
  if (index.order) order = index.order->getProto().getName().cStr();
  const IndexStanding standing = IndexStanding::Of(map, type.id, index.id);
  if (json) {
    const Json line = Json::Object({{"type", type.name},
                                    {"index", index.name},
                                    {"by", by},
                                    {"order", order},
                                    {"complete", standing.stage == IndexStanding::Stage::kComplete},
                                    {"status", standing.Describe()}});
    std::cout << line.text() << "\n";
    return;
  }
  if (index.name.empty()) {
    std::cout << type.name << ": an index of some programs " << standing.Describe() << "\n";
    return;
  }
  std::cout << type.name << " " << index.name << " (" << absl::StrJoin(by, ", ")
            << (by.empty() || !order ? "" : "; ") << (order ? "order " + *order : "") << ") "
            << standing.Describe() << "\n";
}

}  // namespace

int RunFindCommand(const std::vector<std::string>& arguments) {
  CallCommand command;
  JsonLookup lookup;
  std::string from;
  std::string until;
  uint64_t limit = 0;
  ActorQuery shown;
  Flags flags;
  AddWords(flags, command);
  flags.Switch("descending", lookup.range.descending, "Begins with the highest value of `order`.");
  flags.Text("from", "VALUE", from, "Begins with this value of `order`.");
  flags.Text("until", "VALUE", until, "Ends before this value of `order`.");
  flags.Number("limit", limit, {}, "How many actors to show. 0 shows all.");
  flags.Switch("state", shown.with_state, "Also shows the states.");
  absl::Status read = flags.Read(arguments);
  read.Update(CheckTimeout(command));
  if (command.words.size() < 2 || command.words.size() > 3)
    read.Update(absl::InvalidArgumentError("find: expected TYPE INDEX [JSON]"));
  if (!read.ok()) return RefuseArguments(read);
  if (command.words.size() == 3) lookup.by = command.words[2];
  if (!from.empty()) lookup.from = from;
  if (!until.empty()) lookup.until = until;

  Connection connection(command.cluster, OptionsOf(command).metadata);
  const ClientAccess access(connection.client);
  JsonCalls calls(
      access.Origin(), [map = access.map()] { return map; }, nullptr);
  const SharedMap map = calls.map();
  const SendOptions options = SendOptions::From(OptionsOf(command));
  const auto schema =
      calls.SchemaOf(IndexedType(command.words[0], *map)).wait(connection.wait_scope());
  const auto index = IndexNamed(*schema, command.words[1], *map);
  if (!index.ok()) Throw(Unimplemented(std::string(index.status().message())));
  for (uint64_t left = limit == 0 ? UINT64_MAX : limit; left > 0 && std::cout;) {
    lookup.range.limit = std::min<uint64_t>(left, kIndexPageMax);
    const IndexPage page =
        LookUp(calls, *schema, *index, lookup, options).Wait(connection.wait_scope());
    NodeQueries queries(access.host(), calls.origin(), map);
    for (const ListedActor& actor :
         ActorsOfPage(queries, schema->id(), page, shown, options).wait(connection.wait_scope()))
      std::cout << LineOf(actor, shown, *schema, *map,
                          command.cluster.json ? Listing::kJson : Listing::kText)
                << "\n";
    left = page.next.empty() ? 0 : left - page.keys.size();
    lookup.range.after = page.next;
  }
  std::cout << std::flush;
  return 0;
}

int RunIndexesCommand(const std::vector<std::string>& arguments) {
  CallCommand command;
  bool confirmed = false;
  Flags flags;
  AddWords(flags, command);
  flags.Switch("yes", confirmed, "Confirms rebuild.");
  absl::Status read = flags.Read(arguments);
  std::vector<std::string>& words = command.words;
  const bool rebuilds = !words.empty() && words[0] == "rebuild";
  if (rebuilds) words.erase(words.begin());
  if (words.size() > 1)
    read.Update(absl::InvalidArgumentError("indexes: expected [rebuild] [TYPE]"));
  if (rebuilds && !confirmed) {
    read.Update(absl::InvalidArgumentError(
        "indexes: lookups fail until the indexes are filled again; add --yes to confirm this"));
  }
  if (!read.ok()) return RefuseArguments(read);

  Connection connection(command.cluster, OptionsOf(command).metadata);
  const ClientAccess access(connection.client);
  JsonCalls calls(
      access.Origin(), [map = access.map()] { return map; }, nullptr);
  const SharedMap map = calls.map();
  std::optional<uint64_t> only;
  if (!words.empty()) only = IndexedType(words[0], *map);
  if (rebuilds) {
    const size_t count = RebuildIndexes(connection, command.cluster, only);
    std::cout << (command.cluster.json ? Json::Object({{"rebuilt", count}}).text()
                                       : absl::StrCat("indexes that are filled again: ", count))
              << std::endl;
    return 0;
  }
  std::vector<HostedType> types = map->types;
  std::ranges::sort(types, {}, &HostedType::name);
  for (const HostedType& type : types) {
    if (type.retired || only.value_or(type.id) != type.id) continue;
    const auto schema = calls.SchemaOf(type.id).wait(connection.wait_scope());
    if (const auto& state = schema->state()) {
      for (const StateIndex& index : IndexesOf(*state))
        PrintIndex(type, index, *map, command.cluster.json);
    }
    for (const uint64_t id : IndexesOfOtherPrograms(*schema, *map))
      PrintIndex(type, {"", id}, *map, command.cluster.json);
  }
  std::cout << std::flush;
  return 0;
}

size_t RebuildIndexes(Connection& connection, const ClusterAccess& cluster,
                      std::optional<uint64_t> type) {
  const ClientAccess access(connection.client);
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): the client replaces its map.
  const SharedMap map = access.map();
  if (map == nullptr) Throw(Disconnected("the cluster has been replaced"));
  size_t count = 0;
  for (const Memo& stored : map->memos) {
    if (!stored.key.starts_with(IndexMemo::PrefixOf(type))) continue;
    IndexMemo memo = IndexMemo::Decode(stored.value);
    memo.number = access.host().RandomId().lo;
    connection.ChangeMemo(cluster, {stored.key, stored.value, memo.Encode()});
    ++count;
  }
  return count;
}

}  // namespace troupe
