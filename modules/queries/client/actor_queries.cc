#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/queries/client/cluster_scan.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/queries/queries.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

kj::Promise<kj::Own<ClusterScan>> ScanWith(kj::Promise<SharedMap> map, Host& host,
                                           kj::Own<CallOrigin> origin, uint64_t type,
                                           ActorQuery query, ClusterScan::Wanted wanted,
                                           SendOptions options) {
  return map.then([&host, origin = kj::mv(origin), type, query = std::move(query), wanted,
                   options](SharedMap map) mutable -> kj::Promise<kj::Own<ClusterScan>> {
    if (map->FindType(type) == nullptr) return Unimplemented(WhyNotHosted({type, "*"}, "", *map));
    auto scan = kj::heap<ClusterScan>(host, kj::mv(origin), *map, type, query, wanted, options);
    auto done = scan->Run();
    return done.then([scan = kj::mv(scan)]() mutable { return kj::mv(scan); });
  });
}

}  // namespace

capnp::AnyPointer::Reader ListedActor::root() const {
  if (state_ == nullptr) Throw(Failed("the state was not asked for: set ActorQuery::with_state"));
  return state_->root();
}

ActorQueries::ActorQueries(Client& client)
    : host_(ClientAccess(client).host()),
      origin_(ClientAccess(client).Origin()),
      client_(&client) {}

ActorQueries::ActorQueries(Host& host, kj::Own<CallOrigin> origin, SharedMap map)
    : host_(host), origin_(kj::mv(origin)), map_(std::move(map)) {}

Task<bool> ActorQueries::Erase(const ActorId& actor, CallOptions options) {
  return SendErase(actor, SendOptions::From(std::move(options)));
}

Task<ActorPage> ActorQueries::List(uint64_t type, ActorQuery query, CallOptions options) {
  return SendList(type, std::move(query), SendOptions::From(std::move(options)));
}

Task<uint64_t> ActorQueries::Count(uint64_t type, ActorQuery query, CallOptions options) {
  return SendCount(type, std::move(query), SendOptions::From(std::move(options)));
}

kj::Promise<SharedMap> ActorQueries::Map(absl::Duration limit) {
  if (client_ == nullptr) return map_;
  return client_->Connected(limit).AsPromise().then(
      [client = client_] { return ClientAccess(*client).map(); });
}

kj::Promise<ActorPage> ActorQueries::SendList(uint64_t type, ActorQuery query,
                                              SendOptions options) {
  if (query.limit < 1 || query.limit > kPageActorsMax) {
    return Failed(
        absl::StrCat("the limit of a page is ", query.limit, "; expected 1 to ", kPageActorsMax));
  }
  return ScanWith(Map(options.TimeLimit()), host_, Share(origin_), type, std::move(query),
                  ClusterScan::Wanted::kPage, options)
      .then([](kj::Own<ClusterScan> scan) { return scan->TakePage(); });
}

kj::Promise<bool> ActorQueries::SendErase(const ActorId& actor, SendOptions options) {
  return kj::evalNow([&] {
           return origin_->Call({actor.type, UserKey(actor.key)}, kActivationInterface,
                                kEraseMethod, EmptyResults(), options);
         })
      .then([](Payload&& results) { return !IncomingMessage(results, {}).root().isNull(); });
}

kj::Promise<std::vector<ListedActor>> NodeQueries::Read(uint64_t type,
                                                        const std::vector<std::string>& keys,
                                                        const SendOptions& options) {
  // A worker takes only so many requests, and the states of a page must fit into memory.
  constexpr size_t kReadAtOnce = 32;
  const auto middle = keys.begin() + static_cast<ptrdiff_t>(std::min(keys.size(), kReadAtOnce));
  kj::Vector<kj::Promise<Payload>> answers;
  for (auto key = keys.begin(); key != middle; ++key) {
    MessageOut<wire::ScanRequest> request;
    request->setPrefix(DataOf(*key));
    request->setMost(1);
    request->setWithState(true);
    answers.add(queries_.origin_->Call({type, *key}, kActivationInterface, kScanMethod,
                                       request.ToPayload(), options));
  }
  auto take = [next = NodeQueries(queries_.host_, Share(queries_.origin_), queries_.map_), type,
               keys,
               options](kj::Array<Payload>&& all) mutable -> kj::Promise<std::vector<ListedActor>> {
    std::vector<ListedActor> actors;
    for (size_t i = 0; i < all.size(); ++i) {
      const MessageIn<wire::ScanAnswer> answer(all[i].bytes());
      if (answer->getCount() == 0 || TextOf(answer->getActors()[0].getKey()) != keys[i]) continue;
      ListedActor& actor = actors.emplace_back();
      actor.key = keys[i];
      actor.bytes = answer->getActors()[0].getBytes();
      actor.state_ = std::make_shared<IncomingMessage>(
          Payload::Own(CopyWords(answer->getActors()[0].getState())), Share(next.queries_.origin_));
    }
    if (all.size() == keys.size()) return actors;
    return next.Read(type, {keys.begin() + static_cast<ptrdiff_t>(all.size()), keys.end()}, options)
        .then([actors = std::move(actors)](std::vector<ListedActor>&& later) mutable {
          std::ranges::move(later, std::back_inserter(actors));
          return std::move(actors);
        });
  };
  return kj::joinPromises(answers.releaseAsArray()).then(kj::mv(take));
}

kj::Promise<std::string> NodeQueries::Apply(const ActorId& actor, const Patch& patch,
                                            const SendOptions& options) {
  MessageOut<wire::PatchRequest> request;
  request->setVersion(patch.version.c_str());
  request->setReason(patch.reason.c_str());
  request->setClaimedName(patch.claimed_name.c_str());
  request->setValues(DataOf(patch.values.bytes()));
  request->setFields(kj::arrayPtr(patch.fields.data(), patch.fields.size()));
  return queries_.origin_
      ->Call(actor, kActivationInterface, kPatchMethod, request.ToPayload(), options)
      .then([](Payload&& answer) -> std::string {
        return MessageIn<wire::PatchAnswer>(answer.bytes())->getVersion().cStr();
      });
}

kj::Promise<uint64_t> ActorQueries::SendCount(uint64_t type, ActorQuery query,
                                              SendOptions options) {
  return ScanWith(Map(options.TimeLimit()), host_, Share(origin_), type, std::move(query),
                  ClusterScan::Wanted::kCount, options)
      .then([](kj::Own<ClusterScan> scan) { return scan->count(); });
}

}  // namespace troupe
