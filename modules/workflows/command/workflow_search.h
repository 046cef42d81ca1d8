// Finds the workflows of a cluster for the commands of the module `workflows`.
//
// A query finds the actors that have a workflow with the wanted status, without activating any.
// Only these are then asked for their workflows.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "module_commands.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe {

std::vector<std::string> ListedStatuses();  // Those that WorkflowListing::status may name.

// Calls `visit` for each workflow, and returns the exit code. A type or an actor that fails is
// reported, and does not hide the others.
using VisitWorkflow = std::function<void(const ActorId& actor, schema::WorkflowInfo::Reader info)>;
int ForEachWorkflow(Connection& connection, const CallCommand& command,
                    const WorkflowListing& listing, const VisitWorkflow& visit);

// Adds `troupe workflows`, which retries stuck workflows or lets them fail.
void AddStuckWorkflowsCommand(ModuleCommands& modules);
// Adds `troupe markers`, which lists the markers of Patched() and switches them.
void AddMarkersCommand(ModuleCommands& modules);

}  // namespace troupe
