@0xa1f7c3926de0b854;
# Test actors: Upload is a file that streams write to. It also streams its lines to an observer.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Sink $Troupe.actor() {
  # An observer to which Upload actors stream their lines.
  line @0 (number :UInt64, text :Text) -> stream;
}

interface Upload $Troupe.actor(state = "UploadState") {
  write @0 (number :UInt64, chunk :Data) -> stream;
  # write() expects a `number` that rises by one from 0, and refuses any other.

  look @1 () -> (chunks :UInt64, bytes :UInt64, refused :UInt64) $Troupe.readOnly;

  read @2 (to :Sink, lines :UInt64, bytes :UInt32) -> (error :Text);
  # read() streams `lines` lines of `bytes` bytes each to an observer.

  copy @3 (to :Upload, chunks :UInt64, bytes :UInt32) -> ();
  # copy() streams chunks to another file before it returns.

  tellEach @4 (to :Upload, chunks :UInt64) -> ();
}

struct UploadState {
  chunks @0 :UInt64;
  bytes @1 :UInt64;
}
