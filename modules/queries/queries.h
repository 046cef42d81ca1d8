// Queries: lists and counts the actors of a type, without activating them, and erases actors.
//
//   ActorQueries actors(client);
//   uint64_t open = co_await actors.Count<Order>({.where = "status = waiting"});
//   ActorPage page = co_await actors.List<Order>({.prefix = "eu/", .where = "total >= 100"});
//   co_await actors.Erase<Order>("eu/17");
//
// A query finds the actors that have a stored state. It sees each as a read would at some moment
// during the query, and never sees changes that can still be undone. It is no snapshot of all
// actors. docs/guide/queries.md has the syntax of conditions.
//
// Used on the client's event loop. Promises reject as calls do: with FAILED for a wrong condition
// or a missing right, and with OVERLOADED if a shard does not answer. No result is partial.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "capnp/any.h"
#include "kj/async.h"
#include "troupe/actors/client.h"
#include "troupe/actors/module.h"
#include "troupe/actors/shows_rows.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/host.h"

namespace troupe {

class IncomingMessage;

// The module, for the nodes. It also keeps indexes (indexes.h), and applies the patches of
// operators.
class Queries final : public Module, public ShowsRows {
 public:
  static constexpr TableId kTable = 10;  // The records of an actor's patches.
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  const char* subject() const override { return "patches"; }
  std::vector<ShownItem> ListItems(ReadRow read) const override;
  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override;
  void AddMethods(FrameworkMethods& methods) const override;
  std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts& worker) const override;
};

inline constexpr size_t kPageActorsMax = 100'000;
// A page ends early if its keys and states would take more. It always has room for one actor.
inline constexpr size_t kPageBytesMax = 16 << 20;

struct ActorQuery {
  std::string prefix = {};  // Of the keys.
  std::string where = {};   // A condition on the state, such as "total >= 100 and not paid = true".

  // The rest is only for List().
  std::optional<std::string> after = std::nullopt;  // ActorPage::next of the page before.
  size_t limit = 100;
  bool with_state = false;
};

class ListedActor {
 public:
  std::string key;
  size_t bytes = 0;  // The size of its state, without rows such as those of a StateMap.

  // Returns the state as the plain value that the actor has in `state_`. Each call makes a copy.
  // Needs ActorQuery::with_state.
  template <typename State>
  typename State::Value state() const {
    return State::Value::Read(root().getAs<State>());
  }
  // Reads a large state without a copy. The result is valid as long as this object exists.
  capnp::AnyPointer::Reader root() const;

 private:
  friend class ClusterScan;
  friend class NodeQueries;
  std::shared_ptr<IncomingMessage> state_;
};

struct ActorPage {
  std::vector<ListedActor> actors;  // In the order of the bytes of their keys.
  std::optional<std::string> next;  // Nothing if this is the last page.
};

class ActorQueries {
 public:
  // `client` must outlive this object and its tasks. These may outlive this object.
  explicit ActorQueries(Client& client);

  // The deadline in `options` is for the whole page or count.
  template <typename Interface>
  Task<ActorPage> List(ActorQuery query = ActorQuery(), CallOptions options = CallOptions()) {
    return List(TypeOf<Interface>(), std::move(query), std::move(options));
  }
  template <typename Interface>
  Task<uint64_t> Count(ActorQuery query = ActorQuery(), CallOptions options = CallOptions()) {
    return Count(TypeOf<Interface>(), std::move(query), std::move(options));
  }
  // Deletes the actor's state and rows, without running its code, also if it is suspended or stuck.
  // Waits for the end of its transaction. Its open calls fail. Takes effect once, like any call,
  // and resolves to true if the actor had a state.
  template <typename Interface>
  Task<bool> Erase(std::string_view key, CallOptions options = CallOptions()) {
    return Erase({TypeOf<Interface>(), std::string(key)}, std::move(options));
  }

  Task<bool> Erase(const ActorId& actor, CallOptions options = CallOptions());
  Task<ActorPage> List(uint64_t type, ActorQuery query, CallOptions options = CallOptions());
  Task<uint64_t> Count(uint64_t type, ActorQuery query, CallOptions options = CallOptions());

 private:
  friend class NodeQueries;
  ActorQueries(Host& host, kj::Own<CallOrigin> origin, SharedMap map);

  template <typename Interface>
  uint64_t TypeOf() {
    if (client_ != nullptr) client_->Get<Interface>("");  // Lets the nodes compare the schemas.
    return capnp::typeId<Interface>();
  }
  kj::Promise<bool> SendErase(const ActorId& actor, SendOptions options);
  kj::Promise<ActorPage> SendList(uint64_t type, ActorQuery query, SendOptions options);
  kj::Promise<uint64_t> SendCount(uint64_t type, ActorQuery query, SendOptions options);
  kj::Promise<SharedMap> Map(absl::Duration limit);

  Host& host_;
  kj::Own<CallOrigin> origin_;
  Client* client_ = nullptr;
  SharedMap map_;  // Only without a client.
};

}  // namespace troupe
