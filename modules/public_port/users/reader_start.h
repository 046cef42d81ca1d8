// ReaderStart: decides where a user begins to read a topic.
//
// A reader that reconnects names the place of its last message, and gets all later ones. But a new
// member of a room must not name an earlier place, and so read what was said before. The port
// therefore signs each place that it hands out, for that user and topic. Any node accepts a signed
// place, so nothing is stored about readers. Other places need the rule `history`. Without it, the
// reader begins at the end of the topic, and is told of a gap.
//
// A member who was removed and admitted again must not read what was said in between. So each
// removal (bans/removals.h) changes the key of the signatures.
//
// For one event loop only.
#pragma once

#include <memory>

#include "troupe/http/feeds/topic_feeds.h"
#include "troupe/public_port/users/public_users.h"

namespace troupe {

class ReaderStart {
 public:
  // The key of the signatures comes from the cluster's id in `map`, which all nodes know and the
  // public does not, and from `removals`, which is KnownBans::StampOfRemovals(). `asked` is empty
  // for a reader that begins now.
  ReaderStart(const SharedMap& map, SharedUser user, Wish read, uint64_t removals,
              const ReaderPlace& asked);

  // Returns true while the place that was asked for is not allowed.
  bool is_denied() const { return is_denied_; }
  bool resumes() const { return asked_.next != 0 && !is_denied_; }  // From an allowed place.
  // Allows the place if a rule gives the user the history. Rejects if an actor that the rule asks
  // gives no answer. This object and `users` outlive the promise.
  kj::Promise<void> AskRules(PublicUsers& users);

  TopicPlace place() const { return is_denied_ ? TopicPlace() : asked_; }
  // Takes a cursor that begins at place(). The result signs its events, and may outlive this
  // object.
  std::unique_ptr<TopicCursor> Sign(std::unique_ptr<TopicCursor> cursor) const;

 private:
  SharedUser user_;
  Wish history_;
  Id128 key_;  // Signs the places of this user and topic.
  TopicPlace asked_;
  bool is_denied_;
};

}  // namespace troupe
