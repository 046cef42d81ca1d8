// OwnTopics: the part of an actor that remembers its own topics, and erases their messages when the
// actor is erased.
//
// A topic is an actor's own once the actor has published to it by GetOwnTopic().
//
// For one event loop only.
#pragma once

#include <string_view>

#include "troupe/actors/activation/actor_parts.h"

namespace troupe {

class OwnTopics final : public ActorPart {
 public:
  explicit OwnTopics(ActorParts& actor) : actor_(actor) {}

  // Called when the running turn of `actor` has published to `topic`.
  static void Add(ActorParts& actor, const ActorId& topic);
  // Returns true if this head row of Topics::kTable belongs to an OwnTopics, and not to a topic.
  static bool IsHead(std::string_view row);

  void OnErase() override;

 private:
  ActorParts& actor_;
};

}  // namespace troupe
