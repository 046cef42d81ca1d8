// Transaction: calls to a few actors whose effects become visible together, or not at all.
//
//   auto moved = Transact(client, [&](troupe::Transaction& tx) -> troupe::Task<void> {
//     co_await tx.Get<Account>("alice").Withdraw(5);
//     co_await tx.Get<Account>("bob").Deposit(5);
//   });
//   co_await moved;
//
// The body may run several times: if another transaction has locked an actor that the body needs,
// or if a node dies, the body starts again. So the body must set its results again in each run, and
// cannot change anything but through `tx`: other calls that may change an actor, Tell() and Fetch()
// fail. If the body throws, or a call has failed that it has not awaited, no actor is changed, and
// Transact() rejects with that error. Otherwise, Transact() resolves to the result of the body.
//
// The transaction locks each actor that it calls, from the first call until the end of the
// transaction. All other calls to a locked actor wait, also calls that only read. See
// docs/guide/transactions.md for what this costs, and for when Tell() is better.
//
// The programs of the called actors need the module Transactions.
//
// Use a transaction only on the event loop of the client or actor that began it. If you drop the
// Task that Transact() returned, the transaction is given up. But if the commit was already under
// way, the transaction may still take effect. In a method, that counts as an error that nobody has
// awaited (docs/guarantee.md).
#pragma once

#include <concepts>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module.h"
#include "troupe/actors/module_context.h"
#include "troupe/runtime/ids.h"
#include "troupe/runtime/task.h"

namespace troupe {

inline constexpr size_t kTransactionCallsMax = 256;  // Calls per run of the body.

struct TransactOptions {
  // How long one run of the body may keep actors locked, at most 45 s. After that, the changes of
  // the run are undone, and the body starts again. If a client that began the transaction
  // dies, the actors also stay locked for up to this time. If the nodes have permissions, a client
  // loses its locks after about 2 s while others wait for them.
  absl::Duration limit = absl::Seconds(10);
  // Time limit for the whole transaction, over all runs of the body. At most kDeadlineMax. If not
  // set, a client tries for kDeadlineDefault. An actor's method then never sees a time-out: if it
  // has had an effect, the transaction goes on until it succeeds, and otherwise troupe refuses the
  // method's own call.
  std::optional<absl::Duration> deadline = std::nullopt;
};

// One run of a transaction's body. Use the refs that Get() returns only in this run.
class Transaction {
 public:
  explicit Transaction(kj::Own<CallOrigin> origin) : origin_(kj::mv(origin)) {}
  KJ_DISALLOW_COPY(Transaction);

  template <typename Interface>
  RefOf<Interface> Get(std::string_view key, CallOptions options = {}) {
    return Refer<Interface>(Share(origin_), key, options);
  }
  // Returns a new ref to the same actor as `ref`. Calls through the new ref are part of the
  // transaction.
  template <std::derived_from<AnyRef> Ref>
  Ref Get(const Ref& ref) {
    return Ref(Share(origin_), ref.id(), {});
  }

 private:
  kj::Own<CallOrigin> origin_;
};

using TransactionBody = kj::Function<kj::Promise<void>(Transaction&)>;
// `actor` is the one whose method has begun `scope`, or null for a client.
kj::Promise<void> RunTransaction(kj::Own<CallScope> scope, ActorAccess* actor, TransactionBody body,
                                 TransactOptions options);

namespace internal {
template <typename T>
struct ResultOf;
template <typename T>
struct ResultOf<Task<T>> {
  using Type = T;
};

template <typename Body>
auto Transact(kj::Own<CallScope> scope, ActorAccess* actor, Body body, TransactOptions options) {
  using T = typename internal::ResultOf<std::invoke_result_t<Body&, Transaction&>>::Type;
  if constexpr (std::is_void_v<T>) {
    return Task<void>(RunTransaction(
        kj::mv(scope), actor,
        [body = std::move(body)](Transaction& tx) mutable { return body(tx).AsPromise(); },
        options));
  } else {
    auto result = std::make_shared<std::optional<T>>();
    auto run = [body = std::move(body), result](Transaction& tx) mutable -> kj::Promise<void> {
      result->reset();
      return body(tx).AsPromise().then([result](T&& value) { result->emplace(kj::mv(value)); });
    };
    auto done = RunTransaction(kj::mv(scope), actor, std::move(run), options);
    return Task<T>(done.then([result]() -> T { return kj::mv(**result); }));
  }
}

}  // namespace internal

// Runs `body`, which is called with a Transaction& and returns a Task. Rejects with what `body`
// throws, or with OVERLOADED if other transactions had locked the actors until the deadline. If it
// is not known whether the transaction was committed, the error message says so.
template <typename Body>
auto Transact(Client& client, Body body, TransactOptions options = {}) {
  return internal::Transact(ClientAccess(client).BeginScope("transactions"), nullptr,
                            std::move(body), options);
}
// Likewise in a mutating method of an actor. `body` cannot call this actor itself, and the changes
// of this actor's own turn are not part of the transaction.
template <typename Body>
auto Transact(ActorContext& context, Body body, TransactOptions options = {}) {
  ModuleContext& of_module = ModuleContext::Of(context);
  auto scope = of_module.BeginScope("Transact()");
  return internal::Transact(kj::mv(scope), &of_module.Access("Transact()"), std::move(body),
                            options);
}

class Transactions final : public Module {
 public:
  static constexpr TableId kTable = 4;
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  void AddMethods(FrameworkMethods& methods) const override;
  kj::Own<InboundCall> Unwrap(kj::Own<InboundCall> call, const ClusterState& map,
                              std::string& why_later) const override;
};

}  // namespace troupe
