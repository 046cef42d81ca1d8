// PublicWorker: what all parts of the public port use on one worker.
//
// For that worker's event loop only. Outlives these parts.
#pragma once

#include <atomic>
#include <cstddef>
#include <optional>

#include "troupe/actors/worker/worker_extension.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_topics.h"
#include "troupe/http/server/node_pages.h"
#include "troupe/public_port/bans/known_bans.h"
#include "troupe/public_port/limits/open_call_shares.h"
#include "troupe/public_port/limits/proxies.h"
#include "troupe/public_port/limits/public_limits.h"
#include "troupe/public_port/limits/subscriptions.h"
#include "troupe/public_port/public_port.h"
#include "troupe/public_port/users/public_users.h"
#include "troupe/public_port/worker/online_users.h"
#include "troupe/public_port/worker/public_pages.h"
#include "troupe/public_port/worker/server_tls.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// What the workers of a node share. Thread-safe, and outlives them.
struct PublicShared {
  // Encrypts an accepted connection, if the port has a certificate.
  kj::Promise<kj::Own<kj::AsyncIoStream>> Open(Host& host, kj::Own<kj::AsyncIoStream> stream);

  const PublicPortOptions& options;
  NodeUsers& users;
  std::shared_ptr<ServerTls> tls = nullptr;  // Set before the first connection.
  const Proxies proxies{options.proxies};
  const PublicPages pages{options};
  std::atomic<bool> ready = false;  // What /ready says.
  // Unlike `ready`, it stays true while the whole cluster has trouble, and no other node is better.
  std::atomic<bool> in_cluster = false;
  std::atomic<size_t> workers_with_bans = 0;  // See KnownBans::loaded().
  PublicLimits limits{options.limits};
  RefusalCounts refused = {};
  OnlineUsers online = {};
};

struct PublicWorker {
  PublicWorker(const WorkerParts& parts, PublicShared& shared);

  // Returns an error if a call of this size has to be refused. The public gets only half of the
  // memory for unanswered calls. The origin of `calls` asks by itself.
  std::optional<kj::Exception> WhyNoMemoryFor(size_t call_bytes);
  // Finds out why the port does not offer what a client has named: the type or the method does not
  // exist, or no rule has it. `schema` is null if no rule has the type, or no method is named.
  Refusal WhyNotOffered(Verb verb, const std::string& type, const TypeSchema* schema = nullptr,
                        const std::string& method = "");

  // Charges a request to the limits that its rules have, unless one of them is used up.
  std::optional<Refusal> TakeOfRules(const KnownUser& user, const Wish& wish);
  // Subscriptions::MakeRoom(), within this worker's part of a quarter of the node's memory.
  std::optional<Refusal> MakeRoomToSubscribe(const Owner& owner,
                                             std::optional<Subscriptions::TopicId> topic);

  const WorkerParts parts;
  PublicShared& shared;
  WorkerSelf& self = parts.self;
  Host& host = self.host;
  const PublicPortOptions& options = shared.options;
  PublicLimits& limits = shared.limits;
  Refusals refusals{host, shared.refused};
  OpenCallShares call_shares;
  Subscriptions subscriptions{limits, refusals};
  // These three are the code of the cluster's port, so both ports have the same JSON and errors.
  JsonCalls calls;
  HttpTopics topics{host, calls};
  NodePages node{self};
  PublicUsers users{host, shared.users, calls.origin()};
  KnownBans bans;
  Tasks open_calls{host.log(), "a public call could not be answered"};  // Outlast connections.
};

}  // namespace troupe
