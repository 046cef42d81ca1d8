// Helpers that make the bytes which the replicas of a shard store and exchange.
#pragma once

#include <bit>

#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/state/actor_books.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {

inline Updates UpdatesOf(const ActorUpdate& update) {
  std::string bytes;
  update.AppendTo(bytes);
  return Updates(std::move(bytes));
}

// Stands in for a shard's stored answers. Keeps them in books, which are appended to, and now and
// then written whole.
class SomeAnswers {
 public:
  explicit SomeAnswers(std::string_view books = "") : books_(books) {}

  std::optional<std::string> Find(uint64_t call) const {
    std::string_view in = books_, answer;
    for (uint64_t id, size;
         TakeFlat(in, id) && TakeFlat(in, size) && TakeBytes(in, size, answer);) {
      if (id == call) return std::string(answer);
    }
    return std::nullopt;
  }
  void Add(uint64_t call, std::string_view answer) {
    AppendFlat(call, books_);
    AppendFlat(uint64_t{answer.size()}, books_);
    books_ += answer;
  }
  ActorChange NextChange(const std::string& state, bool removed) {
    const size_t from = std::has_single_bit(++changes_) || written_ == books_.size() ? 0 : written_;
    written_ = removed ? 0 : books_.size();
    return {.removed = removed,
            .state = std::make_shared<const std::string>(state),
            .books = RecycledString(from == 0 ? books_ : ""),
            .appended = from == 0 ? "" : std::string_view(books_).substr(from)};
  }

 private:
  std::string books_;
  size_t written_ = 0;
  size_t changes_ = 0;
};

// Holds the answers of a test's calls as ShardCommits does.
using HoldToken = uint64_t;
class HeldTokens {
 public:
  void Hold(ShardReplica& replica, HoldToken token, const ActorId& actor, bool dirty,
            ReadTicket ticket) {
    if (!replica.serving()) return failed.push_back(token);
    held_.Hold({dirty ? replica.MarkDirty() : replica.BatchOf(replica.store().VersionOf(actor)),
                ticket.confirmation},
               [this, token](bool ok) { (ok ? released : failed).push_back(token); });
  }
  void AfterStep(const ShardReplica& replica, absl::Time now, const ReplicaEffects& out) {
    if (std::ranges::count(out.serving, ServingChange::kStop) > 0) held_.FailAll();
    held_.Release(replica.Safe([now] { return now; }));
  }

  std::vector<HoldToken> released, failed;

 private:
  HeldAnswers held_;
};

}  // namespace troupe
