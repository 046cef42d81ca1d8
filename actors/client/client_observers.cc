#include "troupe/actors/client/client_observers.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/calls/observer_tokens.h"
#include "troupe/actors/calls/ref_message.h"

namespace troupe {

kj::Own<ObserverMailbox> ClientObservers::Add(uint64_t type, kj::Own<ActorBase> object,
                                              kj::Own<CallOrigin> origin, const SharedMap& map) {
  const bool first = observers_ == nullptr;
  if (first) observers_ = std::make_unique<Observers>(host_, worker_);
  auto mailbox = observers_->Add(type, kj::mv(object), kj::mv(origin));
  if (first) AnnounceToAll(map);
  return mailbox;
}

void ClientObservers::NoteToken(const Payload& params, const CallMetadata& metadata,
                                const SharedMap& map) {
  const std::string_view token = metadata.Find(kAuthorization);
  if (token.empty() || token == usual_token_ || !HasObserverIn(params)) return;
  const bool is_new = std::erase(tokens_, token) == 0;
  tokens_.emplace_front(token);
  if (!is_new) return;
  size_t bytes = usual_token_.size();
  for (const std::string& one : tokens_) bytes += one.size();
  for (; tokens_.size() >= kObserverTokensMax || bytes > kObserverTokenBytesMax; tokens_.pop_back())
    bytes -= tokens_.back().size();
  AnnounceToAll(map);
}

// The table of refs follows the message, if that has any (ref_message.h).
bool ClientObservers::HasObserverIn(const Payload& params) const {
  const auto words = params.words();
  const capnp::word* const end = capnp::FlatArrayMessageReader(words).getEnd();
  if (end == words.end()) return false;
  capnp::FlatArrayMessageReader table(kj::arrayPtr(end, words.end()));
  const auto refs = table.getRoot<wire::RefTable>().getRefs();
  for (unsigned i = 0; i < refs.size(); ++i) {
    if (Owns(DecodeActor(refs[i]))) return true;
  }
  return false;
}

void ClientObservers::AnnounceToAll(const SharedMap& map) {
  for (const auto& node : links_.wanted()) {
    if (auto* link = links_.Find(node)) Announce(node, *link, map);
  }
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
  capnp::MallocMessageBuilder tokens;
  const auto count = static_cast<unsigned>(tokens_.size()) + (usual_token_.empty() ? 0 : 1);
  auto list = tokens.getRoot<capnp::AnyPointer>().initAs<capnp::List<capnp::Data>>(count);
  for (unsigned i = 0; i < count; ++i) {
    const std::string& token = i < tokens_.size() ? tokens_[i] : usual_token_;
    list.set(i, kj::arrayPtr(token.data(), token.size()).asBytes());
  }
  link.stream().Send(wire::KIND_OBSERVE, message, tokens);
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
