# The types of shelves.cc, and their states in several builds.

@0xa7d3c1e95b20f648;

interface Shelf {
  put @0 (name :Text, count :UInt32) -> ();
}
interface Gauge {
  put @0 (name :Text, count :UInt32) -> ();
}
interface Meter {
  put @0 (name :Text, count :UInt32) -> ();
}

struct Item { name @0 :Text; count @1 :UInt32; }
struct Stock { item @0 :Item; }

struct OlderItem { name @0 :Text; }
struct OlderStock { item @0 :OlderItem; }

struct RenumberedItem { count @0 :UInt32; name @1 :Text; }
struct RenumberedStock { item @0 :RenumberedItem; }
