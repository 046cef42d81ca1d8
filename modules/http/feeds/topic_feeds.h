// TopicFeeds: the messages of topics as JSON, for all readers on one worker.
//
//   auto cursor = feeds.Follow(language_id, language, "lobby", place, [this] { WriteSoon(); });
//   while (HasRoom())
//     if (auto event = cursor->Next()) Write(*event); else break;
//
// All readers of a topic share one *feed*, which waits at the topic and converts each message once.
// A reader is only a place in the topic, so a slow one costs no queue. Feeds read with the rights
// of the node: judge a reader before it follows.
//
// For one event loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "kj/exception.h"
#include "troupe/http/feeds/reader_place.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/patterns/topics/topic_place.h"
#include "troupe/runtime/host.h"

namespace troupe {

// The texts are valid until the event loop goes on, or the cursor is destroyed.
struct TopicEvent {
  enum class Kind : uint8_t {
    kStart,    // Always the first, once the topic has answered. The reader misses nothing later.
    kMessage,  // Its number is `place.next - 1`.
    kMissed,   // The topic no longer has some messages, or does not know the reader's place.
    kFailed,   // The last. The topic cannot be read, for example because no node hosts topics.
  };
  Kind kind = Kind::kStart;
  TopicPlace place;              // After this event. Any node can go on from there.
  std::string_view method = {};  // kMessage.
  std::string_view json = {};    // kMessage: the parameters, as an object on one line.
  std::string_view user = {};    // kMessage: as JSON, if a user of the public port has published.
  uint64_t missed = 0;           // kMissed: how many, or 0 if that is not known.
  const kj::Exception* error = nullptr;  // kFailed.
  uint64_t signature = 0;  // Of `place`. Only the public port sets it (reader_place.h).

  std::string PlaceText() const { return ReaderPlace{place, signature}.ToString(); }
};

class TopicCursor {
 public:
  virtual ~TopicCursor() = default;
  // Returns the next event. If there is none yet, `wake` is called once when there may be one.
  virtual std::optional<TopicEvent> Next() = 0;
};

class TopicFeeds {
 public:
  // For the messages of all feeds. Beyond it the oldest go, and slow readers get them again from
  // the topic.
  static constexpr size_t kBytesMax = 32 << 20;
  // Each feed takes about 10 kB and one open call. From 32,768 open calls on, a worker's feeds
  // would poll, and leave it no time.
  static constexpr size_t kFeedsMax = 24'576;

  // Both references outlive this object, which outlives its cursors.
  TopicFeeds(Host& host, JsonCalls& calls, size_t bytes_max = kBytesMax,
             size_t feeds_max = kFeedsMax);
  ~TopicFeeds() noexcept(false);

  // Begins to read the topic `name` of the interface `language_id`, at any place that a client
  // names, or from now on if `from` is empty. Call Next() at once. `wake` is called from the event
  // loop, never from within these functions, and may use, make and destroy any cursors. Throws
  // FAILED if the name is empty or too long, and OVERLOADED if there is no room for another feed.
  std::unique_ptr<TopicCursor> Follow(uint64_t language_id, JsonCalls::SharedSchema language,
                                      std::string_view name, TopicPlace from,
                                      std::function<void()> wake);

  // `note` learns of each message that a user of a public port has caused, when it is new and about
  // to go to all readers. `owner` is as in TopicPage::owners. It returns for how long the feed
  // should then rest before it takes further messages.
  using Note = std::function<absl::Duration(const ActorId& topic, uint64_t owner, size_t bytes)>;
  void OnNewMessage(Note note);

  struct Counts {
    size_t feeds = 0;
    size_t bytes = 0;
    uint64_t reads = 0;  // Calls to topics so far.
  };
  Counts counts() const;

  struct Shared;

 private:
  const std::unique_ptr<Shared> shared_;
};

}  // namespace troupe
