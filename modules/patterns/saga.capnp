# The progress of a saga (saga.h). The actor that runs the saga saves the progress in its state.

@0xb7d2f05e9c4a1836;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::schema");

struct SagaProgress {
  done @0 :UInt32;         # Number of steps that are done and not undone.
  failed @1 :Bool;         # A step has failed, and the steps before it are being undone.
  failedStep @2 :UInt32;   # Number of the failed step. 0: the first one.
  error @3 :Text;          # The error message of the failed step.
  trouble @4 :List(Text);  # Errors of steps that could not be undone.
  refused @5 :Bool;        # True if the callee of the failed step returned the error, false if
                           # troupe did.
}
