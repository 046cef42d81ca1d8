#include "troupe/actors/client/client_observers.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/calls/ref_message.h"

namespace troupe {

kj::Own<ObserverMailbox> ClientObservers::Add(uint64_t type, kj::Own<ActorBase> object,
                                              kj::Own<CallOrigin> origin, const SharedMap& map) {
  const bool first = observers_ == nullptr;
  if (first) observers_ = std::make_unique<Observers>(host_, worker_);
  auto mailbox = observers_->Add(type, kj::mv(object), kj::mv(origin));
  if (first) {
    for (const auto& node : links_.wanted()) {
      if (auto* link = links_.Find(node)) Announce(node, *link, map);
    }
  }
  return mailbox;
}

void ClientObservers::OnLinkUp(const std::string& node, Link& link, const SharedMap& map) {
  ups_[node] = next_up_++;
  Announce(node, link, map);
}

// Tells a node that it may use this link to call the client's observers (callback objects). Skips
// the initial links to seed addresses. Once the client has the cluster map, it opens a link to each
// node by name, and announces the observers there.
void ClientObservers::Announce(const std::string& node, Link& link, const SharedMap& map) {
  if (!observers_ || !map || map->FindNode(node) == nullptr) return;
  capnp::MallocMessageBuilder message;
  auto secret = message.initRoot<wire::ObserveFrame>().initSecret();
  secret.setHi(observers_->secret().hi);
  secret.setLo(observers_->secret().lo);
  link.stream().Send(wire::KIND_OBSERVE, message);
}

void ClientObservers::OnCall(const std::string& node, Frame& frame) {
  if (!observers_) return;  // This client has no observers.
  const CallReader in(frame.flat_header());
  auto header = in.ReadHeader();
  CheckMessage(frame.payload());
  const absl::Time deadline = frame.sent() + std::min(in.time_left(), kDeadlineMax);
  observers_->Deliver(kj::heap<InboundCall>(
      std::move(header), frame.SharePayload(), deadline,
      [this, node, up = ups_[node], number = in.number()](CallOutcome&& outcome) {
        Answer(node, up, number, std::move(outcome));
      }));
}

// Answers on the link on which the call arrived. If that link is gone, the answer is dropped.
void ClientObservers::Answer(const std::string& node, uint64_t up, uint64_t number,
                             CallOutcome&& outcome) {
  auto* link = links_.Find(node);
  if (link == nullptr || ups_[node] != up) return;
  SendAnswer(link->stream(), number, std::move(outcome), 0);
}

}  // namespace troupe
