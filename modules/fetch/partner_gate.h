// PartnerGate: keeps one node's requests to a WebPartner within its share of the limits. Requests
// pass in the order in which they have come.
//
// Thread-safe: all event loops of the node share it. The queue has no limit of its own, because
// each ticket belongs to a method or a workflow that exists anyway.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "kj/async.h"
#include "troupe/fetch/web_partners.h"
#include "troupe/runtime/host.h"

namespace troupe {

class PartnerGate {
  struct Waiter;
  using Queue = std::list<std::shared_ptr<Waiter>>;

 public:
  // Holds one of the places of WebPartner::at_once, or waits for one, until it is destroyed. Use it
  // on the event loop of `host`.
  class Ticket {
   public:
    Ticket(PartnerGate& gate, Host& host);
    ~Ticket() noexcept(false);
    KJ_DISALLOW_COPY(Ticket);

    std::optional<kj::Promise<void>> wait;  // Set unless it has got its place at once.

   private:
    PartnerGate& gate_;
    std::shared_ptr<Waiter> waiter_;
  };

  struct Share {
    size_t nodes = 1;  // Those that may send requests.
    size_t rank = 0;   // Of this node among them.
  };

  explicit PartnerGate(WebPartner partner) : partner_(std::move(partner)) {}

  const WebPartner& partner() const { return partner_; }
  void SetShare(Share share);
  // Reserves the next time at which WebPartner::per_second allows a request.
  absl::Time TakeTime(absl::Time now);

 private:
  bool HasRoom() const;
  void GivePlaces();

  const WebPartner partner_;
  std::mutex mutex_;  // Guards all below, and the members of a Waiter except its fulfiller.
  Share share_;
  size_t held_ = 0;
  Queue queue_;
  absl::Time next_time_ = absl::InfinitePast();
};

struct PartnerGates : std::map<std::string, PartnerGate> {};  // By WebUrl::Origin().

}  // namespace troupe
