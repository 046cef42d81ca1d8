#include "troupe/compute/teams/messenger.h"

#include <algorithm>
#include <array>
#include <exception>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kMessengerTick = absl::Milliseconds(50);
constexpr absl::Duration kWarnOfWaitAfter = absl::Seconds(10);  // Only in WaitUntil().
constexpr uint64_t kTicksPerCheck = 20;  // The messenger checks its connections once a second.

uint64_t HashOfMessage(int from, int to, int32_t tag) {
  return Random(uint64_t(from + 1) << 48 | uint64_t(to) << 32 | static_cast<uint32_t>(tag)).Next();
}

}  // namespace

std::string DescribeTag(int32_t tag) {
  static constexpr std::array kNames = {"Barrier",       "Broadcast", "Scatter", "Gather",
                                        "AllGather",     "AllToAll",  "Reduce",  "AllReduce",
                                        "ReduceScatter", "Scan"};
  if (tag >= 0 || tag < -std::ssize(kNames)) return absl::StrCat("a message with tag ", tag);
  return absl::StrCat(kNames[-1 - tag], "()");
}

Transfer::~Transfer() {
  if (done()) return;
  messenger->SetError(
      "a Request was destroyed before its transfer was complete: call Wait() first");
  // Report the mistake before Close(). Close() may break a connection, which alone would only
  // restart the team. But report nothing while an exception unwinds: that exception is the real
  // error.
  if (std::uncaught_exceptions() == 0) messenger->options_.on_mistake(messenger->error_);
  messenger->Close();
}

Messenger::Messenger(BlockingThread& thread, MessengerOptions options)
    : thread_(thread),
      host_(thread.host()),
      options_(std::move(options)),
      peers_(options_.team->node_of_rank.size()),
      tasks_(std::make_unique<Tasks>(host_.log(), "messenger task failed")) {
  tasks_->add(Tick());
}

Messenger::~Messenger() { Close(); }

// ---- What the rank calls

void Messenger::StartSend(Transfer& transfer, int to, int32_t tag,
                          std::span<const std::byte> data) {
  Check();
  if (to == index()) {
    Early copy{{data.size(), tag}, std::make_unique_for_overwrite<std::byte[]>(data.size())};
    std::ranges::copy(data, copy.bytes.get());
    balance_ += HashOfMessage(to, to, tag);
    early_bytes_ += data.size() + kEarlyOverheadBytes;
    return Deliver(to, std::move(copy));
  }
  Peer& peer = PeerAt(to);
  if (peer.connections.empty()) {
    Dial(to);
    Block({to, true, tag}, [&] { return !peer.connections.empty(); });
  }
  Open(transfer, to, tag, data);
  transfer.sends = true;
  balance_ += HashOfMessage(index(), to, tag);
  peer.sends.push_back(&transfer);
  if (peer.sends.size() == 1) Write(to);
}

void Messenger::StartReceive(Transfer& transfer, int from, int32_t tag, std::span<std::byte> data) {
  Check();
  Open(transfer, from, tag, data);
  transfer.sends = false;
  balance_ -= HashOfMessage(from, index(), tag);
  Peer& peer = PeerAt(from);
  const auto early = peer.early.lower_bound(QueueOf(tag));
  peer.receives.emplace(QueueOf(tag), &transfer);
  if (early == peer.early.end() || early->first != QueueOf(tag)) return LookAgain(peer);
  Deliver(from, std::move(peer.early.extract(early).mapped()));
}

void Messenger::Wait(Transfer& transfer) {
  Block({transfer.peer, transfer.sends, transfer.header.tag}, [&] { return transfer.done(); });
}

void Messenger::Exchange(int to, std::span<const std::byte> send, int from,
                         std::span<std::byte> receive, int32_t tag) {
  Transfer sending, receiving;
  if (from >= 0 && from < size()) StartReceive(receiving, from, tag, receive);
  if (to >= 0 && to < size()) StartSend(sending, to, tag, send);
  Wait(receiving);
  Wait(sending);
}

void Messenger::Poll() {
  bool polled = false;
  auto later = host_.timer()
                   .afterDelay(1 * kj::MICROSECONDS)
                   .then([&] {
                     polled = true;
                     thread_.Unpark();
                   })
                   .eagerlyEvaluate(nullptr);
  while (Check(), !polled) thread_.Park(kMessengerTick);
}

size_t Messenger::Probe(int from, int32_t tag) {
  Check();
  Peer& peer = PeerAt(from);
  std::optional<size_t> size;
  Block({from, false, tag}, [&] {
    const auto early = peer.early.lower_bound(tag);
    if (early != peer.early.end() && early->first == tag) {
      size = early->second.header.size;
    } else if (peer.held && peer.held->tag == tag && !peer.receives.contains(tag)) {
      size = peer.held->size;
    } else if (peer.held && MayStore(from, *peer.held, ticks_)) {
      LookAgain(peer);
    }
    return size.has_value();
  });
  return *size;
}

void Messenger::WaitUntil(const std::function<bool()>& done,
                          const std::function<std::string()>& what) {
  Block({}, done, what);
}

void Messenger::Finish() {
  Check();
  finished_ = true;
  for (int rank = 0; rank < size(); ++rank) {
    if (peers_[rank] == nullptr || peers_[rank]->connections.empty()) continue;
    Signal(rank, peers_[rank]->finish, MessageHeader::Kind::kFinished);
  }
}

// ---- Waiting

void Messenger::Check() {
  if (thread_.stopped()) throw ThreadStopped();
  if (error_.empty()) return;
  Close();
  kj::throwFatalException(Failed(error_));
}

// Runs the event loop until `done` returns true. Also waits until the connections that this rank is
// dialing are open. They make no progress while the rank computes, so the other node would time out
// waiting for their first bytes, and close them.
template <typename Done>
void Messenger::Block(Awaited awaited, Done done, const std::function<std::string()>& what) {
  Check();
  if (done() && dialing_ == 0) return;
  awaited_ = awaited;
  KJ_DEFER(awaited_.reset());
  if (awaited.sends && awaited.tag >= 0) LookAgainAtAll();
  std::optional<absl::Time> since;
  for (uint64_t tick = ticks_; !done() || dialing_ > 0; Check()) {
    if (tick == ticks_) {
      thread_.Park(since ? absl::ZeroDuration() : options_.poll);
      continue;
    }
    tick = ticks_;
    const absl::Time now = host_.clock().Now();
    since = since.value_or(now);
    if (!broken_) OnLongWait(now - *since, what);
  }
}

void Messenger::OnLongWait(absl::Duration waited, const std::function<std::string()>& what) {
  const auto [rank, sends, tag] = *awaited_;
  const auto describe = [&, rank = rank, sends = sends, tag = tag] {
    if (what) return what();
    if (tag < 0) return absl::StrCat(NameOf(rank), " in ", DescribeTag(tag));
    if (sends) return absl::StrCat(NameOf(rank), " to receive ", DescribeTag(tag));
    return absl::StrCat(DescribeTag(tag), " from ", NameOf(rank));
  };
  const absl::Duration limit = options_.team->options.wait_limit;
  if (waited >= limit) {
    return SetError(absl::StrCat(
        "it has waited ", absl::FormatDuration(limit), " (wait_limit) for ", describe(),
        holding_.empty() ? "" : ", and has no room for more unreceived messages"));
  }
  if (what && waited >= kWarnOfWaitAfter && !std::exchange(warned_, true)) {
    host_.log().Warning("a rank waits for a long time", {{"rank", index()}, {"for", what()}});
  }
  if (rank < 0 || dialing_ > 0) return;
  Peer& peer = PeerAt(rank);
  if (rank == index())
    return SetError(absl::StrCat("it waits for ", describe(), ", which is itself"));
  if (peer.finished && !sends) {
    return SetError(absl::StrCat("it waits for ", describe(), ", but that rank has finished"));
  }
  if (ticks_ % kTicksPerCheck != 0 || waited < kMessengerTick) return;
  // Without a connection, this rank would not hear that the other rank has finished.
  if (peer.connections.empty()) return Dial(rank);
  if (peer.sends.empty()) Signal(rank, peer.ping, MessageHeader::Kind::kPing);
}

Task<void> Messenger::Tick() {
  while (true) {
    auto pause = host_.timer().afterDelay(ToKj(kMessengerTick));
    co_await pause;
    ++ticks_;
    LookAgainAtAll();
    if (awaited_) thread_.Unpark();
    for (int rank = 0; ticks_ % kTicksPerCheck == 0 && rank < size(); ++rank) {
      if (peers_[rank] == nullptr) continue;
      for (auto& connection : peers_[rank]->connections) {
        if (IsStalled(host_, *connection.socket)) Break(rank, "it no longer delivers bytes");
      }
    }
  }
}

// ---- Connections

void Messenger::Dial(int rank) {
  if (std::exchange(PeerAt(rank).dialed, true)) return;
  BulkAddress to = options_.self;
  to.to = static_cast<uint32_t>(rank);
  ++dialing_;
  Watch(rank, DialBulk(host_, options_.team->NodeOf(rank).address, to)
                  .AsPromise()
                  .then([this, rank](BulkConnection&& connection) {
                    --dialing_;
                    Adopt(rank, kj::mv(connection));
                  }));
}

void Messenger::OnArrival(BulkArrival arrival) {
  const auto from = static_cast<int>(arrival.to.from);
  if (tasks_ == nullptr) return;
  // Anybody can name a rank. So only a node's connection counts, and its dialer reports a failure.
  auto accepted = AcceptBulk(host_, kj::mv(arrival));
  Watch(from, accepted.then(
                  [this, from](BulkConnection&& connection) {
                    if (connection.peer_may_be_node) Adopt(from, kj::mv(connection));
                  },
                  [](kj::Exception&&) {}));
}

void Messenger::Adopt(int rank, BulkConnection connection) {
  Peer& peer = PeerAt(rank);
  kj::AsyncIoStream& stream = *connection.stream;
  peer.connections.push_back(kj::mv(connection));
  Watch(rank, ReadMessages(rank, stream));
  if (finished_ && peer.connections.size() == 1) {
    Signal(rank, peer.finish, MessageHeader::Kind::kFinished);
  }
  thread_.Unpark();
}

void Messenger::Signal(int rank, Transfer& signal, MessageHeader::Kind kind) {
  Peer& peer = PeerAt(rank);
  signal.header.kind = kind;
  peer.sends.push_back(&signal);
  if (peer.sends.size() == 1) Write(rank);
}

// Writes the peer's sends, one after another.
void Messenger::Write(int rank) {
  Peer& peer = PeerAt(rank);
  const auto written = [this, &peer] {
    Transfer& send = *peer.sends.front();
    peer.sends.pop_front();
    if (!send.done()) Complete(send);
  };
  while (!peer.sends.empty()) {
    const Transfer& send = *peer.sends.front();
    peer.pieces[0] = kj::arrayPtr(&send.header, 1).asBytes();
    peer.pieces[1] = kj::arrayPtr(send.data, send.header.size).asBytes();
    auto writing = peer.connections[0].stream->write(
        kj::arrayPtr(peer.pieces, send.header.size == 0 ? 1 : 2).asConst());
    if (!IsReadyNow(writing)) {
      return Watch(rank, writing.then([this, rank, written] {
        written();
        Write(rank);
      }));
    }
    written();
  }
}

// ---- Bookkeeping

Messenger::Peer& Messenger::PeerAt(int rank) {
  if (peers_[rank] == nullptr) peers_[rank] = std::make_unique<Peer>();
  return *peers_[rank];
}

void Messenger::Open(Transfer& transfer, int peer, int32_t tag, std::span<const std::byte> data) {
  transfer.messenger = this;
  transfer.peer = peer;
  transfer.header = {data.size(), tag};
  transfer.data = const_cast<std::byte*>(data.data());  // A send only reads the bytes.
  ++open_transfers_;
}

void Messenger::Complete(Transfer& transfer) {
  transfer.messenger = nullptr;
  --open_transfers_;
  thread_.Unpark();
}

std::string Messenger::NameOf(int rank) const {
  return absl::StrCat("rank ", rank, " on node ", options_.team->NodeOf(rank).name);
}

void Messenger::Watch(int rank, kj::Promise<void> work) {
  tasks_->add(work.catch_([this, rank](kj::Exception&& e) { Break(rank, Words(e)); }));
}

void Messenger::Break(int rank, const std::string& why) {
  if (std::exchange(broken_, true)) return;
  options_.on_broken(absl::StrCat("the connection from ", NameOf(index()), " to ", NameOf(rank),
                                  " has failed: ", why));
}

void Messenger::SetError(std::string error) {
  if (error_.empty()) error_ = std::move(error);
  thread_.Unpark();
}

// Ends all reads and writes, so that none of them uses the rank's memory any more. The connections
// stay open. Otherwise the other ranks would report broken connections before this rank has
// reported its error.
void Messenger::Close() {
  tasks_ = nullptr;
  holding_.clear();
}

}  // namespace troupe
