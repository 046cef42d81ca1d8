// SimDatagramSocket: a UDP socket of a simulated process, with its receive buffer.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "troupe/sim/sim_fabric.h"

namespace troupe::internal {

class SimReceive;

class SimDatagramSocket final : public DatagramSocket {
 public:
  SimDatagramSocket(SimFabric& fabric, SimLoop& loop, uint16_t port);
  ~SimDatagramSocket() noexcept(false);

  SendOutcome Send(std::string_view to, std::span<const std::byte> bytes) override;
  kj::Promise<DatagramEvent> Receive() override;
  std::string address() const override;

  // Puts `event` into the receive buffer, or drops `event` if the buffer is full.
  void Arrived(DatagramEvent event);
  void Close();

 private:
  friend class SimReceive;
  DatagramEvent Take();
  void Pump();

  SimFabric& fabric_;
  SimLoop& loop_;
  uint16_t port_;
  bool open_ = true;
  size_t buffered_ = 0;  // How many bytes of the receive buffer arrived_ uses.
  std::deque<DatagramEvent> arrived_;
  std::deque<SimReceive*> waiting_;
};

}  // namespace troupe::internal
