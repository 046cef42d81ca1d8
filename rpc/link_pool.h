// LinkPool: keeps one link to each node that its owner wants a link to. Dials the node again when a
// link ends.
//
// Use a LinkPool only on one event loop. For each link, the pool calls the Watcher in this order:
// link up, frames, link down. After a failed dial, the pool dials again after 10 ms, and then after
// twice as long each time, up to 1 s. The pool reports every failed dial, because it is evidence
// that the node may be dead.
//
// The pool of a client also looks for a route through a relay (route.h), as long as a node's own
// address has never led to that node. Its relays are the peers that it knows only by their
// addresses. It goes on dialing the node's own address, and changes to it as soon as that works.
// Nodes use no relays.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "kj/async.h"
#include "kj/vector.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

// How a link ended, or how an attempt to dial failed.
struct LinkLoss {
  bool was_up = false;  // True: a link ended after its hello. False: a dial failed.
  // True: the link had not failed. This side has replaced it, which is no evidence that the node is
  // dead.
  bool replaced = false;
  LinkEnd end = LinkEnd::kClosed;                // If `was_up`: how the link ended.
  DialOutcome dial = DialOutcome::kUnreachable;  // If not `was_up`: how the dial failed.
  // Set when the peer refused the hello.
  std::optional<wire::Refusal::Reason> refused = {};
  std::string detail;
};

class LinkPool final : private Link::Receiver {
 public:
  class Watcher {
   public:
    virtual void OnLinkUp(const std::string& node, Link& link) = 0;
    virtual void OnLinkFrame(const std::string& node, Link& link, Frame& frame) = 0;
    virtual void OnLinkDown(const std::string& node, const LinkLoss& loss) = 0;

   protected:
    ~Watcher() = default;
  };

  // `introduce` returns what this node tells a peer about itself. The pool calls `introduce` before
  // each dial, and adds the name of the dialed node to the result (Introduction::target). A
  // dial fails if the link is not up after `dial_limit`.
  LinkPool(Host& host, LinkKind link_kind, uint16_t worker, kj::Function<Introduction()> introduce,
           Watcher& watcher, absl::Duration dial_limit = absl::Seconds(1));
  ~LinkPool() noexcept(false);
  KJ_DISALLOW_COPY(LinkPool);

  // From now on, keeps a link open to the node named `node` at `address`. Replaces the current link
  // if the address has changed or the node has restarted. `boot` is the number of the node's
  // current run, or 0 if it is unknown. If you do not know the node's name, pass the address as
  // `node`, too. The pool then accepts whichever node answers at that address.
  void Want(const std::string& node, const std::string& address, Boot boot);
  void Replace(const std::string& node, const char* why);  // Dials a wanted node again.
  void Forget(const std::string& node);
  // Dials now instead of waiting for the back-off to end. Does nothing if a dial is already under
  // way, or if the node keeps refusing the handshake, which costs both sides much.
  void Hurry(const std::string& node);
  // Returns the sorted names of all nodes that the pool keeps links to, as passed to Want().
  std::vector<std::string> wanted() const;

  Link* Find(std::string_view node);  // Null while there is no link.
  // Counts the links that have ended, or were replaced or forgotten. A pointer from Find() may be
  // kept for as long as this number stays the same.
  uint64_t links_ended() const { return links_ended_; }
  bool HasLink() const;  // True if there is a link to any node.
  // Returns the route of the newest link to `node`, even if that link has ended.
  std::optional<Route> RouteTo(std::string_view node) const;
  bool HasReachedDirectly(std::string_view node) const;
  bool IsRelay(std::string_view address) const;  // True if the route to some node leads through it.

 private:
  // The attempts to reach a node through relays, which run beside the dials of its own address.
  struct Detour {
    kj::Promise<void> task = nullptr;
    uint64_t dial = 0;  // As in Peer. 0 while there is no attempt.
    absl::Duration backoff = absl::ZeroDuration();
    std::string trouble;  // Why the last attempt has failed.
  };
  struct Peer {
    std::string address;
    std::string target;
    Boot boot = 0;
    kj::Own<Link> link;
    absl::Duration backoff = absl::ZeroDuration();
    kj::Promise<void> task = nullptr;  // The dial under way, or the wait before it.
    uint64_t dial = 0;   // Number of the current dial. Results of older dials are ignored.
    bool waits = false;  // True during the wait before the dial.
    int refusals = 0;    // How many handshakes in a row have failed.
    std::optional<Route> route;
    std::string trouble;  // Why the last dial of `address` has failed.
    Detour detour;
  };

  void OnFrame(Link& link, Frame& frame) override;
  void OnEnd(Link& link, LinkEnd end, std::string detail) override;
  void DialAfter(const std::string& node, absl::Duration wait);
  // `dial` is the number of one attempt to connect to `node`. Returns the node's Peer, or null if
  // that attempt is no longer the current one.
  Peer* Dialing(const std::string& node, uint64_t dial);
  void Dialed(const std::string& node, DialedLink&& dialed);
  void Use(const std::string& node, kj::Own<Link> link, Route route);
  void DetourAfter(const std::string& node, absl::Duration wait);
  kj::Promise<void> TryRelay(const std::string& node, uint64_t dial);
  Peer* OnDetour(const std::string& node, uint64_t dial);  // Like Dialing().
  const Peer* ChooseRelay(const std::string& node);
  void EndDetour(Peer& peer);
  void Lost(const std::string& node, LinkLoss loss);
  void Retire(Peer& peer);
  void RetireLink(Peer& peer);
  const std::string* KeyOf(const Link& link) const;

  Host& host_;
  LinkKind link_kind_;
  uint16_t worker_;
  kj::Function<Introduction()> introduce_;
  Watcher& watcher_;
  std::map<std::string, std::unique_ptr<Peer>, std::less<>> peers_;
  uint64_t last_dial_ = 0;
  uint64_t links_ended_ = 0;
  // The link of the last frame, or null, and its node. The name is a copy, because the watcher may
  // call Forget() while it handles a frame.
  const Link* reading_ = nullptr;
  std::string reading_node_;
  bool of_client_ = false;  // Known from the first dial on.
  // Links and tasks that are no longer used. They are destroyed on the next turn of the loop, not
  // at once, because one of them may be running the current code.
  kj::Vector<kj::Own<Link>> retired_links_;
  kj::Vector<kj::Promise<void>> retired_tasks_;
  Deferred sweep_{[this] {
    retired_links_.clear();
    retired_tasks_.clear();
  }};
  const absl::Duration dial_limit_;
};

}  // namespace troupe
