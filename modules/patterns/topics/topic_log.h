// TopicLog: the last messages of a topic. Each is the row with its number, so a change costs the
// same however many the topic has.
//
// A view of the actor's rows, which is made for one use. Errors are thrown as FAILED.
#pragma once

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
  uint64_t bytes() const { return head_.bytes; }
  TopicMessage At(uint64_t number) const { return Read(number).message; }

  // Adds messages, and deletes the oldest ones if the log is full.
  void Append(const std::vector<TopicMessage>& messages, absl::Time now,
              const TopicOptions& options);
  // Deletes up to `most` messages that are no newer than `until`, while the log has more than
  // `bytes_kept`.
  void Shrink(size_t bytes_kept, absl::Time until, size_t most);
  void Age();  // Deletes the messages that the log had at the last call.
  void Erase();

 private:
  struct Head {  // The bytes of the head row.
    TopicSpan span;
    uint64_t bytes = 0;
    uint64_t young = 0;     // `span.next` at the last Age().
    uint64_t restored = 0;  // 1 from a restore until the next Append().
  };
  struct Entry {
    TopicMessage message;
    absl::Time published;
  };
  Entry Read(uint64_t number) const;
  void DeleteOldest();
  void WriteHead();

  Rows rows_;
  Head head_;
};

}  // namespace troupe
