// The parts of the generated code that concern workflows and signals. Each function returns an
// empty text, or its argument, for a method or an interface that has nothing to do with them.
#pragma once

#include <string>

#include "model.h"

namespace troupe::capnpc {

// ---- For the header
std::string SignalInfoText(const Interface& interface);       // After the values.
std::string WorkflowMembersText(const Interface& interface);  // Within the class Actor.

// Lets the function of the class Ref in `text`, if it starts a workflow, return a Started<>.
std::string ReturningStarted(const Interface& interface, const Method& method, std::string text);

// ---- For the function bodies
std::string WorkflowCaseText(const Method& method);  // The statement that runs its call.
std::string CallWorkflowText(const Interface& interface);

}  // namespace troupe::capnpc
