// All kinds of faults that can strike a simulated cluster.
#include "troupe/storm/nemesis.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/log_format.h"
#include "troupe/membership/register/register_codec.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/sim/sim_bugs.h"
#include "troupe/sim/sim_log_files.h"
#include "troupe/sim/sim_record_store.h"
#include "troupe/storm/cells.h"

namespace troupe::sim {
namespace {

// A process that restarts within this time is back before the other nodes notice that it was gone.
constexpr absl::Duration kQuick = absl::Milliseconds(100);
constexpr size_t kNemesisNodesMax = 9;
// A node leaves the cluster only while more than kNodesMin nodes run. With fewer than kNodesMin
// nodes, the cluster would lower min_isr: shards would answer calls with fewer in-sync replicas.
constexpr size_t kNodesMin = 3;

using Names = std::vector<std::string>;

// ---- Ends of processes

Nemesis::End Restarted(Arena& arena, const std::string& name) {
  return [&arena, name] { arena.Start(name); };
}

Nemesis::End AllRestarted(Arena& arena, const Names& names) {
  return [&arena, names] {
    for (const auto& name : names) arena.Start(name);
  };
}

Nemesis::End KillKeep(Arena& arena) {
  const auto name = arena.Victim(SimDiskAfter::kKeep);
  if (name.empty()) return {};
  arena.Kill(name, SimDiskAfter::kKeep);
  return Restarted(arena, name);
}

Nemesis::End KillErase(Arena& arena) {
  const auto name = arena.Victim(SimDiskAfter::kErase);
  if (name.empty()) return {};
  arena.Kill(name, SimDiskAfter::kErase);
  return Restarted(arena, name);
}

Nemesis::End PowerLoss(Arena& arena) {
  const auto name = arena.Victim(SimDiskAfter::kKeep);
  if (name.empty()) return {};
  arena.PowerOff(name, SimDiskAfter::kKeep);
  return Restarted(arena, name);
}

Nemesis::End FastRestart(Arena& arena) {
  const auto disk = arena.random.Chance(0.5) ? SimDiskAfter::kKeep : SimDiskAfter::kErase;
  const auto name = arena.Victim(disk);
  if (name.empty()) return {};
  arena.Kill(name, disk);
  arena.cluster.Run(arena.Within(kQuick));
  arena.Start(name);
  return {};
}

// Returns the node whose actor is running now.
std::string NodeOfRunningCode(Arena& arena) {
  for (const std::string& name : arena.Living()) {
    Machine& machine = arena.cluster.world().machine(name);
    for (size_t i = 0; i < machine.worker_count(); ++i) {
      if (&machine.worker(i) == UserCode::Current().owner().host) return name;
    }
  }
  return "";
}

// Calls a new actor that runs `bug`, if the call gets there soon. The bug strikes at most once.
Nemesis::End CallBuggyActor(Arena& arena, const PlantedBug& bug) {
  if (arena.planted == nullptr) return {};
  bool struck = false;
  *arena.planted = [&]() -> kj::Promise<void> {
    return std::exchange(struck, true) ? kj::READY_NOW : bug();
  };
  Client& client = arena.cluster.client(Cells::client_names().front());
  auto sent =
      client.Get<Cell>(absl::StrCat("bug", arena.random.Below(1 << 30))).misbehaveRequest().send();
  auto call = std::make_shared<kj::Promise<void>>(
      sent.ignoreResult().eagerlyEvaluate([](kj::Exception&&) {}));
  arena.cluster.RunUntil([&struck] { return struck; }, absl::Milliseconds(300));
  *arena.planted = nullptr;
  arena.cluster.Run(absl::Microseconds(1));
  return [call] {};
}

Nemesis::End CrashInActor(Arena& arena) {
  std::string crashed;
  auto call = CallBuggyActor(arena, [&]() -> kj::Promise<void> {
    const std::string name = NodeOfRunningCode(arena);
    if (name.empty() || !arena.MayLose(name, SimDiskAfter::kKeep)) return kj::READY_NOW;
    arena.NoteLoss(crashed = name, SimDiskAfter::kKeep);
    SimCrash();
    return kj::READY_NOW;
  });
  if (crashed.empty()) return call;
  return [call, restart = Restarted(arena, crashed)] { restart(); };
}

Nemesis::End BlockInActor(Arena& arena) {
  return CallBuggyActor(arena, [time = arena.Within(absl::Seconds(5))] { return SimBlock(time); });
}

// Kills up to three nodes at once, as far as the fault budget allows, as if they were in one rack
// that fails.
Nemesis::End KillMany(Arena& arena) {
  Names killed;
  for (size_t i = 0, most = 1 + arena.random.Below(3); i < most; ++i) {
    const auto disk = arena.random.Chance(0.7) ? SimDiskAfter::kKeep : SimDiskAfter::kErase;
    const auto name = arena.Victim(disk);
    if (name.empty()) break;
    arena.Kill(name, disk);
    killed.push_back(name);
  }
  return AllRestarted(arena, killed);
}

// ---- Pauses

Nemesis::End PauseOne(Arena& arena, SimPause what) {
  auto living = arena.Living();
  std::erase_if(living, [&](const auto& name) { return arena.cluster.paused(name); });
  const auto name = arena.OneOf(living);
  if (name.empty()) return {};
  arena.cluster.Pause(name, what);
  return [&arena, name] {
    if (arena.cluster.paused(name)) arena.cluster.Resume(name);
  };
}

Nemesis::End PauseProcess(Arena& arena) { return PauseOne(arena, SimPause::kProcess); }
Nemesis::End PauseMachine(Arena& arena) { return PauseOne(arena, SimPause::kMachine); }

// ---- Partitions

using Pairs = std::vector<std::pair<std::string, std::string>>;

Nemesis::End CutPairs(Arena& arena, Pairs pairs) {
  for (const auto& [a, b] : pairs) arena.cluster.Partition(a, b);
  return [&arena, pairs] {
    for (const auto& [a, b] : pairs) arena.cluster.world().Heal(a, b);
  };
}

Names Shuffled(Arena& arena) {
  Names names = arena.cluster.names();
  arena.random.Shuffle(names);
  return names;
}

Nemesis::End Split(Arena& arena) {
  auto names = Shuffled(arena);
  const size_t here = 1 + arena.random.Below(names.size() - 1);
  // Each client reaches one side of the partition, or both.
  std::vector<Names> sides = {Names(names.begin(), names.begin() + static_cast<ptrdiff_t>(here)),
                              Names(names.begin() + static_cast<ptrdiff_t>(here), names.end())};
  for (const auto& client : arena.cluster.client_names()) {
    if (auto side = arena.random.Below(3); side < 2) sides[side].push_back(client);
  }
  Pairs pairs;
  for (const auto& a : sides[0]) {
    for (const auto& b : sides[1]) pairs.emplace_back(a, b);
  }
  return CutPairs(arena, pairs);
}

Nemesis::End OneWay(Arena& arena) {
  auto names = Shuffled(arena);
  Names to = arena.random.Chance(0.5) ? Names{names[1]} : Names(names.begin() + 1, names.end());
  for (const auto& other : to) {
    if (arena.random.Chance(0.5)) {
      arena.cluster.world().PartitionOneWay(names[0], other);
    } else {
      arena.cluster.world().PartitionOneWay(other, names[0]);
    }
  }
  return [&arena, from = names[0], to] {
    for (const auto& other : to) arena.cluster.world().Heal(from, other);
  };
}

// Partitions the network into two halves that are connected only by one node, which reaches both.
Nemesis::End Bridge(Arena& arena) {
  auto names = Shuffled(arena);
  const size_t half = (names.size() - 1) / 2;
  Pairs pairs;
  for (size_t i = 0; i < half; ++i) {
    for (size_t j = half; j + 1 < names.size(); ++j) pairs.emplace_back(names[i], names[j]);
  }
  return CutPairs(arena, pairs);
}

// Lets each node reach only its two neighbors in a ring.
Nemesis::End Ring(Arena& arena) {
  auto names = Shuffled(arena);
  Pairs pairs;
  for (size_t i = 0; i < names.size(); ++i) {
    for (size_t j = i + 2; j < names.size(); ++j) {
      if (i != 0 || j + 1 != names.size()) pairs.emplace_back(names[i], names[j]);
    }
  }
  return CutPairs(arena, pairs);
}

Nemesis::End CutClient(Arena& arena) {
  const auto client = arena.OneOf(arena.cluster.client_names());
  if (client.empty()) return {};
  Pairs pairs;
  for (const auto& name : arena.cluster.names()) pairs.emplace_back(client, name);
  return CutPairs(arena, pairs);
}

// Cuts a primary off from the other nodes, but not from its clients. This shows if a primary still
// answers reads after its lease has ended.
Nemesis::End CutPrimary(Arena& arena) {
  auto map = arena.cluster.NewestMap();
  if (!map || map->shards.empty()) return {};
  const auto* node = map->FindBoot(map->shards[arena.random.Below(map->shards.size())].primary);
  if (node == nullptr) return {};
  Pairs pairs;
  for (const auto& name : arena.cluster.names()) {
    if (name != node->name) pairs.emplace_back(node->name, name);
  }
  return CutPairs(arena, pairs);
}

// ---- Bad links

// Gives all links between one node and the other nodes the properties `link`.
Nemesis::End BadLinksOfOne(Arena& arena, SimLink link) {
  Pairs pairs;
  auto names = Shuffled(arena);
  for (size_t i = 1; i < names.size(); ++i) pairs.emplace_back(names[0], names[i]);
  for (const auto& [a, b] : pairs) arena.cluster.world().SetLink(a, b, link);
  return [&arena, pairs] {
    for (const auto& [a, b] : pairs) arena.cluster.world().ClearLink(a, b);
  };
}

Nemesis::End Clog(Arena& arena) {
  return BadLinksOfOne(arena, {absl::Milliseconds(100), absl::Milliseconds(900)});
}

Nemesis::End WrongMtu(Arena& arena) {
  SimLink link = arena.link;
  link.packet_max = 1400;
  return BadLinksOfOne(arena, link);
}

// Makes links slow one by one, and then normal again one by one in another order.
Nemesis::End Swizzle(Arena& arena) {
  const SimLink slow{absl::Milliseconds(300), absl::Seconds(1)};
  auto& cluster = arena.cluster;
  Pairs pairs;
  for (const auto& a : cluster.names()) {
    for (const auto& b : cluster.names()) {
      if (a < b && arena.random.Chance(0.5)) pairs.emplace_back(a, b);
    }
  }
  arena.random.Shuffle(pairs);
  for (const auto& [a, b] : pairs) {
    cluster.world().SetLink(a, b, slow);
    cluster.Run(arena.Within(absl::Milliseconds(300)));
  }
  arena.random.Shuffle(pairs);
  for (const auto& [a, b] : pairs) {
    cluster.world().ClearLink(a, b);
    cluster.Run(arena.Within(absl::Milliseconds(300)));
  }
  return {};
}

Nemesis::End ForAll(Arena& arena, double SimLink::*share, double most) {
  arena.link.*share = most * arena.random.Unit();
  arena.cluster.world().SetDefaultLink(arena.link);
  return [&arena, share] {
    arena.link.*share = 0;
    arena.cluster.world().SetDefaultLink(arena.link);
  };
}
Nemesis::End Loss(Arena& arena) { return ForAll(arena, &SimLink::loss, 0.3); }
Nemesis::End Duplicate(Arena& arena) { return ForAll(arena, &SimLink::duplicate, 0.3); }
Nemesis::End Reorder(Arena& arena) { return ForAll(arena, &SimLink::reorder, 0.5); }

// Resets the connections of one node, as a faulty middlebox may do.
Nemesis::End FalseReset(Arena& arena) {
  auto names = Shuffled(arena);
  auto others = arena.random.Chance(0.3) ? arena.cluster.client_names() : names;
  for (const auto& other : others) {
    if (other != names[0]) arena.cluster.world().ResetConnections(names[0], other);
  }
  return {};
}

// Drops the packets of all existing connections of one node, like a firewall that has forgotten
// these connections.
Nemesis::End Forget(Arena& arena) {
  auto names = Shuffled(arena);
  auto others = arena.random.Chance(0.3) ? arena.cluster.client_names() : names;
  const SimWays ways = arena.random.Chance(0.5) ? SimWays::kBoth : SimWays::kOne;
  const double share = arena.random.Chance(0.5) ? 1 : 0.5;
  for (const auto& other : others) {
    if (other == names[0]) continue;
    arena.cluster.world().ForgetConnections(names[0], other, ways, share);
  }
  return {};
}

// Refuses new connections to a node that is alive, as a faulty middlebox may do.
Nemesis::End FalseRefusal(Arena& arena) {
  auto& world = arena.cluster.world();
  auto names = Shuffled(arena);
  for (size_t i = 1; i < names.size(); ++i) {
    world.Refuse(names[i], names[0]);
    if (arena.random.Chance(0.5)) world.ResetConnections(names[i], names[0]);
  }
  return [&world, names] {
    for (size_t i = 1; i < names.size(); ++i) world.Allow(names[i], names[0]);
  };
}

// ---- Clocks and disks

Nemesis::End Drift(Arena& arena) {
  for (const auto& name : arena.Living()) {
    arena.cluster.world().SetClockRate(name, 0.95 + 0.1 * arena.random.Unit());
  }
  return [&arena] {
    for (const auto& name : arena.Living()) arena.cluster.world().SetClockRate(name, 1);
  };
}

// Sets the wall clocks of a minority of the nodes wrong by months or years, or those of one node or
// of all nodes by up to two minutes, for a while. The cluster must not follow a far clock, which
// the run checks. If it did follow all clocks by hours, each diary (diary.h) would handle thousands
// of missed reminders, which takes longer than the rest of the run.
Nemesis::End JumpClock(Arena& arena) {
  const auto one = arena.OneOf(arena.Living());
  if (one.empty()) return {};
  Names wrong;
  if (const size_t minority = (arena.Living().size() - 1) / 2;
      minority > 0 && arena.random.Chance(0.5)) {
    // Each has an error of its own, so that they are no majority when other nodes have left.
    for (size_t count = 1 + arena.random.Below(minority); count > 0; --count) {
      wrong.push_back(arena.OneOf(arena.Living()));
      const absl::Duration far = absl::Hours(24 * 40) + arena.Within(absl::Hours(24 * 1000));
      arena.cluster.world().SetWallClock(wrong.back(), arena.random.Chance(0.5) ? far : -far);
    }
  } else {
    wrong = arena.random.Chance(0.7) ? Names{one} : arena.cluster.names();
    const absl::Duration ahead = arena.Within(absl::Minutes(4)) - absl::Minutes(2);
    for (const auto& name : wrong) arena.cluster.world().SetWallClock(name, ahead);
  }
  return [&arena, wrong] {
    for (const auto& name : wrong) {
      const absl::Duration ahead = arena.Within(absl::Milliseconds(100)) - absl::Milliseconds(50);
      arena.cluster.world().SetWallClock(name, ahead);
    }
  };
}

Nemesis::End BadDisk(Arena& arena, SimDiskFault fault) {
  const auto name = arena.OneOf(arena.Living());
  if (name.empty()) return {};
  arena.cluster.world().disk(name).Set(fault);
  return [&arena, name, fault] {
    arena.cluster.world().disk(name).Clear(fault);
    arena.DiskIsBack(name);
  };
}
Nemesis::End DiskError(Arena& arena) { return BadDisk(arena, SimDiskFault::kFail); }
Nemesis::End DiskFull(Arena& arena) { return BadDisk(arena, SimDiskFault::kFull); }
// Fills all disks at once, as happens when they have the same size.
Nemesis::End AllDisksFull(Arena& arena) {
  const Names names = arena.Living();
  for (const auto& name : names) arena.cluster.world().disk(name).Set(SimDiskFault::kFull);
  return [&arena, names] {
    for (const auto& name : names) {
      arena.cluster.world().disk(name).Clear(SimDiskFault::kFull);
      arena.DiskIsBack(name);
    }
  };
}
// Fills the memory of one node, or of all, as happens when they have equal replicas. Stays below
// MemoryLevel::kExhausted, where a node answers no ordinary call that changes an actor.
Nemesis::End MemoryFull(Arena& arena) {
  constexpr uint64_t kLimit = uint64_t{1} << 30;
  Names names = arena.Living();
  if (!names.empty() && arena.random.Chance(0.5)) names = {arena.OneOf(names)};
  const uint64_t in_use = kLimit / 100 * (66 + arena.random.Below(23));
  for (const auto& name : names) {
    arena.cluster.world().SetMemory(name, kLimit, [in_use] { return in_use; });
  }
  return [&arena, names] {
    for (const auto& name : names) arena.cluster.world().SetMemory(name, kLimit, nullptr);
  };
}
Nemesis::End DiskStall(Arena& arena) { return BadDisk(arena, SimDiskFault::kStall); }
Nemesis::End DiskSlow(Arena& arena) { return BadDisk(arena, SimDiskFault::kSlow); }
Nemesis::End ReadsStall(Arena& arena) { return BadDisk(arena, SimDiskFault::kReadsStall); }

// Kills a node in the middle of its writes, which may leave a damaged record.
Nemesis::End TornWrite(Arena& arena) {
  const auto name = arena.Victim(SimDiskAfter::kErase);
  if (name.empty() || arena.cluster.options().diskless.contains(name)) return {};
  auto& disk = arena.cluster.world().disk(name);
  arena.torn_disks.insert(name);
  disk.Set(SimDiskFault::kTorn);
  arena.cluster.Run(arena.Within(absl::Seconds(1)));
  // Checks again whether the node may be killed, because other nodes may have died while time
  // passed.
  if (arena.cluster.has(name) && !arena.cluster.leaving(name) &&
      arena.MayLose(name, SimDiskAfter::kErase)) {
    arena.Kill(name, SimDiskAfter::kKeep);
  }
  disk.Clear(SimDiskFault::kTorn);
  arena.torn_disks.erase(name);
  return Restarted(arena, name);
}

// Ends one node, or all, and sets the node's disk back by up to a second: its record store, the
// rest of its data directory, or both. Strikes only a whole cluster, in which the other nodes have
// all that the disk loses.
Nemesis::End SetBack(Arena& arena) {
  auto& cluster = arena.cluster;
  const auto name = arena.OneOf(arena.Living());
  if (name.empty() || cluster.options().diskless.contains(name) || !cluster.stable()) return {};
  SimDisk earlier("earlier", Random(0));
  earlier.CopyFrom(cluster.world().disk(name));
  cluster.Run(arena.Within(absl::Seconds(1)));
  const auto map = arena.Map();
  const auto whole = [&](const std::string& node) {
    return cluster.has(node) && !cluster.paused(node) && !cluster.leaving(node) &&
           cluster.world().disk(node).sound() && cluster.node(node).membership().map() != nullptr &&
           cluster.node(node).membership().map()->version == map->version;
  };
  if (!std::ranges::all_of(cluster.names(), whole) || !cluster.stable() ||
      !arena.MayLose(name, SimDiskAfter::kErase)) {
    return {};
  }
  // The votes are set back only if every other voter has the newest map on its disk.
  const auto has_map = [&](const VoterId& voter) {
    const auto record = cluster.world().disk(voter.node).Contents("acceptor");
    if (!record.has_value()) return false;
    const auto stored = DecodeStoredAcceptor(*record);
    return stored.ok() && stored->state.value && stored->state.value->version == map->version;
  };
  const auto part = map->pending.empty() && std::ranges::all_of(map->voters, has_map)
                        ? static_cast<SimDiskPart>(arena.random.Below(3))
                        : SimDiskPart::kRecordStore;
  const Names ended =
      arena.MayLoseAll() && arena.random.Chance(0.5) ? Shuffled(arena) : Names{name};
  for (const auto& node : ended) arena.PowerOff(node, SimDiskAfter::kKeep);
  cluster.world().disk(name).SetBack(earlier, part);
  arena.set_back.insert(name);
  for (const auto& node : ended) {
    cluster.Run(arena.Within(arena.random.Chance(0.5) ? kQuick : absl::Seconds(2)));
    arena.Start(node);
  }
  return {};
}

// Damages the actors on the disk of a node that does not run, so that its next start notices it.
void DamageFiles(Arena& arena, const std::string& name) {
  SimDisk& disk = arena.cluster.world().disk(name);
  arena.set_back.insert(name);
  const uint64_t kind = arena.random.Below(8);
  if (kind == 0) return disk.log().Erase();
  if (kind == 1) return disk.record_store().Lose();
  // The last block of a log is spared, because damage there looks like a torn write.
  for (auto& [number, file] : disk.log().files()) {
    const auto head = DecodeLogFileHead(number, file.bytes);
    if (!head || kind < 4) continue;
    size_t last_block = 0;
    const std::string_view bytes = file.bytes;
    (void)ReadLogBlocks(head->log, number, bytes, [&](std::string_view body) {
      last_block = body.begin() - bytes.begin() - kLogBlockHeadBytes;
      return absl::OkStatus();
    });
    for (uint64_t flips = 1 + arena.random.Below(3); flips > 0 && last_block > 0; --flips)
      file.bytes[arena.random.Below(last_block)] ^= 4;
  }
  if (kind >= 6) return;
  disk.record_store().Damage("i");
  for (const auto& [key, value] : disk.record_store().contents()) {
    if (arena.random.Chance(0.05)) disk.record_store().Damage(key);
  }
}

Nemesis::End Damage(Arena& arena) {
  const auto name = arena.Victim(SimDiskAfter::kErase);
  if (name.empty() || arena.cluster.options().diskless.contains(name)) return {};
  arena.Kill(name, SimDiskAfter::kKeep);
  DamageFiles(arena, name);
  return Restarted(arena, name);
}

// All nodes lose power, and all but one of each shard's replicas may be damaged.
Nemesis::End DamageMany(Arena& arena) {
  auto& cluster = arena.cluster;
  const auto runs = [&](const std::string& node) {
    return cluster.has(node) && !cluster.paused(node) && !cluster.leaving(node) &&
           cluster.world().disk(node).sound();
  };
  if (!cluster.stable() || !std::ranges::all_of(cluster.names(), runs) || !arena.MayLoseAll())
    return {};
  const Names names = Shuffled(arena);
  size_t replicas = names.size();
  for (const ShardEntry& shard : arena.Map()->shards)
    replicas = std::min(replicas, shard.isr.size());
  for (const auto& name : names) arena.PowerOff(name, SimDiskAfter::kKeep);
  for (size_t i = 0; i + 1 < replicas; ++i) DamageFiles(arena, names[i]);
  for (const auto& name : Shuffled(arena)) {
    cluster.Run(arena.Within(arena.random.Chance(0.5) ? kQuick : absl::Seconds(2)));
    arena.Start(name);
  }
  return {};
}

Nemesis::End DisksLow(Arena& arena) {
  Names names = arena.Living();
  if (!names.empty() && arena.random.Chance(0.7)) names = {arena.OneOf(names)};
  for (const auto& name : names) arena.cluster.world().disk(name).Set(SimDiskFault::kLow);
  return [&arena, names] {
    for (const auto& name : names) arena.cluster.world().disk(name).Clear(SimDiskFault::kLow);
  };
}

// ---- What operators do

Nemesis::End JoinNode(Arena& arena) {
  if (arena.cluster.names().size() >= kNemesisNodesMax) return {};
  arena.cluster.Add(absl::StrCat("joined", ++arena.joined));
  return {};
}

// Adds two nodes that advertise an address at which nothing listens. If the cluster accepted them
// as members, they could become a majority of the voters, and none of their votes would arrive.
Nemesis::End WrongAddress(Arena& arena) {
  Names names;
  while (names.size() < 2 && arena.cluster.names().size() < kNemesisNodesMax) {
    names.push_back(absl::StrCat("joined", ++arena.joined));
    arena.cluster.AddMisplaced(names.back());
  }
  return [&arena, names] {
    for (const auto& name : names) arena.cluster.CorrectAddress(name);
  };
}

std::string BeginToLeave(Arena& arena) {
  if (arena.Living().size() <= kNodesMin) return "";
  auto living = arena.Living();
  std::erase_if(living, [&](const auto& name) {
    return arena.cluster.paused(name) || !arena.MayLose(name, SimDiskAfter::kErase);
  });
  const auto name = arena.OneOf(living);
  if (!name.empty()) arena.Leave(name);
  return name;
}

Nemesis::End LeaveForGood(Arena& arena) {
  BeginToLeave(arena);
  return {};
}

// Lets a node leave, and starts the node again once it has left.
Nemesis::End Drain(Arena& arena) {
  const auto name = BeginToLeave(arena);
  if (name.empty()) return {};
  return [&arena, name] {
    arena.cluster.RunUntil([&] { return !arena.cluster.has(name); }, absl::Seconds(15));
    arena.Start(name);
  };
}

Nemesis::End StopAndReturn(Arena& arena) {
  const auto name = arena.Victim(SimDiskAfter::kKeep);
  if (name.empty() || arena.cluster.paused(name) || arena.cluster.options().diskless.contains(name))
    return {};
  arena.Stop(name);
  return [&arena, name] {
    arena.cluster.RunUntil([&] { return !arena.cluster.has(name); }, absl::Seconds(15));
    arena.Start(name);
  };
}

// Kills a node, with or without its disk, or cuts it off. Calls `forget` when the cluster has
// marked the node down, and waits until it is forgotten. The end of the fault lets the node return.
Nemesis::End SeemGone(Arena& arena, const std::function<void(const std::string&)>& forget) {
  const auto disk = arena.random.Chance(0.7) ? SimDiskAfter::kKeep : SimDiskAfter::kErase;
  const auto name = arena.Victim(disk);
  if (name.empty()) return {};
  const bool runs = disk == SimDiskAfter::kKeep && arena.random.Chance(0.5);
  Pairs pairs;
  for (const auto& other : arena.cluster.names()) {
    if (runs && other != name) pairs.emplace_back(name, other);
  }
  if (!runs) arena.PowerOff(name, disk);
  const auto end = runs ? CutPairs(arena, pairs) : Restarted(arena, name);
  const auto becomes = [&](NodeState state, absl::Duration limit) {
    const auto is = [&] {
      const NodeEntry* node = arena.Map()->FindNode(name);
      return node != nullptr && node->state == state;
    };
    return arena.cluster.RunUntil(is, limit);
  };
  if (!becomes(NodeState::kDown, absl::Seconds(2))) return end;
  forget(name);
  // A node that was cut off does not reach the nodes that have joined meanwhile.
  for (const auto& other : arena.cluster.names()) {
    if (runs && other != name) pairs.emplace_back(name, other);
  }
  const auto heal = runs ? CutPairs(arena, pairs) : end;
  becomes(NodeState::kLeft, absl::Seconds(1) + arena.Within(absl::Seconds(6)));
  return heal;
}

Nemesis::End Replace(Arena& arena) {
  return SeemGone(arena, [&arena](const std::string&) { JoinNode(arena); });
}

Nemesis::End RemoveByOperator(Arena& arena) {
  if (arena.Living().size() <= kNodesMin) return {};
  return SeemGone(arena, [&arena](const std::string& name) {
    auto& cluster = arena.cluster;
    cluster.Run(arena.Within(absl::Seconds(2)));
    const auto asked = arena.OneOf(arena.Living());
    if (asked.empty()) return;
    const auto machine = absl::StrCat("operator", ++arena.joined);
    cluster.Await(AskNode(cluster.world().AddMachine(machine).control(), cluster.AddressOf(asked),
                          cluster.options().node.membership.cluster_name,
                          {OperatorRequest::Kind::kRemoveNode, {}, name}, absl::Seconds(1)));
  });
}

Nemesis::End RollingRestart(Arena& arena) {
  auto& cluster = arena.cluster;
  for (const auto& name : arena.Living()) {
    if (!cluster.has(name) || cluster.paused(name) || cluster.leaving(name)) continue;
    if (!arena.MayLose(name, SimDiskAfter::kKeep)) continue;
    arena.Stop(name);
    cluster.RunUntil([&] { return !cluster.has(name); }, absl::Seconds(15));
    arena.Start(name);
    // Restarts no more nodes if the cluster does not recover, as a careful operator would.
    if (!cluster.AwaitStable(absl::Seconds(10))) break;
  }
  return {};
}

// Ends all nodes, by an orderly shutdown, a crash or a power loss. Then starts them one after the
// other. The last one or two may start much later than the others.
Nemesis::End RestartAll(Arena& arena) {
  if (!arena.MayLoseAll()) return {};
  const bool power = arena.random.Chance(0.7);
  auto& cluster = arena.cluster;
  const Names names = Shuffled(arena);
  if (names.empty()) return {};
  const bool in_order = arena.random.Chance(0.5), apart = arena.random.Chance(0.5);
  Names stopped;  // Their machines are then switched off.
  for (const auto& name : names) {
    if (apart) cluster.Run(arena.Within(absl::Milliseconds(500)));
    if (!cluster.has(name)) continue;
    if (cluster.paused(name)) cluster.Resume(name);
    if (in_order) {
      arena.Stop(name);
      stopped.push_back(name);
    } else {
      power ? arena.PowerOff(name, SimDiskAfter::kKeep) : arena.Kill(name, SimDiskAfter::kKeep);
    }
  }
  const auto ended = [&] {
    return std::none_of(names.begin(), names.end(), [&](const auto& n) { return cluster.has(n); });
  };
  cluster.RunUntil(ended, absl::Seconds(15));
  // A node that ended later would never be started again.
  for (const auto& name : names) {
    if (cluster.has(name)) arena.Kill(name, SimDiskAfter::kKeep);
  }
  for (const auto& name : stopped) cluster.PowerOff(name, SimDiskAfter::kKeep);
  const size_t late = arena.random.Below(names.size() >= 5 ? 3 : 2);
  for (size_t i = 0; i + late < names.size(); ++i) {
    cluster.Run(arena.Within(absl::Seconds(1)));
    arena.Start(names[i]);
  }
  return AllRestarted(arena, Names(names.end() - late, names.end()));
}

}  // namespace

const std::vector<Nemesis>& AllNemeses() {
  static const std::vector<Nemesis> all = {
      {"kill", "a process dies and comes back with its disk", KillKeep},
      {"kill-erase", "a process dies and comes back without its disk", KillErase},
      {"power", "a machine loses power: nobody is told", PowerLoss},
      {"fast-restart", "a process comes back before anyone notices", FastRestart},
      {"kill-many", "several processes die at once", KillMany},
      {"pause", "a process is paused, its kernel goes on", PauseProcess},
      {"freeze", "a machine is paused", PauseMachine},
      {"split", "the network falls into two parts", Split},
      {"one-way", "packets from one to another are lost, not those back", OneWay},
      {"bridge", "two parts that one node connects", Bridge},
      {"ring", "each node reaches only its neighbours", Ring},
      {"isolate-client", "one client reaches nobody", CutClient},
      {"isolate-primary", "a primary reaches its clients and no other node", CutPrimary},
      {"clog", "all links of a node are slow", Clog},
      {"swizzle", "links clog one by one and clear in another order", Swizzle},
      {"loss", "packets are lost", Loss},
      {"duplicate", "datagrams come twice", Duplicate},
      {"reorder", "datagrams overtake each other", Reorder},
      {"reset", "a box between nodes breaks their connections", FalseReset},
      {"refuse", "a box refuses dials to a node that lives", FalseRefusal},
      {"drift", "clocks run up to 5 % fast or slow", Drift},
      {"disk-error", "writes to a disk fail", DiskError},
      {"disk-full", "a disk is full", DiskFull},
      {"disk-stall", "a disk makes no progress", DiskStall},
      {"torn-write", "a crash may leave half of a record", TornWrite},
      {"join", "a new node joins", JoinNode},
      {"wrong-address", "new nodes join that nobody can dial, until that is corrected",
       WrongAddress},
      {"leave", "a node leaves in order, for good", LeaveForGood},
      {"drain", "a node leaves in order and comes back", Drain},
      {"forget", "a firewall forgets connections and drops their packets", Forget},
      {kClocksJump, "wall clocks jump by minutes, or by years on a minority", JumpClock, 0.2},
      {"disks-full", "all disks are full at once", AllDisksFull},
      {"rolling-restart", "all nodes stop and come back, one by one", RollingRestart},
      {"restart-all", "all nodes end and come back, where all state is on disk", RestartAll},
      {"crash", "a call crashes its node, which comes back with its disk", CrashInActor},
      {"block", "a call blocks its worker for up to 5 s", BlockInActor},
      {"disk-slow", "each write to a disk takes 700 ms longer", DiskSlow},
      {"mtu", "the links of a node drop large packets", WrongMtu},
      {"memory-full", "the memory of one node, or of all, is full", MemoryFull},
      {"set-back", "a disk loses its last writes, as if an older snapshot were put back", SetBack},
      {"replace", "a new node replaces one that seems gone, which then returns", Replace},
      {"remove-node", "an operator removes a node that seems gone, which then returns",
       RemoveByOperator},
      {"reads-stall", "the reads of a disk make no progress, but its writes do", ReadsStall},
      {"stop", "a node is told to end, and comes back", StopAndReturn},
      {"disk-low", "the disk of one node, or of all, is nearly full", DisksLow},
      {"damage", "a node comes back with a damaged log or record store", Damage},
      {"damage-many", "all nodes lose power, and several come back with damaged files", DamageMany},
  };
  return all;
}

const Nemesis* FindNemesis(std::string_view name) {
  for (const auto& nemesis : AllNemeses()) {
    if (nemesis.name == name) return &nemesis;
  }
  return nullptr;
}

std::vector<const Nemesis*> DrawNemeses(Random& random) {
  std::vector<const Nemesis*> drawn;
  for (const auto& nemesis : AllNemeses()) {
    if (random.Chance(nemesis.chance)) drawn.push_back(&nemesis);
  }
  return drawn;
}

}  // namespace troupe::sim
