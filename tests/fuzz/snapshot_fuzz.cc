// Fuzzes the frames with snapshots, batches and reports that the replicas of a shard send each
// other. A follower and a primary must survive them, and must be able to encode again whatever
// they have stored. A batch may have patches in place of states.
#include "capnp/serialize.h"
#include "fuzz.h"
#include "three_nodes.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/replica_frame.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/replication/state_patch.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

class NoActors final : public ActorSource {
 public:
  void TakeChanges(uint64_t, Take) override {}
  bool Busy() const override { return false; }
};

struct Contents {
  std::vector<ReplicaMessage> messages;
  std::vector<Batch> batches;
};

// Returns what a frame has before its first malformed part.
Contents Read(std::span<const std::byte> bytes) {
  Contents out;
  kj::runCatchingExceptions([&] {
    const ReplicaFrame frame({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
    frame.TakeMessages([&](const auto& message, size_t) { out.messages.push_back(message); });
    frame.TakeBatches(0, [&](const Batch& batch) { return out.batches.push_back(batch), true; });
  });
  return out;
}

void EncodeAgain(const ReplicaMessage& message) {
  FrameWriter writer([](FrameHead& head, std::string_view body) {
    const std::string bytes = ReplicaFrame::Join(head, body);
    fuzz::Require(Read(std::as_bytes(std::span(bytes))).messages.size() == 1,
                  "a message survives encoding");
  });
  writer.Add(message);
  writer.Flush();
}

// Applies a received patch to `before`, even if the patch was made for another version. Then checks
// that MakePatch() for the same change gives a patch with the same result.
void TryPatch(const std::string& before, std::string_view patch) {
  if (!PatchFits(before.size(), patch)) return;
  const std::string after = ApplyPatch(before, patch);
  fuzz::Require(after.size() <= before.size() + patch.size(), "a patch adds at most its own size");
  const auto own = MakePatch(before, after);
  fuzz::Require(!own || (PatchFits(before.size(), *own) && ApplyPatch(before, *own) == after),
                "a patch yields the new state");
}

// Books are either refused, or can be written and read again.
void TryBooks(const StoredActor& held) {
  BooksSummary::Of(held.books);
  ActorBooks books;
  const auto read = [&] { books = ActorBooks::Read(held.books, held.written); };
  if (kj::runCatchingExceptions(read) != nullptr) return;
  ActorBooks::Read(std::move(books).Encode(held.written), held.written);
}

void Store(ActorStore& store, const Updates& updates) {
  for (const ActorUpdate& update : updates) {
    const ActorId actor(update.actor);
    const StoredActor* held = store.Find(actor);
    if (held != nullptr && update.state_form == ActorUpdate::StateForm::kPatch)
      TryPatch(*held->state, update.state);
    store.Apply({}, update);
    held = store.Find(actor);
    if (held == nullptr) continue;
    std::string image;
    held->Whole({}, actor).AppendTo(image);
    fuzz::Require(Updates::Check(image).has_value(), "a stored actor can be sent on");
    TryBooks(*held);
  }
}

// Three replicas of one shard on nodes with the boot numbers 1 to 3. `primary` is the boot number
// of the primary.
struct ThreeReplicas {
  explicit ThreeReplicas(absl::Time now)
      : map(fuzz::ThreeNodes(1)), primary(map.shards[0].primary) {
    for (ReplicaId replica = 1; replica <= 3; ++replica) {
      replicas.push_back(std::make_unique<ShardReplica>(0, replica, ReplicaOptions(), source));
      replicas.back()->OnMap(now, ViewOf(map, 0, replica), effects);
    }
  }
  NoActors source;
  ClusterState map;
  ReplicaId primary;
  ReplicaEffects effects;
  std::vector<std::unique_ptr<ShardReplica>> replicas;
};

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  auto input = fuzz::AsBytes(data, size);
  absl::Time now = absl::FromUnixSeconds(1000);
  ThreeReplicas three(now);
  ActorStore store;
  while (!input.empty()) {
    auto [messages, batches] = Read(fuzz::TakePiece(input));
    now += absl::Milliseconds(60);
    const auto sender = [&](ReplicaId to) {
      return to == three.primary ? to % 3 + 1 : three.primary;
    };
    for (const ReplicaMessage& message : messages) {
      EncodeAgain(message);
      if (auto* part = std::get_if<Snapshot>(&message.body)) Store(store, part->updates);
      for (ReplicaId to = 1; to <= 3; ++to)
        three.replicas[to - 1]->OnMessage(now, sender(to), message, three.effects);
    }
    for (Batch& batch : batches) {
      if (const auto updates = Updates::Check(batch.updates)) Store(store, *updates);
      for (ReplicaId to = 1; to <= 3; ++to) {
        batch.primary = sender(to);
        three.replicas[to - 1]->OnBatch(now, batch, three.effects);
      }
    }
    for (auto& replica : three.replicas) {
      replica->Tick(now, absl::ZeroDuration(), three.effects);
      replica->EndLoopTurn(now, three.effects);
    }
    three.effects = {};
  }
  return 0;
}
