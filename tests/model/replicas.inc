// The replicas of a shard, as docs/protocol.md P3 provides them. The including model defines the
// type Data, and Copy(from, to) and Same(a, b) for it.
//
// There is one batch under way at a time. A successor has it or not, and the other follower may
// differ until the successor's first batch has reconciled them.

typedef Shard {
  Data live;       // What the primary has in memory.
  Data batch;      // After the newest batch.
  Data safe;       // After the newest batch that all replicas have.
  Data follower[2];
  bool reconciling;
}

#define Serves(s) (!s.reconciling || serves_unreconciled)
#define AllHave(s) (Same(s.follower[0], s.batch) && Same(s.follower[1], s.batch))
#define Settled(s) (!s.reconciling && AllHave(s) && Same(s.safe, s.batch))

byte failovers;

// A learner replaces the elected follower at once.
inline Elect(s, i) {
  Copy(s.follower[i], s.live); Copy(s.live, s.batch); Copy(s.live, s.safe);
  s.reconciling = true
}

// The followers are alike, so it is enough that the first always gets a batch first. A move is a
// failover in which nothing is lost.
#define REPLICATE(s, OnBatch, OnNewPrimary)                                              \
  :: d_step { Settled(s) -> Copy(s.live, s.batch); OnBatch }                             \
  :: d_step { Copy(s.batch, s.follower[0]) }                                             \
  :: d_step { Same(s.follower[0], s.batch) -> Copy(s.batch, s.follower[1]) }             \
  :: d_step { AllHave(s) -> Copy(s.batch, s.safe); s.reconciling = false }               \
  :: d_step { failovers < FAILOVERS -> failovers++; Elect(s, 0); OnNewPrimary }          \
  :: d_step { failovers < FAILOVERS -> failovers++; Elect(s, 1); OnNewPrimary }          \
  :: d_step { Settled(s) && Same(s.live, s.safe) -> Elect(s, 0); OnNewPrimary }
