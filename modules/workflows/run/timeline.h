// Shows the workflows of an actor to clients: the methods of workflows.capnp that only read.
//
// Used on the actor's event loop.
#pragma once

#include "troupe/workflows/run/workflow_part.h"

namespace troupe::workflows {

void ListWorkflows(WorkflowPart& part, schema::HasWorkflows::ListWorkflowsParams::Reader params,
                   schema::HasWorkflows::ListWorkflowsResults::Builder out);

// `record` is that of the workflow which `params` name.
void DescribeWorkflow(WorkflowPart& part, const Record& record,
                      schema::HasWorkflows::DescribeWorkflowParams::Reader params,
                      schema::HasWorkflows::DescribeWorkflowResults::Builder out);

}  // namespace troupe::workflows
