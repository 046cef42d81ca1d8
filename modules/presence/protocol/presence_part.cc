// PresencePart: takes the reports of workers between an actor's turns, and starts the turns of
// OnJoin() and OnLeave().
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/activation/storage_quota.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/program/settings.h"
#include "troupe/actors/who_calls.h"
#include "troupe/presence/presence.codec.h"
#include "troupe/presence/protocol/guest_book.h"
#include "troupe/presence/protocol/seat_error.h"
#include "troupe/presence/protocol/seat_method.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"
#include "troupe/watches/protocol/shard_watches.h"

namespace troupe::presence {
namespace {

Payload AnswerOf(wire::SeatAnswer::Which which) {
  capnp::MallocMessageBuilder message;
  auto answer = message.initRoot<wire::SeatAnswer>();
  which == wire::SeatAnswer::DONE ? answer.setDone() : answer.setAgain();
  return Payload::Of(message);
}

Payload AnswerOf(const kj::Exception& refusal) {
  capnp::MallocMessageBuilder message;
  EncodeFailure(refusal, message.initRoot<wire::SeatAnswer>().initRefused());
  return Payload::Of(message);
}

WatchSnapshot LivingNodes(const Head& head) {
  auto lists = std::make_shared<WatchLists>();
  lists->cluster = head.cluster;
  for (const SeatNode& node : head.nodes) {
    if (node.ended_ms == kNeverMs) lists->watched.emplace_back().since = node.boot;
  }
  return lists;
}

class PresencePart final : public DeepPart {
 public:
  PresencePart(ActorParts& actor, absl::Duration grace, size_t users_max)
      : actor_(actor), grace_(grace), users_max_(users_max) {}

  GuestBook& Book() const {
    if (!book_ || !book_->IsCurrent())
      book_.emplace(actor_.rows(Presence::kTable), grace_, actor_.turn_number());
    return *book_;
  }

 private:
  struct Event {
    std::string user;
    bool joins = false;
  };

  Payload Handle(InboundCall& call) override;
  void BetweenTurns() override;
  WakeTime NextWake() const override { return Book().NextWake(); }
  void Wake(absl::Time, std::optional<std::string_view>) override;
  void OnTurnEnd(Next next) override;
  bool TakesFailure(const kj::Exception& failure, Next next) override;
  Names names() const override { return {"a join or leave", "OnJoin or OnLeave"}; }
  void OnErase() override { Book().Clear(); }

  const ClusterState& map() const { return actor_.self.worker.map(); }
  GuestBook& BookNow() {
    Book().Advance(actor_.WallNow(), map());
    return Book();
  }
  std::optional<kj::Exception> WhyNoRoomFor(const std::string& user) const;
  Payload Join(const Report& report);
  kj::Promise<void> RunEvent(ActorBase& object);

  ActorParts& actor_;
  const absl::Duration grace_;
  const size_t users_max_;
  mutable std::optional<GuestBook> book_;
  Event event_;  // Of the last turn.
  std::shared_ptr<ActiveWatches> minded_;
};

Payload PresencePart::Handle(InboundCall& call) {
  IncomingMessage params(call.params(), {});
  Report report;
  const absl::Status read =
      codec::Guard([&] { ReadInto(params.root().getAs<wire::SeatReport>(), report); });
  if (!read.ok()) return AnswerOf(ToException(read));
  if (auto full = WhyNoRoomFor(report.user)) return AnswerOf(*full);
  if (report.state == SeatState::kHere) return Join(report);
  BookNow().Take(report);
  return AnswerOf(wire::SeatAnswer::DONE);
}

std::optional<kj::Exception> PresencePart::WhyNoRoomFor(const std::string& user) const {
  if (!Book().Find(user).empty()) return std::nullopt;
  if (Book().head().guests >= users_max_) {
    return Overloaded(absl::StrCat(actor_.Name(), " has had ", users_max_,
                                   " users in the last minute; join it later"));
  }
  if (auto why = WhyOverStorageQuota(actor_.self, MetadataOfUser(user))) return why;
  const std::string why = actor_.self.shard.space.WhyNoMemory(MemoryLevel::kFull);
  if (why.empty()) return std::nullopt;
  return Overloaded(why, ErrorCode::kMemoryFull);
}

Payload PresencePart::Join(const Report& report) {
  if (map().version < report.map_version || !map().IsAlive(report.boot))
    return AnswerOf(wire::SeatAnswer::AGAIN);
  // OnJoin() has no caller who could pay for the actor or topic that it may create. Their objects
  // and messages take far more memory than their rows, and stay for minutes.
  if (Book().head().guests == 0 && actor_.kept.state.empty())
    ChargeStorageQuota(actor_.self, MetadataOfUser(report.user), 8 * kNewActorBytes);
  const Guest::Taken taken = BookNow().Take(report);
  minded_ = nullptr;  // The node may be new.
  const Guest guest = Book().Find(report.user);
  switch (taken) {
    case Guest::Taken::kYes:
      return AnswerOf(guest.event == 0 ? wire::SeatAnswer::DONE : wire::SeatAnswer::AGAIN);
    case Guest::Taken::kRefused:
      return Payload::Own(CopyWords(guest.refusal));
    case Guest::Taken::kOutdated:
      return AnswerOf(Failed(absl::StrCat("a newer connection of this session has joined ",
                                          actor_.Name(), ": use that one"),
                             kSeatRefused));
    case Guest::Taken::kNoSeat:
      return AnswerOf(Failed(absl::StrCat("this user is in ", actor_.Name(), " with ", kSeatsMax,
                                          " sockets already: close one first"),
                             kSeatRefused));
  }
  KJ_UNREACHABLE;
}

void PresencePart::BetweenTurns() {
  if (minded_ != nullptr && std::exchange(minded_->compared, true)) return;
  const WatchSnapshot nodes = LivingNodes(BookNow().head());
  actor_.Commit();
  if (ShardPart* shard = actor_.self.shard.PartOf(Presence::kTable))
    minded_ = static_cast<ShardWatches*>(shard)->Add(actor_.id(), nodes);
}

// A turn that a failover has cut short is still that of the first event.
void PresencePart::Wake(absl::Time, std::optional<std::string_view>) {
  event_ = {};
  BookNow().AgeSome();
  const std::string* user = Book().NextEvent();
  if (user == nullptr) return;
  const Guest guest = Book().Find(*user);
  actor_.Commit();
  event_ = {guest.user, !guest.present};
  actor_.StartTurn({{Book().head().nonce, guest.event}, "", [this](ActorBase& object) {
                      return RunEvent(object);
                    }});
}

kj::Promise<void> PresencePart::RunEvent(ActorBase& object) {
  Book().Show(event_.user, event_.joins);
  return (event_.joins ? WithPresence::Join : WithPresence::Leave)(object, event_.user);
}

void PresencePart::OnTurnEnd(Next next) {
  Book().Show(event_.user, !event_.joins);
  if (next == Next::kGoOn) Book().EndEvent(event_.user);
}

bool PresencePart::TakesFailure(const kj::Exception& failure, Next) {
  if (!event_.joins) return false;
  if (Book().Find(event_.user).event == 0) return true;  // The turn has erased the actor.
  BookNow().Refuse(event_.user, std::string(AnswerOf(failure).bytes()));
  actor_.Commit();
  return true;
}

}  // namespace
}  // namespace troupe::presence

namespace troupe {

kj::Promise<void> WithPresence::Join(ActorBase& object, const std::string& user) {
  if (auto* visited = dynamic_cast<WithPresence*>(&object)) return visited->OnJoin(user);
  return Failed("users cannot join this actor: derive its class from troupe::WithPresence, too");
}

kj::Promise<void> WithPresence::Leave(ActorBase& object, const std::string& user) {
  if (auto* visited = dynamic_cast<WithPresence*>(&object)) return visited->OnLeave(user);
  return kj::READY_NOW;  // An older program has let the user in.
}

const std::set<std::string>& PresentUsers(const ActorContext& context) {
  constexpr char kCalled[] = "PresentUsers()";
  ActorPart& part = ModuleContext::Of(context).Access(kCalled).Part(Presence::kTable,
                                                                    "troupe::Presence", kCalled);
  return static_cast<presence::PresencePart&>(part).Book().present();
}

void Presence::AddSettings(std::vector<SettingInfo>& settings, SettingSources&) const {
  settings.push_back({"presence-grace", SettingKind::kNumber, "SECONDS",
                      absl::StrCat(absl::ToDoubleSeconds(grace_)), "0 to 86400 seconds",
                      "How long a user who has lost the connection stays present in actors.",
                      [](const std::string& text) {
                        double seconds = 0;
                        return absl::SimpleAtod(text, &seconds) && seconds >= 0 && seconds <= 86400;
                      }});
}

absl::Status Presence::Configure(const Settings& settings, ProgramSetup&) {
  grace_ = absl::Seconds(settings.Number("presence-grace"));
  return absl::OkStatus();
}

void Presence::AddMethods(FrameworkMethods& methods) const {
  methods.Add(*this, {kSeatMethod, "a user's presence"});
}

std::unique_ptr<ActorPart> Presence::MakePart(ActorAccess& actor) const {
  return std::make_unique<presence::PresencePart>(ActorParts::Of(actor), grace_, users_max_);
}

std::shared_ptr<ShardPart> Presence::StartShard(ModuleShard& shard) const {
  return std::make_shared<ShardWatches>(shard, kTable, [](const std::string& row) {
    return presence::LivingNodes(presence::DecodeHead(row));
  });
}

std::string Presence::RestoredHead(std::string_view row) const {
  presence::Head head = presence::DecodeHead(row);
  head.cluster = {};
  return presence::EncodeHead(head);
}

}  // namespace troupe
