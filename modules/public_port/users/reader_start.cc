#include "troupe/public_port/users/reader_start.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/hash_input.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/hashed_id.h"

namespace troupe {
namespace {

Id128 KeyOfPlaces(const SharedMap& map, const KnownUser& user, const Wish& topic,
                  uint64_t removals) {
  KJ_REQUIRE(map != nullptr, "a port takes requests only when its node has a cluster map");
  // Without removals, the key is that of 1.0.0-rc.1, whose places clients may still have.
  const std::string since = removals == 0 ? "" : absl::StrCat("since ", removals, " ");
  return HashedId(absl::StrCat("places ", since, map->cluster.ToString(), " ", topic.type, " ",
                               user.name.size(), ":", user.name, topic.key));
}

// Never returns 0, which stands for no signature.
uint64_t SignatureOfPlace(const Id128& key, TopicPlace place) {
  return HashInput(key.lo, key.hi).Add(place.log).Add(place.next).Hash("") | 1;
}

class SigningCursor final : public TopicCursor {
 public:
  enum class Start : uint8_t { kAsAsked, kAfterGap };

  SigningCursor(std::unique_ptr<TopicCursor> cursor, const Id128& key, Start start)
      : cursor_(std::move(cursor)), key_(key), start_(start) {}

  std::optional<TopicEvent> Next() override {
    if (gap_) return std::exchange(gap_, std::nullopt);
    std::optional<TopicEvent> event = cursor_->Next();
    if (!event) return event;
    event->signature = SignatureOfPlace(key_, event->place);
    if (event->kind == TopicEvent::Kind::kStart && start_ == Start::kAfterGap)
      gap_.emplace(*event).kind = TopicEvent::Kind::kMissed;
    return event;
  }

 private:
  const std::unique_ptr<TopicCursor> cursor_;
  const Id128 key_;
  const Start start_;
  std::optional<TopicEvent> gap_;
};

}  // namespace

ReaderStart::ReaderStart(const SharedMap& map, SharedUser user, Wish read, uint64_t removals,
                         const ReaderPlace& asked)
    : user_(std::move(user)),
      history_{Verb::kHistory, read.type, std::move(read.key)},
      key_(KeyOfPlaces(map, *user_, history_, removals)),
      asked_(asked.place),
      is_denied_(asked_.next != 0 && asked.signature != SignatureOfPlace(key_, asked_)) {}

kj::Promise<void> ReaderStart::AskRules(PublicUsers& users) {
  if (!is_denied_) return kj::READY_NOW;
  return users.Check(user_, history_)
      .then(
          [this]() -> kj::Promise<void> {
            is_denied_ = false;
            return kj::READY_NOW;
          },
          [](kj::Exception&& refusal) -> kj::Promise<void> {
            if (ErrorCodeOf(refusal) == ErrorCode::kBusy) return kj::mv(refusal);
            return kj::READY_NOW;
          });
}

std::unique_ptr<TopicCursor> ReaderStart::Sign(std::unique_ptr<TopicCursor> cursor) const {
  using enum SigningCursor::Start;
  return std::make_unique<SigningCursor>(std::move(cursor), key_,
                                         is_denied_ ? kAfterGap : kAsAsked);
}

}  // namespace troupe
