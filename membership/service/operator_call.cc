#include "troupe/membership/service/operator_call.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.codec.h"
#include "troupe/membership/map/limits.h"
#include "troupe/rpc/link_rpc.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace control = wire::control;

class OperatorServer final : public control::Operator::Server {
 public:
  explicit OperatorServer(PerformRequest perform) : perform_(kj::mv(perform)) {}

 private:
  using Kind = OperatorRequest::Kind;
  kj::Promise<void> recoverShards(RecoverShardsContext call) override {
    return Perform(Kind::kRecoverShards, call.getParams().getShards(), call.getResults());
  }
  kj::Promise<void> declareLost(DeclareLostContext call) override {
    return Perform(Kind::kDeclareLost, call.getParams().getShards(), call.getResults());
  }
  kj::Promise<void> newGeneration(NewGenerationContext call) override {
    return Perform(Kind::kNewGeneration, {}, call.getResults());
  }
  kj::Promise<void> end(EndContext call) override {
    return Perform(Kind::kEnd, {}, call.getResults());
  }
  kj::Promise<void> confirmClock(ConfirmClockContext call) override {
    return Perform(Kind::kConfirmClock, {}, call.getResults());
  }
  kj::Promise<void> raiseLevel(RaiseLevelContext call) override {
    return Perform({.kind = Kind::kRaiseLevel, .shards = {}, .level = call.getParams().getLevel()},
                   call.getResults());
  }
  kj::Promise<void> setMemo(SetMemoContext call) override {
    const auto in = call.getParams();
    const auto from = in.getFrom().asChars(), to = in.getTo().asChars();
    if (in.getKey().size() > kTextBytesMax || std::max(from.size(), to.size()) > kAllMemosBytesMax)
      return Failed("the memo is too large");
    OperatorRequest request{Kind::kSetMemo, {}};
    request.memo = {in.getKey().cStr(), {from.begin(), from.end()}, {to.begin(), to.end()}};
    return Perform(std::move(request), call.getResults());
  }
  kj::Promise<void> resolveFork(ResolveForkContext call) override {
    const auto keep = call.getParams().getKeep();
    if (keep.size() > kReplicasMax * kTextBytesMax) return Failed("the list of nodes is too long");
    return Perform({Kind::kResolveFork, {}, keep.cStr()}, call.getResults());
  }
  kj::Promise<void> removeNode(RemoveNodeContext call) override {
    const auto in = call.getParams();
    if (in.getNode().size() > kTextBytesMax) return Failed("the name of the node is too long");
    return Perform({Kind::kRemoveNode, {}, in.getNode().cStr(), in.getConfirmed()},
                   call.getResults());
  }
  kj::Promise<void> Perform(Kind kind, capnp::List<uint32_t>::Reader shards,
                            control::OperatorAnswer::Builder out) {
    OperatorRequest request{kind, {}};
    for (uint32_t shard : shards) request.shards.push_back(shard);
    return Perform(std::move(request), out);
  }
  kj::Promise<void> Perform(OperatorRequest request, control::OperatorAnswer::Builder out) {
    return perform_(std::move(request)).then([out](auto&& done) { Write(done, out); });
  }

  PerformRequest perform_;
};

capnp::RemotePromise<control::OperatorAnswer> CallOperator(control::Operator::Client node,
                                                           const OperatorRequest& request) {
  const auto with_shards = [&](auto call) {
    call.setShards(kj::arrayPtr(request.shards.data(), request.shards.size()));
    return call.send();
  };
  switch (request.kind) {
    case OperatorRequest::Kind::kRecoverShards:
      return with_shards(node.recoverShardsRequest());
    case OperatorRequest::Kind::kDeclareLost:
      return with_shards(node.declareLostRequest());
    case OperatorRequest::Kind::kNewGeneration:
      return node.newGenerationRequest().send();
    case OperatorRequest::Kind::kEnd:
      return node.endRequest().send();
    case OperatorRequest::Kind::kConfirmClock:
      return node.confirmClockRequest().send();
    case OperatorRequest::Kind::kRaiseLevel: {
      auto call = node.raiseLevelRequest();
      call.setLevel(request.level);
      return call.send();
    }
    case OperatorRequest::Kind::kSetMemo: {
      const SetMemo& memo = request.memo;
      auto call = node.setMemoRequest();
      call.setKey(memo.key.c_str());
      call.setFrom(kj::arrayPtr(memo.from.data(), memo.from.size()).asBytes());
      call.setTo(kj::arrayPtr(memo.to.data(), memo.to.size()).asBytes());
      return call.send();
    }
    case OperatorRequest::Kind::kResolveFork: {
      auto call = node.resolveForkRequest();
      call.setKeep(request.node.c_str());
      return call.send();
    }
    case OperatorRequest::Kind::kRemoveNode: {
      auto call = node.removeNodeRequest();
      call.setNode(request.node.c_str());
      call.setConfirmed(request.confirmed);
      return call.send();
    }
  }
  KJ_UNREACHABLE;
}

}  // namespace

OperatorReply Refusal(absl::Status why) {
  OperatorReply reply;
  reply.status = std::move(why);
  return reply;
}

kj::Own<capnp::Capability::Server> ServeOperator(PerformRequest perform) {
  return kj::heap<OperatorServer>(kj::mv(perform));
}

kj::Promise<OperatorReply> AskNode(Host& host, const Route& route, std::string cluster_name,
                                   OperatorRequest request, absl::Duration limit) {
  Introduction ours;
  ours.cluster_name = std::move(cluster_name);
  ours.role = Role::kClient;
  ours.node = "troupe";
  ours.nonce = host.RandomId();
  auto reply = std::make_shared<std::optional<OperatorReply>>();  // Set once the request is sent.
  auto ask = [reply, request = std::move(request)](Link& link) {
    reply->emplace();
    return CallOperator(link.rpc().Remote<control::Operator>(), request)
        .then([reply](auto&& answer) {
          const auto read = codec::Read<OperatorReply>(answer);
          *reply = read.ok() ? *read : Refusal(read.status());
        });
  };
  auto visited = VisitAddress(host, route, std::move(ours), limit, kj::mv(ask));
  return visited.then([reply, address = route.address](Visit&& visit) {
    if (visit.answered) return **reply;
    if (!*reply) visit.problem = absl::StrCat("no node answers at ", address, ": ", visit.problem);
    if (!*reply || visit.outcome != DialOutcome::kTimedOut)
      return Refusal(absl::UnavailableError(visit.problem));
    return Refusal(absl::DeadlineExceededError(
        absl::StrCat(visit.problem, "; it may still be done: see `troupe status`")));
  });
}

}  // namespace troupe
