@0xa86d0c4f13b7e925;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Login $Troupe.actor(state = "LoginState") {
  # The key is a user's name. The first call sets the password.
  signIn @0 (password :Text $Troupe.secret) -> (token :Text $Troupe.secret)
      $Troupe.throws(["Refused"]);
  signOut @1 () -> ();  # Revokes the caller's token.
}
struct LoginState {
  salt @0 :Text;
  hash @1 :Text $Troupe.secret;
}

interface Room $Troupe.actor(state = "RoomState") {
  # A post whose `id` the room has already is dropped, so a page may always send it again.
  say @0 (text :Text, id :Text = "") -> () $Troupe.throws(["Refused"]);
  look @1 () -> (view :RoomView) $Troupe.readOnly;
}
struct RoomState { posts @0 :List(Post); }
struct RoomView {
  posts @0 :List(Post);
  users @1 :List(Text);
}
struct Post {
  number @0 :UInt32;
  who @1 :Text;
  text @2 :Text;
  id @3 :Text;
}

interface RoomEvents $Troupe.actor() {
  # The messages of a room's topic.
  posted @0 (post :Post) -> ();
  joined @1 (user :Text) -> ();
  left @2 (user :Text) -> ();
}

struct Refused { why @0 :Text; }

# For chat.cc, which needs nothing but a topic.
interface Guest $Troupe.actor() {
  said @0 (who :Text, text :Text) -> ();
}
