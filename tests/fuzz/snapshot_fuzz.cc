// Fuzzes the snapshots, batches and reports that the copies of a shard send each other. A backup
// and a primary must survive these messages, and must be able to encode again whatever they have
// stored. A batch may have patches in place of states.
#include "capnp/serialize.h"
#include "fuzz.h"
#include "three_nodes.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/replica_codec.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

class NoActors final : public ActorSource {
 public:
  std::optional<ActorChange> Encode(const ActorId&) override { return std::nullopt; }
  bool Busy() const override { return false; }
};

// Returns nullopt if the bytes cannot be decoded.
std::optional<ReplicaMessage> Read(std::span<const std::byte> bytes, absl::Time now) {
  if (bytes.empty()) return std::nullopt;
  const auto words = CopyWords(bytes);
  std::optional<ReplicaMessage> out;
  kj::runCatchingExceptions([&] {
    capnp::FlatArrayMessageReader reader(words, {.traversalLimitInWords = 8 * words.size() + 1024});
    auto message = DecodeReplicaMessage(reader.getRoot<wire::ReplicaMessage>(), now);
    if (message.ok()) out = *std::move(message);
  });
  return out;
}

void EncodeAgain(const ReplicaMessage& message, absl::Time now) {
  capnp::MallocMessageBuilder out;
  Encode(message, now, out.initRoot<wire::ReplicaMessage>());
  const auto words = capnp::messageToFlatArray(out);
  fuzz::Require(
      Read({reinterpret_cast<const std::byte*>(words.begin()), words.asBytes().size()}, now)
          .has_value(),
      "a message survives encoding");
}

// Applies a received patch to `before`, even if the patch was made for another version. Then checks
// that MakePatch() for the same change gives a patch with the same result.
void TryPatch(const std::string& before, const StatePatch& patch) {
  const auto after = ApplyPatch(before, patch);
  if (!after) return;
  fuzz::Require(after->size() == patch.front + patch.back, "a state has the size of its patch");
  const auto own = MakePatch(before, *after);
  fuzz::Require(!own || ApplyPatch(before, *own) == after, "a patch yields the new state");
}

void Store(ActorStore& store, const std::vector<SharedUpdate>& updates) {
  for (const auto& update : updates) {
    const StoredActor* held = store.Find(update->actor);
    if (held != nullptr && update->patch != nullptr) TryPatch(*held->state, *update->patch);
    store.Apply(*update);
    store.Image(update->actor);
  }
}

// Three copies of one shard on nodes with the boot numbers 1 to 3. `primary` is the boot number of
// the primary.
struct ThreeCopies {
  explicit ThreeCopies(absl::Time now) : map(fuzz::ThreeNodes(1)), primary(map.shards[0].primary) {
    for (CopyId copy = 1; copy <= 3; ++copy) {
      replicas.push_back(std::make_unique<ShardReplica>(0, copy, ReplicaOptions(), source));
      replicas.back()->OnMap(now, ViewOf(map, 0, copy), effects);
    }
  }
  NoActors source;
  ClusterState map;
  CopyId primary;
  ReplicaEffects effects;
  std::vector<std::unique_ptr<ShardReplica>> replicas;
};

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  auto input = fuzz::AsBytes(data, size);
  absl::Time now = absl::FromUnixSeconds(1000);
  ThreeCopies copies(now);
  ActorStore store;
  while (!input.empty()) {
    const auto message = Read(fuzz::TakePiece(input), now);
    now += absl::Milliseconds(60);
    if (message) {
      EncodeAgain(*message, now);
      if (auto* batch = std::get_if<Batch>(&message->body)) Store(store, batch->updates);
      if (auto* part = std::get_if<Snapshot>(&message->body)) Store(store, part->updates);
      for (CopyId to = 1; to <= 3; ++to) {
        const CopyId from = to == copies.primary ? to % 3 + 1 : copies.primary;
        copies.replicas[to - 1]->OnMessage(now, from, *message, copies.effects);
      }
    }
    for (auto& replica : copies.replicas) {
      replica->Tick(now, absl::ZeroDuration(), copies.effects);
      replica->EndLoopTurn(now, copies.effects);
    }
    copies.effects.Clear();
  }
  return 0;
}
