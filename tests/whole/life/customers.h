// Customers: make payments in all ways, and write into the ledger what they are told. They repeat
// each call under its idempotency key until it has a final answer, so the ledger is exact. While an
// order runs, they may have the operator cancel, terminate or erase it.
//
// Used on the simulation's event loop. Destroy it before the cluster.
#pragma once

#include <functional>
#include <optional>

#include "ledger.h"
#include "outside.h"
#include "troupe/actors/client.h"

namespace troupe::life {

class Customers final : private kj::TaskSet::ErrorHandler {
 public:
  Customers(Client& client, Ledger& ledger, Outside& outside, Random random)
      : client_(client), ledger_(ledger), outside_(outside), random_(random) {}

  void BeginPayment();
  // Some orders are approved only at the next call of this function.
  void ApproveAll() { ++approvals_; }
  // Approves the orders whose customers have waited in a cluster that is gone. The other customers
  // who have waited there never get an answer.
  void ComeBack();

 private:
  void taskFailed(kj::Exception&& error) override;
  Task<void> Pay(Entry& entry);
  Task<void> Buy(Entry& entry);
  Task<void> Approve(Entry& entry);
  Task<void> Interfere(Entry& entry);
  Task<void> Erase(Entry& entry);
  // Returns the final error of `call`, if it has one. `call` gets the options of each attempt.
  Task<std::optional<Error>> Insist(Entry& entry, const char* what,
                                    std::function<Task<void>(CallOptions)> call);
  Task<void> Linger();

  Client& client_;
  Ledger& ledger_;
  Outside& outside_;
  Random random_;
  uint64_t approvals_ = 0;
  kj::TaskSet tasks_{*this};
};

}  // namespace troupe::life
