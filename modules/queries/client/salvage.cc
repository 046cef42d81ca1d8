#include "troupe/queries/salvage.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/repair.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using SalvageAction = wire::RepairRequest::Action;

constexpr absl::Duration kSalvageAnswerLimit = absl::Seconds(10);

kj::Promise<Payload> AskForLosses(CallOrigin& origin, const ActorId& address,
                                  SalvageAction action) {
  capnp::MallocMessageBuilder message;
  auto request = message.initRoot<wire::RepairRequest>();
  request.setSubject(wire::RepairRequest::Subject::LOSSES);
  request.setAction(action);
  SendOptions options;
  options.deadline = kSalvageAnswerLimit;
  return origin.Call(address, kActivationInterface, kRepairMethod, Payload::Of(message), options);
}

// Lists first, because an older node refuses the other actions. A stopped shard answers before its
// disk has the change, so it is asked again, which waits for that. It may then show older losses.
Task<void> SalvageShard(CallOrigin& origin, ShardId shard, ActorId address,
                        const SalvageRequest& request, SalvageReport& report) {
  const SalvageAction give_up = request.shards.empty() ? SalvageAction::ACCEPT : SalvageAction::END;
  for (SalvageAction action = SalvageAction::LIST;;) {
    auto asked = AskForLosses(origin, address, action);
    const Payload results = co_await asked;
    const MessageIn<wire::RepairAnswer> answer(results.bytes());
    if (answer->getIsPartial())
      Throw(Failed(absl::StrCat("shard ", shard, " is still being repaired: ask again")));
    if (answer->getEntries().size() == 0) co_return;
    SalvageReport::Loss& loss = report.losses[shard];
    if (loss.what.empty()) loss.what = answer->getEntries()[0].getTrouble().cStr();
    loss.is_given_up = answer->getCount() > 0;
    if (!request.gives_up || (action == give_up && !loss.is_given_up)) co_return;
    action = action == give_up ? SalvageAction::LIST : give_up;
  }
}

}  // namespace

Task<SalvageReport> Salvage(Client& client, SalvageRequest request) {
  const SharedMap map = ClientAccess(client).map();
  for (const ShardId shard : request.shards) {
    if (shard >= map->shards.size() || !map->IsDurable(shard))
      Throw(Failed(absl::StrCat("there is no durable shard ", shard)));
  }
  kj::Own<CallOrigin> origin = ClientAccess(client).Origin();
  SalvageReport report;
  kj::Vector<kj::Promise<void>> asked;
  for (const auto& [shard, address] : ShardAddresses(*map)) {
    if (request.shards.empty() ? !map->IsDurable(shard) : !request.shards.contains(shard)) continue;
    asked.add(SalvageShard(*origin, shard, address, request, report)
                  .AsPromise()
                  .catch_([&report](kj::Exception&& error) {
                    report.errors.emplace_back(kj::mv(error));
                  }));
  }
  auto all = kj::joinPromises(asked.releaseAsArray());
  co_await all;
  co_return report;
}

}  // namespace troupe
