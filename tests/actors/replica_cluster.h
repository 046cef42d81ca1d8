// ReplicaCluster: all copies of one shard, for unit tests. The test itself delivers the messages
// between the copies, and applies the copies' commands to the register, which holds the cluster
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
#include "gtest/gtest.h"
#include "some_updates.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/actors/replication/shard_replica.h"

namespace troupe {

// The actors that one copy has in memory while it is the primary. The state of each actor is a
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
  struct Copy {
    std::unique_ptr<WordActors> actors = std::make_unique<WordActors>();
    std::unique_ptr<ShardReplica> replica;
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
    for (CopyId i = 1; i <= static_cast<CopyId>(nodes); ++i) AddCopy(i);
    ShowMap();
    Run();
  }

  void AddCopy(CopyId id) {
    Copy& copy = copies[id];
    copy.replica = std::make_unique<ShardReplica>(0, id, options_, *copy.actors);
  }

  void SetPace(HeartbeatPace pace) {
    for (auto& [id, copy] : copies) copy.replica->SetPace(pace);
  }

  const ShardEntry& entry() const { return state.shards[0]; }
  CopyId primary() const { return entry().primary; }
  Copy& Leader() { return copies.at(primary()); }
  // Returns an in-sync copy that is not the primary. `which` counts these copies from 0.
  CopyId Backup(int which = 0) const {
    for (CopyId id : entry().isr) {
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
  void ExcludeCopy(CopyId id, Exclude::Grounds grounds = Exclude::Grounds::kEvidence) {
    const NodeEntry& node = *state.FindBoot(id);
    ASSERT_TRUE(Do(Exclude{node.name, node.boot, node.generation, grounds}));
  }

  void ShowMap() {
    for (auto& [id, copy] : copies) {
      if (!cut_off.contains(id)) ShowMapTo(id);
    }
  }
  void ShowMapTo(CopyId id) {
    ReplicaEffects out;
    copies.at(id).replica->OnMap(now, ViewOf(state, 0, id), out);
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
    FAIL() << "the copies still send messages after many rounds";
  }
  void ApplyProposed() {
    for (Command& command : std::exchange(proposed, {})) Do(command);
    ShowMap();
  }
  void Collect() {
    for (auto& [id, copy] : copies) {
      ReplicaEffects out;
      copy.replica->EndLoopTurn(now, out);
      for (CopyId peer : copy.replica->Peers()) {
        if (copy.replica->HasUnsent(peer)) copy.replica->CollectFor(now, peer, out);
        copy.replica->CollectSnapshotFor(now, peer, kChunkBytes, out);
      }
      Take(id, out);
    }
  }
  bool Confirm() {
    bool any = false;
    for (auto& [id, copy] : copies) {
      if (!copy.confirm.has_value() || register_down || cut_off.contains(id)) continue;
      ReplicaEffects out;
      copy.replica->OnReadConfirmed(now, *std::exchange(copy.confirm, std::nullopt),
                                    ViewOf(state, 0, id), out);
      Take(id, out);
      any = true;
    }
    return any;
  }
  void Advance(absl::Duration by, absl::Duration step = absl::Milliseconds(25)) {
    for (absl::Time end = now + by; now < end;) {
      now += step;
      for (auto& [id, copy] : copies) {
        ReplicaEffects out;
        copy.replica->Tick(now, absl::ZeroDuration(), out);
        Take(id, out);
      }
      Run();
    }
  }

  void DeliverOne() {
    auto [from, to, message] = std::move(network.front());
    network.pop_front();
    if (cut_off.contains(from) || cut_off.contains(to) || !copies.contains(to)) return;
    ++delivered;
    std::string bytes;
    message.AppendTo(bytes);
    std::string_view in = bytes;
    ReplicaEffects out;
    copies.at(to).replica->OnMessage(now, from, ReplicaMessage::Take(in), out);
    Take(to, out);
  }

  // ---- Calls at one copy. Write() and Read() return a token of the call. With this token,
  // Starts a call that appends `word` to the actor `key` on the replica `at`. Pass the returned
  // token to Released() to find out whether the call has been answered.
  HoldToken Write(CopyId at, const std::string& key, const std::string& word, uint64_t sequence) {
    Copy& copy = copies.at(at);
    EXPECT_TRUE(copy.replica->Admit(CallKind::kMutating).ok());
    ActorId id{7, key};
    auto& actor = copy.actors->Get(*copy.replica, id);
    if (!actor.answers.Find(sequence)) {
      actor.words += word;
      actor.answers.Add(sequence, "done");
      copy.actors->Change(*copy.replica, id);
    }
    return Hold(at, id, {});
  }
  HoldToken Read(CopyId at, const std::string& key) {
    ReplicaEffects out;
    ReadTicket ticket = copies.at(at).replica->StartRead(now, out);
    Take(at, out);
    return Hold(at, {7, key}, ticket);
  }
  HoldToken Hold(CopyId at, const ActorId& id, ReadTicket ticket) {
    ReplicaEffects out;
    HoldToken token = ++last_token_;
    Copy& copy = copies.at(at);
    copy.tokens.Hold(*copy.replica, token, id,
                     copy.replica->serving() && copy.actors->Get(*copy.replica, id).dirty, ticket);
    Take(at, out);
    return token;
  }
  bool Released(CopyId at, HoldToken token) const {
    const auto& released = copies.at(at).tokens.released;
    return std::find(released.begin(), released.end(), token) != released.end();
  }
  std::string Words(CopyId at, const std::string& key) const {
    const StoredActor* actor = copies.at(at).replica->store().Find({7, key});
    return actor == nullptr ? "-" : *actor->state;
  }

  void Take(CopyId from, ReplicaEffects& out) {
    Copy& copy = copies.at(from);
    for (auto& sent : out.send) network.push_back({from, sent.to, std::move(sent.message)});
    copy.tokens.AfterStep(*copy.replica, now, out);
    for (ServingChange change : out.serving) {
      if (change == ServingChange::kStop) copy.actors->Drop();
      copy.serving.push_back(change);
    }
    if (!cut_off.contains(from)) {
      proposed.insert(proposed.end(), out.propose.begin(), out.propose.end());
    }
    if (out.confirm_read.has_value()) copy.confirm = out.confirm_read;
  }

  struct Sent {
    CopyId from;
    CopyId to;
    ReplicaMessage message;
  };
  absl::Time now = absl::UnixEpoch() + absl::Hours(1);
  ClusterState state;
  std::map<CopyId, Copy> copies;
  std::deque<Sent> network;
  std::vector<Command> proposed;
  std::set<CopyId> cut_off;
  size_t delivered = 0;  // How many messages have arrived.
  bool register_down = false;

 private:
  ReplicaOptions options_;
  HoldToken last_token_ = 0;
};

}  // namespace troupe
