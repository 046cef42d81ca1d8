# BanList: the users and tokens that the public port refuses. C++ programs call it through bans.h, and
# operators by `troupe call BanList/all ...`. README.md has the rules.
#
# The cluster has one such actor, with the key "all". Each worker that serves a public port keeps a
# copy: it reads the list once with `list` and `removals`, and from then on reads the `changes`.

@0xf2b85c07d91e4a63;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::schema");
using Troupe = import "/troupe/actors/troupe.capnp";

interface BanList {
  ban @0 (user :Text, duration :Troupe.Optional(Troupe.Duration)) -> ();
  # Without a duration, the ban lasts until `unban`.
  unban @1 (user :Text) -> ();
  kick @2 (user :Text, places :List(Troupe.ActorRef)) -> ();
  # A place is an actor that the user has joined, or the actor of a topic that the user reads.
  disconnect @3 (user :Text) -> ();
  bannedUntil @4 (user :Text) -> (until :Troupe.Optional(Troupe.Time)) $Troupe.readOnly;

  revoke @7 (user :Text, tokenId :Text, duration :Troupe.Duration) -> ();
  # Refuses the user's tokens whose claim `jti` is `tokenId`. `duration` must outlast them.

  lapse @9 (user :Text, removal :UInt64 $Troupe.bigint) -> ();
  # A worker reports that the rules no longer let this user read a topic. The list makes a removal
  # of that name, and ends nothing.

  list @5 (after :Text, revoked :Bool) -> (bans :List(BannedUser), more :Bool, newest :BanMark)
      $Troupe.readOnly;
  # Returns the bans whose users' names follow `after`, and the last change that they include. With
  # `revoked`, it returns the revoked tokens instead, and `after` is a user's name, a line break and
  # a token's id. A node of 1.0.0-rc.1 ignores `revoked`, so the worker reads the bans twice.

  removals @8 (from :UInt64 $Troupe.bigint) -> (removals :List(BanRemoval), more :Bool)
      $Troupe.readOnly;
  # Returns the removals whose names are at least `from`, in the order of their names.

  changes @6 (after :BanMark) -> (known :Bool, changes :List(BanChange), more :Bool) $Troupe.readOnly;
  # `known` is false if the list does not have that change. The worker must then read all bans again.
}

interface BanNews {
  # The language of the topic "all", by which the list wakes the workers. They trust only what they
  # then read from the list, so a message that is lost or forged does no harm.
  changed @0 () -> ();
}

struct BannedUser {
  user @0 :Text;
  until @1 :Troupe.Time;
  tokenId @2 :Text;  # Empty for a ban.
}

struct BanRemoval {
  # A user's last ban, or last kick or lapse at one place (bans/removals.h).
  name @0 :UInt64 $Troupe.bigint;
  nonce @1 :UInt64 $Troupe.bigint;  # That of the change.
}

struct BanMark {
  # Names one change. Both fields are 0 before the first.
  number @0 :UInt64;
  nonce @1 :UInt64 $Troupe.bigint;
  # Drawn at random, because a list that is erased or restored uses its numbers again.
}

struct BanChange {
  mark @0 :BanMark;
  kind @1 :Kind;  # A worker skips a kind that it does not know.
  user @2 :Text;
  until @3 :Troupe.Time;             # For `ban` and `revoke`.
  places @4 :List(Troupe.ActorRef);  # For `kick`.
  tokenId @5 :Text;                  # For `revoke`.
  forgetsRemovals @6 :Bool;          # The list was full, and has dropped all earlier removals.
  removal @7 :UInt64 $Troupe.bigint; # For `lapse`.

  enum Kind {
    ban @0;
    unban @1;
    kick @2;
    disconnect @3;
    revoke @4;
    lapse @5;
  }
}

struct BanListState {
  # Empty, because all is in StateMaps. A type with a state does not start again by itself after a
  # loss, which would lift all bans unnoticed.
}
