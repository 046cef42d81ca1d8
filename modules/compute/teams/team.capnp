# RankTeam: the actor of one team. It alone decides where the ranks run, when they start again, and
# which step is saved. Rules: docs/protocol.md P7.
#
# Each node calls sync() when its ranks have news, when a node with ranks is gone, while it waits for
# a step or a fence, and when Jobs (node/jobs.capnp) says that an epoch has begun or the team has
# ended. The node then does what the answer says. team_state.h explains the fields.

@0x9b3e71c5d08a46f2;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::compute");
using Troupe = import "/troupe/actors/troupe.capnp";
using Blob = import "/troupe/compute/blob.capnp".Blob;

interface RankTeam $Troupe.actor(state = "TeamRecord") {
  start @0 (team :TeamRecord) -> ();
  # Only the id, the options and the candidates of `team` are set.
  sync @1 (news :NodeNews) -> (team :TeamRecord);
  # For nodes. The answer has no candidates, no results and no parts of an unfinished step.
  cancel @2 (afterNextStep :Bool) -> ();
  status @3 () -> (team :TeamRecord);
  # For clients. The answer has results if the team has finished. It names no blobs, because a client
  # could erase them. The method is not readOnly, so that the actor's shard needs no read leases,
  # which would delay its failover.
}

struct TeamNode {
  name @0 :Text;
  boot @1 :UInt64;
  address @2 :Text;
  zone @3 :Text;
}

struct TeamCandidates {
  # The nodes that can run ranks, according to one version of the cluster map.
  mapVersion @0 :UInt64;
  nodes @1 :List(TeamNode);
}

struct RankPart {
  # The data that one rank has saved.
  rank @0 :UInt32;
  step @1 :UInt64;
  blob @2 :Blob;
  obsolete @3 :UInt64;
  origin @4 :UInt64;
}

struct TeamSlots {
  nodes @0 :List(Text);
  count @1 :Int32;
}

struct DiskChore {
  phase @0 :UInt8;
  parts @1 :List(RankPart);
  note @2 :Text;
  run @3 :UInt64;
}

struct RankResult {
  rank @0 :UInt32;
  text @1 :Data;
}

struct RankFault {
  why @0 :Text;
  exitCode @1 :Int32;
  crashedRank @2 :Int32 = -1;
}

struct TeamFence {
  done @0 :UInt32;
  result @1 :Data;
  readers @2 :List(UInt32);
  shares @3 :List(RankResult);  # `rank` is the index of a node.
}

struct TeamWatchdog {
  savedAtMs @0 :Int64;
  longestMs @1 :Int64;
  steps @2 :UInt32;
  hangs @3 :UInt32;
}

struct TeamRecord $Troupe.reader {
  idHi @0 :UInt64;  # Random. Tells this team from earlier teams of the same name.
  idLo @1 :UInt64;
  secretHi @21 :UInt64;
  secretLo @22 :UInt64;

  function @2 :Text;  # This block has the TeamOptions (team.h).
  ranks @3 :UInt32;
  arguments @4 :List(Text);
  firstNodes @5 :List(Text);
  waitLimitMs @6 :UInt64;
  restartsMax @7 :UInt32;
  replicas @20 :Int32;
  slots @23 :List(TeamSlots);
  saveDir @24 :Text;
  restartWithoutCheckpoints @35 :Bool;
  resume @36 :Bool;
  build @37 :UInt64;
  run @38 :UInt64;
  outputDir @42 :Text;
  mayDiffer @43 :List(Text);
  rehearse @44 :Bool;
  privateNetwork @45 :Bool;
  fixedSums @46 :Bool = true;
  hangLimitMs @47 :UInt64;

  state @8 :UInt8;          # A TeamStatus::State.
  epoch @9 :UInt32;         # The number of restarts.
  setbacks @10 :UInt32;
  why @11 :Text;            # The reason of the failure, or else of the last restart.
  candidates @12 :TeamCandidates;
  nodes @13 :List(TeamNode);     # The nodes that have ranks.
  nodeOfRank @14 :List(UInt16);  # Indexes into `nodes`.
  saved @15 :List(RankPart);     # Empty, or the parts of all ranks for the saved step.
  saving @16 :List(RankPart);    # The parts of the next step that are stored so far.
  results @17 :List(RankResult); # Of the ranks that have finished in this epoch.
  hasRestoredStep @18 :Bool;     # True if a step was saved when this epoch began.
  restoredStep @19 :UInt64;
  phase @25 :UInt8;
  beganMs @26 :Int64;
  epochBeganMs @27 :Int64;
  returns @28 :UInt32;
  crashed @29 :List(UInt16);
  exitCode @30 :Int32;
  warning @31 :Text;
  unwritten @32 :List(RankPart);
  savedAwaitsDisk @33 :Bool;
  absence @34 :Text;
  usesCheckpoints @39 :Bool;
  hasNotice @40 :Bool;
  stopping @41 :UInt8;
  usesMpi @48 :Bool;
  usesOutput @49 :Bool;
  mayHaveStoppedEarly @50 :Bool;
  finishedEpoch @51 :UInt32;
  fault @52 :RankFault;  # If set, each node with ranks answers with `isWell`, or an interruption.
  well @53 :List(UInt32);
  fence @54 :TeamFence;
  watchdog @55 :TeamWatchdog;
  rehearsing @56 :List(RankResult);
  rehearsed @57 :List(RankResult);
  hasRehearsed @58 :Bool;
}

struct NodeNews $Troupe.reader {
  # What a node knows about one epoch of a team. The actor ignores news of any other epoch.
  idHi @0 :UInt64;
  idLo @1 :UInt64;
  epoch @2 :UInt32;
  interruption @3 :Text;  # If set: why the ranks must start again.
  candidates @4 :TeamCandidates;  # Set with an interruption or parts, if newer than the actor's.
  failure @5 :Text;       # If set: why the team must fail.
  parts @6 :List(RankPart);
  results @7 :List(RankResult);
  exitCode @8 :Int32;
  crashedRank @9 :Int32 = -1;
  stepIsLost @10 :Bool;
  warning @11 :Text;
  done @12 :DiskChore;
  absence @13 :Text;
  usesCheckpoints @14 :Bool;
  nodeLeaves @15 :Bool;
  node @16 :UInt64;
  usesMpi @17 :Bool;
  usesOutput @18 :Bool;
  mayHaveStoppedEarly @19 :Bool;
  fault @20 :RankFault;
  isWell @21 :Bool;
  fencesSeen @22 :UInt32;
  hasShare @23 :Bool;
  share @24 :Data;  # Of the next fence. The node repeats it until the answer has the result.
  rehearsed @25 :List(RankResult);
}
