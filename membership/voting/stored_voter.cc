#include "troupe/membership/voting/stored_voter.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/links/alarm.h"
#include "troupe/membership/map/membership_mutations.h"
#include "troupe/membership/register/register_codec.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

constexpr char kAcceptorRecord[] = "acceptor";
// How many replies may wait for a slow disk. Further requests are not answered.
constexpr size_t kRepliesMax = 1024;

}  // namespace

StoredVoter::StoredVoter(Self& self) : self_(self), tasks_(self.log(), "register task failed") {}

absl::Status StoredVoter::Load() {
  auto* directory = self_.machine.data_directory();
  if (directory == nullptr) return absl::OkStatus();
  auto record = directory->Read(kAcceptorRecord);
  // If the record is damaged, JoinRequester::Load() has given this voter a new id.
  if (!record.ok()) return absl::IsDataLoss(record.status()) ? absl::OkStatus() : record.status();
  if (!record->has_value() || (*record)->empty()) return absl::OkStatus();
  auto stored = DecodeStoredAcceptor(**record);
  if (absl::IsUnimplemented(stored.status())) return DirectoryIsTooNew(stored.status());
  if (!stored.ok()) return absl::OkStatus();
  // If the data directory is a copy, this voter has a new id. Load the state of the original
  // directory's voter anyway, because no other node may know the cluster map that it had accepted.
  const VoterId original{self_.name(), self_.copy_of};
  if (stored->voter == self_.voter() || stored->voter == original) {
    acceptor_ = RegisterAcceptor(std::move(stored->state));
  }
  return absl::OkStatus();
}

void StoredVoter::Vote(const VoterRequest& request, Reply reply) {
  if (!votes_) return reply(std::nullopt);
  auto effects = acceptor_.Step(request);
  if (effects.ignored) {
    self_.log().Warning("a request to this voter was ignored: its ballot is impossibly high");
    return reply(std::nullopt);
  }
  const bool durable = self_.machine.data_directory() != nullptr;
  const bool waits = durable && !Mutated(kAnswerBeforeDurable);
  if (effects.persist != RegisterAcceptor::Persist::kNothing && durable) dirty_ = true;
  if (effects.persist != RegisterAcceptor::Persist::kBeforeReply || !waits) {
    reply(std::move(effects.reply));
  } else if (after_write_.size() >= kRepliesMax) {
    reply(std::nullopt);
  } else {
    after_write_.push_back([reply = std::move(reply), answer = std::move(effects.reply)](
                               bool written) { reply(written ? answer : std::nullopt); });
  }
  Persist();
}

bool StoredVoter::IsPrompt() const {
  const absl::Duration present = writing_ ? self_.Now() - write_began_ : absl::ZeroDuration();
  return votes_ && std::max(present, last_write_took_) <= self_.options.times.prompt;
}

// Writes the voter's state to disk, one write at a time. Changes that come meanwhile share the next
// write.
void StoredVoter::Persist() {
  // A reply waits for a write that begins after its vote, and not for one that is running (P2.2).
  TROUPE_INVARIANT(after_write_.empty() || dirty_, after_write_.size());
  if (!dirty_ || writing_ || !votes_) return;
  dirty_ = false;
  writing_ = true;
  write_began_ = self_.Now();
  auto replies = std::exchange(after_write_, {});
  auto written = self_.machine.data_directory()->Write(
      kAcceptorRecord, Encode(StoredAcceptor{self_.voter(), acceptor_.state()}));
  tasks_.add(written.then(
      [this, replies]() -> kj::Promise<void> {
        writing_ = false;
        last_write_took_ = self_.Now() - write_began_;
        for (const auto& reply : replies) reply(true);
        Persist();
        return kj::READY_NOW;
      },
      [this, replies](kj::Exception&& e) {
        votes_ = false;
        for (const auto& reply : replies) reply(false);
        for (const auto& reply : std::exchange(after_write_, {})) reply(false);
        self_.log().Error("the disk failed: this node votes no more until it can be written",
                          {{"error", Words(e)}});
        return WriteUntilDone();
      }));
}

// After a failed write: tries again until the voter's state is on disk, and then lets this node
// vote again. That is safe, because replies that depend on unwritten state were never sent.
kj::Promise<void> StoredVoter::WriteUntilDone() {
  return self_.host.timer()
      .afterDelay(KjWait(self_.options.times.heartbeat))
      .then([this] {
        return self_.machine.data_directory()->Write(
            kAcceptorRecord, Encode(StoredAcceptor{self_.voter(), acceptor_.state()}));
      })
      .then(
          [this]() -> kj::Promise<void> {
            self_.log().Info("the disk can be written again: this node votes");
            votes_ = true;
            writing_ = false;
            Persist();
            return kj::READY_NOW;
          },
          [this](kj::Exception&&) { return WriteUntilDone(); });
}

kj::Promise<bool> StoredVoter::AcceptFounding(const Ballot& ballot, ValuePtr value) {
  auto paf = kj::newPromiseAndFulfiller<bool>();
  auto fulfiller = std::make_shared<kj::Own<kj::PromiseFulfiller<bool>>>(kj::mv(paf.fulfiller));
  const uint64_t version = value->version;  // The register is new, so no newer value was chosen.
  auto state = StateOf(*value);
  if (state.ok() && votes_ && ballot >= acceptor_.state().promised) {
    acceptor_.Enter(state->generation);
  }
  Vote(AcceptRequest{ballot, ballot, std::move(value), version},
       [fulfiller](const std::optional<VoterReply>& reply) {
         if (reply) (*fulfiller)->fulfill(std::holds_alternative<AcceptedReply>(*reply));
       });
  return kj::mv(paf.promise);
}

void StoredVoter::BecomeNew() {
  const uint64_t generation = acceptor_.state().generation;
  acceptor_ = RegisterAcceptor();
  acceptor_.Enter(generation);
}

kj::Promise<bool> StoredVoter::ForgetFounding() {
  // This attempt to create a cluster has failed. Forget the promised ballot as well as the value,
  // because the next attempt may use a lower ballot.
  acceptor_ = RegisterAcceptor();
  if (self_.machine.data_directory() == nullptr) return true;
  auto paf = kj::newPromiseAndFulfiller<bool>();
  auto fulfiller = std::make_shared<kj::Own<kj::PromiseFulfiller<bool>>>(kj::mv(paf.fulfiller));
  dirty_ = true;
  after_write_.push_back([fulfiller](bool written) {
    if (written) (*fulfiller)->fulfill(true);
  });
  Persist();
  return kj::mv(paf.promise);
}

}  // namespace troupe
