// Node::Impl: collects the status of the node for `troupe status`.
#include <utility>

#include "absl/strings/str_join.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/call.capnp.h"
#include "troupe/actors/node/node_impl.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/runtime/certificate_notices.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

constexpr char kUnlinked[] =
    "answers small datagrams, but no connection to it carries a full packet, as with a wrong MTU "
    "or a firewall";

void WriteFigures(const CallsByMethod::value_type& entry,
                  wire::StatusFrame::CallFigures::Builder out) {
  const auto& [totals, recent, last_failure] = entry.second;
  out.setType(entry.first.first);
  out.setMethod(entry.first.second.c_str());
  out.setRecentCalls(recent.calls);
  out.setRecentFailed(recent.failed);
  out.setRecentRefused(recent.refused);
  out.setLastFailure(last_failure.c_str());
  auto took = out.initTook(static_cast<unsigned>(totals.took.size()));
  for (unsigned i = 0; i < took.size(); ++i) took.set(i, totals.took[i]);
  out.setFailed(totals.failed);
  out.setRefused(totals.refused);
  out.setUnanswered(totals.unanswered);
}

void WriteTally(const Tally& tally, wire::StatusFrame::Tally::Builder out) {
  out.setCount(tally.count);
  auto examples = out.initExamples(static_cast<unsigned>(tally.examples.size()));
  for (unsigned i = 0; i < examples.size(); ++i) examples.set(i, tally.examples[i].c_str());
}

}  // namespace

kj::Promise<Payload> Node::Impl::CollectStatus() {
  return workers_.SumOfStatus().then([this](WorkerStatus&& sum) {
    capnp::MallocMessageBuilder message;
    auto out = message.initRoot<wire::StatusFrame>();
    out.setNode(options_.membership.node.c_str());
    out.setBoot(boot_);
    out.setCoordinator(membership_->coordinator().c_str());
    out.setMapVersion(membership_->map()->version);
    std::vector<std::string> notices{membership_->notice(), membership_->LinkTroubles()};
    notices.push_back(membership_->ClockTrouble());
    for (std::string& trouble : troubles_.Notices()) notices.push_back(std::move(trouble));
    for (std::string& trouble : sum.Notices()) notices.push_back(std::move(trouble));
    std::erase(notices, "");
    out.setNotice(absl::StrJoin(notices, ". ").c_str());
    out.setActors(sum.activations);
    out.setStoredActors(sum.stored_actors);
    out.setServing(sum.serving);
    out.setCalls(sum.answered);
    out.setSuspended(sum.suspended);
    auto suspended = out.initSuspendedActors(static_cast<unsigned>(sum.suspended_actors.size()));
    for (unsigned i = 0; i < suspended.size(); ++i) {
      suspended.set(i, sum.suspended_actors[i].c_str());
    }
    auto stalled = out.initStalled(static_cast<unsigned>(sum.stalled.size()));
    for (unsigned i = 0; i < stalled.size(); ++i) {
      stalled[i].setShard(sum.stalled[i].shard);
      stalled[i].setMilliseconds(
          static_cast<uint64_t>(absl::ToInt64Milliseconds(sum.stalled[i].since)));
    }
    StatusOfNode status{out, machine_.control().clock().Now()};
    for (const auto& extension : extensions_) extension->AddStatus(status);
    const MachineFigures figures = machine_.figures();
    auto checkup = out.initCheckup();
    checkup.setVersion(kVersion);
    checkup.setWallClock(absl::ToUnixMillis(machine_.control().clock().WallNow()));
    checkup.setOpenFiles(figures.open_files);
    checkup.setFilesMax(figures.files_max);
    checkup.setMemory(workers_.memory().used_bytes());
    checkup.setMemoryMax(workers_.memory().limit_bytes());
    checkup.setDiskFree(figures.disk_free);
    checkup.setDiskSize(figures.disk_size);
    if (figures.certificates_end != absl::InfiniteFuture()) {
      checkup.setCertificatesEnd(absl::ToUnixSeconds(figures.certificates_end));
    }
    checkup.setTrust(TrustFingerprint(machine_.control()));
    checkup.setChecksRights(AuthorizerOf(registry_) != nullptr);
    checkup.setSteadyMs(static_cast<uint64_t>(absl::ToInt64Milliseconds(troubles_.SteadyFor())));
    checkup.setWorkers(static_cast<uint32_t>(options_.workers));
    auto by_method = out.initCallFigures(static_cast<unsigned>(sum.calls.size()));
    unsigned next_figures = 0;
    for (const auto& entry : sum.calls) WriteFigures(entry, by_method[next_figures++]);
    out.setBlockedMs(static_cast<uint64_t>(absl::ToInt64Milliseconds(sum.blocked)));
    auto turns = out.initLongTurns(static_cast<unsigned>(sum.long_turns.size()));
    for (unsigned i = 0; i < turns.size(); ++i) {
      turns[i].setText(sum.long_turns[i].text.c_str());
      turns[i].setMilliseconds(
          static_cast<uint64_t>(absl::ToInt64Milliseconds(sum.long_turns[i].since)));
    }
    auto top = out.initTop(static_cast<unsigned>(sum.top.size()));
    for (unsigned i = 0; i < top.size(); ++i) {
      top[i].setKind(static_cast<uint8_t>(sum.top[i].kind));
      top[i].setName(sum.top[i].name.c_str());
      top[i].setValue(sum.top[i].value);
    }
    WriteTally(sum.paused_runs, out.initPausedRuns());
    WriteTally(sum.dead_letters, out.initDeadLetters());
    auto types = out.initTypes(static_cast<unsigned>(registry_.types().size()));
    unsigned next_type = 0;
    for (const auto& [id, type] : registry_.types()) {
      types[next_type].setId(id);
      types[next_type++].setName(type.name.c_str());
    }
    const auto members = membership_->members();
    auto list = out.initMembers(static_cast<unsigned>(members.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      list[i].setName(members[i].name.c_str());
      // A new process that is not registered yet is alive, but does not stand in for the old one.
      // One that is registered is not dead, though gossip may still know only the old one.
      const NodeEntry* entry = membership_->map()->FindNode(members[i].name);
      const Boot boot = members[i].boot;
      const bool up = entry != nullptr && entry->state == NodeState::kUp;
      const bool replaced = members[i].state == "alive" ? entry != nullptr && boot == 0
                                                        : up && boot != 0 && boot < entry->boot;
      list[i].setState(replaced ? "starting" : members[i].state.c_str());
      list[i].setAddress(members[i].address.c_str());
      list[i].setTrouble(members[i].unlinked ? kUnlinked : sum.slow[members[i].name].c_str());
    }
    return Payload::Of(message);
  });
}

}  // namespace troupe
