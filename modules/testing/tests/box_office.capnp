# A box office sells or holds seats, and buyers get mail.
@0xe1c47d05b3a98f26;

using Troupe = import "/troupe/actors/troupe.capnp";

interface BoxOffice $Troupe.actor(state = "BoxOfficeState") {
  open @0 (seats :UInt32) -> ();
  sell @1 (seats :UInt32, to :Text) -> (left :UInt32);
  # sell() sends a mail to the buyer.
  hold @2 (seats :UInt32) -> ();
  # hold() keeps the seats for 15 minutes. Then they are free again.
  left @3 () -> (seats :UInt32) $Troupe.readOnly;
}
struct BoxOfficeState {
  free @0 :UInt32;
  held @1 :UInt32;
}

interface Mailer $Troupe.actor() {
  send @0 (to :Text, text :Text) -> (number :UInt64);
}
