// WhyTooNew(): decides whether a program may run an actor that a newer one has saved
// (docs/protocol.md P6.8).
//
// Pure. Throws if the state is malformed.
#pragma once

#include <string>

#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/type_table.h"

namespace troupe {

class UnknownFields;

// These return why the program would lose a part of the actor by saving it, or an empty string.
// `program` names it in that text, as in "the program on node n2". `unknown` is null if it has all
// fields, and `field` is the result of ActorPart::FindUnknownField().
std::string WhyStateIsTooNew(const ActorType& type, IncomingMessage& state,
                             const UnknownFields* unknown, const std::string& program);
std::string WhyRowsAreTooNew(const ActorType& type, const std::string& field,
                             const std::string& program);

}  // namespace troupe
