// Ledgers: test actors that keep a list of everything that was added to them, and clients that
// check whether all answers of these actors agree.
//
// Each answer has the number of entries in the ledger, and a hash of these entries in order. All
// answers of a ledger must fit into one history. So answers with equal lengths have equal hashes.
// An answer contains all entries that were confirmed before the call began. No entry is in the
// ledger twice, and entries of failed calls are not in it. Together, these checks show that the
// ledger is linearizable. The class Invariants also compares the answers with the replicas that
// could become primary.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "troupe/storm/ledger.capnp.h"
#include "troupe/storm/workload.h"

namespace troupe::sim {

uint64_t ExtendHash(uint64_t hash, uint64_t entry);

// What the clients know about one ledger (a test actor with a list of entries).
struct Book {
  // The hashes from all answers, by the number of entries that each hash covers.
  std::map<uint64_t, uint64_t> hashes = {{0, 0}};
  uint64_t newest = 0;  // The greatest length of the ledger in any answer.
  std::set<uint64_t> asked;
  std::set<uint64_t> failing;  // Entries of calls that the test makes fail.
};

struct LedgerOptions {
  int ledgers = 4;
  size_t entries_max = 120;  // Maximum length of a ledger, because calls to long ledgers are slow.
  std::vector<std::string> clients = {"client1", "client2", "client3"};
  // The name of a client that only reads. It detects stale reads at a primary that is cut off from
  // its followers. Other clients cannot: their writes hang at such a primary, and their reads wait
  // behind their writes.
  std::string reader = "reader";
  // Average pause between two calls of one client loop.
  absl::Duration pause = absl::Milliseconds(16);
  // Deadline of a call. One call in ten gets a deadline that is 20 times shorter.
  absl::Duration deadline = absl::Seconds(20);
  double reads = 0.5, relays = 0.15, lingers = 0.1, failures = 0.05, bursts = 0.1;

  // For ledgers that run beside the Cells.
  static LedgerOptions Light() {
    return {.ledgers = 3,
            .entries_max = 80,
            .clients = {"book1", "book2"},
            .pause = absl::Milliseconds(60)};
  }
};

class Ledgers final : public Workload {
 public:
  // Adds the clients named in `options` to the cluster.
  Ledgers(Testbed& bed, Random random, LedgerOptions options);
  // A callback for checking this rule: an actor's call is sent only after all state that the actor
  // has seen is replicated, except for state in the callee's own shard (P6.6, P6.24). A ledger (a
  // test actor with a list of entries) invokes the callback after one of its calls was answered.
  // `callee`: the ledger that was called.
  // `key`: the ledger whose state the caller had seen before the call. It may be the caller itself.
  // `length`, `hash`: the number of entries in that state, and their hash.
  // Only simulated nodes can have a witness.
  using Witness = std::function<void(const std::string& key, const std::string& callee,
                                     uint64_t length, uint64_t hash)>;
  static void Register(Registry& registry, Witness witness = nullptr);
  void OnWitness(const std::string& key, const std::string& callee, uint64_t length, uint64_t hash);

  void Start() override;
  void Check() override;
  // Makes each client append one entry to each ledger and read each ledger once, all at the same
  // time.
  void Everyone();
  // Makes `count` calls that make one ledger call another.
  void Relays(int count);

  // Checks the state of a ledger that one replica of its shard has stored. `state` is null if the
  // replica has no state of the ledger.
  void CheckState(const std::string& who, const std::string& key, const std::string* state);
  // The class Invariants compares these with the replicas whenever answered() has risen.
  const std::map<std::string, Book>& books() const { return books_; }
  static ActorId IdOf(const std::string& key) { return {capnp::typeId<Ledger>(), key}; }

 private:
  struct Call {
    std::string client, key;
    uint64_t entry = 0;   // The entry to append, or 0 for a read.
    uint64_t newest = 0;  // The ledger's greatest length in any answer before this call.
    uint64_t order = 0;   // A number that rises with each append().
    History::Number number = 0;
  };

  void Next(const std::string& client);
  Ledger::Client Get(const std::string& client, const std::string& key);
  Call Begin(const std::string& client, const std::string& key, uint64_t entry);
  void Append(const std::string& client, const std::string& key);
  void Read(const std::string& client, const std::string& key);
  void Relay(const std::string& client, const std::string& key, const std::string& to);
  void Linger(const std::string& client, const std::string& key);
  void Fail(const std::string& client, const std::string& key);
  void Close(const Call& call);
  void Returned(const Call& call, Page::Reader page);
  void Shown(const std::string& what, const std::string& key, Page::Reader page);
  void Fact(const std::string& what, const std::string& key, uint64_t length, uint64_t hash);
  void Ended(const Call& call, const kj::Exception& exception);
  void Watch(const Call& call, kj::Promise<void> promise);
  // Clients use a fixed number of ledgers (test actors), each in a numbered slot. A full ledger is
  // replaced by a new one. Returns the actor key of the ledger that is now in the slot `ledger`.
  std::string KeyOf(int ledger);
  std::string AnyKey();

  const LedgerOptions options_;
  std::map<std::string, Book> books_;
  // For each slot (see KeyOf()): how often its ledger became full and was replaced by a new one.
  std::map<int, int> successors_;
  // Used to check that a client's appends to a ledger run in the order in which they were sent. The
  // key is (client, ledger). The value describes the newest append() that was answered: its
  // sequence number (Call::order), and the ledger's length in the answer.
  std::map<std::pair<std::string, std::string>, std::pair<uint64_t, uint64_t>> in_order_;
  uint64_t next_entry_ = 1;
  uint64_t next_order_ = 1;
  // Number of open calls, by client and key.
  std::map<std::pair<std::string, std::string>, size_t> open_at_;
};

}  // namespace troupe::sim
