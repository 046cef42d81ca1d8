// SimConnection: a TCP connection between two simulated processes, with the bytes under way.
//
// Bytes travel as segments of random sizes. Each direction has its own latency and a queue of
// segments. Each arrival event delivers the first segment of the queue, so that the bytes stay in
// order. If the network is partitioned at that moment, the segment stays in the queue, and the
// event is retransmitted after the partition. The window limits how many bytes may be written but
// not yet read by the peer.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "kj/async-io.h"
#include "kj/refcount.h"
#include "troupe/sim/sim_fabric.h"

namespace troupe::internal {

class SimRead;
class SimWrite;
class SimDisconnectWait;

struct SimSegment {
  enum class Kind { kData, kOpen, kEnd };
  Kind kind;
  std::vector<std::byte> bytes;
  size_t packet = 0;  // The size of the write that the bytes belong to (SimLink::packet_max).
};

class SimConnection final : public kj::Refcounted {
 public:
  // The two ends have numbers: 0 is the end that dialed, 1 the end that accepted.
  SimConnection(SimFabric& fabric, SimLoop& client, std::string client_address, SimComputer& server,
                std::string server_port);
  ~SimConnection() noexcept;

  // The owner of an end calls these functions.
  kj::Promise<size_t> Read(int end, void* buffer, size_t min, size_t max);
  kj::Promise<void> Write(int end, kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces);
  kj::Promise<void> WhenDisconnected(int end);
  void EndWriting(int end);
  void AbortReading(int end);
  // Closes an end. The peer sees a normal end of the stream if this end has read everything that
  // arrived, and a reset otherwise. Called by the owner of the end, or when the owner's process
  // ends.
  void Close(int end);
  // Removes the end without telling the peer.
  void Vanish(int end);
  // A middlebox resets the connection: both ends see a reset.
  void ResetFromOutside();
  // From now on a middlebox silently drops all that this end sends.
  void Forget(int end);
  Delivery DeliveryOf(int end) const;
  // Makes Close() send a reset for this end, and drop data that still waits to be sent.
  void ResetWhenClosed(int end) { ends_[end].reset_when_closed = true; }
  void Adopt(int end, SimLoop& loop) { ends_[end].loop = &loop; }

  const std::string& address(int end) const { return ends_[end].address; }
  SimComputer& computer(int end) { return *ends_[end].computer; }
  SimLoop* loop(int end) { return ends_[end].loop; }
  bool closed(int end) const { return ends_[end].closed; }
  uint64_t number() const { return number_; }

  void Open() { Transmit(0, SimSegment{SimSegment::Kind::kOpen, {}}); }
  void Retransmit();

 private:
  friend class SimRead;
  friend class SimWrite;
  friend class SimDisconnectWait;

  struct End {
    SimComputer* computer = nullptr;
    SimLoop* loop = nullptr;
    std::string address;
    // State for receiving.
    std::vector<std::byte> received;
    size_t read_position = 0;
    // Number of bytes that this end has read without telling the peer yet. Until it is told, the
    // peer counts these bytes as unread, and so may send fewer new bytes.
    size_t uncredited = 0;
    bool ended = false;
    bool reset = false;
    bool closed = false;
    bool reading_aborted = false;
    SimRead* read = nullptr;
    // State for sending.
    bool writing_ended = false;
    size_t in_flight = 0;
    std::deque<SimSegment> wire;
    int64_t last_arrival = 0;
    size_t blocked_arrivals = 0;
    size_t blocked_credit = 0;
    SimWrite* write = nullptr;
    SimDisconnectWait* disconnect = nullptr;
    bool reset_when_closed = false;
    bool forgotten = false;  // A middlebox drops all that this end sends.
    size_t unconfirmed = 0;  // Bytes that arrived but will never be acknowledged.
    uint64_t acknowledged = 0;
    // The time at which the peer's acknowledgements stopped arriving; nullopt while they arrive.
    std::optional<int64_t> repeating_since;

    size_t unread() const { return received.size() - read_position; }
  };

  size_t Accept(int end, const kj::byte* data, size_t size);
  void Transmit(int end, SimSegment segment);
  void ScheduleArrival(int end, absl::Duration extra);
  void Arrive(int from_end);
  bool Passes(int from_end) const;
  bool Fits(int from_end) const;
  void NoteAcknowledgement(int from_end);
  void Deliver(int to_end, SimSegment segment);
  void OpenAtServer();
  size_t TakeReceived(int end, void* buffer, size_t min, size_t max);
  void GiveCredit(int reader_end);
  void CreditArrives(int writer_end, size_t bytes);
  void SendReset(int from_end);
  void ResetArrives(int to_end);
  void WakeReader(int end);
  void WakeWriter(int end);
  void Unregister(int end);

  SimFabric& fabric_;
  uint64_t number_;
  std::string server_port_;
  End ends_[2];
};

// SimListener: a listening socket and the connections that nobody has accepted yet.
class SimAccept;
class SimListener final : public Listener {
 public:
  SimListener(SimFabric& fabric, SimLoop& loop, std::string port, std::string address);
  ~SimListener() noexcept(false);

  kj::Promise<Accepted> Accept() override;
  std::string address() const override { return address_; }

  bool full() const;
  void Arrived(kj::Own<SimConnection> connection);
  SimLoop& loop() { return loop_; }
  void Close();

 private:
  friend class SimAccept;
  void Pump();
  SimFabric& fabric_;
  SimLoop& loop_;
  std::string port_;
  std::string address_;
  bool open_ = true;
  std::deque<kj::Own<SimConnection>> backlog_;
  std::deque<SimAccept*> waiting_;
};

kj::Own<kj::AsyncIoStream> MakeSimStream(kj::Own<SimConnection> connection, int end);
// Moves the stream to another loop of its process.
void AdoptSimStream(kj::AsyncIoStream& stream, SimLoop& loop);
Delivery DeliveryOfSimStream(kj::AsyncIoStream& stream);
void ResetSimStreamWhenDropped(kj::AsyncIoStream& stream);

}  // namespace troupe::internal
