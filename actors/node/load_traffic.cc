#include "troupe/actors/node/load_traffic.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "capnp/message.h"
#include "troupe/actors/load/load_codec.h"

namespace troupe {
namespace {

std::string ShareInPercent(WorkerShare load) {
  return absl::StrCat((100 * load + kWholeWorker / 2) / kWholeWorker, "%");
}

}  // namespace

LoadTraffic::LoadTraffic(WorkerSelf& self, LinkPool& links, ShardCopies& copies)
    : self_(self),
      links_(links),
      copies_(copies),
      meter_(
          self.host.clock(), self.tasks,
          [this](absl::Time now, const LoadMeasurement& measured) { OnMeasured(now, measured); }),
      balance_(self.introduction.boot, self.options.index, self.options.count) {}

// If the moves are switched off, balance_ gets no measurements. It then takes all shards for idle,
// and lets them move as PlanMoves() has planned.
void LoadTraffic::OnMeasured(absl::Time now, const LoadMeasurement& measured) {
  if (!self_.options.move_busy_shards || !self_.map) return;
  Perform(balance_.OnMeasured(now, *self_.map, measured));
}

void LoadTraffic::OnFrame(CopyId from, Frame& frame) {
  if (!self_.options.move_busy_shards || !self_.map) return;
  const auto message = DecodeLoad(frame.header<wire::LoadFrame>());
  if (!message) return;
  const absl::Time now = self_.Now();
  meter_.ReportIfDue(now);  // The last measurement is old if no turn has run since then.
  Perform(balance_.OnMessage(now, *self_.map, from, *message));
}

void LoadTraffic::MovePrimaries(const std::vector<WantedMove>& planned) {
  if (!self_.map) return;
  const absl::Time now = self_.Now();
  meter_.ReportIfDue(now);
  Perform(balance_.OnPlannedMoves(now, *self_.map, planned));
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

void LoadTraffic::Send(CopyId to, const LoadMessage& message) {
  const NodeEntry* node = self_.map->FindBoot(to);
  Link* link = node == nullptr ? nullptr : links_.Find(node->name);
  if (link == nullptr) return;
  capnp::MallocMessageBuilder header(/*firstSegmentWords=*/8);
  EncodeLoad(message, header.initRoot<wire::LoadFrame>());
  link->stream().Send(wire::KIND_LOAD, header);
}

bool LoadTraffic::BeginMove(ShardId shard, CopyId to) {
  LocalShard* shard_copy = copies_.Find(shard);
  return shard_copy != nullptr && shard_copy->BeginMove(to);
}

}  // namespace troupe
