// Tests of ShardReplica: an answer is sent only when no failover can undo it, and only one replica
// answers.
#include "troupe/actors/replication/shard_replica.h"

#include "mutating.h"
#include "replica_cluster.h"
#include "troupe/actors/replication/peer_health.h"
#include "troupe/actors/state/begun_turn.h"

namespace troupe {
namespace {

bool Serves(const ReplicaCluster& cluster, ReplicaId id) {
  return cluster.members.at(id).replica->serving();
}
bool Failed(const ReplicaCluster& cluster, ReplicaId at, HoldToken token) {
  return std::ranges::count(cluster.members.at(at).tokens.failed, token) > 0;
}
ReplicaId NotInSync(const ReplicaCluster& cluster) {
  for (const auto& [id, member] : cluster.members) {
    if (!Contains(cluster.entry().isr, id)) return id;
  }
  return 0;
}

TEST(ShardReplica, ServesAfterFounding) {
  ReplicaCluster cluster(3);
  EXPECT_TRUE(Serves(cluster, cluster.primary()));
  EXPECT_FALSE(Serves(cluster, cluster.Follower()));
}

TEST(ShardReplica, AnswersWhenAllInSyncReplicasHaveIt) {
  ReplicaCluster cluster(3);
  HoldToken token = cluster.Write(cluster.primary(), "a", "x", 1);
  EXPECT_FALSE(cluster.Released(cluster.primary(), token));
  cluster.Run();
  EXPECT_TRUE(cluster.Released(cluster.primary(), token));
  for (ReplicaId id : cluster.entry().isr) EXPECT_EQ(cluster.Words(id, "a"), "x");
}

TEST(ShardReplica, AloneAnswersAtOnce) {
  ReplicaCluster cluster(1, 1);
  HoldToken token = cluster.Write(1, "a", "x", 1);
  cluster.Run();
  EXPECT_TRUE(cluster.Released(1, token));
}

TEST(ShardReplica, HoldsAnswersBelowMinIsrUntilALearnerHasJoined) {
  ReplicaCluster cluster(4);
  ReplicaId first = cluster.Follower(0), second = cluster.Follower(1), learner = NotInSync(cluster);
  ReplicaId primary = cluster.primary();
  HoldToken token = cluster.Write(primary, "a", "x", 1);
  for (ReplicaId gone : {first, second}) cluster.cut_off.insert(gone);
  cluster.MarkNodeDown(first);
  cluster.MarkNodeDown(second);
  cluster.ShowMap();
  cluster.Run();
  EXPECT_EQ(cluster.entry().isr, ReplicaSet{primary});
  EXPECT_FALSE(cluster.Released(primary, token)) << "only one replica has the change";
  EXPECT_EQ(cluster.members.at(primary).replica->Admit(CallKind::kMutating).code(),
            absl::StatusCode::kFailedPrecondition);
  EXPECT_TRUE(cluster.members.at(primary).replica->Admit(CallKind::kReadOnly).ok());
  ASSERT_TRUE(cluster.Do(AddLearner{0, cluster.entry().epoch, learner}));
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(200));
  EXPECT_TRUE(Contains(cluster.entry().isr, learner));
  EXPECT_TRUE(cluster.Released(primary, token));
  EXPECT_EQ(cluster.Words(learner, "a"), "x");
}

TEST(ShardReplica, CarriesAnsweredWritesAndTheirRecordsOverAFailover) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary();
  cluster.Write(old, "a", "x", 1);
  cluster.Run();
  cluster.cut_off.insert(old);
  cluster.MarkNodeDown(old);
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(300));
  ReplicaId next = cluster.primary();
  ASSERT_NE(next, old);
  ASSERT_TRUE(Serves(cluster, next));
  EXPECT_EQ(cluster.Words(next, "a"), "x");
  HoldToken retry = cluster.Write(next, "a", "x", 1);
  cluster.Run();
  EXPECT_TRUE(cluster.Released(next, retry));
  EXPECT_EQ(cluster.Words(next, "a"), "x") << "the retried call must not change the state again";
}

TEST(ShardReplica, BringsAllReplicasToTheNewPrimarysState) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary(), a = cluster.Follower(0), b = cluster.Follower(1);
  cluster.Write(old, "both", "x", 1);
  cluster.Run();
  cluster.cut_off.insert(b);
  cluster.Write(old, "one", "y", 2);  // Reaches only a, because b is cut off.
  cluster.Collect();
  while (!cluster.network.empty()) cluster.DeliverOne();
  EXPECT_EQ(cluster.Words(a, "one"), "y");
  EXPECT_EQ(cluster.Words(b, "one"), "-");
  cluster.cut_off = {old};
  cluster.MarkNodeDown(old);
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(300));
  EXPECT_TRUE(Serves(cluster, cluster.primary()));
  EXPECT_EQ(cluster.Words(a, "one"), cluster.Words(b, "one"));
  EXPECT_EQ(cluster.Words(a, "both"), "x");
}

// Makes one follower differ from the new primary, and returns this follower. To do so, marks the
// old primary down without telling it, lets it write to `key`, and delivers the write only to
// follower number `which` (counted from 0).
ReplicaId WritesToOneFollower(ReplicaCluster& cluster, const std::string& key, int which) {
  const ReplicaId old = cluster.primary();
  cluster.MarkNodeDown(old);
  const ReplicaId one = cluster.Follower(which);
  cluster.Write(old, key, "x", 1);
  cluster.Collect();
  std::erase_if(cluster.network, [&](const auto& sent) { return sent.to != one; });
  while (!cluster.network.empty()) cluster.DeliverOne();
  EXPECT_NE(cluster.Words(one, key), cluster.Words(cluster.primary(), key));
  cluster.cut_off = {old};
  return one;
}

TEST(ShardReplica, ComparesItselfWithEveryReplicaInSync) {
  for (int which : {0, 1}) {
    ReplicaCluster cluster(4, 4);
    const ReplicaId one = WritesToOneFollower(cluster, "a", which);
    cluster.ShowMap();
    cluster.Advance(absl::Milliseconds(300));
    ASSERT_TRUE(Serves(cluster, cluster.primary()));
    EXPECT_TRUE(Contains(cluster.entry().isr, one));
    EXPECT_EQ(cluster.Words(one, "a"), "-") << "follower " << which;
  }
}

// The new primary takes over everything that is stored for an actor: its state, its books,
// its unanswered one-way calls (Tell), its savepoint, and the method run that had begun.
TEST(ShardReplica, TakesAnActorOverWithAllThatIsKnownOfIt) {
  ReplicaCluster cluster(4, 4);
  const ActorId actor{7, "a"};
  auto& live = cluster.Leader().actors->Change(*cluster.Leader().replica, actor);
  live.words = "w";
  auto begun = std::make_shared<BegunTurn>();
  begun->kind = BegunTurn::Kind::kPart;
  begun->table = 3;
  live.answers =
      SomeAnswers(ActorBooks{{.agenda = {SetOf(kSavepointTable)}}, begun}.Encode(cluster.now));
  cluster.Run();
  // Makes the replicas differ, so that the new primary must send the whole actor.
  WritesToOneFollower(cluster, actor.key, 0);
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(300));
  ASSERT_EQ(cluster.entry().isr.size(), 3u);
  for (ReplicaId member : cluster.entry().isr) {
    const StoredActor& held = *cluster.members.at(member).replica->store().Find(actor);
    EXPECT_EQ(*held.state, "w");
    const ActorBooks books = ActorBooks::Read(held.books, held.written);
    EXPECT_TRUE(books.summary.agenda.has_savepoint() && books.begun);
  }
}

// A new primary asks the other replicas which actor versions they have. One replica answers, is
// marked down, and returns as a learner (a replica that must catch up). The primary
// sees only the final cluster map. It must not trust the old answer, and must compare the replica's
// actors again.
TEST(ShardReplica, ComparesAReplicaAgainThatLeftWhileItCollected) {
  ReplicaCluster cluster(4, 4);
  const ReplicaId left = WritesToOneFollower(cluster, "a", 0);
  const ReplicaId primary = cluster.primary(), late = cluster.Follower(1);
  cluster.cut_off.insert(late);
  cluster.ShowMap();
  cluster.Run();  // The replica `left` has sent its report, `late` has not.
  ASSERT_FALSE(Serves(cluster, primary));
  cluster.MarkNodeDown(left);
  const NodeEntry node = *cluster.state.FindBoot(left);
  ASSERT_TRUE(cluster.Do(Readmit{node.name, node.boot, node.readmissions}));
  ASSERT_TRUE(cluster.Do(AddLearner{0, cluster.entry().epoch, left}));
  cluster.cut_off.erase(late);
  cluster.ShowMap();
  cluster.Advance(absl::Seconds(1));
  ASSERT_TRUE(Serves(cluster, primary));
  EXPECT_TRUE(Contains(cluster.entry().isr, left));
  EXPECT_EQ(cluster.Words(left, "a"), "-");
}

// A new primary retries its request for a replica's report until the report arrives. So the replica
// may get a retried request late, when the primary already serves calls. The replica must then stay
// in sync.
TEST(ShardReplica, AReportThatIsAskedForAgainLeavesAReplicaInSync) {
  ReplicaCluster cluster(3);
  cluster.cut_off = {cluster.primary()};
  cluster.MarkNodeDown(cluster.primary());
  cluster.ShowMap();
  std::vector<ReplicaCluster::Sent> requests;
  for (const auto& sent : cluster.network) {
    if (std::holds_alternative<ReportRequest>(sent.message.body)) requests.push_back(sent);
  }
  ASSERT_FALSE(requests.empty());
  cluster.Advance(absl::Milliseconds(300));
  const ReplicaId primary = cluster.primary();
  ASSERT_TRUE(Serves(cluster, primary));
  cluster.network.insert(cluster.network.end(), requests.begin(), requests.end());
  cluster.Run();
  const HoldToken token = cluster.Write(primary, "a", "x", 1);
  cluster.Run();
  EXPECT_TRUE(cluster.Released(primary, token));
}

TEST(ShardReplica, FailsWhatItHeldWhenAnotherLeads) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary();
  HoldToken token = cluster.Write(old, "a", "x", 1);
  cluster.MarkNodeDown(old);
  cluster.ShowMapTo(old);
  EXPECT_TRUE(Failed(cluster, old, token));
  EXPECT_EQ(cluster.members.at(old).serving.back(), ServingChange::kStop);
  EXPECT_FALSE(cluster.members.at(old).replica->Admit(CallKind::kReadOnly).ok());
}

TEST(ShardReplica, StopsWhenItIsRejected) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary(), follower = cluster.Follower();
  cluster.MarkNodeDown(old);
  // The follower promises to follow the new epoch. The old primary does not know that epoch yet.
  cluster.ShowMapTo(follower);
  HoldToken token = cluster.Write(old, "a", "x", 1);
  cluster.Collect();
  while (!cluster.network.empty()) cluster.DeliverOne();
  EXPECT_FALSE(cluster.Released(old, token));
  EXPECT_TRUE(Failed(cluster, old, token));
  EXPECT_FALSE(Serves(cluster, old));
}

TEST(ShardReplica, RefusesWhatIsMeantForAnotherProcess) {
  ReplicaCluster cluster(3);
  ReplicaId primary = cluster.primary(), follower = cluster.Follower();
  cluster.Write(primary, "a", "x", 1);
  cluster.Collect();
  for (auto& sent : cluster.network) {
    if (sent.to != follower) continue;
    ReplicaEffects out;
    ShardReplica& replica = *cluster.members.at(follower).replica;
    constexpr ReplicaId kEarlier = 99;  // The boot number of an earlier process of this node.
    ReplicaFrame(sent.frame).TakeBatches(primary, [&](Batch batch) {
      batch.target = kEarlier;
      EXPECT_FALSE(replica.OnBatch(cluster.now, batch, out));
      return false;
    });
    const ReplicaMessage heartbeat{0, 1, 1, primary, kEarlier, 0, 0, Heartbeat{}};
    replica.OnMessage(cluster.now, primary, heartbeat, out);
    EXPECT_TRUE(out.send.empty());
  }
  EXPECT_EQ(cluster.Words(follower, "a"), "-");
}

TEST(ShardReplica, RemovesASilentMemberAndOnlyThenAnswers) {
  ReplicaCluster cluster(3);
  ReplicaId primary = cluster.primary(), silent = cluster.Follower();
  cluster.cut_off.insert(silent);
  HoldToken token = cluster.Write(primary, "a", "x", 1);
  cluster.Advance(absl::Milliseconds(250));
  EXPECT_FALSE(cluster.Released(primary, token));
  cluster.Advance(absl::Milliseconds(100));
  EXPECT_FALSE(Contains(cluster.entry().isr, silent));
  EXPECT_TRUE(cluster.Released(primary, token));
}

TEST(ShardReplica, DoesNotTakeItsOwnStallForSilence) {
  ReplicaCluster cluster(3);
  ReplicaId primary = cluster.primary();
  cluster.now += absl::Seconds(10);
  ReplicaEffects out;
  cluster.members.at(primary).replica->Tick(cluster.now, absl::Seconds(10), out);
  EXPECT_TRUE(out.propose.empty());
}

TEST(ShardReplica, SeesSilenceThatBeganAfterAStallOfItsOwn) {
  ReplicaCluster cluster(3);
  ReplicaId primary = cluster.primary(), silent = cluster.Follower();
  cluster.now += absl::Seconds(10);
  // Tells the primary that its own process was paused for 10 s.
  cluster.members.at(primary).replica->OnStalled(absl::Seconds(10));
  cluster.cut_off.insert(silent);
  HoldToken token = cluster.Write(primary, "a", "x", 1);
  cluster.Advance(absl::Milliseconds(400));
  EXPECT_TRUE(cluster.Released(primary, token));
}

// Lets 25 ms pass at the primary. Its commands stay in `cluster.proposed`.
void TickWithoutVoters(ReplicaCluster& cluster, ReplicaId primary) {
  cluster.now += absl::Milliseconds(25);
  ReplicaEffects out;
  cluster.members.at(primary).replica->Tick(cluster.now, absl::ZeroDuration(), out);
  cluster.Take(primary, out);
  cluster.Collect();
  while (!cluster.network.empty()) cluster.DeliverOne();
}

TEST(ShardReplica, CountsThePendingIsrUntilAMapShowsItsOutcome) {
  ReplicaCluster cluster(3);
  ReplicaId primary = cluster.primary(), silent = cluster.Follower();
  cluster.cut_off.insert(silent);
  cluster.register_down = true;
  HoldToken token = cluster.Write(primary, "a", "x", 1);
  for (int i = 0; i < 30; ++i) TickWithoutVoters(cluster, primary);
  ASSERT_GE(cluster.proposed.size(), 2u)
      << "the primary must retry its proposal until it knows the outcome";
  EXPECT_EQ(Describe(cluster.proposed.front()), Describe(cluster.proposed.back()));
  EXPECT_FALSE(cluster.Released(primary, token));
  cluster.register_down = false;
  cluster.ApplyProposed();
  EXPECT_TRUE(cluster.Released(primary, token));
}

// Adds a learner (a replica that catches up) and brings it up to date. The command that would make
// it an in-sync replica is lost.
void ProposeALearner(ReplicaCluster& cluster, ReplicaId& learner) {
  const ReplicaId primary = cluster.primary();
  learner = NotInSync(cluster);
  ASSERT_TRUE(cluster.Do(AddLearner{0, 1, learner}));
  cluster.register_down = true;
  cluster.ShowMap();
  for (int i = 0; i < 20 && cluster.proposed.empty(); ++i) TickWithoutVoters(cluster, primary);
  ASSERT_FALSE(cluster.proposed.empty());
  cluster.proposed.clear();  // The commands are lost.
  cluster.cut_off.insert(learner);
  cluster.register_down = false;
}

TEST(ShardReplica, WithdrawsAReplicaThatFellSilentBeforeItJoined) {
  ReplicaCluster cluster(4);
  ReplicaId primary = cluster.primary(), learner = 0;
  ASSERT_NO_FATAL_FAILURE(ProposeALearner(cluster, learner));
  cluster.ShowMap();
  HoldToken token = cluster.Write(primary, "a", "x", 1);
  cluster.Run();
  EXPECT_FALSE(cluster.Released(primary, token))
      << "the learner may be in sync by now, so its acknowledgement is needed";
  uint64_t before = cluster.entry().isr_version;
  cluster.Advance(absl::Seconds(2));
  EXPECT_GT(cluster.entry().isr_version, before);
  EXPECT_TRUE(cluster.Released(primary, token));
}

TEST(ShardReplica, NeedsAProposedReplicaHoweverLongTheVotersAreSilent) {
  for (const bool gives_up : MutationOffAndOn()) {
    const Mutating mutating(kPendingTimesOut, gives_up);
    ReplicaCluster cluster(4, 3);
    ReplicaId primary = cluster.primary(), learner = 0;
    ASSERT_NO_FATAL_FAILURE(ProposeALearner(cluster, learner));
    cluster.register_down = true;
    HoldToken token = cluster.Write(primary, "a", "x", 1);
    // A follower is silent for a while, so that the primary has something else to propose.
    const ReplicaId follower = cluster.Follower();
    cluster.cut_off.insert(follower);
    for (int i = 0; i < 40; ++i) TickWithoutVoters(cluster, primary);
    cluster.cut_off.erase(follower);
    cluster.members.at(primary).replica->OnPeerConnected(follower);
    for (int i = 0; i < 40; ++i) TickWithoutVoters(cluster, primary);
    EXPECT_EQ(cluster.Released(primary, token), gives_up);
  }
}

TEST(ShardReplica, WaitsNoMoreForAReplicaThatDiedBeforeItJoined) {
  ReplicaCluster cluster(4);
  ReplicaId primary = cluster.primary(), learner = 0;
  ASSERT_NO_FATAL_FAILURE(ProposeALearner(cluster, learner));
  HoldToken token = cluster.Write(primary, "a", "x", 1);
  cluster.Run();
  EXPECT_FALSE(cluster.Released(primary, token))
      << "the learner may be in sync by now, so its acknowledgement is needed";
  cluster.MarkNodeDown(learner);
  cluster.ShowMap();
  cluster.Run();
  EXPECT_TRUE(cluster.Released(primary, token));
}

TEST(ShardReplica, BeginsANewLineageEmpty) {
  ReplicaCluster cluster(2, 2);
  cluster.Write(cluster.primary(), "a", "x", 1);
  cluster.Run();
  for (ReplicaId id : {1, 2}) cluster.MarkNodeDown(id);
  ASSERT_TRUE(cluster.Do(DeclareLost{0, 1, cluster.entry().epoch}));
  for (ReplicaId id : {1, 2}) {
    const NodeEntry node = *cluster.state.FindBoot(id);
    ASSERT_TRUE(cluster.Do(Readmit{node.name, node.boot, node.readmissions}));
  }
  cluster.ShowMap();
  ASSERT_TRUE(cluster.Do(Recover{0, 1}));
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(600));
  ASSERT_TRUE(Serves(cluster, cluster.primary()));
  EXPECT_EQ(cluster.Words(cluster.primary(), "a"), "-");
  cluster.Write(cluster.primary(), "a", "y", 2);
  ReplicaId other = 3 - cluster.primary();
  ASSERT_TRUE(cluster.Do(AddLearner{0, cluster.entry().epoch, other}));
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(300));
  EXPECT_EQ(cluster.Words(other, "a"), "y");
}

TEST(ShardReplica, SendsHeartbeatsAtTheSameMomentsWheneverItsLastBatchWas) {
  std::set<absl::Time> moments;
  for (int ms = 1; ms < 80; ms += 7) {
    ReplicaCluster cluster(3);
    const absl::Time end = cluster.now + absl::Milliseconds(540);
    cluster.Advance(absl::Milliseconds(ms), absl::Milliseconds(1));
    cluster.Write(cluster.primary(), "a", "x", 1);
    cluster.Advance(end - cluster.now, absl::Milliseconds(1));
    moments.insert(cluster.Leader().replica->NextDeadline());
  }
  EXPECT_EQ(moments.size(), 1u);
}

// ---- Reads and leases

// Makes one read at the primary. A primary asks its followers for read leases only after it has had
// a read.
void BeginToRead(ReplicaCluster& cluster) {
  const HoldToken token = cluster.Read(cluster.primary(), "a");
  cluster.Run();
  ASSERT_TRUE(cluster.Released(cluster.primary(), token));
}

// Cuts the primary off and marks it down, without proof that its process is dead.
// Returns true if the next primary serves at once, without waiting for old leases to expire.
bool FailsOverAtOnce(ReplicaCluster& cluster) {
  cluster.cut_off.insert(cluster.primary());
  cluster.MarkNodeDown(cluster.primary());
  cluster.ShowMap();
  cluster.Run();
  return Serves(cluster, cluster.primary());
}

TEST(ShardReplica, DoesNotWaitIfNobodyHasRead) {
  ReplicaCluster cluster(3);
  const ReplicaId old = cluster.primary();
  cluster.Write(old, "a", "x", 1);
  cluster.Advance(absl::Milliseconds(100));
  EXPECT_TRUE(FailsOverAtOnce(cluster));
  const HoldToken stale = cluster.Read(old, "a");
  cluster.Advance(absl::Seconds(1));
  EXPECT_FALSE(cluster.Released(old, stale));
}

TEST(ShardReplica, AnswersAFirstReadWhenAllReplicasHaveGranted) {
  ReplicaCluster cluster(3);
  cluster.register_down = true;
  const HoldToken first = cluster.Read(cluster.primary(), "a");
  const HoldToken second = cluster.Read(cluster.primary(), "b");
  ASSERT_EQ(cluster.network.size(), 2u) << "one heartbeat for each follower";
  for (int i = 0; i < 3; ++i) cluster.DeliverOne();
  EXPECT_FALSE(cluster.Released(cluster.primary(), first));
  cluster.DeliverOne();
  EXPECT_TRUE(cluster.Released(cluster.primary(), first));
  EXPECT_TRUE(cluster.Released(cluster.primary(), second));
  cluster.Advance(absl::Milliseconds(50));
  EXPECT_FALSE(cluster.Leader().confirm.has_value()) << "the voters are not asked";
}

TEST(ShardReplica, AsksTheVotersIfAReplicaDoesNotGrantForAFirstRead) {
  ReplicaCluster cluster(3);
  cluster.cut_off.insert(cluster.Follower());
  const HoldToken token = cluster.Read(cluster.primary(), "a");
  cluster.Run();
  EXPECT_FALSE(cluster.Released(cluster.primary(), token));
  cluster.now += absl::Milliseconds(10);
  EXPECT_LE(cluster.Leader().replica->NextDeadline(), cluster.now);
  cluster.Advance(absl::Milliseconds(1), absl::Milliseconds(1));
  EXPECT_TRUE(cluster.Released(cluster.primary(), token));
}

TEST(ShardReplica, StopsAskingForLeasesWhenReadsHaveStopped) {
  ReplicaCluster cluster(3);
  BeginToRead(cluster);
  for (int i = 0; i < 3; ++i) {
    cluster.Advance(absl::Seconds(50));
    EXPECT_TRUE(cluster.Leader().replica->StartLocalRead(cluster.now));
  }
  cluster.Advance(absl::Seconds(61));
  EXPECT_FALSE(cluster.Leader().replica->MayReadLocally(cluster.now));
  EXPECT_TRUE(FailsOverAtOnce(cluster));
}

// Lets the primary renew its read leases, then cuts it off and marks it down.
// Returns how long the next primary waits before it serves. Checks that the old primary's leases
// have expired by then.
absl::Duration WaitForLeases(ReplicaCluster& cluster) {
  constexpr absl::Duration kStep = absl::Milliseconds(5);
  const ShardReplica& old = *cluster.Leader().replica;
  cluster.Advance(absl::Milliseconds(500), kStep);
  const absl::Time begun = cluster.now;
  for (bool serves = FailsOverAtOnce(cluster); !serves && cluster.now < begun + absl::Seconds(1);
       serves = Serves(cluster, cluster.primary())) {
    cluster.Advance(kStep, kStep);
  }
  EXPECT_FALSE(old.MayReadLocally(cluster.now));
  return cluster.now - begun;
}

// Batches bring no leases, so they must not put off the heartbeats that do.
TEST(ShardReplica, KeepsItsLeasesWhileWritesGoOn) {
  ReplicaCluster cluster(3);
  BeginToRead(cluster);
  for (uint64_t i = 1; i <= 100; ++i) {
    cluster.Write(cluster.primary(), "a", "x", i);
    cluster.Advance(absl::Milliseconds(10), absl::Milliseconds(10));
    ASSERT_TRUE(cluster.Leader().replica->MayReadLocally(cluster.now));
  }
}

TEST(ShardReplica, KeepsShortLeasesWithoutAGapAndWaitsOnlyForThem) {
  ReplicaCluster cluster(3);
  cluster.SetPace({.short_leases = true});
  BeginToRead(cluster);
  for (int i = 0; i < 100; ++i) {
    cluster.Advance(absl::Milliseconds(10), absl::Milliseconds(10));
    ASSERT_TRUE(cluster.Leader().replica->MayReadLocally(cluster.now + absl::Milliseconds(50)));
  }
  EXPECT_LE(WaitForLeases(cluster), absl::Milliseconds(125));
}

TEST(ShardReplica, AsksSlowReplicasForLongLeases) {
  PeerHealth times;
  ReplicaCluster cluster(3, 3, {.health = &times});
  cluster.SetPace({.short_leases = true});
  for (int i : {0, 1}) times.OnAnswer(cluster.now, cluster.Follower(i), absl::Milliseconds(60));
  BeginToRead(cluster);
  EXPECT_GT(WaitForLeases(cluster), absl::Milliseconds(150));
}

TEST(ShardReplica, AnswersAReadAfterItsShortLeasesHaveEndedAndThenAsksForLongOnes) {
  ReplicaCluster cluster(3);
  cluster.SetPace({.short_leases = true});
  BeginToRead(cluster);
  cluster.Advance(absl::Milliseconds(300));
  cluster.now += absl::Milliseconds(120);  // The primary's worker is blocked.
  cluster.register_down = true;
  const HoldToken token = cluster.Read(cluster.primary(), "a");
  EXPECT_FALSE(cluster.Released(cluster.primary(), token));
  cluster.Advance(absl::Milliseconds(10), absl::Milliseconds(10));
  EXPECT_TRUE(cluster.Released(cluster.primary(), token));
  cluster.register_down = false;
  EXPECT_GT(WaitForLeases(cluster), absl::Milliseconds(150));
}

// Returns how many messages the replicas exchange in a second, after they have had a second to come
// to rest.
size_t MessagesPerSecond(ReplicaCluster& cluster) {
  cluster.Advance(absl::Seconds(1));
  const size_t before = cluster.delivered;
  cluster.Advance(absl::Seconds(1));
  return cluster.delivered - before;
}

TEST(ShardReplica, RestsOnceTheReplicasKnowThatAllHaveTheLastChange) {
  ReplicaCluster cluster(3);
  cluster.SetPace({.may_rest = true});
  cluster.Write(cluster.primary(), "a", "x", 1);
  cluster.Run();
  EXPECT_EQ(MessagesPerSecond(cluster), 0u);
  for (auto& [id, member] : cluster.members) {
    EXPECT_EQ(member.replica->store().mark(), cluster.Leader().replica->position());
  }
}

TEST(ShardReplica, DoesNotRestWhileItNeedsLeases) {
  ReplicaCluster cluster(3, 3, {.leases_after_read = absl::Seconds(3)});
  cluster.SetPace({.may_rest = true});
  EXPECT_EQ(MessagesPerSecond(cluster), 0u);
  BeginToRead(cluster);
  EXPECT_GT(MessagesPerSecond(cluster), 40u);
  cluster.Advance(absl::Seconds(1));
  EXPECT_EQ(MessagesPerSecond(cluster), 0u);
}

TEST(ShardReplica, AtRestRemovesAReplicaWhoseNodeIsSilent) {
  ReplicaCluster cluster(3);
  cluster.SetPace({.may_rest = true});
  cluster.Advance(absl::Seconds(1));
  const ReplicaId silent = cluster.Follower();
  cluster.cut_off.insert(silent);
  cluster.Leader().replica->OnPeerSilent(cluster.now, silent, absl::Milliseconds(300));
  cluster.Advance(absl::Milliseconds(25));
  EXPECT_FALSE(Contains(cluster.entry().isr, silent));
}

TEST(ShardReplica, ReadsUnderLeaseWithoutAskingAnyone) {
  ReplicaCluster cluster(3);
  BeginToRead(cluster);
  cluster.Advance(absl::Milliseconds(100));
  ReplicaEffects out;
  EXPECT_EQ(cluster.Leader().replica->StartRead(cluster.now, out).confirmation, 0u);
  EXPECT_FALSE(out.confirm_read.has_value());
}

// `token` stands for an answer that the primary holds back. Expects that the primary releases the
// answer only after it can reach the register (the store of the cluster map) again.
void ExpectHeldUntilTheRegisterAnswers(ReplicaCluster& cluster, HoldToken token) {
  const ReplicaId primary = cluster.primary();
  cluster.Run();
  EXPECT_FALSE(cluster.Released(primary, token));
  cluster.register_down = false;
  cluster.Run();
  EXPECT_TRUE(cluster.Released(primary, token));
}

TEST(ShardReplica, ConfirmsReadsWhenOneElectableReplicaHasNotGranted) {
  ReplicaCluster cluster(3);
  BeginToRead(cluster);
  ReplicaId primary = cluster.primary();
  cluster.cut_off.insert(cluster.Follower());
  cluster.Advance(absl::Milliseconds(250));
  cluster.register_down = true;
  HoldToken token = cluster.Read(primary, "a");
  ExpectHeldUntilTheRegisterAnswers(cluster, token);
}

TEST(ShardReplica, CountsNoLeaseOfAReplicaWithANewerMap) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kLeaseOnOldMap, broken);
    ReplicaCluster cluster(3, 3);
    BeginToRead(cluster);
    cluster.register_down = true;
    ++cluster.state.version;
    cluster.ShowMapTo(cluster.Follower());
    cluster.Advance(absl::Milliseconds(500));
    EXPECT_EQ(cluster.Released(cluster.primary(), cluster.Read(cluster.primary(), "a")), broken);
  }
}

TEST(ShardReplica, AConfirmationServesNoReadThatCameAfterItsRequest) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kConfirmationShared, broken);
    ReplicaCluster cluster(3, 3);
    BeginToRead(cluster);
    cluster.cut_off.insert(cluster.Follower());
    cluster.Advance(absl::Milliseconds(250));
    const HoldToken first = cluster.Read(cluster.primary(), "a");
    const HoldToken second = cluster.Read(cluster.primary(), "a");
    ASSERT_TRUE(cluster.Confirm());
    EXPECT_TRUE(cluster.Released(cluster.primary(), first));
    EXPECT_EQ(cluster.Released(cluster.primary(), second), broken);
  }
}

TEST(ShardReplica, AppliesNoPartOfABatch) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kPartOfBatch, broken);
    ReplicaCluster cluster(3, 3);
    cluster.Write(cluster.primary(), "a", "half", 1);
    cluster.Collect();
    const ReplicaId follower = cluster.network.at(0).to;
    std::string& frame = cluster.network.at(0).frame;
    frame = ChangeBatches(frame, [](BatchHead& head) { head.chunks = 2; });
    cluster.DeliverOne();
    EXPECT_EQ(cluster.Words(follower, "a"), broken ? "half" : "-");
  }
}

TEST(ShardReplica, AnswersNoPrimaryBeforeItsMapListsItsProcess) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kEarlyForOwnMap, broken);
    ReplicaCluster cluster(3, 3);
    cluster.Write(cluster.primary(), "a", "word", 1);
    cluster.Collect();
    cluster.network.resize(1);
    cluster.AddReplica(cluster.network.front().to);  // It has seen no map.
    cluster.DeliverOne();
    // The answer to the frame lists the batch as an exception, but the replica says nothing.
    EXPECT_EQ(ReplicaFrame(cluster.network.front().frame).head().exceptions, 1u);
    EXPECT_EQ(cluster.network.size(), broken ? 2u : 1u);
  }
}

TEST(ShardReplica, LetsAReadWaitForTheStateItSaw) {
  ReplicaCluster cluster(3);
  BeginToRead(cluster);
  ReplicaId primary = cluster.primary();
  cluster.Advance(absl::Milliseconds(100));
  cluster.Write(primary, "a", "x", 1);
  HoldToken dirty = cluster.Read(primary, "a");
  HoldToken clean = cluster.Read(primary, "b");
  EXPECT_FALSE(cluster.Released(primary, dirty));
  EXPECT_TRUE(cluster.Released(primary, clean));
  cluster.Run();
  EXPECT_TRUE(cluster.Released(primary, dirty));
}

TEST(ShardReplica, WaitsOutTheLeaseItGranted) {
  ReplicaCluster cluster(3);
  BeginToRead(cluster);
  ReplicaId old = cluster.primary();
  cluster.Advance(absl::Milliseconds(100));
  cluster.cut_off.insert(old);
  cluster.MarkNodeDown(old);
  cluster.ShowMap();
  cluster.Run();
  cluster.Advance(absl::Milliseconds(125));
  EXPECT_FALSE(Serves(cluster, cluster.primary()));
  cluster.Advance(absl::Milliseconds(150));
  EXPECT_TRUE(Serves(cluster, cluster.primary()));
}

TEST(ShardReplica, DoesNotWaitForTheLeaseOfTheProvenDead) {
  ReplicaCluster cluster(3);
  BeginToRead(cluster);
  ReplicaId old = cluster.primary();
  cluster.Advance(absl::Milliseconds(100));
  cluster.cut_off.insert(old);
  cluster.MarkNodeDown(old, MarkDown::Grounds::kProofOfDeath);
  cluster.ShowMap();
  cluster.Run();
  EXPECT_TRUE(Serves(cluster, cluster.primary()));
}

TEST(ShardReplica, DoesNotWaitForWhoHandedOverBeforeTheLastPrimaryDied) {
  ReplicaCluster cluster(3, 3, {.leases_after_read = absl::InfiniteDuration()});
  const ReplicaId first = cluster.primary();
  cluster.Advance(absl::Milliseconds(100));
  ReplicaEffects out;
  ASSERT_TRUE(
      cluster.members.at(first).replica->BeginMove(cluster.now, cluster.Follower(), out).ok());
  cluster.Take(first, out);
  cluster.Run();
  const ReplicaId second = cluster.primary();
  ASSERT_NE(second, first);
  cluster.cut_off.insert(second);
  cluster.MarkNodeDown(second, MarkDown::Grounds::kProofOfDeath);
  cluster.ShowMap();
  cluster.Run();
  EXPECT_TRUE(Serves(cluster, cluster.primary()));
}

TEST(ShardReplica, AloneAnswersOnlyNearAConfirmation) {
  ReplicaOptions options;
  ReplicaCluster cluster(2, 2, options);
  ReplicaId primary = cluster.primary(), other = cluster.Follower();
  cluster.cut_off.insert(other);
  cluster.MarkNodeDown(other);
  cluster.ShowMap();
  cluster.Advance(absl::Seconds(1));
  HoldToken sure = cluster.Write(primary, "a", "x", 1);
  cluster.Run();
  EXPECT_TRUE(cluster.Released(primary, sure));
  cluster.register_down = true;
  cluster.now += absl::Seconds(3);
  HoldToken unsure = cluster.Write(primary, "a", "y", 2);
  cluster.Run();
  EXPECT_FALSE(cluster.Released(primary, unsure));
  cluster.register_down = false;
  cluster.Advance(absl::Milliseconds(600));
  EXPECT_TRUE(cluster.Released(primary, unsure));
}

// The primary asks the register, which holds the cluster map, whether it is still the primary.
// Before the answer arrives, the same replica is elected again, in a later epoch.
TEST(ShardReplica, AConfirmationOfAnEarlierEpochDoesNotCount) {
  ReplicaCluster cluster(2, 1);
  const ReplicaId primary = cluster.primary();
  cluster.register_down = true;
  cluster.Advance(absl::Milliseconds(25));
  const auto earlier = std::exchange(cluster.Leader().confirm, std::nullopt);
  ASSERT_TRUE(earlier.has_value());
  cluster.MarkNodeDown(primary);
  const NodeEntry node = *cluster.state.FindBoot(primary);
  ASSERT_TRUE(cluster.Do(Readmit{node.name, node.boot, node.readmissions}));
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(25));
  ASSERT_TRUE(Serves(cluster, primary));
  const HoldToken token = cluster.Write(primary, "a", "x", 1);
  ReplicaEffects out;
  const ShardView view = ViewOf(cluster.state, 0, primary);
  cluster.members.at(primary).replica->OnReadConfirmed(cluster.now, *earlier, view, out);
  cluster.Take(primary, out);
  ExpectHeldUntilTheRegisterAnswers(cluster, token);
}

// ---- Learners, which are replicas that still catch up

// A learner (a replica that is catching up) may have been a replica of this shard once before. A
// delayed ack from that earlier time must not make the primary think that it has caught up.
TEST(ShardReplica, AnAckOfAnEarlierRequestDoesNotBringALearnerIn) {
  ReplicaCluster cluster(4);
  const ReplicaId primary = cluster.primary(), learner = NotInSync(cluster);
  cluster.Write(primary, "a", "x", 1);
  cluster.Run();
  ASSERT_TRUE(cluster.Do(AddLearner{0, 1, learner}));
  cluster.ShowMap();
  // Delivers all messages. Then the learner has sent its report, but the primary has not sent a
  // snapshot yet.
  while (!cluster.network.empty()) cluster.DeliverOne();
  const ShardReplica& replica = *cluster.members.at(primary).replica;
  Ack ack;
  ack.sync = SyncState::kSynced;
  ack.seq = replica.position().seq;
  const ReplicaMessage earlier{.shard = 0,
                               .lineage = 1,
                               .epoch = replica.epoch(),
                               .primary = primary,
                               .target = primary,
                               .stamp = 0,
                               .mark = 0,
                               .body = ack};
  ReplicaEffects out;
  cluster.members.at(primary).replica->OnMessage(cluster.now, learner, earlier, out);
  cluster.Take(primary, out);
  EXPECT_TRUE(cluster.proposed.empty());
  cluster.Advance(absl::Milliseconds(200));
  EXPECT_TRUE(Contains(cluster.entry().isr, learner));
  EXPECT_EQ(cluster.Words(learner, "a"), "x");
}

// The answer to a frame is delayed while its replica leaves the ISR, misses a write, and returns as
// a learner. The answer must not be taken for the acknowledgement of the snapshot.
TEST(ShardReplica, TheAnswerToAnEarlierFrameDoesNotBringALearnerIn) {
  for (const bool broken : MutationOffAndOn()) {
    const Mutating mutating(kCountsAfterReset, broken);
    ReplicaCluster cluster(3, 3);
    const ReplicaId primary = cluster.primary(), left = cluster.Follower();
    cluster.Write(primary, "a", "x", 1);
    cluster.Collect();
    std::erase_if(cluster.network, [&](const auto& sent) { return sent.to != left; });
    cluster.DeliverOne();
    const auto delayed = std::exchange(cluster.network, {});
    cluster.MarkNodeDown(left);
    cluster.ShowMap();
    cluster.Write(primary, "a", "y", 2);
    cluster.Advance(absl::Seconds(1));
    const NodeEntry node = *cluster.state.FindBoot(left);
    ASSERT_TRUE(cluster.Do(Readmit{node.name, node.boot, node.readmissions}));
    ASSERT_TRUE(cluster.Do(AddLearner{0, cluster.entry().epoch, left}));
    cluster.ShowMap();
    while (!cluster.network.empty()) cluster.DeliverOne();  // The report, but no snapshot yet.
    cluster.network = delayed;
    cluster.DeliverOne();
    EXPECT_EQ(cluster.Words(left, "a"), "x");
    EXPECT_EQ(cluster.proposed.empty(), !broken);
  }
}

TEST(ShardReplica, BringsALearnerUpWhileWritesGoOn) {
  ReplicaCluster cluster(4);
  ReplicaId primary = cluster.primary(), learner = NotInSync(cluster);
  std::string large(3000, 'w');
  for (uint64_t i = 1; i <= 400; ++i) cluster.Write(primary, "k" + std::to_string(i), large, i);
  cluster.Run();
  ASSERT_TRUE(cluster.Do(AddLearner{0, 1, learner}));
  cluster.ShowMap();
  uint64_t sequence = 1000;
  for (int i = 0; i < 12; ++i) {
    cluster.Write(primary, "k" + std::to_string(1 + i * 30), "+", ++sequence);
    cluster.Collect();
    for (int k = 0; k < 5 && !cluster.network.empty(); ++k) cluster.DeliverOne();
    ReplicaEffects out;
    cluster.now += absl::Milliseconds(5);
    cluster.members.at(primary).replica->Tick(cluster.now, absl::ZeroDuration(), out);
    cluster.Take(primary, out);
  }
  cluster.Advance(absl::Milliseconds(200));
  EXPECT_TRUE(Contains(cluster.entry().isr, learner));
  for (int i = 1; i <= 400; ++i) {
    std::string key = "k" + std::to_string(i);
    ASSERT_EQ(cluster.Words(learner, key), cluster.Words(primary, key)) << key;
  }
}

// Each message takes four steps to arrive, and the primary makes a write in each step. So the
// learner (the replica that catches up) is always a few writes behind. It must still become an
// in-sync replica (P3.8).
TEST(ShardReplica, LetsALearnerInThatIsAlwaysBehindByWhatIsUnderWay) {
  ReplicaCluster cluster(2, 1);
  const ReplicaId primary = cluster.primary(), learner = NotInSync(cluster);
  ASSERT_TRUE(cluster.Do(AddLearner{0, 1, learner}));
  cluster.ShowMap();
  std::deque<std::pair<int, ReplicaCluster::Sent>> late;
  int step = 0;
  for (; step < 400 && !Contains(cluster.entry().isr, learner); ++step) {
    cluster.now += absl::Milliseconds(1);
    cluster.Write(primary, "a", "x", static_cast<uint64_t>(step) + 1);
    for (ReplicaId id : {primary, learner}) {
      ReplicaEffects out;
      cluster.members.at(id).replica->Tick(cluster.now, absl::ZeroDuration(), out);
      cluster.Take(id, out);
    }
    cluster.Collect();
    for (auto& sent : std::exchange(cluster.network, {}))
      late.emplace_back(step + 4, std::move(sent));
    while (!late.empty() && late.front().first <= step) {
      auto rest = std::exchange(cluster.network, {});
      cluster.network.push_back(std::move(late.front().second));
      late.pop_front();
      cluster.DeliverOne();
      for (auto& sent : rest) cluster.network.push_back(std::move(sent));
    }
    if (!cluster.proposed.empty()) cluster.ApplyProposed();
  }
  EXPECT_LT(step, 100);
  EXPECT_EQ(cluster.Words(learner, "a").substr(0, 10), "xxxxxxxxxx");
}

TEST(ShardReplica, ReplacesWhatALearnerHoldsBeyondThePrimary) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary();
  cluster.Write(old, "a", "x", 1);
  cluster.Run();
  for (ReplicaId id : {cluster.Follower(0), cluster.Follower(1)}) cluster.cut_off.insert(id);
  cluster.Write(old, "a", "y", 2);  // No other replica gets this write.
  cluster.Write(old, "only", "z", 3);
  cluster.Collect();
  cluster.network.clear();
  EXPECT_EQ(cluster.Words(old, "a"), "xy");
  cluster.cut_off = {old};
  cluster.MarkNodeDown(old);
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(300));
  ASSERT_TRUE(Serves(cluster, cluster.primary()));
  cluster.cut_off.clear();
  const NodeEntry node = *cluster.state.FindBoot(old);
  ASSERT_TRUE(cluster.Do(Readmit{node.name, node.boot, node.readmissions}));
  ASSERT_TRUE(cluster.Do(AddLearner{0, cluster.entry().epoch, old}));
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(300));
  EXPECT_TRUE(Contains(cluster.entry().isr, old));
  EXPECT_EQ(cluster.Words(old, "a"), "x");
  EXPECT_EQ(cluster.Words(old, "only"), "-");
}

// A former primary returns as a learner (a replica that must catch up), with a write that was never
// committed. The new primary's snapshot alone must remove that write, because the learner may count
// as in sync before it gets any later changes.
TEST(ShardReplica, ReplacesWhatALearnerHoldsBeyondByTheSnapshotAlone) {
  ReplicaCluster cluster(3);
  const ReplicaId old = cluster.primary();
  for (ReplicaId id : {cluster.Follower(0), cluster.Follower(1)}) cluster.cut_off.insert(id);
  cluster.Write(old, "a", "x", 1);
  cluster.Collect();
  cluster.network.clear();
  cluster.cut_off = {old};
  cluster.MarkNodeDown(old);
  cluster.ShowMap();
  cluster.Advance(absl::Milliseconds(300));
  cluster.cut_off.clear();
  const NodeEntry node = *cluster.state.FindBoot(old);
  ASSERT_TRUE(cluster.Do(Readmit{node.name, node.boot, node.readmissions}));
  ASSERT_TRUE(cluster.Do(AddLearner{0, cluster.entry().epoch, old}));
  cluster.ShowMap();
  // All messages arrive, except those with new changes.
  for (int i = 0; i < 8; ++i) {
    cluster.now += absl::Milliseconds(25);
    ReplicaEffects out;
    cluster.Leader().replica->Tick(cluster.now, absl::ZeroDuration(), out);
    cluster.Take(cluster.primary(), out);
    cluster.Collect();
    while (!cluster.network.empty()) {
      if (!cluster.network.front().frame.empty()) {
        cluster.network.pop_front();
      } else {
        cluster.DeliverOne();
      }
    }
  }
  EXPECT_EQ(cluster.Words(old, "a"), "-");
  cluster.Advance(absl::Seconds(1));
  EXPECT_TRUE(Contains(cluster.entry().isr, old));
}

// When a shard begins to move to another node, its actors may still change their state, for example
// in OnDeactivate(). The new primary must get these last changes.
TEST(ShardReplica, ProposesAMoveOnlyWithTheChangesThatItsBeginningCauses) {
  ReplicaCluster cluster(3);
  const ReplicaId old = cluster.primary(), next = cluster.Follower();
  ReplicaEffects out;
  ASSERT_TRUE(cluster.Leader().replica->BeginMove(cluster.now, next, out).ok());
  ASSERT_EQ(out.serving.at(0), ServingChange::kStopAdmit);
  cluster.Take(old, out);
  cluster.Leader().actors->Change(*cluster.Leader().replica, {7, "a"}).words = "last words";
  cluster.ApplyProposed();
  cluster.Advance(absl::Milliseconds(100));
  EXPECT_EQ(cluster.primary(), next);
  EXPECT_EQ(cluster.Words(next, "a"), "last words");
}

TEST(ShardReplica, ForgetsARemovedActorEverywhere) {
  ReplicaCluster cluster(3);
  ReplicaId primary = cluster.primary(), follower = cluster.Follower();
  cluster.Write(primary, "a", "x", 1);
  cluster.Run();
  auto& member = cluster.members.at(primary);
  member.actors->Change(*member.replica, {7, "a"}).gone = true;
  cluster.Run();
  EXPECT_EQ(cluster.Words(follower, "a"), "-");
  // The store of each replica still has a tombstone for the removed actor. With a heartbeat, the
  // followers learn that all in-sync replicas have the tombstone, so they delete it.
  cluster.Advance(absl::Milliseconds(200));
  for (ReplicaId id : cluster.entry().isr) {
    EXPECT_EQ(cluster.members.at(id).replica->store().size(), 0u) << "tombstone kept by " << id;
  }
}

// ---- Several turns of one actor

TEST(ShardReplica, AloneAnswersTheLastOfSeveralTurnsToo) {
  ReplicaCluster cluster(1, 1);
  HoldToken first = cluster.Write(1, "a", "x", 1);
  HoldToken last = cluster.Write(1, "a", "y", 2);
  cluster.Collect();
  EXPECT_TRUE(cluster.Released(1, first));
  EXPECT_TRUE(cluster.Released(1, last))
      << "the last change must be answered, although no further change follows";
  EXPECT_EQ(cluster.Words(1, "a"), "xy");
}

TEST(ShardReplica, SendsTheTurnsOfOneActorInOneBatch) {
  ReplicaCluster cluster(3);
  ReplicaId primary = cluster.primary();
  HoldToken first = cluster.Write(primary, "a", "x", 1);
  HoldToken last = cluster.Write(primary, "a", "y", 2);
  cluster.Collect();
  // Delivers all messages, but does not let the primary send a second batch. So both writes must be
  // in the first batch.
  while (!cluster.network.empty()) cluster.DeliverOne();
  EXPECT_TRUE(cluster.Released(primary, first));
  EXPECT_TRUE(cluster.Released(primary, last));
  for (ReplicaId id : cluster.entry().isr) EXPECT_EQ(cluster.Words(id, "a"), "xy");
}

// ---- Moving a shard to another primary

TEST(ShardReplica, HandsOverWithoutAWait) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary(), to = cluster.Follower();
  cluster.Advance(absl::Milliseconds(100));
  HoldToken token = cluster.Write(old, "a", "x", 1);
  ReplicaEffects out;
  ASSERT_TRUE(cluster.members.at(old).replica->BeginMove(cluster.now, to, out).ok());
  EXPECT_EQ(out.serving.back(), ServingChange::kStopAdmit);
  EXPECT_TRUE(out.propose.empty()) << "the move must not be proposed while an answer is held";
  cluster.Take(old, out);
  EXPECT_FALSE(cluster.members.at(old).replica->Admit(CallKind::kReadOnly).ok());
  cluster.Run();
  EXPECT_TRUE(cluster.Released(old, token));
  EXPECT_EQ(cluster.primary(), to);
  EXPECT_TRUE(Serves(cluster, to));
  EXPECT_EQ(cluster.members.at(old).serving.back(), ServingChange::kStop);
  EXPECT_EQ(cluster.Words(to, "a"), "x");
}

TEST(ShardReplica, RepeatsAProposedMoveAndServesNothingMeanwhile) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary(), to = cluster.Follower();
  cluster.register_down = true;
  ReplicaEffects out;
  ASSERT_TRUE(cluster.members.at(old).replica->BeginMove(cluster.now, to, out).ok());
  cluster.members.at(old).replica->EndLoopTurn(cluster.now, out);
  ASSERT_EQ(out.propose.size(), 1u);
  ReplicaEffects later;
  cluster.members.at(old).replica->Tick(cluster.now + absl::Milliseconds(200), absl::ZeroDuration(),
                                        later);
  ASSERT_EQ(later.propose.size(), 1u);
  EXPECT_EQ(Describe(later.propose[0]), Describe(out.propose[0]));
  EXPECT_FALSE(cluster.members.at(old).replica->Admit(CallKind::kReadOnly).ok());
}

TEST(ShardReplica, WithdrawsAProposedMoveThatIsRefused) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary(), to = cluster.Follower();
  cluster.register_down = true;
  ReplicaEffects out;
  ASSERT_TRUE(cluster.members.at(old).replica->BeginMove(cluster.now, to, out).ok());
  cluster.Take(old, out);
  const NodeEntry node = *cluster.state.FindBoot(to);
  ASSERT_TRUE(cluster.Do(Drain{node.name, node.boot}));
  cluster.register_down = false;
  cluster.Advance(absl::Milliseconds(400));
  EXPECT_FALSE(cluster.members.at(old).replica->Admit(CallKind::kReadOnly).ok());
  cluster.Advance(absl::Milliseconds(400));
  EXPECT_EQ(cluster.primary(), old);
  EXPECT_EQ(cluster.members.at(old).serving.back(), ServingChange::kAdmit);
  EXPECT_TRUE(cluster.members.at(old).replica->Admit(CallKind::kMutating).ok());
}

TEST(ShardReplica, GivesUpAMoveThatCannotDrain) {
  ReplicaCluster cluster(3);
  ReplicaId old = cluster.primary();
  cluster.members.at(old).actors->busy = true;
  ReplicaEffects out;
  ASSERT_TRUE(
      cluster.members.at(old).replica->BeginMove(cluster.now, cluster.Follower(), out).ok());
  cluster.Take(old, out);
  cluster.Advance(absl::Seconds(6));
  EXPECT_EQ(cluster.primary(), old);
  EXPECT_EQ(cluster.members.at(old).serving.back(), ServingChange::kAdmit);
  EXPECT_TRUE(cluster.members.at(old).replica->Admit(CallKind::kMutating).ok());
}

}  // namespace
}  // namespace troupe
