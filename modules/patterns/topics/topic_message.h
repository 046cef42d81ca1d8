// Encodes, decodes and checks the messages of topics.
//
// Pure. Errors are thrown as FAILED.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "capnp/schema.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topic_actor.h"

namespace troupe {

// Returns the call of Listener.missed.
TopicMessage MissedNotice(const std::string& topic, uint64_t count, uint64_t next);

// Both leave out the publisher. Reading throws if the parameters are not a message.
void WriteMessage(const TopicMessage& message, schema::TopicMessage::Builder out);
TopicMessage ReadMessage(schema::TopicMessage::Reader in);

// Throws if the message is a call that only the framework makes.
void CheckPublishable(const TopicMessage& message);
// Throws unless the message is of the topic's language, if that is known, and its parameters are
// sound and no larger than they seem.
void CheckMessageOfClient(const TopicMessage& message,
                          const std::optional<capnp::InterfaceSchema>& language);

}  // namespace troupe
