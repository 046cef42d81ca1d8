// StandingRequests: the subscriptions of one socket, and its presences at actors. Each lasts until
// the client or the rules end it (README.md S7, S8).
//
// For one event loop only.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "troupe/http/feeds/topic_feeds.h"
#include "troupe/presence/protocol/visitor.h"
#include "troupe/public_port/socket/socket_self.h"
#include "troupe/public_port/users/reader_start.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class StandingRequests {
 public:
  StandingRequests(SocketSelf& self, Visits& visits);
  ~StandingRequests() noexcept(false);
  KJ_DISALLOW_COPY(StandingRequests);

  Task<void> Add(const SocketMessage& message);  // For kSubscribe and kJoin.
  void End(uint64_t id);                         // Ignores an unknown id.
  void LeaveAll();
  Task<void> JudgeAgain();  // After a new token.
  size_t size() const { return entries_.size(); }

 private:
  struct Entry {
    uint64_t id;
    Wish wish;
    std::optional<ReaderStart> start = std::nullopt;  // Of a subscription.
    kj::Promise<void> judged = nullptr;               // Waits for the actor that a rule asks.
    bool ended = false;
    int failed_checks = 0;  // In a row, for new tokens.
    std::unique_ptr<TopicCursor> cursor = nullptr;
    std::unique_ptr<Subscriptions::Entry> counted = nullptr;
    kj::Promise<void> joining = nullptr, allowed = nullptr, kicked = nullptr;
  };

  std::optional<HttpReply> WhyNotAdded(const Wish& wish) const;
  void Begin(Entry& entry, JsonCalls::SharedSchema schema);
  void Subscribe(Entry& entry, JsonCalls::SharedSchema language);
  void Join(Entry& entry);
  void Guard(Entry& entry);
  Task<void> CheckOnce(uint64_t id);
  void Refuse(const Entry& entry, HttpReply problem);
  void RefuseByRules(const Entry& entry, const kj::Exception& refusal);

  // Messages are never queued for a socket. Its writer calls Refill() when it has room, which takes
  // the next messages from the feeds. So a slow reader costs no memory, and only falls behind.
  void MarkDue(uint64_t id);
  void Refill();
  bool MayRead();
  bool PushNext(Entry& entry, size_t& bytes);  // Returns false if the entry has nothing more now.

  SocketSelf& self_;
  PublicWorker& worker_ = self_.worker;
  Visits& visits_;
  std::optional<Visitor> visitor_;
  std::map<uint64_t, kj::Own<Entry>> entries_;
  std::vector<uint64_t> due_;  // The subscriptions that may have events. They take turns.
  enum class Reading : uint8_t { kFree, kWaiting, kHasWaited };  // For the rate of the owner.
  Reading reading_ = Reading::kFree;
  Tasks tasks_{worker_.host.log(), "a subscription could not be ended"};
};

}  // namespace troupe
