# The interfaces of the examples in docs/patterns.
@0xd9e9c713177ce5e2;
using Troupe = import "/troupe/actors/troupe.capnp";

# ---- saga.md

interface Vendor $Troupe.actor(state = "VendorState") {
  open @0 (places :UInt32) -> ();
  reserve @1 (booking :Text) -> () $Troupe.throws(["FullyBooked"]);
  release @2 (booking :Text) -> ();
}
struct VendorState {
  places @0 :UInt32;
  bookings @1 :Troupe.Set(Text);
}
struct FullyBooked { vendor @0 :Text; }

interface Traveler $Troupe.actor(state = "TravelerState") {
  book @0 (id :Text, flight :Vendor, hotel :Vendor, car :Vendor) -> (booking :Text)
      $Troupe.workflow $Troupe.throws(["FullyBooked"]);
}
struct TravelerState {}

# ---- rate-limiter.md

interface RateLimiter $Troupe.actor(state = "RateLimiterState") {
  acquire @0 () -> (allowed :Bool, retryAfter :Troupe.Duration);
}
struct RateLimiterState { fullAt @0 :Troupe.Time; }

# ---- scheduled-job.md

interface StockCheck $Troupe.actor(state = "StockCheckState") {
  schedule @0 (cron :Text, timeZone :Text, products :List(Text)) -> ();
  unschedule @1 () -> ();
  run @2 (id :Text, products :List(Text)) -> (low :List(Text)) $Troupe.workflow;
}
struct StockCheckState {
  products @0 :List(Text);
  lastRun @1 :Text;
  skipped @2 :UInt32;
  low @3 :List(Text);
}

# ---- unique-value.md

interface Member $Troupe.actor(state = "MemberState") {
  setEmail @0 (email :Text) -> () $Troupe.throws(["EmailTaken"]);
}
struct MemberState { email @0 :Text; }

interface EmailIndex $Troupe.actor(state = "EmailIndexState") {
  claim @0 (member :Text) -> () $Troupe.throws(["EmailTaken"]);
  release @1 () -> ();
  owner @2 () -> (member :Text) $Troupe.readOnly;
}
struct EmailIndexState { owner @0 :Text; }
struct EmailTaken { email @0 :Text; }

# ---- hot-key.md

interface LikeStripe $Troupe.actor(state = "LikeStripeState") {
  like @0 () -> ();
}
struct LikeStripeState { unsent @0 :UInt64; }

interface LikeTotal $Troupe.actor(state = "LikeTotalState") {
  add @0 (likes :UInt64) -> ();
  count @1 () -> (likes :UInt64) $Troupe.readOnly;
}
struct LikeTotalState { likes @0 :UInt64; }

# ---- game-room.md

interface Game $Troupe.actor(state = "GameState") {
  join @0 () -> (mark :Text, ticket :Text) $Troupe.throws(["Illegal"]);
  move @1 (ticket :Text, cell :UInt8) -> (board :Board) $Troupe.throws(["Illegal"]);
  look @2 () -> (board :Board) $Troupe.readOnly;
}
struct GameState {
  tickets @0 :List(Text);  # Of X and of O.
  board @1 :Board;
}
struct Board {
  cells @0 :Text = ".........";
  moves @1 :UInt8;
  result @2 :Text;  # Empty while the game goes on.
}
struct Illegal { reason @0 :Text; }

interface GameEvents $Troupe.actor() {
  changed @0 (board :Board) -> ();
}
