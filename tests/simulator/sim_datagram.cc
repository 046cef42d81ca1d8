#include "troupe/sim/sim_datagram.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace troupe::internal {
namespace {

constexpr size_t kUdpBytesMax = 65507;
constexpr size_t kBufferMax = 212992;   // Linux's default receive buffer.
constexpr size_t kEventOverhead = 512;  // Each datagram takes this many extra bytes of the buffer.

}  // namespace

// A Receive() call that waits for a datagram.
class SimReceive {
 public:
  SimReceive(kj::PromiseFulfiller<DatagramEvent>& fulfiller, SimDatagramSocket& socket)
      : fulfiller_(fulfiller), socket_(&socket) {
    socket.waiting_.push_back(this);
  }
  ~SimReceive() noexcept {
    if (socket_ == nullptr) return;
    socket_->fabric_.schedule().Cancel(wake_);
    std::erase(socket_->waiting_, this);
  }
  void Try() {
    if (wake_ != 0) return;
    wake_ = socket_->fabric_.schedule().Wake(socket_->loop_, [this]() {
      wake_ = 0;
      if (socket_->arrived_.empty()) return;
      std::erase(socket_->waiting_, this);
      fulfiller_.fulfill(socket_->Take());
      socket_ = nullptr;
    });
  }
  void SocketGone() {
    socket_->fabric_.schedule().Cancel(wake_);
    socket_ = nullptr;
  }

 private:
  kj::PromiseFulfiller<DatagramEvent>& fulfiller_;
  SimDatagramSocket* socket_;
  SimSchedule::Id wake_ = 0;
};

SimDatagramSocket::SimDatagramSocket(SimFabric& fabric, SimLoop& loop, uint16_t port)
    : fabric_(fabric), loop_(loop), port_(port) {
  loop_.computer().datagram_ports[port_] = this;
}

SimDatagramSocket::~SimDatagramSocket() noexcept(false) {
  for (auto* receive : waiting_) receive->SocketGone();
  Close();
}

void SimDatagramSocket::Close() {
  if (std::exchange(open_, false)) loop_.computer().datagram_ports.erase(port_);
}

std::string SimDatagramSocket::address() const {
  return absl::StrCat(loop_.computer().ip, ":", port_);
}

SendOutcome SimDatagramSocket::Send(std::string_view to, std::span<const std::byte> bytes) {
  if (loop_.dead() || bytes.size() > kUdpBytesMax) return SendOutcome::kLocalFailure;
  auto& self = loop_.computer();
  auto target = fabric_.Parse(to, self);
  uint32_t port = 0;
  if (!target.has_value() || !absl::SimpleAtoi(target->port, &port) || port == 0) {
    return SendOutcome::kLocalFailure;
  }
  loop_.SpendOnSocket(bytes.size());
  // No machine has this address, so nobody can refuse the datagram.
  if (target->computer == nullptr) return SendOutcome::kSent;
  fabric_.SendDatagram(self, port_, *target->computer, static_cast<uint16_t>(port),
                       {bytes.begin(), bytes.end()});
  return SendOutcome::kSent;
}

kj::Promise<DatagramEvent> SimDatagramSocket::Receive() {
  if (loop_.dead()) return kj::NEVER_DONE;
  if (waiting_.empty() && !arrived_.empty()) return Take();
  return kj::newAdaptedPromise<DatagramEvent, SimReceive>(*this);
}

DatagramEvent SimDatagramSocket::Take() {
  DatagramEvent event = std::move(arrived_.front());
  arrived_.pop_front();
  buffered_ -= event.datagram.bytes.size() + kEventOverhead;
  loop_.SpendOnSocket(event.datagram.bytes.size());
  return event;
}

void SimDatagramSocket::Arrived(DatagramEvent event) {
  size_t size = event.datagram.bytes.size() + kEventOverhead;
  if (buffered_ + size > kBufferMax) return;
  buffered_ += size;
  arrived_.push_back(std::move(event));
  Pump();
}

void SimDatagramSocket::Pump() {
  size_t count = std::min(waiting_.size(), arrived_.size());
  std::vector<SimReceive*> ready(waiting_.begin(), waiting_.begin() + static_cast<long>(count));
  for (auto* receive : ready) receive->Try();
}

}  // namespace troupe::internal
