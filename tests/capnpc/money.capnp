# A value type and an interface that other files use.
@0xd17c9e4ab2f06835;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("kinds");
using Troupe = import "/troupe/actors/troupe.capnp";

struct Money {
  # An amount in a currency.
  units @0 :Int64;
  currency @1 :Text = "EUR";
}

struct Ledger $Troupe.reader {  # There is no copy in C++: the struct is read in the message.
  lines @0 :UInt32;
}

interface Named $Troupe.actor() {
  # An actor that has a name.
  name @0 () -> (name :Text) $Troupe.readOnly;
}
