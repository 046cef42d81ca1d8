// TopicLog: the last messages of a topic. Each is the row with its number, so a change costs the
// same however many the topic has.
//
// A view of the actor's rows, which is made for one use. Errors are thrown as FAILED.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/rows.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/patterns/topics/topic_place.h"

namespace troupe {

void CheckTopicOptions(const TopicOptions& options);

class TopicLog {
 public:
  explicit TopicLog(Rows rows);
  static std::string RestoredHead(std::string_view row);

  const TopicSpan& span() const { return head_.span; }
  // The span without the old and forgotten messages that only wait for a subscribed actor.
  TopicSpan SpanOfReaders() const;
  uint64_t bytes() const { return head_.bytes; }
  TopicMessage At(uint64_t number) const;

  // The messages from one number on, which a subscriber has yet to get.
  struct Backlog {
    uint64_t messages = 0;
    uint64_t bytes = 0;
    // What counts against TopicOptions::backlog_bytes.
    uint64_t weight() const {
      return std::max(bytes, messages * (kTopicLargest.bytes_max / kTopicLargest.messages_max));
    }
  };
  Backlog From(uint64_t number) const;

  void Create() { WriteHead(); }  // The other rows of the table need the log's head row.
  // Throws unless the messages can be published at once.
  static void CheckSize(Backlog published, const TopicOptions& options);
  void Append(const std::vector<TopicMessage>& messages, absl::Time now);
  void Age();  // Marks the messages as too old that the log had at the last call.

  // These two delete the oldest messages, but none from number `needed` on. Trim() goes on while
  // the log is too large, or they are too old. Shrink() deletes up to `most` that are no newer than
  // `until`, while the log has more than `bytes_kept`.
  void Trim(uint64_t needed, const TopicOptions& options);
  void Shrink(uint64_t needed, size_t bytes_kept, absl::Time until, size_t most);
  // Takes all present messages from the readers, and deletes those before `needed`. Trim() deletes
  // the others when the subscribed actors have got them.
  void Forget(uint64_t needed, absl::Time now);
  void Erase();

 private:
  struct Head {  // The bytes of the head row.
    TopicSpan span;
    uint64_t bytes = 0;
    uint64_t end = 0;       // The Stamp::offset of the next message.
    uint64_t young = 0;     // `span.next` at the last Age().
    uint64_t old = 0;       // `span.next` at the one before, or at Forget().
    uint64_t restored = 0;  // 1 from a restore until the next Append().
  };
  struct Stamp {          // The first bytes of a message's row. A TopicRow follows.
    uint64_t offset = 0;  // The bytes of all earlier messages, also deleted ones.
    int64_t published_ms = 0;
  };
  Row RowOf(uint64_t number) const;
  Stamp StampOf(uint64_t number) const;
  void Fork(absl::Time now);
  void DeleteOldest();
  void WriteHead();

  Rows rows_;
  Head head_;
};

}  // namespace troupe
