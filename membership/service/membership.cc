#include "troupe/membership/membership.h"

#include <utility>

#include "absl/strings/str_join.h"
#include "troupe/membership/service/membership_impl.h"
#include "troupe/rpc/status.h"

namespace troupe {

Membership::Membership(Machine& machine, MembershipOptions options, Watcher& watcher)
    : impl_(std::make_unique<Impl>(machine, std::move(options), watcher)) {}

Membership::~Membership() noexcept(false) = default;

absl::Status Membership::Start(const std::string& address, const OpenDisk& open_disk) {
  return impl_->Start(address, open_disk);
}

void Membership::SetAddress(const std::string& address) { impl_->SetAddress(address); }

void Membership::OnControlLink(kj::Own<Link> link) { impl_->links.Accept(kj::mv(link)); }

Introduction Membership::Introduce() const { return impl_->self.Introduce(); }

std::optional<RefusalReason> Membership::JudgePeer(const Introduction& theirs) {
  return impl_->JudgePeer(theirs);
}

SharedMap Membership::map() const { return impl_->maps.map(); }
Boot Membership::boot() const { return impl_->self.boot; }
std::string Membership::coordinator() const { return impl_->coordination.CoordinatorName(); }
VoterId Membership::voter() const { return impl_->self.voter(); }
const AcceptorState& Membership::acceptor() const { return impl_->shell.voter().state(); }

std::vector<MemberView> Membership::members() const {
  std::vector<MemberView> out;
  for (const Member& member : impl_->gossip.swim().Members()) {
    // Users know one word for a node that has stopped answering.
    const std::string_view state =
        member.state == MemberState::kDead ? std::string_view("down") : ToString(member.state);
    out.push_back({member.id.name, member.id.boot, std::string(state), member.rpc_address,
                   impl_->link_keeper.IsUnlinked(member.id.name)});
  }
  return out;
}

kj::Promise<void> Membership::Submit(Command command, absl::Duration limit) {
  return impl_->shell.Execute(std::move(command), limit)
      .then([](absl::Status&& status) -> kj::Promise<void> {
        if (!status.ok()) return ToException(status);
        return kj::READY_NOW;
      });
}

kj::Promise<void> Membership::AwaitClusterTime() { return impl_->clocks.AwaitTime(); }
std::string Membership::ClockTrouble() const { return impl_->clocks.Trouble(); }

kj::Promise<void> Membership::ReportLastCrash() { return impl_->crashes.ReportLastCrash(); }

kj::Promise<SharedMap> Membership::Confirm() { return impl_->confirms.Confirm(); }

void Membership::OnEvidence(const std::string& node, Boot boot, Evidence evidence) {
  impl_->OnEvidence(node, boot, evidence);
}

void Membership::OnTraffic(const std::string& node, Boot boot) { impl_->OnTraffic(node, boot); }

absl::Status Membership::SetGossipKeys(GossipKeys keys) {
  const absl::Status set = impl_->gossip.SetKeys(std::move(keys));
  impl_->crashes.SetKeys(gossip_keys());
  return set;
}
const GossipKeys& Membership::gossip_keys() const { return impl_->gossip.seal().keys(); }
GossipSealCounters Membership::gossip_seal() const { return impl_->gossip.seal().counters(); }

kj::Promise<void> Membership::Leave(absl::Duration patience) {
  return impl_->leaving.Leave(patience);
}
kj::Promise<void> Membership::Stop(absl::Duration limit) { return impl_->leaving.Stop(limit); }
bool Membership::HasLastReplica() const { return impl_->leaving.HasLastReplica(Kept::kAnyhow); }
bool Membership::IsAlone() const { return impl_->leaving.IsAlone(); }
void Membership::SayStays(const std::string& why) { impl_->leaving.SayStays(why); }

std::string Membership::notice() const {
  if (!impl_->notice.empty()) return impl_->notice;
  const SeenVoters& voters = impl_->coordination.voters();
  if (impl_->self.boot != 0 && !impl_->shell.voter().can_write())
    return "it cannot write to its data directory, so it does not vote: see its log";
  if (impl_->self.boot != 0) return voters.Trouble();
  const std::string& copies = impl_->operator_service.copies_wait_for();
  if (!copies.empty()) return copies;
  if (!voters.MissesMajority()) return impl_->joiner.Trouble();
  if (voters.MeetsOtherCluster()) return voters.Trouble();
  return impl_->joiner.Trouble() + "; " + voters.AdviseStart();
}
std::string Membership::LinkTroubles() const {
  std::vector<std::string> troubles{impl_->link_keeper.Trouble(), impl_->gossip.Trouble()};
  std::erase(troubles, "");
  return absl::StrJoin(troubles, ". ");
}
bool Membership::IsStranded() const { return impl_->stranded.now(); }
void Membership::SetNotice(std::string notice) { impl_->notice = std::move(notice); }

kj::Promise<void> Membership::ForgetCluster(Machine& machine) {
  auto* directory = machine.data_directory();
  if (directory == nullptr) return kj::READY_NOW;
  return directory->Write("map", {}).then([directory] { return directory->Write("acceptor", {}); });
}

}  // namespace troupe
