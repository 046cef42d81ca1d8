#include "troupe/ops/waits/waits.h"

#include <algorithm>
#include <memory>
#include <span>

#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/shard/serving_shard.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/trace.codec.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr absl::Duration kWaitsAnswerLimit = absl::Seconds(5);

Payload EncodeWaits(const std::vector<ClusterWaits::Entry>& entries) {
  ClusterWaits listed;
  for (const auto& [actor, one_way_calls, detail] :
       std::span(entries).first(std::min(entries.size(), kWaitsListedMax)))
    listed.entries.push_back({actor, one_way_calls, Printable(detail)});
  listed.more = entries.size() - listed.entries.size();
  capnp::MallocMessageBuilder message;
  Write(listed, message.initRoot<wire::WaitsAnswer>());
  return Payload::Of(message);
}

void AddWaits(const Payload& answer, ClusterWaits& out) {
  const auto in = codec::ReadOrThrow<ClusterWaits>(*MessageIn<wire::WaitsAnswer>(answer.bytes()));
  out.entries.insert(out.entries.end(), in.entries.begin(), in.entries.end());
  out.more += in.more;
}

}  // namespace

kj::Promise<ClusterWaits> AskForWaits(Client& client, wire::WaitsRequest::Action action,
                                      std::string actors) {
  capnp::MallocMessageBuilder message;
  auto request = message.initRoot<wire::TraceRequest>().initWaits();
  request.setAction(action);
  request.setActors(actors.c_str());
  ShardCalls calls(client);
  const auto out = std::make_shared<ClusterWaits>();
  kj::Vector<kj::Promise<void>> asked;
  for (const ShardId shard : calls.shards()) {
    asked.add(calls.Call(shard, kTraceMethod, Payload::Of(message), {.deadline = kWaitsAnswerLimit})
                  .then([out](Payload&& answer) { AddWaits(answer, *out); },
                        [out](kj::Exception&& e) { out->errors.push_back(Words(e)); }));
  }
  return kj::joinPromises(asked.releaseAsArray()).then([out] {
    std::ranges::sort(out->entries, {}, &ClusterWaits::Entry::actor);
    return std::move(*out);
  });
}

void AnswerWaits(ServingShard& shard, const ClusterState& map, wire::WaitsRequest::Reader request,
                 kj::Own<InboundCall>& call) {
  using Action = wire::WaitsRequest::Action;
  const Action action = request.getAction();
  const std::string pattern = request.getActors().cStr();
  std::vector<ClusterWaits::Entry> entries;
  for (Activation* actor : shard.activations().List()) {
    Holder* const holder = action == Action::DROP_CALLS ? nullptr : actor->holder();
    if (holder == nullptr || !FitsPattern(NameOf(actor->id(), &map), pattern)) continue;
    entries.push_back({NameOf(actor->id(), &map), 0, "is locked" + holder->WhoHolds()});
    if (action == Action::UNLOCK) holder->EndSoon();
  }
  const kj::Exception dropped = Failed("an operator has dropped the call");
  Deliveries& deliveries = shard.channels().deliveries();
  for (const Deliveries::Waiting& lane : deliveries.ListTold()) {
    std::string name = NameOf(lane.target, &map);
    if (action == Action::UNLOCK || !FitsPattern(name, pattern)) continue;
    const size_t count =
        action == Action::DROP_CALLS ? deliveries.Drop(lane, dropped) : lane.letters;
    if (count == 0) continue;
    entries.push_back({std::move(name), count,
                       absl::StrCat("from ", NameOf(lane.caller, &map),
                                    lane.trouble.empty() ? "" : ": ", lane.trouble)});
  }
  for (Activation* actor : shard.activations().List()) {
    if (action == Action::UNLOCK || actor->CountTold() == 0) continue;
    std::string name = NameOf(actor->id(), &map);
    if (!FitsPattern(name, pattern)) continue;
    const size_t count =
        action == Action::DROP_CALLS ? actor->DropTold(dropped) : actor->CountTold();
    entries.push_back({std::move(name), count, "in its mailbox"});
  }
  shard.commits.AnswerWhenAllIsSafe(kj::mv(call), EncodeWaits(entries));
}

}  // namespace troupe
