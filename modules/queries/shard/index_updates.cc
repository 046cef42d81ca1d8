#include "troupe/queries/shard/index_updates.h"

#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "troupe/actors/calls/ref_message.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kIndexLetterBytes = 1 << 20;  // A batch with more changes sends several letters.

void StoreIndexChanges(ServingShard& shard, uint64_t edition, std::string_view changes) {
  static const std::string& no_bytes = *new std::string;
  const StoredActor entry{.state = Row(Row(), &no_bytes)};
  uint16_t head = 0;
  for (std::string_view place; TakeFlat(changes, head) && TakeBytes(changes, head / 2, place);) {
    const ActorId id = IndexRowId{edition, place}.Encode();
    KJ_REQUIRE(place.size() > kIndexHashBytes && id.key.size() <= kRowKeyBytesMax,
               "an entry of an index is malformed");
    shard.commits.Store(id, head % 2 == 1 ? &entry : nullptr);
  }
}

}  // namespace

void IndexUpdates::BeforeChange(ServingShard& shard, const ActorId& entry) {
  const ActorStore& store = shard.commits.store();
  for (const KeptIndex& index : indexes_.OfType(entry.type)) {
    if (index.edition() != 0)
      changing_.push_back({&index, entry, index.ValuesOf(store, entry, store.Find(entry))});
  }
}

void IndexUpdates::AfterChanges(ServingShard& shard) {
  const ActorStore& store = shard.commits.store();
  std::map<std::pair<const KeptIndex*, uint64_t>, std::string> letters;
  const auto add = [&](IndexLetter::Change change, const Changing& of, const IndexValues& values) {
    const std::string place = values.PlaceOf(of.actor.key);
    const uint64_t to = ShardNumberOfPlace(place) % indexes_.CountShards(*of.index);
    const auto [letter, is_new] = letters.try_emplace({of.index, to});
    std::string& changes = letter->second;
    if (is_new) changes = filler_.TakeUnsent(shard, of.index->edition(), to);
    if (changes.size() >= kIndexLetterBytes)
      indexes_.Post(shard, *of.index, to, {.changes = std::exchange(changes, {})});
    IndexLetter::AppendChange(change, place, changes);
  };
  for (const Changing& one : changing_) {
    const auto after = one.index->ValuesOf(store, one.actor, store.Find(one.actor));
    if (after == one.before) continue;
    if (one.before) add(IndexLetter::Change::kRemove, one, *one.before);
    if (after) add(IndexLetter::Change::kAdd, one, *after);
  }
  changing_.clear();
  for (const auto& [to, changes] : letters)
    indexes_.Post(shard, *to.first, to.second, {.changes = changes});
}

void IndexUpdates::OnLetter(ServingShard& shard, InboundCall& call) {
  const auto* const sent = std::get_if<ActorCall>(&call.header().id);
  if (sent == nullptr || !IsLetter(call.header().id))
    return call.Finish(Failed("only shards send the changes of an index"));
  capnp::FlatArrayMessageReader reader(call.params().words());
  const auto message = reader.getRoot<wire::IndexMessage>();
  const KeptIndex* const index = indexes_.FindEdition(message.getEdition());
  if (index == nullptr) {
    const bool may_be_new = std::pair(self_.map->generation, self_.map->version) <
                            std::pair(message.getGeneration(), message.getMapVersion());
    if (may_be_new)
      return shard.SendBack(call, "the node has an older cluster map than its sender");
    return call.Finish(EmptyResults());
  }
  const auto changes = message.getChanges().asChars();
  self_.memory.OnTaken(4 * changes.size());
  StoreIndexChanges(shard, index->edition(), {changes.begin(), changes.size()});
  IndexProgress progress = indexes_.ProgressOf(shard, index->edition());
  if (message.getHasFilled()) {
    ++progress.reports;
    filler_.OnReport();
  }
  indexes_.SetProgress(shard, progress);
  if (const uint64_t receipt = message.getAsksReceipt(); receipt != 0)
    indexes_.Post(shard, *index, PlacementHash(sent->caller), {.receipt = receipt});
  if (message.getReceipt() != 0) filler_.OnReceipt(message.getReceipt());
  call.Finish(EmptyResults());
}

}  // namespace troupe
