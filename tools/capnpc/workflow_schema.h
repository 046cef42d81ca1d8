// Adds to a schema what its workflows imply, before any code is generated from it. For
//
//   interface Invoice { collect @0 (id :Text) -> (paid :UInt64) $Troupe.workflow; }
//
// the compiled schema is as if its author had written:
//
//   interface InvoiceCollectWorkflow {
//     collectResult @0 (id :Text) -> (paid :UInt64) $Troupe.readOnly;
//     collectAgain @1 (id :Text, endedRun :Text) -> WorkflowStart;  # Further parameters follow.
//   }
//   interface Invoice extends(HasWorkflows, InvoiceCollectWorkflow) {
//     collect @0 (id :Text) -> WorkflowStart $Troupe.workflow;
//   }
//
// So all that works from a compiled schema, such as JSON, the clients in other languages and
// permissions, finds ordinary methods. The new methods have an interface of their own, because the
// next number in Invoice belongs to the method that its author adds tomorrow.
#pragma once

#include "capnp/schema.capnp.h"

namespace troupe::capnpc {

inline constexpr uint64_t kWorkflowStartStruct = 0xb7d41c92e5a8f360;  // As in workflows.capnp.

// Cap'n Proto allows an interface 64 ancestors, and each workflow takes one.
inline constexpr int kWorkflowsOfActorMax = 48;

// Writes the completed request into `out` and returns true, unless `request` has no workflows.
// Throws if it has some, and this program was built from a tree without the modules.
bool AddWorkflowMethods(capnp::schema::CodeGeneratorRequest::Reader request,
                        capnp::schema::CodeGeneratorRequest::Builder out);

}  // namespace troupe::capnpc
