#include "troupe/queries/client/cluster_scan.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kShardsAtOnce = 16;  // An answer may be as large as a state.

}  // namespace

ClusterScan::ClusterScan(Host& host, kj::Own<CallOrigin> origin, const ClusterState& map,
                         uint64_t type, ActorQuery query, Wanted wanted, SendOptions options)
    : host_(host),
      origin_(kj::mv(origin)),
      query_(std::move(query)),
      options_(std::move(options)),
      deadline_(host.clock().Now() + options_.TimeLimit()) {
  options_.id = std::nullopt;
  const uint32_t shards = map.roles[map.RoleOfType(type)].shards;
  const bool lists = wanted == Wanted::kPage;
  const std::string from = lists && query_.after ? *query_.after + '\0' : "";
  const size_t most = lists ? query_.limit * 5 / 4 / shards + 4 : 0;  // Mostly one answer will do.
  for (ShardId shard = 0; shard < shards; ++shard)
    unfinished_.push_back({{type, KeyWithHash(shard)}, from, most});
}

kj::Promise<void> ClusterScan::Run() {
  auto askers = kj::heapArrayBuilder<kj::Promise<void>>(kShardsAtOnce);
  while (!askers.isFull()) {
    askers.add(AskNext().eagerlyEvaluate([this](kj::Exception&& e) {
      unfinished_.clear();  // The others need not go on.
      Throw(kj::mv(e));
    }));
  }
  return kj::joinPromises(askers.finish());
}

kj::Promise<void> ClusterScan::AskNext() {
  while (!unfinished_.empty() && beyond_ && unfinished_.front().from >= *beyond_)
    unfinished_.pop_front();
  if (unfinished_.empty()) return kj::READY_NOW;
  Shard shard = std::move(unfinished_.front());
  unfinished_.pop_front();
  options_.deadline = deadline_ - host_.clock().Now();
  if (*options_.deadline <= absl::ZeroDuration())
    return Overloaded(
        "the query has not ended before its deadline: give it more time, or a prefix");
  capnp::MallocMessageBuilder message;
  auto request = message.initRoot<wire::ScanRequest>();
  request.setPrefix(DataOf(query_.prefix));
  request.setWhere({query_.where.c_str(), query_.where.size()});
  request.setFrom(DataOf(shard.from));
  request.setMost(static_cast<uint32_t>(shard.most));
  request.setWithState(query_.with_state);
  auto answer =
      origin_->Call(shard.name, kActivationInterface, kScanMethod, Payload::Of(message), options_);
  return answer.then([this, shard = std::move(shard)](Payload&& answer) mutable {
    Take(std::move(shard), answer);
    return AskNext();
  });
}

void ClusterScan::Take(Shard shard, const Payload& payload) {
  capnp::FlatArrayMessageReader reader(payload.words());
  const auto answer = reader.getRoot<wire::ScanAnswer>();
  count_ += answer.getCount();
  for (const auto actor : answer.getActors()) {
    std::string key = TextOf(actor.getKey());
    if (beyond_ && key >= *beyond_) break;
    Found found{actor.getBytes(), {}};
    if (actor.hasState()) found.state = Payload::Own(CopyWords(actor.getState()));
    bytes_ += key.size() + found.state.size_bytes();
    found_.emplace(std::move(key), std::move(found));
    Trim();
  }
  if (answer.getIsLast()) return;
  shard.from = TextOf(answer.getNext());
  shard.most = std::min(2 * shard.most, query_.limit + 1);  // Affinities may fill one shard.
  unfinished_.push_back(std::move(shard));
}

void ClusterScan::Trim() {
  while (found_.size() > query_.limit || (bytes_ > kPageBytesMax && found_.size() > 1)) {
    auto last = found_.extract(std::prev(found_.end()));
    bytes_ -= last.key().size() + last.mapped().state.size_bytes();
    beyond_ = std::move(last.key());
  }
}

ActorPage ClusterScan::TakePage() {
  ActorPage page;
  page.actors.reserve(found_.size());
  for (auto& [key, found] : found_) {
    ListedActor& actor = page.actors.emplace_back();
    actor.key = key;
    actor.bytes = found.bytes;
    if (!found.state.empty())
      actor.state_ = std::make_shared<IncomingMessage>(std::move(found.state), Share(origin_));
  }
  if (beyond_) page.next = page.actors.back().key;
  return page;
}

}  // namespace troupe
