// TopicBook: the state of a topic. It consists of a log of the last messages, and a list of the
// subscribers, which says how far each of them has received the log.
//
// Does no I/O and reads no clock. Not thread-safe. Belongs to the Topic actor (topic_actor.h).
// Publishing never waits for subscribers. If the log is full, the oldest messages are deleted, and
// subscribers that have not received them yet miss them. If a limit is exceeded, functions return
// ResourceExhausted or InvalidArgument, with the limit in the error message.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/patterns/topics/topic_window.h"
#include "troupe/rpc/payload.h"

namespace troupe {

struct TopicSubscriber {
  ActorId id;
  uint64_t serial = 0;
  uint64_t delivered = 0;  // Messages up to this number are told, pushed or missed.
  uint64_t missed = 0;     // How many missed messages are still to be reported to the subscriber.
  // While the topic is telling the subscriber that it has missed messages: the number of missed
  // messages that is being reported. Otherwise 0.
  uint64_t notice = 0;
  uint64_t notice_next = 0;  // Number of the first message after the missed ones.
  CallMetadata by = {};      // See SubscriberCredentials().
  TopicWindow window = {};   // Only for actors.
  bool is_reader() const;    // True for a TopicReader. It needs no notices of missed messages.
  bool is_observer() const;  // True for an observer of a client. Every TopicReader is one.
};

class TopicBook {
 public:
  // Throws FAILED if an option is zero or above kTopicLargest.
  explicit TopicBook(TopicOptions options);

  // Adds messages to the log and returns the number of the first. If the log is full, the oldest
  // messages are deleted, and subscribers that have not received them yet miss them.
  absl::StatusOr<uint64_t> Publish(std::vector<TopicMessage> messages);
  // Deletes the messages that were in the log at the last call, as Publish() does when it is full.
  void Age();
  absl::Duration age_max() const { return options_.age_max; }
  // Adds a subscriber, which gets the messages from number `from` on, or only new ones if `from` is
  // not given. Returns the number of the first message that it gets. If the subscriber exists
  // already, it continues with its next message, or with message `from` if that is given.
  absl::StatusOr<uint64_t> Subscribe(const ActorId& subscriber, std::optional<uint64_t> from,
                                     const CallMetadata& by = {});
  // Removes a subscriber, and returns its last entry. Returns nullopt if it was not subscribed.
  std::optional<TopicSubscriber> Unsubscribe(const ActorId& subscriber);

  // Notes that the subscriber has received all messages up to `number`. Does nothing if `number` is
  // lower than in an earlier call.
  void Delivered(uint64_t serial, uint64_t number);
  // A notice tells a subscriber how many messages it has missed. BeginNotice() notes that a notice
  // is being sent, EndNotice() that it has been delivered.
  void BeginNotice(uint64_t serial);
  void EndNotice(uint64_t serial);
  TopicWindow& WindowOf(uint64_t serial) { return subscribers_.at(serial).window; }

  const std::map<uint64_t, TopicSubscriber>& subscribers() const { return subscribers_; }
  const TopicSubscriber* Find(uint64_t serial) const;
  const TopicSubscriber* Find(const ActorId& subscriber) const;
  bool all_delivered() const;  // True if no subscriber waits for a message or a notice.

  // The number of the oldest message in the log.
  uint64_t first() const { return next_ - log_.size(); }
  uint64_t next() const { return next_; }
  size_t bytes() const { return bytes_; }
  const TopicMessage& At(uint64_t number) const { return log_.at(number - first()); }

  // The id of this log, which is chosen when the topic is first changed. If the topic loses its
  // state, it begins a new log with a new id.
  uint64_t log() const { return life_; }
  void BeginLog(uint64_t life) { life_ = life; }

  void Save(schema::TopicState::Builder out) const;
  void Load(schema::TopicState::Reader in);

 private:
  void Trim(uint64_t first_kept = 0);

  const TopicOptions options_;
  uint64_t life_ = 0;
  uint64_t next_ = 1;
  uint64_t young_ = 0;  // next_ at the last Age().
  std::deque<TopicMessage> log_;
  size_t bytes_ = 0;
  // Indexed by serial number of the subscription.
  std::map<uint64_t, TopicSubscriber> subscribers_;
  std::map<ActorId, uint64_t> serial_of_;
  uint64_t next_serial_ = 1;
};

// Returns the call of Listener.missed.
TopicMessage MissedNotice(const std::string& topic, uint64_t count, uint64_t next);
void WriteMessage(const TopicMessage& message, schema::TopicMessage::Builder out);
// Returns the reason why this message must not be published, or an empty string if it may be. A
// message is a call that the topic makes to each subscriber. This call must not be one that only
// the framework makes, and not a call to a topic or a group.
std::string WhyNotPublished(const TopicMessage& message);
// Throws FAILED if the parameters are not a valid message.
TopicMessage ReadMessage(schema::TopicMessage::Reader in);

}  // namespace troupe
