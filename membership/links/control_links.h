// ControlLinks: this node's connections for the messages of membership (control links), both those
// that it dialed and those that it accepted.
//
// This node sends its requests on links that it dialed, one to each wanted node, and gets the
// answers there. On links that others dialed, it receives their requests and answers them. A client
// can send only the requests of an operator. What a client says about itself may be wrong, so
// OnPeer(), OnTraffic() and OnLost() are called only for nodes.
//
// Threads: use it only on the control loop. Every call has a time limit and ends with an answer,
// with DISCONNECTED, or with OVERLOADED when its time is up. Message formats: control.capnp.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "capnp/message.h"
#include "kj/async.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/links/self.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/rpc/link_rpc.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

using LinkNumber = uint64_t;  // Identifies a link that another node dialed. Never reused.

class ControlLinks final : private LinkPool::Watcher, private Link::Receiver {
 public:
  class Watcher {
   public:
    // Returns the object that `peer` may call on the accepted link `from`.
    virtual kj::Own<capnp::Capability::Server> ServerFor(LinkNumber from,
                                                         const Introduction& peer) = 0;
    // Called when a notice has arrived from another node. An exception ends the link.
    virtual void OnNotice(const Introduction& peer, Frame& frame) = 0;
    // Called when a process has said hello on a link in either direction, before any other message
    // of that link is passed on.
    virtual void OnPeer(const Introduction& peer) = 0;
    virtual void OnTraffic(const Introduction& peer) = 0;
    virtual void OnDialedUp(const std::string& node) = 0;
    // Called when an established link in either direction has ended.
    virtual void OnLost(const Introduction& peer, LinkEnd end) = 0;
    // Called when an accepted link has ended. Answers to requests from this link are no longer
    // needed.
    virtual void OnAskerGone(LinkNumber link) = 0;
    virtual void OnDialFailed(const std::string& node, const LinkLoss& loss) = 0;

   protected:
    ~Watcher() = default;
  };

  ControlLinks(Self& self, Watcher& watcher);
  ~ControlLinks() noexcept(false);
  KJ_DISALLOW_COPY(ControlLinks);

  // Keeps a link to `node`. If the node's address or boot number has changed, replaces the link.
  void Want(const std::string& node, const std::string& address, Boot boot);
  void Forget(const std::string& node);
  void Hurry(const std::string& node) { pool_->Hurry(node); }
  std::vector<std::string> wanted() const { return pool_->wanted(); }
  void Accept(kj::Own<Link> link);

  // Returns the process at the other end of the link that this node dialed to `node`; null if there
  // is no such link.
  const Introduction* PeerOf(const std::string& node);
  // Returns true if there is a link in either direction to the process with this name and nonce.
  bool HasLinkOf(const std::string& node, const Id128& nonce);
  // Returns true if some node has a link to this one. Otherwise no commands can arrive here.
  bool IsDialed() const;

  bool IsOpen(LinkNumber link) const { return accepted_.contains(link); }

  // Sends a notice to `node`. Drops it if there is no link.
  void Send(const std::string& node, uint16_t kind, capnp::MessageBuilder& header);
  // Makes requests for Call(). They fail with DISCONNECTED if there is no link to `node` now.
  wire::control::Peer::Client To(const std::string& node);
  template <typename Request>
  auto Call(const std::string& node, Request& request, absl::Duration limit) {
    return AnswerWithin(self_.host, node, request, limit);
  }

  struct Probed {
    Id128 nonce;              // The nonce of the process that has answered. Zero if none has.
    bool reaches_us = false;  // True if that process has also dialed a link to this one.
  };
  // Asks `node` for a sign of life. The messages are padded, so the probe fails on a link that
  // loses full packets. Never rejects.
  kj::Promise<Probed> Probe(const std::string& node, absl::Duration limit);
  // Asks the process at an address for a sign of life, on a new link.
  kj::Promise<Visit> ProbeAddress(const std::string& address, absl::Duration limit);

  // Closes the accepted links of processes whose node has since restarted according to `map`, and
  // drops their unread messages (P1.6). Such a process is recognized by the old boot number in its
  // hello (the first message of a link). If it had no boot number yet at that time, its nonce is
  // looked up in `before`, the previous cluster map.
  void VoidReplaced(const ClusterState& before, const ClusterState& map);

 private:
  // Overrides of LinkPool::Watcher, for links that this node dialed.
  void OnLinkUp(const std::string& node, Link& link) override;
  void OnLinkFrame(const std::string& node, Link& link, Frame& frame) override;
  void OnLinkDown(const std::string& node, const LinkLoss& loss) override;
  // Overrides of Link::Receiver, for accepted links.
  void OnFrame(Link& link, Frame& frame) override;
  void OnEnd(Link& link, LinkEnd end, std::string detail) override;

  void DropOlder(const Introduction& peer);
  void Retire(kj::Own<Link> link);
  LinkNumber NumberOf(const Link& link) const;

  Self& self_;
  Watcher& watcher_;
  std::map<LinkNumber, kj::Own<Link>> accepted_;
  std::map<std::string, Introduction> dialed_;  // The peers of the links that this node dialed.
  LinkNumber last_link_ = 0;
  std::unique_ptr<LinkPool> pool_;
  std::vector<kj::Own<Link>> retired_;  // Links to destroy later: one may be in use now.
  Deferred sweep_{[this] { retired_.clear(); }};
};

}  // namespace troupe
