#include "troupe/membership/service/membership_impl.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/service/map_changes.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

bool IsAnyHost(const std::string& address) {
  return address.rfind("0.0.0.0:", 0) == 0 || address.rfind("[::]:", 0) == 0;
}

// `address` is the address that other nodes dial. `bound` is the address of this node's listener.
absl::Status CheckOptions(const MembershipOptions& options, const std::string& address,
                          const std::string& bound) {
  if (absl::Status s = CheckTypes(options.node, options.types); !s.ok()) return s;
  if (options.expect == 0) return absl::InvalidArgumentError("--expect must be at least 1");
  if (options.expect > 1 && !options.joins_only &&
      2 * size_t{options.expect} <= options.seeds.size()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--expect must exceed half the seeds, or two clusters could be founded: "
                     "expected more than ",
                     options.seeds.size() / 2, ", got ", options.expect));
  }
  if (!SocketAddress::Parse(address).ok()) {
    return absl::InvalidArgumentError(absl::StrCat("expected a numeric address to advertise, got ",
                                                   address, "; names are for seeds"));
  }
  if (IsAnyHost(address) && !(options.seeds.empty() && options.expect == 1)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "others cannot dial ", bound, ": give --advertise, or an address in --listen"));
  }
  return absl::OkStatus();
}

}  // namespace

Membership::Impl::Impl(Machine& machine, MembershipOptions options, Membership::Watcher& watcher)
    : self(machine, std::move(options)),
      record(self, maps),
      announcer(self, maps, watcher),
      links(self, static_cast<ControlLinks::Watcher&>(*this)),
      clocks(self, links, maps, watcher),
      gossip(self, links, static_cast<GossipShell::Owner&>(*this)),
      shell(self, links, maps, static_cast<RegisterShell::Owner&>(*this)),
      spread(self, links, maps, static_cast<MapSpread::Owner&>(*this)),
      evidence(self, links, gossip, maps, shell, static_cast<EvidenceShell::Owner&>(*this)),
      crashes(self, maps, shell, evidence, announcer),
      guard(self, links, maps, evidence),
      stranded(self, links, gossip, maps, shell, evidence),
      desk(self, links, gossip, maps, shell, static_cast<OperatorDesk::Owner&>(*this)),
      joiner(self, links, gossip, maps, shell, announcer, static_cast<Joiner::Owner&>(*this)),
      coordination(self, links, gossip, maps, shell, evidence),
      confirms(self, maps, shell),
      leaving(self, gossip, maps, shell, stranded, announcer, joiner, coordination, notice),
      link_keeper(self, links, gossip, maps, shell),
      strangers(self),
      every_second_(self.host, [this] { EverySecond(); }) {
  self.nonce = crashes.nonce();
}

// ---- Start

absl::Status Membership::Impl::Start(const std::string& bound, const OpenDisk& open_disk) {
  self.address = self.options.advertise.empty() ? bound : self.options.advertise;
  absl::Status status = CheckOptions(self.options, self.address, bound);
  if (status.ok()) status = joiner.Load();
  if (status.ok()) status = shell.voter().Load();
  if (status.ok()) status = record.Load(shell.voter().state());
  if (!status.ok()) return status;
  clocks.Load();
  const auto damage = open_disk ? open_disk() : std::string();
  if (!damage.ok()) return damage.status();
  self.disk_damage = *damage;
  // With nobody to ask, this node would wait for ever, or found a new cluster over its files.
  if (!damage->empty() &&
      (maps.map() == nullptr || AddressesOfNodes(*maps.map(), self.name()).empty()))
    return absl::DataLossError(*damage + kDamagedLastCopyAdvice);
  if (maps.map() != nullptr) {
    self.cluster = maps.map()->cluster;
    self.generation = maps.map()->generation;
    self.map_version = maps.version();
  }
  status = gossip.Start(bound, Founding::Metadata(self.options.expect));
  if (!status.ok()) return status;
  joiner.Start();
  return absl::OkStatus();
}

void Membership::Impl::SetAddress(const std::string& address) {
  if (self.boot != 0 || address == self.address) return;
  gossip.Tell([&](Swim& swim, absl::Time now, SwimActions&) {
    if (swim.SetAddress(now, address).ok()) self.address = address;
  });
}

void Membership::Impl::OnPrepared() {
  prepared_ = true;
  every_second_.Set(self.Now() + absl::Seconds(1));
  stranded.Start();
  if (maps.map() != nullptr) Taken(nullptr);
}

void Membership::Impl::EverySecond() {
  link_keeper.Update();
  clocks.EverySecond();
  coordination.Look();
  desk.LookAfterCopies();
  announcer.TellIfForgotten();
  every_second_.Set(self.Now() + absl::Seconds(1));
}

// ---- Maps

void Membership::Impl::OnFounded(const ValuePtr& value) {
  if (maps.map() != nullptr) return;
  const SharedMap before = maps.map();
  if (!maps.Adopt(value).ok()) return;
  self.log().Info("cluster founded", {{"cluster", maps.map()->cluster.ToString()},
                                      {"nodes", maps.map()->nodes.size()}});
  Taken(before);
  spread.TellAll();
}

// Adopts a cluster map on which the voters have just agreed, and sends it to the other nodes, which
// do not have it yet.
void Membership::Impl::TakeChosen(const ValuePtr& value) {
  const SharedMap before = maps.map();
  auto adopted = maps.Adopt(value);
  if (!adopted.ok() || !*adopted) return;
  spread.TellAll();
  Taken(before);
}

void Membership::Impl::TakeNews(uint64_t base, std::span<const std::byte> bytes) {
  const SharedMap before = maps.map();
  if (before == nullptr && !joiner.MayTake(bytes)) return;
  auto adopted = maps.Adopt(base, bytes);
  if (!adopted.ok()) {
    self.log().Warning("map not taken", {{"reason", std::string(adopted.status().message())}});
    // Voters whose disks were set back may have given this node's version to another map (P3.27).
    if (base != 0) spread.WantWhole();
  } else if (*adopted) {
    Taken(before);
  }
}

// Call this after this node has adopted a newer cluster map. Passes the map first to the components
// of Membership, and then to the watcher (the code that uses Membership). `before` is the previous
// map.
void Membership::Impl::Taken(const SharedMap& before) {
  const SharedMap map = maps.map();
  self.cluster = map->cluster;
  self.generation = map->generation;
  self.map_version = map->version;
  if (before != nullptr && map->generation > before->generation) announcer.OnNewGeneration();
  gossip.Tell([&](Swim& swim, absl::Time now, SwimActions&) {
    swim.SetCluster(map->cluster);
    const bool votes = std::count(map->voters.begin(), map->voters.end(), self.voter()) > 0;
    swim.SetMapVersion(now, map->version,
                       votes ? Swim::MapNews::kAnnounce : Swim::MapNews::kInHeaders);
  });
  LogMapChanges(self.log(), before, *maps.map());
  if (prepared_) record.Store();  // A disk with a map but no identity counts as damaged.
  spread.OnNewMap();
  evidence.OnNewMap();
  link_keeper.Update();
  if (before != nullptr) links.VoidReplaced(*before, *map);
  clocks.OnNewMap();
  shell.OnNewMap();
  coordination.OnNewMap();
  joiner.OnNewMap();
  crashes.OnNewMap();
  announcer.TellMap(map);
  announcer.TellIfForgotten();
}

}  // namespace troupe
