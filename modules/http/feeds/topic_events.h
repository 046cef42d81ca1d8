// TopicEvents: one reader of a topic as server-sent events (the HTML standard, EventSource).
//
// For one event loop only. It must outlive its promises.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "troupe/http/feeds/topic_feeds.h"
#include "troupe/runtime/task.h"

namespace troupe {

class TopicEvents {
 public:
  using Follow = std::function<std::unique_ptr<TopicCursor>(std::function<void()> wake)>;
  using Judge = std::function<kj::Promise<void>()>;  // Rejects if the reader has no right.

  // `judge` is asked at the beginning, and before a message if its last answer is some seconds old.
  TopicEvents(Host& host, Judge judge) : host_(host), judge_(std::move(judge)) {}
  KJ_DISALLOW_COPY(TopicEvents);

  Task<void> Begin(Follow follow);  // Fails if the topic cannot be read.
  // Resolves to the next text to send, within 15 s. If it rejects, the stream must end.
  kj::Promise<std::string> Next() { return Gather().AsPromise(); }

 private:
  Task<std::string> Gather();
  Task<void> Fill();
  kj::Promise<void> AskJudge();

  Host& host_;
  const Judge judge_;
  absl::Time judged_;
  std::string text_;
  kj::Own<kj::PromiseFulfiller<void>> woken_;
  std::unique_ptr<TopicCursor> cursor_;
};

}  // namespace troupe
