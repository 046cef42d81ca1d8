#include "troupe/ops/backup/backup_contents.h"

#include <algorithm>
#include <array>
#include <string>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/ops/backup/stored_log.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The deadline of a restored call must not pass while the cluster is held.
constexpr absl::Duration kRestoredCallTime = absl::Hours(24 * 14);

// Letters of one lane must stay in order, and an answer needs its step.
enum LetterOrder { kKeptOrTaken, kInOutbox, kWithinShard, kLetterOrders };

LetterOrder OrderOf(const Letter& letter, ShardId shard, const ChannelLog& log) {
  if (!letter.travels()) return kKeptOrTaken;
  if (letter.postmark().to != shard) return kInOutbox;
  return letter.postmark().sender == log.sender() ? kWithinShard : kKeptOrTaken;
}

// Returns true for what only the old cluster's shards, clients or observers could use.
bool EndsWithItsCluster(const Letter& letter) {
  const Letter::Content call = letter.content();
  return call.target.type == 0 || IsObserverKey(call.target.key) ||
         (letter.told() && call.interface_id == kActivationInterface &&
          call.method_id == kIndexMethod);
}

Letter WithWillNote(const Letter& will, WillNote note) {
  Letter::Content content = will.content();
  content.note = BytesOfNote(note);
  return Letter(content);
}

class Survey {
 public:
  explicit Survey(const StoredBackup& backup) : backup_(backup) {}

  BackupContents Run() && {
    for (const auto& [shard, lineage] : backup_.info.lineages) ReadShard(shard);
    std::erase_if(letters_[kInOutbox],
                  [this](const OpenLetter& open) { return !WouldBeTaken(open.letter); });
    for (auto& some : letters_) {
      for (OpenLetter& open : some) {
        open.number = out_.letters.size() + 1;
        if (open.is_call() || open.letter.kind() == Letter::Kind::kDead)
          out_.types.insert(open.letter.target().type);
        out_.letters.push_back(std::move(open));
      }
    }
    return std::move(out_);
  }

 private:
  [[noreturn]] static void Refuse(ShardId shard, const char* what) {
    Throw(Failed(absl::StrCat("the backup is malformed: in shard ", shard, ", ", what)));
  }

  void ReadShard(ShardId shard) {
    StoredLog& log = logs_.try_emplace(shard, shard).first->second;
    std::optional<ActorId> last;
    for (const auto next = backup_.open(shard); const auto page = next();) {
      out_.bytes += page->bytes().size();
      for (const ActorUpdate& image : *page) {
        const ActorId id(image.actor);
        if (image.kind != ActorUpdate::Kind::kImage || last >= id)
          Refuse(shard, "the actors are out of order");
        last = id;
        log.Take(image);
        if (id.type == kRowType) continue;
        ActorBooks::Read(image.books, {});
        ++out_.actors;
        out_.types.insert(id.type);
      }
    }
    log.Replay([&](const HeldLetter& letter) { TakeLetter(letter, shard, log.log()); });
  }

  void TakeLetter(const HeldLetter& letter, ShardId shard, const ChannelLog& log) {
    absl::Duration left = letter.timed() ? letter.deadline - absl::Time() : absl::Duration();
    if (letter.kind() == Letter::Kind::kAsk && left > absl::ZeroDuration())
      left = kRestoredCallTime;
    if (FailsWithItsReceiver(letter) && !backup_.info.lineages.contains(letter.postmark().to)) {
      FailAsLost(letter);
    } else if (!EndsWithItsCluster(letter)) {
      letters_[OrderOf(letter, shard, log)].push_back({DueIfLost(letter), left});
    }
  }

  // The backup lacks the shard of this call, which may have begun there (C18).
  void FailAsLost(const Letter& told) {
    if (ReplyNoteOf(told).takes_errors()) {
      Letter reply = MakeReply(told.content(), LostWithItsReceiver(told));
      reply.Stamp(told.postmark());
      return letters_[kKeptOrTaken].push_back({std::move(reply), {}});
    }
    const std::string what = "a one-way call to " + ActorId(told.target()).ToString();
    letters_[kKeptOrTaken].push_back({MakeDeadLetterOfLost(told, what, backup_.info.made_at), {}});
  }

  // A will whose testator is not in the backup gets the lineage 0, and so is carried out (C24).
  Letter DueIfLost(const Letter& letter) const {
    if (letter.kind() != Letter::Kind::kWill) return letter;
    const auto& note = letter.note<WillNote>();
    const auto found = backup_.info.lineages.find(static_cast<ShardId>(note.shard));
    const bool is_there = found != backup_.info.lineages.end() && found->second == note.lineage;
    return is_there ? letter : WithWillNote(letter, {});
  }

  // Decides as its receiver would have (docs/channels.md C3, C9).
  bool WouldBeTaken(const Letter& letter) const {
    const auto& [sender, number, from, to] = letter.postmark();
    if (!logs_.contains(to)) return true;
    return number > logs_.at(to).log().TakenFrom(sender) &&
           (letter.kind() != Letter::Kind::kAsk ||
            letter.note<AskNote>().lineage == backup_.info.lineages.at(to));
  }

  const StoredBackup& backup_;
  BackupContents out_;
  std::map<ShardId, StoredLog> logs_;
  std::array<std::vector<OpenLetter>, kLetterOrders> letters_;
};

}  // namespace

BackupContents BackupContents::Of(const StoredBackup& backup) { return Survey(backup).Run(); }

ActorId OwnerOf(const Letter& letter) {
  return ActorId(IsPoolKey(letter.target().key) ? letter.content().caller : letter.target());
}

// A letter keeps its sender and number, because these name its run.
std::map<ShardId, std::vector<OpenLetter>> AddressLetters(std::vector<OpenLetter> letters,
                                                          const ClusterState& map) {
  std::set<Id128> asks;
  for (const OpenLetter& open : letters) {
    if (open.letter.kind() == Letter::Kind::kAsk) asks.insert(open.letter.id());
  }
  std::map<ShardId, std::vector<OpenLetter>> out;
  for (OpenLetter& open : letters) {
    const Letter old = open.letter;
    Letter::Content content = old.content();
    const ShardId here = ShardOf(OwnerOf(old), map), other = ShardOf(ActorId(content.caller), map);
    if (old.kind() == Letter::Kind::kStep) {
      StepNote note = old.note<StepNote>();
      note.lineage = asks.contains(note.ask) ? map.shards[other].lineage : 0;
      content.note = BytesOfNote(note);
      open.letter = Letter(content);
    } else if (old.kind() == Letter::Kind::kWill) {
      const bool is_due = old.note<WillNote>().lineage == 0;
      open.letter = WithWillNote(old, {other, is_due ? 0 : map.shards[other].lineage});
    } else if (old.travels()) {
      // No shard here holds a one-way call until it has run (C18), so none may be told that it has.
      open.letter = old.Copy();
      open.letter.Stamp({old.postmark().sender, old.number(), old.told() ? here : other, here});
    }
    out[here].push_back(std::move(open));
  }
  return out;
}

}  // namespace troupe
