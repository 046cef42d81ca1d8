// LoadTraffic: connects a worker's LoadMeter and LoadBalance with its links and its replicas of
// shards. Sends the messages of load.capnp, begins the moves of primaries, and logs why a busy
// shard moves.
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/program/settings.h"
#include "troupe/actors/worker/local_shards.h"
#include "troupe/actors/worker/worker_extension.h"
#include "troupe/ops/balance.h"
#include "troupe/ops/load.codec.h"
#include "troupe/rpc/link_pool.h"

namespace troupe {
namespace {

std::string ShareInPercent(WorkerShare load) {
  return absl::StrCat((100 * load + kWholeWorker / 2) / kWholeWorker, "%");
}

void SendOn(Link& link, const LoadMessage& message) {
  capnp::MallocMessageBuilder header(/*firstSegmentWords=*/8);
  Write(message, header.initRoot<wire::LoadFrame>());
  link.stream().Send(wire::KIND_LOAD, header);
}

class LoadTraffic final : public WorkerExtension {
 public:
  explicit LoadTraffic(const WorkerParts& worker)
      : self_(worker.self),
        links_(worker.links),
        local_shards_(worker.local_shards),
        meter_(self_.host.clock(),
               [this](absl::Time now, const LoadMeasurement& measured) {
                 Perform(balance_.OnMeasured(now, *self_.map, measured));
               }),
        balance_(self_.introduction.boot, self_.options.index, self_.options.count) {}

 private:
  bool watches_turns() const override { return true; }
  void OnTurn(ShardId shard, const ActorId&, absl::Time now) override { meter_.OnTurn(shard, now); }
  void OnFrame(Link& link, Frame& frame) override;
  // Begins these moves, or moves of less busy shards in their place.
  void OnPlannedMoves(std::vector<WantedMove>& planned) override;

  void Perform(const LoadEffects& effects);
  void Send(ReplicaId to, const LoadMessage& message);
  bool BeginMove(ShardId shard, ReplicaId to);

  WorkerSelf& self_;
  LinkPool& links_;
  LocalShards& local_shards_;
  LoadMeter meter_;
  LoadBalance balance_;
};

void LoadTraffic::OnFrame(Link& link, Frame& frame) {
  if (frame.kind() != wire::KIND_LOAD) return;
  const auto message = codec::Read<LoadMessage>(frame.header<wire::LoadFrame>());
  if (!message.ok()) return;  // A newer program may send kinds that this one does not know.
  const absl::Time now = self_.Now();
  meter_.ReportIfDue(now);  // The last measurement is old if no turn has run since then.
  const LoadEffects effects = balance_.OnMessage(now, *self_.map, link.peer().boot, *message);
  if (message->is_reply()) return Perform(effects);
  // This worker's own link may lead to another worker than the one that asks.
  for (const auto& [to, reply] : effects.send) SendOn(link, reply);
}

void LoadTraffic::OnPlannedMoves(std::vector<WantedMove>& planned) {
  const absl::Time now = self_.Now();
  meter_.ReportIfDue(now);
  Perform(balance_.OnPlannedMoves(now, *self_.map, std::exchange(planned, {})));
}

void LoadTraffic::Perform(const LoadEffects& effects) {
  for (const auto& [to, message] : effects.send) Send(to, message);
  for (const WantedMove& move : effects.moves_for_count) BeginMove(move.shard, move.to);
  const auto& move = effects.move_for_load;
  if (!move || !BeginMove(move->shard, move->to)) return;
  self_.host.log().Info("moving a busy shard to a less busy node",
                        {{"shard", move->shard},
                         {"to", self_.map->FindBoot(move->to)->name},
                         {"worker", self_.options.index},
                         {"shard_load", ShareInPercent(move->shard_load)},
                         {"load_here", ShareInPercent(move->load_here)},
                         {"load_there", ShareInPercent(move->load_there)}});
}

void LoadTraffic::Send(ReplicaId to, const LoadMessage& message) {
  const NodeEntry* node = self_.map->FindBoot(to);
  Link* link = node == nullptr ? nullptr : links_.Find(node->name);
  if (link != nullptr) SendOn(*link, message);
}

bool LoadTraffic::BeginMove(ShardId shard, ReplicaId to) {
  LocalShard* local_shard = local_shards_.Find(shard);
  return local_shard != nullptr && local_shard->BeginMove(to);
}

}  // namespace

void LoadBalancing::AddSettings(std::vector<SettingInfo>& table, SettingSources&) const {
  table.push_back(
      {"move-busy-shards", SettingKind::kSwitch, "", "true", "true or false",
       "Moves busy shards to less busy nodes. If any node has --move-busy-shards=false, no shard "
       "of the cluster moves because of its load.",
       IsSwitch});
}

absl::Status LoadBalancing::Configure(const Settings& settings, ProgramSetup&) {
  on_ = settings.On("move-busy-shards");
  return absl::OkStatus();
}

std::shared_ptr<WorkerExtension> LoadBalancing::StartWorker(const WorkerParts& worker) const {
  return on_ ? std::make_shared<LoadTraffic>(worker) : nullptr;
}

}  // namespace troupe
