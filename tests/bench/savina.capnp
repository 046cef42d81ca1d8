# Workloads after the Savina suite, for the benchmarks peers and instructions. peers/caf_main.cc sends
# the same messages for the kinds ring and fork.
#
# A Boss hands out jobs to numbered Clerks, and starts a new job whenever one is finished. Savina
# sends all messages at once, which would measure how queues grow. All calls between actors are
# one-way, except for add(). Each call adds 1 to the count of its Clerk, so the sum checks the work.
# A Boss has any key, and its Clerks have the keys NUMBER/KEY.
#
# Source: Imam & Sarkar, "Savina - An Actor Benchmark Suite", 2014.

@0xd3a85c1e7b94f026;

using Troupe = import "/troupe/actors/troupe.capnp";
using import "inside.capnp".Bell;

enum JobKind {
  ring @0;  # Each Clerk calls the next one.
  fork @1;  # The Boss calls one Clerk many times.
  big @2;   # One Clerk pings random Clerks, one after the other.
  bank @3;  # A random Clerk calls another one, and waits for the answer.
  relay @4; # Like ring, but each Clerk first awaits a call of a Target.
}

interface Boss $Troupe.actor(state = "BossState") {
  start @0 (kind :JobKind, clerks :UInt64, calls :UInt64, width :UInt64, jobs :UInt64, bell :Bell)
      -> ();
  # Runs `jobs` jobs of `calls` calls each, `width` of them at a time, and then rings the bell.

  finished @1 () -> ();
}
struct BossState {
  kind @0 :JobKind;
  clerks @1 :UInt64;
  calls @2 :UInt64;
  left @3 :UInt64;
  open @4 :UInt64;
}

interface Clerk $Troupe.actor(state = "ClerkState") {
  # `left` is the number of calls of the job that follow this one.
  hop @0 (clerks :UInt64, left :UInt64) -> ();
  take @1 (left :UInt64) -> ();
  ping @2 (from :UInt64, clerks :UInt64, left :UInt64) -> ();
  pong @3 (clerks :UInt64, left :UInt64) -> ();
  transfer @4 (to :UInt64) -> ();
  add @5 (by :UInt64) -> (count :UInt64);
  relay @6 (clerks :UInt64, left :UInt64) -> ();
}
struct ClerkState { count @0 :UInt64; }

interface DurableClerk $Troupe.actor(state = "ClerkState") {
  add @0 (by :UInt64) -> (count :UInt64);
}
