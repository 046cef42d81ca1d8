// SimFabric: the network between simulated machines. It knows the machines' addresses, the
// latencies and partitions between them, and the messages under way.
//
// A partition blocks all packets from one machine to another. During the partition, datagrams are
// lost, and so are dials and the answers to them. Lost dials are retransmitted, as TCP does. The
// bytes of a stream wait, and arrive in order after the partition.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kj/memory.h"
#include "troupe/runtime/network.h"
#include "troupe/sim/sim_network.h"
#include "troupe/sim/sim_process.h"

namespace troupe::internal {

struct SimAddress {
  SimComputer* computer;  // Null when no machine has that address.
  std::string port;       // For example "7000" or "unix:/path".
};

class SimFabric {
 public:
  SimFabric(SimSchedule& schedule, Random random, SimLink link, size_t stream_window)
      : schedule_(schedule), random_(random), default_link_(link), stream_window_(stream_window) {}

  SimComputer& AddComputer(std::string_view name);
  SimComputer* Find(std::string_view name);
  void AddName(std::string_view name, std::vector<std::string> computers);

  SimSchedule& schedule() { return schedule_; }
  Random& random() { return random_; }
  size_t stream_window() const { return stream_window_; }

  // Parses an address that machine `from` uses. Loopback, wildcard and Unix addresses mean `from`
  // itself. Returns nullopt if the text is not an address.
  std::optional<SimAddress> Parse(std::string_view address, SimComputer& from);
  std::vector<std::string> Resolve(std::string_view name_and_port);

  // Returns true if packets can travel from `from` to `to` now: both machines run, and the network
  // between them is not cut.
  bool Open(const SimComputer& from, const SimComputer& to) const;
  absl::Duration Latency(const SimComputer& from, const SimComputer& to);
  const SimLink& LinkOf(const SimComputer& from, const SimComputer& to) const;

  void Cut(SimComputer& from, SimComputer& to) { cuts_.insert({from.index, to.index}); }
  void Heal(SimComputer& from, SimComputer& to) { cuts_.erase({from.index, to.index}); }
  void Isolate(SimComputer& computer);
  void HealAll() { cuts_.clear(); }
  void SetLink(SimComputer& from, SimComputer& to, SimLink link) {
    links_[{from.index, to.index}] = link;
  }
  void ClearLink(SimComputer& from, SimComputer& to) { links_.erase({from.index, to.index}); }
  // Makes a simulated firewall refuse dials from `from` to `to`, until Allow().
  void Refuse(SimComputer& from, SimComputer& to) { refused_.insert({from.index, to.index}); }
  void Allow(SimComputer& from, SimComputer& to) { refused_.erase({from.index, to.index}); }
  bool Refuses(const SimComputer& from, const SimComputer& to) const {
    return refused_.contains({from.index, to.index});
  }
  void SetDefaultLink(SimLink link) { default_link_ = link; }
  // Delivers the bytes of streams that had to wait while the network was cut. Call this when two
  // machines may reach each other again.
  void Retransmit();

  void SendDatagram(SimComputer& from, uint16_t from_port, SimComputer& to, uint16_t to_port,
                    std::vector<std::byte> bytes);

  // Does what the kernel does when a process ends: closes the process's ports and ends its streams.
  // The peers notice this.
  void CloseProcess(SimComputer& computer);
  // Closes all ports and streams of the process, as after a loss of power. The peers notice
  // nothing.
  void ForgetProcess(SimComputer& computer);
  void ResetConnections(SimComputer& a, SimComputer& b);
  void ForgetConnections(SimComputer& from, SimComputer& to, SimWays ways, double share);

 private:
  friend class SimConnection;
  void ArriveDatagram(SimComputer& from, uint16_t from_port, SimComputer& to, uint16_t to_port,
                      const std::vector<std::byte>& bytes);
  void RefuseDatagram(SimComputer& from, uint16_t from_port, SimComputer& to, uint16_t to_port);

  SimSchedule& schedule_;
  Random random_;
  SimLink default_link_;
  size_t stream_window_;
  std::vector<std::unique_ptr<SimComputer>> computers_;
  std::map<std::string, std::vector<std::string>, std::less<>> names_;
  std::set<std::pair<uint32_t, uint32_t>> cuts_;
  std::set<std::pair<uint32_t, uint32_t>> refused_;
  std::map<std::pair<uint32_t, uint32_t>, SimLink> links_;
  // For each pair of sending and receiving machine: the arrival time of the last datagram sent.
  // The next datagram must not arrive earlier, so that datagrams stay in order.
  std::map<std::pair<uint32_t, uint32_t>, int64_t> last_datagram_;
  std::map<uint64_t, SimConnection*> connections_;
  uint64_t last_connection_ = 0;
};

// The Network of one simulated event loop.
class SimNetwork final : public Network {
 public:
  SimNetwork(SimFabric& fabric, SimLoop& loop) : fabric_(fabric), loop_(loop) {}

  kj::Promise<Dialed> Dial(std::string_view address, absl::Duration limit) override;
  absl::StatusOr<kj::Own<Listener>> Listen(std::string_view address) override;
  absl::StatusOr<kj::Own<DatagramSocket>> Bind(std::string_view address) override;
  kj::Promise<std::vector<std::string>> Resolve(std::string name_and_port) override;
  kj::Own<DetachedStream> Detach(kj::Own<kj::AsyncIoStream> stream) override;
  kj::Own<kj::AsyncIoStream> Attach(kj::Own<DetachedStream> stream) override;
  Delivery DeliveryOf(kj::AsyncIoStream& stream) override;
  void ResetWhenDropped(kj::AsyncIoStream& stream) override;

 private:
  SimFabric& fabric_;
  SimLoop& loop_;
};

}  // namespace troupe::internal
