#include "troupe/public_port/socket/standing_requests.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/names/observer_key.h"
#include "troupe/presence/protocol/seat_error.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kStandingRequestsMax = 256;

}  // namespace

StandingRequests::StandingRequests(SocketSelf& self, Visits& visits)
    : self_(self), visits_(visits) {
  self_.endpoint.refill = [this] { Refill(); };
}

StandingRequests::~StandingRequests() noexcept(false) { self_.endpoint.refill = nullptr; }

Task<void> StandingRequests::Add(const SocketMessage& message) {
  const uint64_t id = message.id;
  if (entries_.contains(id))
    co_return self_.Refuse(0, Problem(400, "member id: expected one that is not in use"));
  const auto type = worker_.users.TypeNamed(message.path[1]);
  const Verb verb = message.type == SocketRequest::kSubscribe ? Verb::kRead : Verb::kJoin;
  const Wish wish{verb, type.value_or(0), message.path[2]};
  if (!type || !worker_.users.Offers(wish))
    co_return self_.Refuse(id, self_.Logged(worker_.WhyNotOffered(verb, message.path[1])));
  if (auto why = worker_.TakeOfRules(*self_.user, wish))
    co_return self_.Refuse(id, self_.Logged(*why));
  if (auto why = WhyNotAdded(wish)) co_return self_.Refuse(id, *std::move(why));
  auto found = worker_.calls.SchemaOf(*type);
  const JsonCalls::SharedSchema schema = co_await found;

  std::optional<Subscriptions::TopicId> topic;
  if (verb == Verb::kRead) topic = Subscriptions::IdOf(wish.type, wish.key);
  if (auto why = worker_.MakeRoomToSubscribe(self_.owner, topic))
    co_return self_.Refuse(id, self_.Logged(*why));
  auto judged = worker_.users.Judge(self_.user, wish, Payload());
  Entry& entry = *(entries_[id] = kj::heap(Entry{id, wish}));
  entry.counted = std::make_unique<Subscriptions::Entry>(
      worker_.subscriptions, self_.owner, topic,
      [this, &entry](const Refusal& why) { Refuse(entry, self_.Logged(why)); });
  entry.kicked = worker_.bans.WhenKicked(self_.user->name, verb, {wish.type, wish.key})
                     .then([this, &entry](Refusal&& why) { Refuse(entry, self_.Logged(why)); })
                     .eagerlyEvaluate(nullptr);
  if (verb == Verb::kRead) {
    const uint64_t removals = worker_.bans.StampOfRemovals(self_.user->name, {wish.type, wish.key});
    entry.start.emplace(worker_.calls.map(), self_.user, wish, removals, message.after);
  }
  if (entry.start && entry.start->is_denied()) {
    kj::Promise<void> may_read = judged ? kj::mv(*judged) : kj::Promise<void>(kj::READY_NOW);
    judged = may_read.then([this, &entry] { return entry.start->AskRules(worker_.users); });
  }
  if (!judged) co_return Begin(entry, schema);
  // A rule may ask a busy actor, for which the other requests do not wait.
  entry.judged =
      judged->then([this, &entry, schema] { Begin(entry, schema); })
          .eagerlyEvaluate([this, &entry](kj::Exception&& e) { RefuseByRules(entry, e); });
}

void StandingRequests::Begin(Entry& entry, JsonCalls::SharedSchema schema) {
  if (entry.ended) return;
  Guard(entry);
  const bool reads = entry.wish.verb == Verb::kRead;
  const auto begin = [&] { reads ? Subscribe(entry, schema) : Join(entry); };
  KJ_IF_MAYBE (e, kj::runCatchingExceptions(kj::cp(begin))) {
    const bool full = e->getType() == kj::Exception::Type::OVERLOADED;
    Refuse(entry,
           full ? self_.Logged({PublicReason::kOverloaded, Words(*e)}) : Problem(400, Words(*e)));
  }
}

std::optional<HttpReply> StandingRequests::WhyNotAdded(const Wish& wish) const {
  if (entries_.size() >= kStandingRequestsMax)
    return Problem(400, absl::StrCat("expected at most ", kStandingRequestsMax,
                                     " subscriptions and presences on one socket"));
  if (wish.key.size() > kKeyBytesMax)
    return Problem(400,
                   absl::StrCat("member path: expected a key of at most ", kKeyBytesMax, " bytes"));
  if (wish.verb == Verb::kRead) return std::nullopt;
  if (self_.user->is_anonymous())
    return self_.Logged({PublicReason::kNoToken, "expected a token, because only users can join"});
  for (const auto& [id, entry] : entries_) {
    const Wish& other = entry->wish;
    if (other.verb == wish.verb && other.type == wish.type && other.key == wish.key)
      return Problem(400, "member path: expected an actor that this socket has not joined");
  }
  return std::nullopt;
}

void StandingRequests::Subscribe(Entry& entry, JsonCalls::SharedSchema language) {
  entry.cursor = entry.start->Sign(
      worker_.topics.feeds().Follow(entry.wish.type, std::move(language), entry.wish.key,
                                    entry.start->place(), [this, id = entry.id] { MarkDue(id); }));
  MarkDue(entry.id);
}

void StandingRequests::Join(Entry& entry) {
  if (!visitor_) visitor_.emplace(visits_, self_.user->name, self_.session, self_.connection);
  entry.joining = visitor_->Join({entry.wish.type, UserKey(entry.wish.key)})
                      .then([this, &entry] {
                        if (!entry.ended) self_.Answer(entry.id, "{}");
                      })
                      .eagerlyEvaluate([this, &entry](kj::Exception&& e) {
                        HttpReply problem = ProblemOf(e, false);
                        if (internal::FindValue(e) || ErrorCodeOf(e) == presence::kSeatRefused)
                          problem.cause = nullptr;  // Its words are for the user.
                        Refuse(entry, std::move(problem));
                      });
}

// Ends the entry when its user loses the right: the token expires, or the rules change their mind.
void StandingRequests::Guard(Entry& entry) {
  entry.allowed =
      worker_.users.WhileAllowed(self_.user, entry.wish)
          .eagerlyEvaluate([this, &entry](kj::Exception&& e) { RefuseByRules(entry, e); });
}

// Each is checked now, or frequent new tokens would put off the next check for ever.
Task<void> StandingRequests::JudgeAgain() {
  kj::Vector<kj::Promise<void>> checks;
  for (auto next = entries_.begin(); next != entries_.end();) {
    auto& [id, entry] = *next++;  // Its check may end it at once.
    Guard(*entry);
    checks.add(CheckOnce(id).AsPromise());
  }
  return kj::joinPromises(checks.releaseAsArray());
}

Task<void> StandingRequests::CheckOnce(uint64_t id) {
  auto checking = worker_.users.Check(self_.user, entries_.at(id)->wish);
  auto checked = co_await Settled(checking);
  if (!entries_.contains(id)) co_return;
  Entry& entry = *entries_.at(id);
  entry.failed_checks = checked.ok() ? 0 : entry.failed_checks + 1;
  if (!checked.ok() && PublicUsers::EndsRight(checked.error(), entry.failed_checks))
    RefuseByRules(entry, checked.error());
}

// ---- Ending

void StandingRequests::Refuse(const Entry& entry, HttpReply problem) {
  // After an expiry the client comes back with a new token, so its user has not left.
  if (entry.ended || self_.CloseIfExpired()) return;
  self_.Refuse(entry.id, std::move(problem));
  End(entry.id);
}

void StandingRequests::RefuseByRules(const Entry& entry, const kj::Exception& refusal) {
  if (entry.cursor != nullptr || (entry.start && entry.start->resumes()))
    worker_.bans.NoteRefusal(self_.user->name, {entry.wish.type, entry.wish.key}, refusal);
  Refuse(entry, self_.ByRules(refusal));
}

void StandingRequests::End(uint64_t id) {
  auto found = entries_.extract(id);
  if (found.empty()) return;
  Entry& entry = *found.mapped();
  entry.ended = true;
  entry.counted = nullptr;
  entry.cursor = nullptr;
  std::erase(due_, id);
  if (entry.wish.verb == Verb::kJoin && visitor_)
    visitor_->Leave({entry.wish.type, entry.wish.key});
  tasks_.add(kj::evalLater([] {}).attach(kj::mv(found.mapped())));  // Its promise may be running.
}

void StandingRequests::LeaveAll() {
  if (visitor_) visitor_->LeaveAll();
}

// ---- Pushing

void StandingRequests::MarkDue(uint64_t id) {
  due_.push_back(id);
  self_.endpoint.WriteSoon();
}

void StandingRequests::Refill() {
  if (due_.empty() || !self_.endpoint.has_room() || !MayRead()) return;
  size_t messages = 0, bytes = 0;
  while (!due_.empty() && self_.endpoint.has_room()) {
    Entry& entry = *entries_.at(due_.front());
    due_.erase(due_.begin());
    bool more = true;
    while (more && self_.endpoint.has_room()) {
      more = PushNext(entry, bytes);
      if (more) ++messages;
    }
    if (more) due_.push_back(entry.id);
  }
  if (bytes > 0) worker_.subscriptions.ChargeRead(worker_.self.Now(), self_.owner, messages, bytes);
}

// A socket that has waited reads without asking again. So the sockets of one owner take turns, and
// do not all wake up to compete for each bit of its rate.
bool StandingRequests::MayRead() {
  if (reading_ == Reading::kWaiting) return false;
  if (std::exchange(reading_, Reading::kFree) == Reading::kHasWaited) return true;
  const absl::Duration wait = worker_.subscriptions.WaitToRead(worker_.self.Now(), self_.owner);
  if (wait == absl::ZeroDuration()) return true;
  reading_ = Reading::kWaiting;
  tasks_.add(worker_.host.timer().afterDelay(ToKj(wait)).then([this] {
    reading_ = Reading::kHasWaited;
    self_.endpoint.WriteSoon();
  }));
  return false;
}

bool StandingRequests::PushNext(Entry& entry, size_t& bytes) {
  using enum TopicEvent::Kind;
  const std::optional<TopicEvent> event = entry.cursor->Next();
  if (!event) return false;
  if (event->kind == kFailed) {
    Refuse(entry, ProblemOf(*event->error, false));
    return false;
  }
  const std::string head =
      absl::StrCat(R"({"type":")", event->kind == kStart ? "subscribed" : "message", R"(","id":)",
                   entry.id, R"(,"place":")", event->PlaceText(), "\"");
  const auto send = [&](std::initializer_list<std::string_view> parts) {
    self_.endpoint.Send(parts);
    for (const std::string_view part : parts) bytes += part.size();
  };
  if (event->kind == kStart) send({head, "}"});
  if (event->kind == kMissed)
    send({head, R"(,"method":"missed","params":{"count":)", std::to_string(event->missed), "}}"});
  if (event->kind == kMessage)
    send({head, event->user.empty() ? "" : R"(,"user":)", event->user, R"(,"method":")",
          event->method, R"(","params":)", event->json, "}"});
  return true;
}

}  // namespace troupe
