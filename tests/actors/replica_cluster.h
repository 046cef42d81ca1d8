// ReplicaCluster: all replicas of one shard, for unit tests. The test itself delivers the messages
// between the replicas, and applies the replicas' commands to the register, which holds the cluster
// map.
//
// The test also advances the time. Messages are encoded and decoded as in production. The state of
// an actor is a text. A write appends a word to this text, and stores its answer.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "capnp/message.h"
#include "frame_port.h"
#include "gtest/gtest.h"
#include "some_updates.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/membership/map/apply.h"

namespace troupe {

// The actors that one replica has in memory while it is the primary. The state of each actor is a
// text.
class WordActors : public ActorSource {
 public:
  struct Live {
    std::string words;
    SomeAnswers answers;
    bool dirty = false;
    bool gone = false;
  };

  Live& Get(const ShardReplica& replica, const ActorId& id) {
    auto [it, fresh] = live_.try_emplace(id);
    const StoredActor* stored = fresh ? replica.store().Find(id) : nullptr;
    if (stored != nullptr) it->second = {*stored->state, SomeAnswers(stored->books)};
    return it->second;
  }
  Live& Change(ShardReplica& replica, const ActorId& id) {
    replica.MarkDirty();
    Get(replica, id).dirty = true;
    return live_.at(id);
  }
  void TakeChanges(uint64_t, Take take) override {
    for (auto& [id, actor] : live_) {
      if (std::exchange(actor.dirty, false))
        take(id, actor.answers.NextChange(actor.words, actor.gone));
    }
  }
  bool Busy() const override { return busy; }
  void Drop() { live_.clear(); }
  bool busy = false;

 private:
  std::map<ActorId, Live> live_;
};

class ReplicaCluster {
 public:
  struct Member {
    std::unique_ptr<WordActors> actors = std::make_unique<WordActors>();
    std::unique_ptr<ShardReplica> replica;
    std::unique_ptr<FramePort> port;
    HeldTokens tokens;
    std::vector<ServingChange> serving;
    std::optional<uint64_t> confirm;
  };

  // Creates a cluster of nodes n1, n2, ... with the boot numbers 1, 2, ...
  explicit ReplicaCluster(int nodes, uint32_t replicas = 3, ReplicaOptions options = {})
      : options_(options) {
    std::vector<Founder> founders;
    for (int i = 1; i <= nodes; ++i) {
      Founder founder;
      founder.name = "n" + std::to_string(i);
      founder.nonce = {1, static_cast<uint64_t>(i)};
      founder.types = {{77, "Word"}};
      founders.push_back(founder);
    }
    ClusterConfig config;
    config.shards = 1;
    config.replicas = replicas;
    state = Found({1, 1}, config, founders);
    for (ReplicaId i = 1; i <= static_cast<ReplicaId>(nodes); ++i) AddReplica(i);
    ShowMap();
    Run();
  }

  void AddReplica(ReplicaId id) {
    Member& member = members[id];
    member.replica = std::make_unique<ShardReplica>(0, id, options_, *member.actors);
    member.port =
        std::make_unique<FramePort>(*member.replica, [this, id](ReplicaId to, std::string frame) {
          network.push_back({id, to, {}, std::move(frame)});
        });
  }

  void SetPace(HeartbeatPace pace) {
    for (auto& [id, member] : members) member.replica->SetPace(pace);
  }

  const ShardEntry& entry() const { return state.shards[0]; }
  ReplicaId primary() const { return entry().primary; }
  Member& Leader() { return members.at(primary()); }
  // Returns an in-sync replica that is not the primary. `which` counts these replicas from 0.
  ReplicaId Follower(int which = 0) const {
    for (ReplicaId id : entry().isr) {
      if (id != primary() && which-- == 0) return id;
    }
    return 0;
  }

  bool Do(const Command& command) {
    auto applied = Apply(state, command);
    if (!applied.ok()) return false;
    state = applied->state;
    return true;
  }
  void MarkNodeDown(ReplicaId id, MarkDown::Grounds grounds = MarkDown::Grounds::kEvidence) {
    const NodeEntry& node = *state.FindBoot(id);
    ASSERT_TRUE(Do(MarkDown{node.name, node.boot, node.readmissions, grounds}));
  }

  void ShowMap() {
    for (auto& [id, member] : members) {
      if (!cut_off.contains(id)) ShowMapTo(id);
    }
  }
  void ShowMapTo(ReplicaId id) {
    ReplicaEffects out;
    members.at(id).replica->OnMap(now, ViewOf(state, 0, id), out);
    Take(id, out);
  }

  // Delivers all messages and applies all proposed commands, until there are no more.
  void Run() {
    for (int i = 0; i < 1000; ++i) {
      Collect();
      if (network.empty() && proposed.empty() && !Confirm()) return;
      while (!network.empty()) DeliverOne();
      if (!register_down) ApplyProposed();
    }
    FAIL() << "the replicas still send messages after many rounds";
  }
  void ApplyProposed() {
    for (Command& command : std::exchange(proposed, {})) Do(command);
    ShowMap();
  }
  void Collect() {
    for (auto& [id, member] : members) {
      ReplicaEffects out;
      member.replica->EndLoopTurn(now, out);
      for (ReplicaId peer : member.replica->Peers()) {
        member.port->SendBatches(now, peer, out);
        member.replica->CollectSnapshotFor(now, peer, kChunkBytes, out);
      }
      Take(id, out);
    }
  }
  bool Confirm() {
    bool any = false;
    for (auto& [id, member] : members) {
      if (!member.confirm.has_value() || register_down || cut_off.contains(id)) continue;
      ReplicaEffects out;
      member.replica->OnReadConfirmed(now, *std::exchange(member.confirm, std::nullopt),
                                      ViewOf(state, 0, id), out);
      Take(id, out);
      any = true;
    }
    return any;
  }
  void Advance(absl::Duration by, absl::Duration step = absl::Milliseconds(25)) {
    for (absl::Time end = now + by; now < end;) {
      now += step;
      for (auto& [id, member] : members) {
        ReplicaEffects out;
        member.replica->Tick(now, absl::ZeroDuration(), out);
        Take(id, out);
      }
      Run();
    }
  }

  void DeliverOne() {
    auto [from, to, message, frame] = std::move(network.front());
    network.pop_front();
    if (cut_off.contains(from) || cut_off.contains(to) || !members.contains(to)) return;
    ++delivered;
    std::string bytes;
    message.AppendTo(bytes);
    std::string_view in = bytes;
    ReplicaEffects out;
    if (frame.empty()) {
      members.at(to).replica->OnMessage(now, from, ReplicaMessage::Take(in), out);
    } else {
      members.at(to).port->Receive(now, from, frame, out);
    }
    Take(to, out);
  }

  // ---- Calls at one replica. Write() and Read() return a token of the call. With this token,
  // Starts a call that appends `word` to the actor `key` on the replica `at`. Pass the returned
  // token to Released() to find out whether the call has been answered.
  HoldToken Write(ReplicaId at, const std::string& key, const std::string& word,
                  uint64_t sequence) {
    Member& member = members.at(at);
    EXPECT_TRUE(member.replica->Admit(CallKind::kMutating).ok());
    ActorId id{7, key};
    auto& actor = member.actors->Get(*member.replica, id);
    if (!actor.answers.Find(sequence)) {
      actor.words += word;
      actor.answers.Add(sequence, "done");
      member.actors->Change(*member.replica, id);
    }
    return Hold(at, id, {});
  }
  HoldToken Read(ReplicaId at, const std::string& key) {
    ReplicaEffects out;
    ReadTicket ticket = members.at(at).replica->StartRead(now, out);
    Take(at, out);
    return Hold(at, {7, key}, ticket);
  }
  HoldToken Hold(ReplicaId at, const ActorId& id, ReadTicket ticket) {
    ReplicaEffects out;
    HoldToken token = ++last_token_;
    Member& member = members.at(at);
    member.tokens.Hold(*member.replica, token, id,
                       member.replica->serving() && member.actors->Get(*member.replica, id).dirty,
                       ticket);
    Take(at, out);
    return token;
  }
  bool Released(ReplicaId at, HoldToken token) const {
    const auto& released = members.at(at).tokens.released;
    return std::find(released.begin(), released.end(), token) != released.end();
  }
  std::string Words(ReplicaId at, const std::string& key) const {
    const StoredActor* actor = members.at(at).replica->store().Find({7, key});
    return actor == nullptr ? "-" : *actor->state;
  }

  void Take(ReplicaId from, ReplicaEffects& out) {
    Member& member = members.at(from);
    for (auto& sent : out.send) network.push_back({from, sent.to, std::move(sent.message)});
    member.tokens.AfterStep(*member.replica, now, out);
    for (ServingChange change : out.serving) {
      if (change == ServingChange::kStop) member.actors->Drop();
      member.serving.push_back(change);
    }
    if (!cut_off.contains(from)) {
      proposed.insert(proposed.end(), out.propose.begin(), out.propose.end());
    }
    if (out.confirm_read.has_value()) member.confirm = out.confirm_read;
  }

  struct Sent {
    ReplicaId from;
    ReplicaId to;
    ReplicaMessage message;
    std::string frame = {};  // A frame with batches or its answer, in place of the message.
  };
  absl::Time now = absl::UnixEpoch() + absl::Hours(1);
  ClusterState state;
  std::map<ReplicaId, Member> members;
  std::deque<Sent> network;
  std::vector<Command> proposed;
  std::set<ReplicaId> cut_off;
  size_t delivered = 0;  // How many messages have arrived.
  bool register_down = false;

 private:
  ReplicaOptions options_;
  HoldToken last_token_ = 0;
};

}  // namespace troupe
