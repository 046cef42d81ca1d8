// StandingRequests: the subscriptions of one socket, and its presences at actors. Each lasts until
// the client or the rules end it (README.md S7, S8).
//
// For one event loop only.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "troupe/actors/worker/address_counts.h"
#include "troupe/http/feeds/topic_feeds.h"
#include "troupe/presence/protocol/visitor.h"
#include "troupe/public_port/socket/socket_self.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class StandingRequests {
 public:
  StandingRequests(SocketSelf& self, Visits& visits, AddressCounts& of_payers);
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
    kj::Promise<void> judged = nullptr;
    bool ended = false;
    int failed_checks = 0;  // In a row, for new tokens.
    std::unique_ptr<TopicCursor> cursor = nullptr;
    size_t pushed_bytes = 0;
    kj::Promise<void> joining = nullptr, allowed = nullptr;
  };

  std::optional<HttpReply> WhyNotAdded(const Wish& wish) const;
  bool HasShareOfWorker(Verb verb) const;
  void Begin(Entry& entry, JsonCalls::SharedSchema schema, TopicPlace from);
  void Subscribe(Entry& entry, JsonCalls::SharedSchema language, TopicPlace from);
  void Join(Entry& entry);
  void Guard(Entry& entry);
  Task<void> CheckOnce(uint64_t id);
  void Refuse(const Entry& entry, HttpReply problem);
  void MarkDue(uint64_t id);
  void Refill();
  bool PushNext(Entry& entry);

  SocketSelf& self_;
  PublicWorker& worker_ = self_.worker;
  Visits& visits_;
  AddressCounts& of_payers_;  // The entries of all sockets of this worker.
  std::optional<Visitor> visitor_;
  std::map<uint64_t, kj::Own<Entry>> entries_;
  std::vector<uint64_t> due_;  // The subscriptions that may have events. They take turns.
  Tasks tasks_{worker_.host.log(), "a subscription could not be ended"};
};

}  // namespace troupe
