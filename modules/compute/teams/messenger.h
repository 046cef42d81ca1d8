// Messenger: sends and receives the messages of one rank in one epoch of a team.
//
// Two ranks get a bulk connection when one of them first needs it. If both dial at once, each rank
// sends on the connection that it had first, and reads from both. A message is a MessageHeader and
// the bytes. The bytes of a large message stay in the socket until the rank receives the message,
// so that they go directly into the receiver's memory. The messenger stores a large message itself
// only if the message keeps the rank or its sender from going on.
//
// Threads: only the rank's thread. Messages move only while that thread waits.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "troupe/compute/bulk/bulk_connection.h"
#include "troupe/compute/teams/team_state.h"
#include "troupe/runtime/blocking_thread.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Messenger;

// The messages of collectives have these negative tags. All collectives share one queue, so a rank
// notices if another rank has called a different collective.
enum class Collective : int32_t {
  kBarrier = -1,
  kBroadcast = -2,
  kScatter = -3,
  kGather = -4,
  kAllGather = -5,
  kAllToAll = -6,
  kReduce = -7,
  kAllReduce = -8,
  kReduceScatter = -9,
  kScan = -10,
};
// Returns for example "Barrier()" or "a message with tag 7".
std::string DescribeTag(int32_t tag);

struct MessageHeader {
  // kPing only makes the kernel notice a connection that no longer works. kFinished says that the
  // sender's function has returned.
  enum class Kind : uint32_t { kData = 1, kPing = 2, kFinished = 3 };
  uint64_t size = 0;
  int32_t tag = 0;
  Kind kind = Kind::kData;
};

// A send or a receive. Destroying a transfer that is under way closes the messenger, because the
// transfer's memory may be gone.
struct Transfer {
  Transfer() = default;
  KJ_DISALLOW_COPY(Transfer);
  ~Transfer();
  bool done() const { return messenger == nullptr; }

  Messenger* messenger = nullptr;  // Null unless the transfer is under way.
  bool sends = false;
  int peer = 0;
  MessageHeader header;
  std::byte* data = nullptr;
};

struct MessengerOptions {
  BulkAddress self;  // `from` is this rank.
  std::shared_ptr<const TeamState> team;
  absl::Duration poll;  // How long a wait polls before it sleeps.
  // Called once when a connection breaks. Waits then last until the thread is stopped.
  std::function<void(std::string why)> on_broken;
  // Called when the rank has dropped a transfer and goes on. Its next call throws this error, too.
  std::function<void(const std::string& error)> on_mistake;
};

class Messenger {
 public:
  Messenger(BlockingThread& thread, MessengerOptions options);
  ~Messenger();

  int index() const { return static_cast<int>(options_.self.from); }
  int size() const { return static_cast<int>(peers_.size()); }

  // The following functions throw ThreadStopped if the thread is stopped, and FAILED after any
  // earlier error.
  void StartSend(Transfer& transfer, int to, int32_t tag, std::span<const std::byte> data);
  void StartReceive(Transfer& transfer, int from, int32_t tag, std::span<std::byte> data);
  void Wait(Transfer& transfer);
  // Sends and receives, and waits for both. A rank below 0 or above the last one is left out.
  void Exchange(int to, std::span<const std::byte> send, int from, std::span<std::byte> receive,
                int32_t tag);
  void Poll();  // Moves the messages that can move now.
  size_t Probe(int from, int32_t tag);
  // Moves messages until `done` returns true. `what` names what the rank waits for.
  void WaitUntil(const std::function<bool()>& done, const std::function<std::string()>& what);
  // Tells the other ranks that this rank has finished. The thread must go on waiting afterwards.
  void Finish();

  void OnArrival(BulkArrival arrival);           // At most once for each other rank of the team.
  uint64_t balance() const { return balance_; }  // See RankPart::balance.
  size_t open_transfers() const { return open_transfers_; }

 private:
  friend struct Transfer;
  class Reader;
  // A message that has arrived before this rank has asked to receive it. It is buffered until then.
  struct Early {
    MessageHeader header;
    std::unique_ptr<std::byte[]> bytes;
  };
  struct Peer {
    std::vector<BulkConnection> connections;  // This rank sends on the first one.
    bool dialed = false;
    bool finished = false;
    std::deque<Transfer*> sends;             // The first one is being written.
    kj::ArrayPtr<const kj::byte> pieces[2];  // Of the write that is under way.
    Transfer ping, finish;                   // Signals, which nobody waits for.
    // The keys are tags, and -1 for all collectives. Entries with equal keys are in order.
    std::multimap<int32_t, Transfer*> receives;
    std::multimap<int32_t, Early> early;
    // The header of a message whose payload is still unread in the socket, if there is one.
    std::optional<MessageHeader> held;
    kj::Own<kj::PromiseFulfiller<void>> look_again;
  };
  // What the rank waits for.
  struct Awaited {
    int peer = -1;  // -1: no rank.
    bool sends = false;
    int32_t tag = 0;
  };

  static constexpr size_t kEarlyOverheadBytes = 128;  // The memory of an Early without its bytes.
  static int32_t QueueOf(int32_t tag) { return std::max(tag, -1); }

  Peer& PeerAt(int rank);
  void Check();
  void Open(Transfer& transfer, int peer, int32_t tag, std::span<const std::byte> data);
  void Complete(Transfer& transfer);
  template <typename Done>
  void Block(Awaited awaited, Done done, const std::function<std::string()>& what = nullptr);
  void OnLongWait(absl::Duration waited, const std::function<std::string()>& what);
  Task<void> Tick();

  void Dial(int rank);
  void Adopt(int rank, BulkConnection connection);
  void Signal(int rank, Transfer& signal, MessageHeader::Kind kind);
  void Write(int rank);

  Task<void> ReadMessages(int from, kj::AsyncIoStream& stream);  // Never resolves.
  // Removes and returns the oldest pending receive for this message's sender and tag. Returns null
  // if there is none, or if it expects another size or another collective.
  Transfer* TakeReceive(int from, const MessageHeader& header);
  bool Fits(int from, const Transfer& receive, const MessageHeader& header);
  bool MayStore(int from, const MessageHeader& header, uint64_t held_since_tick);
  void Deliver(int from, Early message);
  void LookAgain(Peer& peer);
  void LookAgainAtAll();

  std::string NameOf(int rank) const;
  void Watch(int rank, kj::Promise<void> work);
  void Break(int rank, const std::string& why);
  void SetError(std::string error);
  void Close();

  BlockingThread& thread_;
  Host& host_;
  const MessengerOptions options_;
  std::vector<std::unique_ptr<Peer>> peers_;  // By rank. An entry is null until its first use.
  std::set<int> holding_;                     // The peers with a held message.
  std::optional<Awaited> awaited_;
  size_t dialing_ = 0;
  size_t open_transfers_ = 0;
  size_t early_bytes_ = 0;
  uint64_t balance_ = 0;
  uint64_t ticks_ = 0;
  bool finished_ = false;
  bool broken_ = false;
  bool warned_ = false;  // True once the warning about a long wait is logged.
  std::string error_;
  std::unique_ptr<Tasks> tasks_;  // Null after Close().
};

}  // namespace troupe
