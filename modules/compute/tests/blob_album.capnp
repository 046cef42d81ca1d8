# The actor of modules/compute/docs/blobs.md.
@0xa6c1f08e52d7b934;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::blob_test");
using Troupe = import "/troupe/actors/troupe.capnp";
using Blob = import "/troupe/compute/blob.capnp".Blob;

interface Album $Troupe.actor(state = "AlbumState") {
  setCover @0 (photo :Blob) -> ();
  thumbnail @1 () -> (small :Blob);
}

struct AlbumState {
  cover @0 :Blob;
}
