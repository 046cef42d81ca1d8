# Shops: test actors with the ordinary code of a service that moves money (shops.h).
@0xb83f5a07c9d1e264;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::sim");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Shop $Troupe.actor(state = "ShopState") {
  # A *payment* has a number of its own, which its payer and its payee both note.

  pay @0 (first :UInt64, to :Text, together :Bool) -> ();
  # pay() makes one payment to each word of `to`, numbered from `first` on. It awaits them one by
  # one, or `together`, and goes on after one has failed. Sometimes it uses transactions.
  send @1 (payment :UInt64, to :Text) -> ();  # Makes the payment as a one-way call.
  payCarelessly @2 (payment :UInt64) -> ();   # Chooses the payee by a chance that is not recorded.
  deposit @3 (payment :UInt64, amount :Int64, stamp :Text) -> ();

  order @4 (payment :UInt64, at :Text) -> ();  # Tells `at` to fulfil the order.
  fulfil @5 (payment :UInt64, to :Text) -> ();
  # fulfil() makes an invoice, has a service outside charge it, and makes the payment.

  balance @6 () -> (balance :Int64) $Troupe.readOnly;
  show @7 () -> (state :ShopState) $Troupe.readOnly;
}

struct ShopState {
  balance @0 :Int64;
  paid @1 :List(UInt64);
  received @2 :List(UInt64);
  ordered @3 :List(UInt64);
  fulfilled @4 :List(UInt64);
}
