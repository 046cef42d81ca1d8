// OwnTopics: the part of an actor that remembers its own topics, and erases their messages when the
// actor is erased.
//
// A topic is an actor's own if the actor has published to it, and if its name has the actor's key
// as a whole word: "r7", "room-r7" and "r7/typing" are names for Room/r7, but "r70" is not. Other
// topics have the messages of many actors, and none of these may take the history of all.
//
// For one event loop only.
#pragma once

#include <string_view>

#include "troupe/actors/activation/actor_parts.h"

namespace troupe {

class OwnTopics final : public ActorPart {
 public:
  explicit OwnTopics(ActorParts& actor) : actor_(actor) {}

  // Called when the running turn of `actor` publishes to `topic`.
  static void NotePublishing(ActorParts& actor, const ActorId& topic);
  // Returns true if this head row of Topics::kTable belongs to an OwnTopics, and not to a topic.
  static bool IsHead(std::string_view row);

  void OnErase() override;

 private:
  ActorParts& actor_;
};

}  // namespace troupe
