#include "troupe/actors/stateless/observer_links.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/credentials.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// If a link has more unanswered calls than this, its client counts as slow. Then ObserverLinks does
// not wait for the client's answers to one-way calls (made with Tell()), but answers these calls
// itself as soon as it has sent them.
constexpr size_t kToldHeldMax = 64;
// The client also counts as slow if the unanswered calls on its link have more bytes than this.
constexpr size_t kToldHeldBytesMax = 64 << 10;
// About how much memory an unanswered call takes beside its parameters.
constexpr size_t kUnansweredCallBytes = 512;

}  // namespace

ObserverLinks::ObserverLinks(Host& host, std::string node, ObserverLimits limits)
    : host_(host), node_(std::move(node)), limits_(limits) {}

ObserverLinks::~ObserverLinks() noexcept(false) { CloseAll(); }

void ObserverLinks::Claim(uint64_t session, Link& link, const Id128& secret) {
  const Id128 client = ObserverClient(secret);
  // A client claims its link again when it has a new token. That must end no calls.
  const auto known = sessions_of_.find(client);
  if (known != sessions_of_.end() && known->second.back() == session) return;
  Close(session);
  auto& claimed = links_[session];
  claimed.link = &link;
  claimed.client = client;
  auto& sessions = sessions_of_[client];
  sessions.push_back(session);
  if (sessions.size() > 1) EndCalls(sessions[sessions.size() - 2]);
}

// Forgets a link. If its client has another link, calls to the client's observers go by that one
// from now on. A client can have two links for a while after it has connected again.
void ObserverLinks::Close(uint64_t session) {
  auto it = links_.find(session);
  if (it == links_.end()) return;
  const auto sessions = sessions_of_.find(it->second.client);
  std::erase(sessions->second, session);
  if (sessions->second.empty()) sessions_of_.erase(sessions);
  EndCalls(session);
  links_.erase(session);
}

// Makes the unanswered calls on a link fail.
void ObserverLinks::EndCalls(uint64_t session) {
  const std::set<uint64_t> numbers = links_.at(session).calls;
  std::vector<kj::Own<InboundCall>> calls;
  for (uint64_t number : numbers) calls.push_back(Take(number));
  // First remove all calls from the lists, then answer them, because a caller may make a new call
  // as soon as it gets the answer.
  for (auto& call : calls) {
    call->Finish(Disconnected(absl::StrCat("the link of the client of observer ",
                                           call->header().actor.ToString(), " to node ", node_,
                                           " has ended; the call may have reached it")));
  }
}

void ObserverLinks::CloseAll() {
  while (!links_.empty()) Close(links_.begin()->first);
}

std::optional<std::string> ObserverLinks::NoRoomFor(const ClientLink& link, size_t bytes) const {
  const bool is_short = calls_.size() > limits_.calls / 2 || bytes_ > limits_.bytes / 2;
  const size_t share = is_short ? kShareWhenShort : 1;
  if (calls_.size() >= limits_.calls || (!calls_.empty() && bytes_ + bytes > limits_.bytes)) {
    return absl::StrCat(calls_.size(), " calls to observers with ", bytes_,
                        " bytes are unanswered in all");
  }
  if (link.calls.size() >= limits_.link_calls / share ||
      (!link.calls.empty() && link.bytes + bytes > limits_.link_bytes / share)) {
    return absl::StrCat(link.calls.size(), " calls with ", link.bytes,
                        " bytes are unanswered there");
  }
  if (const size_t unread = link.link->stream().backlog(); unread > limits_.link_bytes) {
    return absl::StrCat(unread, " bytes are not read there");
  }
  return std::nullopt;
}

void ObserverLinks::Call(kj::Own<InboundCall> call, const ObserverKey& key) {
  auto known = sessions_of_.find(key.client);
  if (known == sessions_of_.end()) {
    call->Finish(
        Disconnected(absl::StrCat("the client of observer ", call->header().actor.ToString(),
                                  " is not connected to node ", node_)));
    return;
  }
  const uint64_t session = known->second.back();
  auto& link = links_.at(session);
  const size_t bytes = call->params().size_bytes() + kUnansweredCallBytes;
  if (auto full = NoRoomFor(link, bytes)) {
    call->Finish(
        Overloaded(absl::StrCat("the client of observer ", call->header().actor.ToString(),
                                " is too slow for node ", node_, ": ", *full, "; call it later")));
    return;
  }
  const absl::Duration time_left = call->deadline() - host_.clock().Now();
  const uint64_t number = next_number_++;
  // The call has inherited the credentials of the client that has caused it. The observer's client
  // must not see them.
  call->SetMetadata(WithoutCredentials(call->header().metadata));
  SendCall(link.link->stream(), number, call->header(), time_left, call->params());
  link.calls.insert(number);
  link.bytes += bytes;
  bytes_ += bytes;
  const bool told = ToldCall(call->header().id) != nullptr;
  const absl::Time patience = host_.clock().Now() + kToldPatience;
  auto& sent = calls_[number];
  sent = Sent{kj::mv(call), session, bytes, /*due=*/{}, told};
  sent.due = told ? std::min(patience, sent.call->deadline()) : sent.call->deadline();
  due_.emplace(sent.due, number);
  const bool slow =
      link.late > 0 || link.calls.size() > kToldHeldMax || link.bytes > kToldHeldBytesMax;
  if (told && slow) LetGo(number);
}

kj::Own<InboundCall> ObserverLinks::Take(uint64_t number) {
  auto it = calls_.find(number);
  auto sent = kj::mv(it->second);
  calls_.erase(it);
  due_.erase({sent.due, number});
  bytes_ -= sent.bytes;
  auto& link = links_.at(sent.session);
  link.late -= sent.call->answered();
  link.calls.erase(number);
  link.bytes -= sent.bytes;
  return kj::mv(sent.call);
}

void ObserverLinks::OnAnswer(uint64_t session, Frame& frame) {
  auto [number, outcome] = ReadAnswer(frame);
  auto it = calls_.find(number);
  if (it == calls_.end() || it->second.session != session) return;  // The answer is too late.
  const std::string name = it->second.call->header().actor.ToString();
  if (const auto* results = outcome.results()) {
    CheckMessage(results->words());
    if (results->size_bytes() > kCallBytesMax) {
      outcome = ResultsTooLarge(absl::StrCat("observer ", name), results->size_bytes());
    }
  } else if (outcome.moved() != nullptr) {
    // The answer Moved means that the client did not run the call. The caller must not get this
    // answer, because it would then send the call again. So it gets an error.
    outcome = Disconnected(absl::StrCat("the client of observer ", name, " did not take the call"));
  }
  Take(number)->Finish(std::move(outcome));
}

// Answers a call made with Tell() in place of a slow client, so that its shard does not have to
// keep the letter. The call still counts as unanswered until the client answers it.
void ObserverLinks::LetGo(uint64_t number) {
  auto& sent = calls_.at(number);
  due_.erase({sent.due, number});
  sent.due = sent.call->deadline();
  due_.emplace(sent.due, number);
  ++links_.at(sent.session).late;
  auto& call = *sent.call;
  call.Finish(EmptyResults());
}

void ObserverLinks::EndLate(absl::Time now) {
  while (!due_.empty() && due_.begin()->first <= now) {
    const uint64_t number = due_.begin()->second;
    const auto& sent = calls_.at(number);
    if (sent.told && !sent.call->answered()) {
      LetGo(number);
      continue;
    }
    auto call = Take(number);
    call->Finish(Overloaded(absl::StrCat("observer ", call->header().actor.ToString(),
                                         " has not answered within the deadline of the call; it "
                                         "may still run")));
  }
}

}  // namespace troupe
