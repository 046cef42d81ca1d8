#include "troupe/queries/repairs.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/repair.capnp.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/rpc/message_bytes.h"

namespace troupe {
namespace {

constexpr absl::Duration kRepairAnswerLimit = absl::Seconds(10);

struct OpenRepair {
  kj::Own<CallOrigin> origin;
  RepairRequest request;
  SendOptions options;
  RepairReport report = {};
};

RepairEntry ReadRepairEntry(wire::RepairAnswer::Entry::Reader in) {
  std::vector<std::string> effects;
  for (const auto effect : in.getEffects()) effects.push_back(effect.cStr());
  return {.id = in.getId().cStr(),
          .actor = in.getActor().cStr(),
          .what = in.getWhat().cStr(),
          .since = absl::FromUnixMillis(in.getSince()),
          .trouble = in.getTrouble().cStr(),
          .waits_for = in.getWaitsFor().cStr(),
          .effects = std::move(effects),
          .caller = in.getCaller().cStr(),
          .type = in.getType(),
          .interface_id = in.getInterface(),
          .method_id = in.getMethod(),
          .params = TextOf(in.getParams())};
}

// A letter that is retried and fails again is a new one, which `failed_before` leaves alone.
kj::Promise<void> RepairShard(const std::shared_ptr<OpenRepair>& open, const ActorId& address,
                              int64_t failed_before) {
  capnp::MallocMessageBuilder message;
  auto request = message.initRoot<wire::RepairRequest>();
  request.setSubject(static_cast<wire::RepairRequest::Subject>(open->request.subject));
  request.setAction(static_cast<wire::RepairRequest::Action>(open->request.action));
  request.setWhich(open->request.which.c_str());
  request.setFailedBefore(failed_before);
  return open->origin
      ->Call(address, kActivationInterface, kRepairMethod, Payload::Of(message), open->options)
      .then([open, address, failed_before](Payload&& results) -> kj::Promise<void> {
        const MessageIn<wire::RepairAnswer> answer(results.bytes());
        RepairReport& report = open->report;
        report.count += answer->getCount();
        if (failed_before == 0) {
          for (auto entry : answer->getEntries()) report.entries.push_back(ReadRepairEntry(entry));
        }
        if (answer->getIsPartial())
          return RepairShard(open, address, failed_before != 0 ? failed_before : answer->getNow());
        report.skipped += answer->getSkipped();
        return kj::READY_NOW;
      });
}

}  // namespace

absl::StatusOr<RepairAction> RepairActionNamed(RepairSubject subject, std::string_view name) {
  const bool of_runs = subject == RepairSubject::kRuns;
  if (name == "show") return RepairAction::kShow;
  if (name == "retry") return RepairAction::kRetry;
  if (name == "accept" && of_runs) return RepairAction::kAccept;
  if (name == (of_runs ? "end" : "discard")) return RepairAction::kEnd;
  return absl::InvalidArgumentError(
      absl::StrCat("expected ", of_runs ? "show, retry, accept or end" : "show, retry or discard",
                   ", got \"", std::string(name), "\""));
}

bool IsRepairTarget(std::string_view which) {
  const bool is_id =
      which.size() == 32 && which.find_first_not_of("0123456789abcdef") == which.npos;
  return is_id || which.ends_with('*') || which.find('/') != which.npos;
}

Task<RepairReport> Repair(Client& client, const RepairRequest& request) {
  return Repair(ClientAccess(client).Origin(), *ClientAccess(client).map(), request, {});
}

kj::Promise<RepairReport> Repair(kj::Own<CallOrigin> origin, const ClusterState& map,
                                 const RepairRequest& request, SendOptions options) {
  options.deadline = options.deadline.value_or(kRepairAnswerLimit);
  options.id.reset();  // It makes many calls, and none of them is recorded.
  const auto open = std::make_shared<OpenRepair>(OpenRepair{kj::mv(origin), request, options});
  kj::Vector<kj::Promise<void>> asked;
  for (const auto& [shard, address] : ShardAddresses(map)) {
    asked.add(RepairShard(open, address, 0).catch_([open](kj::Exception&& error) {
      open->report.errors.emplace_back(kj::mv(error));
    }));
  }
  return kj::joinPromises(asked.releaseAsArray()).then([open] {
    std::ranges::stable_sort(open->report.entries, {}, &RepairEntry::since);
    return std::move(open->report);
  });
}

}  // namespace troupe
