# Blob: names immutable bytes that the cluster stores, in parameters, results and state.
#
#   using Blob = import "/troupe/compute/blob.capnp".Blob;
#   interface Resizer $Troupe.actor() { resize @0 (photo :Blob) -> (small :Blob); }
#
# In C++, it is a troupe::Blob (blob.h).

@0xe81f5a6c03b7d492;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::schema");
using Troupe = import "/troupe/actors/troupe.capnp";

struct Blob $Troupe.cppClass(name = "troupe::Blob", header = "troupe/compute/blob.h") {
  idHi @0 :UInt64;      # The id is random, and decides which nodes store the blob. Zero: no blob.
  idLo @1 :UInt64;
  size @2 :UInt64;      # In bytes.
  checksum @3 :UInt64;  # Equal bytes have equal checksums.
  home @4 :UInt64;      # The boot number of the node that got the first replica, or zero.
}
