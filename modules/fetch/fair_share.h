// FairShare: divides a number of places, such as connections, among services, so that a slow
// service cannot take them all.
//
// A service gets another place only while it holds fewer than are free. So one service alone gets
// half of them, and N slow services leave about one part in N + 1 to the others. A free place goes
// to the waiting service that holds the fewest, and there to the oldest ticket.
//
// Used on one event loop. The queue has no limit of its own, because each ticket belongs to a
// method or a workflow that exists anyway.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "kj/async.h"

namespace troupe {

class FairShare {
 public:
  // Holds a place, or waits for one, until it is destroyed. It must not outlive its FairShare.
  class Ticket {
   public:
    Ticket(FairShare& share, std::string service);
    ~Ticket();
    KJ_DISALLOW_COPY(Ticket);

    bool has_place() const { return has_place_; }
    kj::Promise<void> WaitForPlace();  // Call it at most once.

   private:
    friend class FairShare;
    FairShare& share_;
    const std::string service_;
    const uint64_t number_;
    bool has_place_ = false;
    kj::Own<kj::PromiseFulfiller<void>> waiter_;
  };

  explicit FairShare(size_t places) : free_(places) {}
  KJ_DISALLOW_COPY(FairShare);

  bool has_tickets() const { return !services_.empty(); }

 private:
  struct Service {
    size_t held = 0;
    std::map<uint64_t, Ticket*> waiting;  // By number.
  };
  // These two enclose each change of a service, which may change its position in `queue_`.
  Service& Unlist(const std::string& name);
  void List(const std::string& name);
  void GivePlaces();

  size_t free_;
  uint64_t tickets_ = 0;
  std::map<std::string, Service> services_;
  // The oldest waiting ticket of each service, by the places that this holds and by its number.
  std::map<std::pair<size_t, uint64_t>, Ticket*> queue_;
};

}  // namespace troupe
