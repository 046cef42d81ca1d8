// Messenger: sends and receives the messages of one rank in one epoch of a team, for mpi.h.
//
// A small message travels at once, and the receiver buffers it if no receive waits. A large one is
// only offered, and goes straight into the memory of the receive that takes it. These are the eager
// and rendezvous protocols of MPI libraries, and messages match by the rules of the MPI standard.
//
// Errors: RankError; each later call throws it again. Threads: one at a time. Messages move only
// in Poll() and while the rank waits.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "troupe/compute/ranks/rank_host.h"

namespace troupe {

class Messenger;

inline constexpr int32_t kAnyRank = -1;
inline constexpr int32_t kAnyTag = -2;

// What a receive and a message must have in common.
struct Envelope {
  int32_t peer = 0;      // The other rank, by its index in the team. A receive may have kAnyRank.
  int32_t tag = 0;       // From 0 up. A receive may have kAnyTag.
  uint32_t context = 0;  // Keeps communicators, and their collectives, apart.
};

struct Arrival {
  Envelope envelope;
  uint64_t size = 0;  // In bytes, as it was sent.
};

enum class SendMode : uint8_t { kStandard, kSynchronous };  // kSynchronous waits for the receive.

// A send or a receive. It may be used again when it is done. Destroying it earlier fails the
// messenger, because the transfer's memory may be gone.
class Transfer {
 public:
  Transfer() = default;
  Transfer(const Transfer&) = delete;
  ~Transfer() {
    if (!done()) Abandon();
  }

  bool done() const { return messenger_ == nullptr; }
  // The message that a receive has got. If it was larger than the receive, the rest was dropped.
  const Arrival& arrival() const { return message_; }

  const char* collective = nullptr;  // For errors: a name such as "Barrier", if it is part of one.

 private:
  friend class Messenger;
  void Abandon();

  Messenger* messenger_ = nullptr;  // Null unless the transfer is under way.
  Arrival message_;
  MutableBytes data_;  // A send only reads them.
  uint64_t number_ = 0;
  bool sends_ = false;
  bool matched_ = false;  // True once only bytes have to move.
};

class Messenger {
 public:
  explicit Messenger(RankHost& host);  // `host` must outlive this object.
  ~Messenger();

  int index() const { return host_.rank; }
  int size() const { return static_cast<int>(host_.nodes.size()); }

  // These two never wait. The caller has checked the envelope. A rank may send to itself.
  void StartSend(Transfer& send, Envelope to, ConstBytes data, SendMode mode = SendMode::kStandard);
  void StartReceive(Transfer& receive, Envelope from, MutableBytes data);
  // Ends a receive that has no message yet. Returns false, and does nothing, for other transfers.
  bool Cancel(Transfer& transfer);
  // Returns the message that a receive would get now. Moves no messages.
  std::optional<Arrival> Find(Envelope from) const;
  Arrival Probe(Envelope from);  // Waits until Find() has a message.
  // Gives the message that Find() returns another context, so that only a receive with that
  // context gets it.
  void SetAside(Envelope from, uint32_t context);

  // Moves messages, and returns false if none could move. In a loop, it lets other processes run.
  bool Poll();
  void Wait(const Transfer& transfer) {
    WaitUntil([&] { return transfer.done(); }, &transfer);
  }
  // Moves messages until `done` returns true. `awaited` is for errors: a pointer to a transfer
  // without which `done` stays false, or a text that fits after "it waits for".
  template <typename Done, typename Awaited>
  void WaitUntil(Done done, Awaited awaited) {
    for (Waiting waiting(awaited); !done();) Step(waiting);
  }
  // Tells the other ranks that they need not wait for this one. Ranks that have all called it may
  // still exchange messages.
  void Finish();

  // The hashes of all sent messages, minus those of all received ones: see RankPart::balance.
  uint64_t balance() const { return balance_; }
  size_t open_transfers() const { return open_transfers_; }
  std::string NameOf(int rank) const { return host_.NameOf(rank); }
  [[noreturn]] void Fail(const std::string& error);

  // If set, Poll() and waits call it after each round, to move collectives on in the background. It
  // may start transfers, but must not wait.
  std::function<void()> on_progress;

 private:
  friend class Transfer;
  struct Waiting {
    explicit Waiting(const Transfer* transfer) : transfer(transfer) {}
    explicit Waiting(const char* text) : text(text) {}
    const Transfer* transfer = nullptr;
    const char* text = "other ranks";
    uint64_t idle_rounds = 0;
    std::optional<absl::Time> since;
    int64_t seconds = 0;  // Of the wait, when it was last checked.
  };
  // A pipe carries frames. kEager and kPayload are followed by `size` bytes.
  struct Frame {
    enum class Kind : uint64_t {
      kEager = 1,
      kOffer,
      kSynchronousOffer,
      kAccept,    // The receiver asks for `size` bytes of the offer with this number.
      kPayload,   // Answers the oldest kAccept.
      kCopied,    // The receiver has copied the offer's bytes from `address`.
      kPing,      // Only makes the kernel notice a connection that no longer works.
      kFinished,  // See Finish().
    } kind;
    int32_t tag = 0;
    uint32_t context = 0;
    uint64_t size = 0;
    uint64_t number = 0;
    uint64_t address = 0;
  };
  struct Outgoing {
    Frame frame;
    ConstBytes body = {};
    Transfer* completes = nullptr;
    size_t written = 0;
  };
  // A message that has arrived before its receive.
  struct Early {
    ~Early() { filling.messenger_ = nullptr; }
    Frame frame;
    uint64_t number;
    std::unique_ptr<std::byte[]> bytes;  // Null while it is only offered.
    Transfer filling;                    // Receives into `bytes`.
    Transfer* receive = nullptr;         // Has claimed it, and waits for `filling`.
  };
  struct Peer {
    int rank;
    Pipe* pipe = nullptr;  // Null until one of the two ranks sends.
    bool finished = false;
    std::deque<Outgoing> outgoing;
    std::deque<Transfer*> offers, receives, accepted;
    std::list<Early> early;
    Frame frame;  // The one that is being read.
    size_t frame_read = 0, body_read = 0;
    Transfer* reading = nullptr;  // Gets the frame's bytes.
  };
  struct Found {
    Peer* peer = nullptr;
    std::list<Early>::iterator early = {};
  };

  Peer& PeerAt(int rank);
  Peer& Connected(int rank);
  void Open(Transfer& transfer, Envelope envelope, MutableBytes data);
  void Complete(Transfer& transfer);
  static uint64_t HashOf(int from, int to, int32_t tag);
  void Send(Peer& peer, Outgoing frame);
  bool Write(Peer& peer, Outgoing& frame);
  void OnAnswer(Peer& peer);
  bool Round();
  void Step(Waiting& waiting);
  bool MakeRoom(Waiting& waiting);
  void OnLongWait(Waiting& waiting);
  std::string Describe(const Waiting& waiting) const;

  // ---- Receiving
  Found FindEarly(Envelope from) const;
  Transfer* TakeReceive(Peer& peer);
  void Match(Transfer& receive, int from, const Frame& frame);
  void Read(Peer& peer);
  bool ReadBody(Peer& peer);
  bool OnFrame(Peer& peer);
  bool OnMessage(Peer& peer);
  void Fetch(Peer& peer, const Frame& frame, Transfer& into);
  void Buffer(Peer& peer, Early& early);
  void BufferOffers();
  void DeliverClaimed();

  RankHost& host_;
  const std::unique_ptr<Pipe> to_itself_;
  std::vector<std::unique_ptr<Peer>> peers_;  // By rank. An entry is null until its first use.
  std::vector<Peer*> connected_;
  size_t pipes_seen_ = 0;  // Of RankHost::Look().
  std::deque<Transfer*> receives_from_any_;
  std::list<Early> claimed_;
  Waiting polling_{""};  // All calls of Poll() count as one endless wait.
  absl::Time make_room_at_ = absl::InfinitePast();
  uint64_t numbers_ = 0;  // Orders transfers and early messages.
  size_t open_transfers_ = 0;
  size_t early_bytes_ = 0;
  size_t early_bytes_max_ = 256 << 20;  // Beyond it, senders wait.
  uint64_t balance_ = 0;
  bool moved_ = false;    // In this round.
  bool is_full_ = false;  // In this round, a message has found no room.
  bool finished_ = false;
  std::string error_;
};

}  // namespace troupe
