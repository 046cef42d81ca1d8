// Finds the workflows of a cluster for the commands of the module `workflows`.
//
// A query finds the actors that have a workflow with the wanted status, without activating any.
// Only these are then asked for their workflows.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "module_commands.h"
#include "troupe/http/json/json_workflows.h"
#include "troupe/workflows/workflows.capnp.h"

namespace troupe {

// Reads TYPE/KEY, TYPE/PREFIX* or *. The key, too, becomes a prefix. Throws for an unknown type.
WorkflowFilter FilterOfActors(const std::string& which, const ClusterState& map);

// Calls `visit` for each workflow, up to `limit` unless that is 0, and returns the exit code. A
// type or an actor that fails is reported, and does not hide the others.
using VisitWorkflow = std::function<void(const ActorId& actor, schema::WorkflowInfo::Reader info)>;
int ForEachWorkflow(Connection& connection, const CallCommand& command,
                    const WorkflowFilter& filter, uint64_t limit, const VisitWorkflow& visit);

// Prints the workflows with this id of the actors `which`, and returns the exit code.
int ShowWorkflows(Connection& connection, const CallCommand& command, const std::string& which,
                  const std::string& id);

// Adds `troupe workflows`, which shows workflows, retries stuck ones, or lets them fail.
void AddStuckWorkflowsCommand(ModuleCommands& modules);
// Adds `troupe markers`, which lists the markers of Patched() and switches them.
void AddMarkersCommand(ModuleCommands& modules);

}  // namespace troupe
