#include "troupe/ops/backup/shard_calls.h"

#include <deque>
#include <memory>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/membership/cluster.codec.h"

namespace troupe {
namespace {

struct ShardsToDo {
  std::deque<ShardId> left;
  std::function<kj::Promise<void>(ShardId)> work;
};

kj::Promise<void> DoNext(const std::shared_ptr<ShardsToDo>& all) {
  if (all->left.empty()) return kj::READY_NOW;
  const ShardId shard = all->left.front();
  all->left.pop_front();
  return kj::evalNow([&] { return all->work(shard); })
      .then([all] { return DoNext(all); },
            [all](kj::Exception&& error) {
              all->left.clear();
              return kj::Promise<void>(kj::mv(error));
            });
}

}  // namespace

ShardCalls::ShardCalls(Client& client)
    : ShardCalls(client, ShardAddresses(*ClientAccess(client).map())) {}

ShardCalls::ShardCalls(Client& client, std::map<ShardId, ActorId> names)
    : origin_(ClientAccess(client).Origin()), names_(std::move(names)) {}

std::vector<ShardId> ShardCalls::shards() const {
  std::vector<ShardId> out;
  for (const auto& [shard, name] : names_) out.push_back(shard);
  return out;
}

kj::Promise<Payload> ShardCalls::Call(ShardId shard, uint16_t method, Payload params,
                                      const SendOptions& options) {
  return origin_->Call(names_.at(shard), kActivationInterface, method, std::move(params), options);
}

kj::Promise<Payload> ShardCalls::Export(ShardId shard, const WriteExport& write) {
  capnp::MallocMessageBuilder message;
  write(message.initRoot<wire::ExportRequest>());
  return Call(shard, kExportMethod, Payload::Of(message));
}

kj::Promise<Payload> ShardCalls::Import(ShardId shard, const WriteImport& write,
                                        const SendOptions& options) {
  capnp::MallocMessageBuilder message;
  write(message.initRoot<wire::ImportRequest>());
  return Call(shard, kImportMethod, Payload::Of(message), options);
}

kj::Promise<std::vector<HostedType>> ShardCalls::ReadTypes(ShardId shard) {
  return Export(shard, [](auto request) { request.setReadTypes(); }).then([](Payload&& answer) {
    const MessageIn<wire::ExportAnswer> in(answer.bytes());
    std::vector<HostedType> out;
    for (auto type : in->getTypes()) out.push_back(codec::ReadOrThrow<HostedType>(type));
    return out;
  });
}

kj::Promise<void> ForEachShard(std::vector<ShardId> shards, size_t at_once,
                               std::function<kj::Promise<void>(ShardId)> work) {
  const auto all =
      std::make_shared<ShardsToDo>(ShardsToDo{{shards.begin(), shards.end()}, std::move(work)});
  auto lanes = kj::heapArrayBuilder<kj::Promise<void>>(std::min(at_once, shards.size()));
  while (!lanes.isFull()) lanes.add(DoNext(all));
  return kj::joinPromises(lanes.finish());
}

}  // namespace troupe
