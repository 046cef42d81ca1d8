// Membership::Impl: contains all parts of membership and connects them.
//
// Passes events from one part to another, and decides nothing that a part can decide. Threads: use
// it only on the control loop.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "kj/async.h"
#include "troupe/membership/evidence/coordination.h"
#include "troupe/membership/evidence/crash_reports.h"
#include "troupe/membership/evidence/evidence_shell.h"
#include "troupe/membership/evidence/link_keeper.h"
#include "troupe/membership/evidence/stranded.h"
#include "troupe/membership/joining/join_check.h"
#include "troupe/membership/joining/joiner.h"
#include "troupe/membership/joining/leaving.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/links/control_links.h"
#include "troupe/membership/links/gossip_shell.h"
#include "troupe/membership/links/self.h"
#include "troupe/membership/links/stranger_warnings.h"
#include "troupe/membership/membership.h"
#include "troupe/membership/register/map_store.h"
#include "troupe/membership/service/clock_keeper.h"
#include "troupe/membership/service/operator_service.h"
#include "troupe/membership/voting/announcer.h"
#include "troupe/membership/voting/confirm_rounds.h"
#include "troupe/membership/voting/map_record.h"
#include "troupe/membership/voting/map_spread.h"
#include "troupe/membership/voting/register_shell.h"

namespace troupe {

struct Membership::Impl final : private ControlLinks::Watcher,
                                private GossipShell::Owner,
                                private RegisterShell::Owner,
                                private EvidenceShell::Owner,
                                private MapSpread::Owner,
                                private OperatorService::Owner,
                                private Joiner::Owner {
  Impl(Machine& machine, MembershipOptions options, Membership::Watcher& watcher);

  // membership.h describes these functions.
  absl::Status Start(const std::string& bound, const OpenDisk& open_disk);
  void SetAddress(const std::string& address);
  std::optional<RefusalReason> JudgePeer(const Introduction& theirs);
  void OnEvidence(const std::string& node, Boot boot, Evidence seen);
  void OnTraffic(const std::string& node, Boot boot);

  // The order of these fields matters. Each component uses components that are declared above it.
  // C++ destroys fields from the bottom up, so no component outlives one that it uses.
  Self self;
  MapStore maps;
  MapRecord record;
  Announcer announcer;
  ControlLinks links;
  ClockKeeper clocks;
  GossipShell gossip;
  RegisterShell shell;
  MapSpread spread;
  EvidenceShell evidence;
  CrashReports crashes;
  JoinCheck join_check;
  Stranded stranded;
  OperatorService operator_service;
  Joiner joiner;
  Coordination coordination;
  ConfirmRounds confirms;
  std::string notice;  // A text for the operator, which `troupe status` shows.
  Leaving leaving;
  LinkKeeper link_keeper;
  StrangerWarnings strangers;

 private:
  class PeerServer;

  // ---- Functions for the start, and for what follows from a new map (in membership_impl.cc)
  void OnPrepared() override;
  void EverySecond();
  void OnFounded(const ValuePtr& value) override;
  void OnChosen(const ClusterState& chosen) override { TakeChosen(ValueOf(chosen)); }
  void OnRecovered(const ValuePtr& value) override { TakeChosen(value); }
  kj::Promise<OperatorReply> ConfirmClock() override { return clocks.Confirm(); }
  void TakeNews(uint64_t base, std::span<const std::byte> bytes) override;
  void TakeChosen(const ValuePtr& value);
  void Taken(const SharedMap& before);

  // ---- Functions for events from links, gossip and the register (in membership_events.cc)
  // Overrides of ControlLinks::Watcher.
  kj::Own<capnp::Capability::Server> ServerFor(LinkNumber from, const Introduction& peer) override;
  void OnNotice(const Introduction& peer, Frame& frame) override;
  void OnPeer(const Introduction& peer) override;
  void OnTraffic(const Introduction& peer) override;
  void OnDialedUp(const std::string& node) override;
  void OnLost(const Introduction& peer, LinkEnd end) override;
  void OnAskerGone(LinkNumber link) override { shell.OnLinkGone(link); }
  void OnDialFailed(const std::string& node, const LinkLoss& loss) override;
  // Overrides of GossipShell::Owner.
  void OnNotice(const SwimNotice& notice) override;
  void OnCrashNote(const CrashNote& note) override { crashes.OnNote(note); }
  void OnSeedAnswer(const std::string& address, const std::string& node) override {
    joiner.OnSeedAnswer(address, node);
  }
  void OnSeedProblem(const std::string& address, const Visit& visit) override {
    joiner.OnSeedProblem(address, visit);
  }
  // Overrides of RegisterShell::Owner.
  kj::Promise<RegisterShell::Judgement> JudgeJoin(const Join& command) override {
    return join_check.Judge(command);
  }
  void NeedMap(const std::string& node, uint64_t version) override {
    spread.Heard(node, version, MapSpread::Patience::kAMoment);
  }
  bool Reaches(const VoterId& voter) const override { return coordination.Reaches(voter); }
  // Overrides of EvidenceShell::Owner.
  bool Coordinates() override { return coordination.Coordinates(); }
  void OnVerdict() override { coordination.UpdateOrder(); }

  bool prepared_ = false;
  Alarm every_second_;
};

}  // namespace troupe
