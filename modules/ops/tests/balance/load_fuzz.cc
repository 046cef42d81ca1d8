// Fuzzes the load reports that a busy worker gets. An input is a series of LoadFrame messages.
#include "capnp/serialize.h"
#include "fuzz.h"
#include "three_nodes.h"
#include "troupe/ops/load.codec.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

// A worker that is so busy that it has asked the two other nodes for their loads.
class BusyWorker {
 public:
  BusyWorker() {
    // A worker asks other nodes for their loads after kBusyPeriods busy measurements. We need one
    // more, because the balancer uses the first measurement only to discover the other nodes.
    for (int i = 0; i <= LoadBalance::kBusyPeriods; ++i) Measure();
  }

  // The messages come from the two other nodes in turn.
  void OnMessage(const LoadMessage& message) {
    const ReplicaId from = (self_ + messages_ % 2) % 3 + 1;
    Check(balance_.OnMessage(now_, map_, from, message));
    if (++messages_ % kMessagesPerPeriod == 0) Measure();
  }

 private:
  static constexpr size_t kMessagesPerPeriod = 8;

  void Measure() {
    now_ += kLoadPeriod;
    const std::vector spent(map_.shards.size(), kLoadPeriod * 0.4);
    Check(balance_.OnMeasured(now_, map_, {kLoadPeriod, spent}));
  }
  void Check(const LoadEffects& effects) const {
    for (const auto& move : effects.moves_for_count) CheckMove(move.shard, move.to);
    if (const auto& move = effects.move_for_load) CheckMove(move->shard, move->to);
  }
  void CheckMove(ShardId shard, ReplicaId to) const {
    const bool own = shard < map_.shards.size() && map_.shards[shard].primary == self_;
    fuzz::Require(own && to != self_ && map_.IsUp(to), "a worker moves its own shards to others");
  }

  const ClusterState map_ = fuzz::ThreeNodes(fuzz::kLoadShards);
  const ReplicaId self_ = map_.shards[0].primary;
  LoadBalance balance_{self_, /*worker=*/0, /*workers=*/1};
  absl::Time now_ = absl::FromUnixSeconds(1000);
  size_t messages_ = 0;
};

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  BusyWorker worker;
  const auto words =
      CopyWords(std::string_view(reinterpret_cast<const char*>(data), size - size % 8));
  for (const capnp::word* next = words.begin(); next != words.end();) {
    absl::StatusOr<LoadMessage> message;
    const auto decode = [&] {
      capnp::FlatArrayMessageReader reader(kj::arrayPtr(next, words.end()));
      message = codec::Read<LoadMessage>(reader.getRoot<wire::LoadFrame>());
      next = reader.getEnd();
    };
    if (kj::runCatchingExceptions(decode) != nullptr) break;
    if (message.ok()) worker.OnMessage(*message);
  }
  return 0;
}
