// RecordTable: an actor's records of the calls that it has answered, so that no call runs twice.
//
// Does no I/O and reads no clock. Not thread-safe. Part of the actor's replicated state: each
// change of the table is replicated in the same batch as the effect of the call (docs/protocol.md
// P6.1 to P6.5). Times are passed in as arguments, and are times of the local clock. Between nodes,
// ages are sent instead of times. Source: Lee et al., "Implementing Linearizability at Large Scale
// and Low Latency" (RIFL), 2015.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "troupe/actors/calls/call_id.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/state/finished_callers.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// The longest time for which the record of a client's call is kept after the answer. This is twice
// the longest time limit of a call.
inline constexpr absl::Duration kRecordAge = absl::Minutes(10);
// How many records an actor can have. When the limit is reached, new calls wait in the mailbox
// until callers no longer need earlier records. The limits in bytes are in calls/limits.h.
inline constexpr size_t kRecordsMax = 65536;
// How many records a full table still accepts from calling actors that already have records in it.
// The records of a caller's turn (run of a method) can be dropped only after that turn has ended.
// Without this reserve, half-finished turns could fill the table and deadlock (P6.5). A turn with
// at most this many calls can always finish.
inline constexpr size_t kRecordsReserve = 8192;
// Safety margin: how long after its deadline a call may still arrive and be accepted. A call
// carries its remaining time, from which the receiver subtracts the transit time. But the receiver
// can only measure the delay relative to the link's fastest frame. So it underestimates the transit
// time, and may accept a call that has in fact expired.
inline constexpr absl::Duration kTransitUnseenMax = absl::Seconds(10);

// A flag in CallRecord::turn, the number of the caller's method run that made the call. It is set
// if the caller's shard has failed over since the call. The failover may have undone that run, and
// its number may have been reused. So the number no longer tells whether the call can be repeated,
// and the record is kept for at least kRecordAge (P6.5).
inline constexpr uint64_t kPerhapsUndone = uint64_t{1} << 63;

enum class RecordStatus : uint8_t {
  kOk,
  kError,
  // The call was answered, but the result is not kept, because it was over kRecordResultBytesMax,
  // or because all results together were over their limit. A retry gets the error ResultGone.
  kTooLarge,
  // The call is running, and Persisted() has replicated its first changes (P6.8). When the call
  // ends, its status becomes one of the others.
  kBegun,
};

struct CallRecord {
  uint64_t argument_hash = 0;
  RecordStatus status = RecordStatus::kOk;
  bool adopted = false;                          // Set by Adopt(). Not replicated.
  std::shared_ptr<const std::string> result;     // Never null. Empty if there is no result.
  absl::Time answered = absl::InfiniteFuture();  // Time of the answer. Infinite for kBegun.
  uint64_t turn = 0;                             // The turn that made the call. 0 for clients.
};

// The result of Lookup() for a call. For kKnown, `record` is set, and is valid until the table
// changes.
struct RecordLookup {
  enum class Kind : uint8_t {
    kUnknown,    // The call is new, and may run.
    kKnown,      // There is a record. Answer the call from it.
    kMismatch,   // A record has the same id, but other arguments. The call gets an error.
    kStale,      // Must not run: the call was answered before, or its caller has given it up.
    kRefused,    // Must not run: a replaced primary of the caller's shard has sent the call.
    kOvertaken,  // Must not run, because a later call of this client has run (P6.9). This call was
                 // refused before, but its caller does not know that yet.
  };
  Kind kind = Kind::kUnknown;
  const CallRecord* record = nullptr;
};

// Changes of a RecordTable: either the whole table, or everything that has changed since
// TakeWhole() or TakeChanges() was last called.
struct RecordChanges {
  struct Client {
    Id128 client;
    uint64_t floor = 0;
    // When this entry last changed, by the local clock.
    absl::Time moved;
    bool dropped = false;
    std::vector<std::pair<uint64_t, CallRecord>> records;  // Each with the call's sequence number.
  };
  struct Caller {
    ActorId caller;
    uint64_t lineage = 0;
    Epoch epoch = 0;
    uint64_t mark = 0;
    absl::Time moved = absl::InfinitePast();  // When this entry last changed.
    // True if the table has removed all records of this caller. To refuse late calls, the table may
    // still remember `mark`, the number of the caller's oldest turn (run of a method) that may run
    // again. If `mark` is not 0, it is remembered until the time `until`.
    bool dropped = false;
    std::vector<std::pair<Id128, CallRecord>> records;
    absl::Time until = absl::InfinitePast();
  };
  bool whole = false;
  std::vector<Client> clients;
  std::vector<Caller> callers;
  // What the actor still knows about callers whose records it has dropped, so that it can refuse
  // their old calls if these arrive late (finished_callers.h). Each entry is about all callers in
  // one shard. If `whole` is true, there are also entries about single callers.
  std::vector<FinishedCallers::Entry> finished;

  bool empty() const { return !whole && clients.empty() && callers.empty() && finished.empty(); }
};

class RecordTable {
 public:
  RecordTable() = default;

  RecordLookup Lookup(const CallId& call, uint64_t argument_hash,
                      const ReplicaMutations& mutations = kNoMutations) const;

  // Returns how many records belong to the same turn (run of a method) of the caller as `call`.
  // Returns 0 if the table also has records of earlier turns of this caller.
  size_t CountOfTurn(const ActorCall& call) const;
  size_t CountOf(const ActorId& caller) const;  // Returns how many records the caller has here.
  bool HasClient(const Id128& client) const { return clients_.contains(client); }

  // Called when a repeated `call` is answered from its record. A record from before a failover of
  // the caller would normally stay for kRecordAge. Adopt() assigns it to the caller's present turn
  // (run of a method), so that it is dropped sooner, with the other records of this turn (P6.5).
  void Adopt(absl::Time now, const ActorCall& call);

  // Drops records that nobody needs any more. Each call says which earlier calls its caller will
  // never repeat: a client names its oldest unfinished call, and an actor names its oldest turn
  // (run of a method) that may run again. Drops the records of all calls before that. Also stores
  // the number of the named call or turn, so that an older call that arrives late does not run. Do
  // not call this if Lookup() has returned kStale or kRefused.
  void AdvanceFloor(absl::Time now, const CallId& call,
                    const ReplicaMutations& mutations = kNoMutations);

  // Handles the message `last`, by which a calling actor says that it will repeat none of its
  // calls. Drops the records of these calls, as AdvanceFloor() does. If the caller has no records
  // left, keeps only a few bytes for this caller. Ignores unknown callers, and messages from an
  // older epoch. Returns false if nothing changed.
  bool TakeMark(absl::Time now, const ActorCall& last);

  // Returns OK if there is room for the records of `open` more calls. If there is no room, new
  // calls must wait before they run.
  absl::Status CheckRoom(size_t open) const;
  // Returns how many records must be dropped before there is room for one more. 0 if there is room.
  size_t Excess() const;
  // Returns true if there is room for the record of `call`. A calling actor may exceed the limit of
  // a full table by the number of records that it already has here, but by at most kRecordsReserve.
  // This prevents deadlock: the caller that was admitted last can always finish its method, which
  // frees its records. Source: the banker's algorithm (Dijkstra, EWD 108).
  bool Admits(const CallId& call) const;
  // Returns text for an error message: how many records are kept only because their caller had a
  // failover (kPerhapsUndone), and how long they stay. Empty if there are none. Slow.
  std::string DescribeUndone(absl::Time now) const;

  // Adds a record of a call that was answered or has begun. Replaces a kBegun record with the same
  // id. If the result is over the limit, the record gets the status kTooLarge. Before the call
  // runs, check with CheckRoom() that there is room.
  void Add(absl::Time now, const CallId& call, uint64_t argument_hash, RecordStatus status,
           std::string result);

  // Drops what is older than kRecordAge, and so past every deadline (P6.4):
  // - Records of clients' calls. After that, neither such a call nor an earlier call of the same
  //   client can run.
  // - Records of actors' calls that are flagged kPerhapsUndone, if the caller has said that it will
  //   not repeat them. (AdvanceFloor() drops the records without this flag.)
  // - The entries of callers that have no records left.
  // Returns true if records of actors' calls were dropped. Only TakeWhole() reports such a change;
  // TakeChanges() does not.
  bool Age(absl::Time now);

  // Returns at most `most` calling actors that have records here, but have sent nothing since
  // `since`.
  std::vector<ActorId> ListSilent(absl::Time since, size_t most) const;

  // Makes room in a full table: drops the records of all clients whose earlier calls can no longer
  // arrive, even before kRecordAge has passed. Slow, because it checks all clients.
  void Relieve(absl::Time now);

  // TakeWhole() returns the whole table. TakeChanges() returns everything that has changed since
  // TakeWhole() or TakeChanges() was last called. Both functions clear the list of changes.
  RecordChanges TakeWhole();
  RecordChanges TakeChanges();
  // Returns the whole table, and does not clear the list of changes.
  RecordChanges Whole() const;

  // Clears the list of changes. For tables whose changes are not replicated.
  void ForgetChanges();

  // Applies the changes that TakeWhole() or TakeChanges() of another table returned. Times in
  // `changes` must be times of the local clock: the codec converts them.
  void Replay(const RecordChanges& changes);

  size_t record_count() const { return record_count_; }
  size_t result_bytes() const { return result_bytes_; }
  size_t encoded_bytes() const;  // An estimate for the whole table, never too low.
  size_t finished_count() const { return finished_.size(); }
  bool empty() const { return clients_.empty() && callers_.empty() && finished_.empty(); }

 private:
  struct Client {
    uint64_t floor = 0;
    absl::Time moved = absl::InfinitePast();
    absl::Time until = absl::InfinitePast();  // Until then, old calls of the client can arrive.
    std::map<uint64_t, CallRecord> records;
  };
  struct Caller {
    uint64_t lineage = 0;
    Epoch epoch = 0;
    uint64_t mark = 0;
    absl::Time moved = absl::InfinitePast();
    absl::Time until = absl::InfinitePast();
    std::map<Id128, CallRecord> records;
    // The turn and the id of each record, as a heap with the oldest turn on top. May also list
    // records that were dropped or have got another turn.
    std::vector<std::pair<uint64_t, Id128>> by_turn;
  };

  Client& Touch(absl::Time now, const ClientCall& call);
  Caller& Touch(absl::Time now, const ActorCall& call);
  RecordLookup::Kind JudgeFinished(const ActorCall& call) const;
  void Retire(std::map<ActorId, Caller>::iterator caller, uint32_t shard);
  void DropBelow(Client& client, uint64_t floor);
  bool DropBelow(Caller& caller, uint64_t mark);
  void NoteFailover(absl::Time now, const ActorCall& call, Caller& caller);
  template <typename Id>
  void Put(std::map<Id, CallRecord>& records, const Id& id, CallRecord record);
  void Put(Caller& caller, const Id128& id, CallRecord record);
  void Uncount(const CallRecord& record);
  void BoundResults(const CallRecord& newest);
  static RecordLookup Judge(const CallRecord* record, uint64_t argument_hash);

  std::map<Id128, Client> clients_;
  std::map<ActorId, Caller> callers_;
  FinishedCallers finished_;  // Callers that are no longer in callers_, and their shards.
  size_t record_count_ = 0;
  size_t result_bytes_ = 0;
  size_t key_bytes_ = 0;  // Bytes of the keys in callers_.
  // Which callers and which of their records have changed since TakeWhole() or TakeChanges() was
  // last called. `moved_` is null if nothing has changed. This saves memory, because most tables
  // seldom change.
  struct Moved {
    // The lists are not sorted, and may name a record twice.
    std::map<Id128, std::vector<uint64_t>> clients;
    std::map<ActorId, std::vector<Id128>> callers;
    std::set<uint32_t> shards;
    std::set<ActorId> replaced;  // Callers whose entries the copies must replace as a whole.
  };
  // A unique_ptr that can be copied. The copy owns a copy of the object.
  struct MovedOwner : std::unique_ptr<Moved> {
    MovedOwner() = default;
    MovedOwner(const MovedOwner& other)
        : std::unique_ptr<Moved>(other ? std::make_unique<Moved>(*other) : nullptr) {}
    MovedOwner(MovedOwner&&) = default;
    MovedOwner& operator=(MovedOwner other) {
      swap(other);
      return *this;
    }
  };
  Moved& Moves() {
    if (!moved_) moved_.reset(new Moved);
    return *moved_;
  }
  MovedOwner moved_;
};

}  // namespace troupe
