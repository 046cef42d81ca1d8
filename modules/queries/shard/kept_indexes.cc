#include "troupe/queries/shard/kept_indexes.h"

#include <algorithm>
#include <memory>

#include "troupe/actors/calls/ref_message.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/queries/shard/final_state.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe {
namespace {

// A row of the shard itself, which never leaves its memory.
const ActorId& RowOfIndexProgress() {
  static const ActorId& row = *new ActorId(RowId{{0, "indexes"}, 0}.Encode());
  return row;
}

}  // namespace

std::optional<IndexValues> KeptIndex::ValuesOf(const ActorStore& store, const ActorId& actor,
                                               const StoredActor* stored) const {
  if (stored == nullptr || stored->tombstone()) return std::nullopt;
  const std::string_view state =
      Mutated(kIndexSeesTentative) ? *stored->state : FinalState(store, actor, *stored);
  if (state.empty()) return std::nullopt;
  // A state has at least two words, so its string keeps it on the heap, where it is aligned.
  const kj::ArrayPtr<const capnp::word> words(reinterpret_cast<const capnp::word*>(state.data()),
                                              state.size() / sizeof(capnp::word));
  try {
    IncomingMessage message(Payload(nullptr, words), {});
    return IndexValues::Of(declared, message.root().getAs<capnp::DynamicStruct>(*type->state));
  } catch (const kj::Exception&) {
    return std::nullopt;  // The actor cannot load such a state either, and its calls say so.
  }
}

void IndexLetter::AppendChange(Change change, std::string_view place, std::string& changes) {
  AppendFlat(static_cast<uint16_t>(2 * place.size() + (change == Change::kAdd ? 1 : 0)), changes);
  changes += place;
}

KeptIndexes::KeptIndexes(WorkerSelf& self) : self_(self) {
  for (const auto& [id, type] : self.registry.types()) {
    if (!type.state) continue;
    for (StateIndex& index : IndexesOf(*type.state)) indexes_.push_back({&type, std::move(index)});
  }
}

std::span<const KeptIndex> KeptIndexes::all() {
  if (judged_ == self_.map) return indexes_;
  judged_ = self_.map;
  for (KeptIndex& index : indexes_) {
    const uint64_t before = index.edition();
    index.standing = IndexStanding::Of(*judged_, index.type->id, index.declared.id);
    if (index.edition() != before) index.since = self_.Now();
  }
  return indexes_;
}

std::span<const KeptIndex> KeptIndexes::OfType(uint64_t type) {
  const auto found =
      std::ranges::equal_range(all(), type, {}, [](const KeptIndex& one) { return one.type->id; });
  return {found.begin(), found.end()};
}

const KeptIndex* KeptIndexes::FindEdition(uint64_t edition) {
  for (const KeptIndex& index : all()) {
    if (edition != 0 && index.edition() == edition) return &index;
  }
  return nullptr;
}

uint32_t KeptIndexes::CountShards(const KeptIndex& index) const {
  return self_.map->roles[self_.map->RoleOfType(index.type->id)].shards;
}

std::optional<uint32_t> KeptIndexes::NumberOf(const ServingShard& shard,
                                              const KeptIndex& index) const {
  const size_t set = self_.map->RoleOfType(index.type->id);
  if (self_.map->RoleOf(shard.id()) != set) return std::nullopt;
  return shard.id() - self_.map->FirstShardOf(set);
}

// All letters of two shards have the same caller and target, and so are one lane (C5).
void KeptIndexes::Post(ServingShard& from, const KeptIndex& index, uint64_t to,
                       const IndexLetter& letter) {
  MessageOut<wire::IndexMessage> message;
  message->setEdition(index.edition());
  message->setGeneration(self_.map->generation);
  message->setMapVersion(self_.map->version);
  if (!letter.changes.empty()) message->setChanges(DataOf(letter.changes));
  message->setAsksReceipt(letter.asks_receipt);
  message->setReceipt(letter.receipt);
  message->setHasFilled(letter.has_filled);
  const Payload params = message.ToPayload();
  const ActorId caller{index.type->id, KeyWithHash(NumberOf(from, index).value_or(0))};
  const ActorId target{index.type->id, KeyWithHash(to)};
  self_.memory.OnTaken(params.size_bytes());
  from.channels().Post(
      Letter({caller, target, kActivationInterface, kIndexMethod, params.words()}));
}

KeptIndexes::OfShard& KeptIndexes::Load(ServingShard& shard) {
  OfShard& known = shards_[shard.id()];
  if (known.epoch == shard.commits.epoch() && known.lineage == shard.commits.lineage())
    return known;
  known = {shard.commits.lineage(), shard.commits.epoch(), {}};
  const StoredActor* const row = shard.commits.store().Find(RowOfIndexProgress());
  std::string_view bytes = row == nullptr ? std::string_view() : *row->state;
  for (IndexProgress progress; TakeFlat(bytes, progress);) known.progress.push_back(progress);
  return known;
}

void KeptIndexes::Store(ServingShard& shard, const std::vector<IndexProgress>& progress) {
  const auto bytes = std::make_shared<std::string>();
  for (const IndexProgress& one : progress) AppendFlat(one, *bytes);
  const StoredActor row{.state = bytes};
  shard.commits.Store(RowOfIndexProgress(), progress.empty() ? nullptr : &row);
}

const std::vector<IndexProgress>& KeptIndexes::ProgressOf(ServingShard& shard) {
  return Load(shard).progress;
}

IndexProgress KeptIndexes::ProgressOf(ServingShard& shard, uint64_t edition) {
  const std::vector<IndexProgress>& list = ProgressOf(shard);
  const auto found = std::ranges::find(list, edition, &IndexProgress::edition);
  return found == list.end() ? IndexProgress{edition} : *found;
}

void KeptIndexes::SetProgress(ServingShard& shard, const IndexProgress& progress) {
  std::vector<IndexProgress>& list = Load(shard).progress;
  const auto found = std::ranges::find(list, progress.edition, &IndexProgress::edition);
  if (found == list.end()) {
    list.push_back(progress);
  } else if (found->has_filled == progress.has_filled && found->reports == progress.reports) {
    return;
  } else {
    *found = progress;
  }
  Store(shard, list);
}

void KeptIndexes::EraseProgress(ServingShard& shard, uint64_t edition) {
  std::vector<IndexProgress>& list = Load(shard).progress;
  std::erase_if(list, [edition](const IndexProgress& one) { return one.edition == edition; });
  Store(shard, list);
}

}  // namespace troupe
