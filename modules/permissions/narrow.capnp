# The row in which an actor lists the refs that Narrow() has made.

@0xb95d72e0a3c6184f;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct Facets {
  list @0 :List(Facet);   # At most 1024, with at most 64 KiB together.

  struct Facet {
    secret @0 :Data;      # 32 hexadecimal digits. Whoever knows them may call the methods.
    methods @1 :List(Method);
  }
  struct Method {
    interface @0 :UInt64;
    method @1 :UInt16;
  }
}
