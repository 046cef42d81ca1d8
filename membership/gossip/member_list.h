// MemberList: what a node believes about the other members, and the rules by which rumours change
// these beliefs.
//
// No I/O; not thread-safe; ordered by name. The node itself is not in the list. The rules say which
// of two rumours wins. The rules are those of the SWIM protocol, applied to processes (nonce, boot)
// instead of names. member.h describes how rumours are ranked.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/hash/hash.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "troupe/membership/gossip/description.h"
#include "troupe/membership/gossip/gossip_digest.h"
#include "troupe/membership/gossip/member.h"
#include "troupe/membership/gossip/member_record.h"
#include "troupe/membership/gossip/suspicion.h"
#include "troupe/membership/gossip/swim_options.h"

namespace troupe {

// Number of a record in one MemberList. After the record is removed, a new record may get the same
// number.
using MemberNumber = uint32_t;

// What a rumour has changed in the list.
enum class Change {
  kNothing,     // Nothing: the rumour was old, or about a process that was replaced.
  kJoined,      // The member is new, or is back after it was dead or had left.
  kReplaced,    // Another process has the name now. See Merged::previous.
  kRefuted,     // The member was suspect and says that it is alive.
  kRenewed,     // The member refuted a suspicion that this node had not heard of.
  kUpdated,     // The member's addresses, boot number or metadata have changed.
  kMapVersion,  // The member has a newer cluster map; nothing else is new.
  kSuspected,
  kConfirmed,  // One more member accuses a suspect.
  kDied,
  kLeft,
  kConflict,     // A process that has not joined claims a live process's name. Reported once.
  kImplausible,  // Ignored: the incarnation is far too high, or there are too many members.
};

struct Merged {
  Change change = Change::kNothing;
  MemberRecord* record = nullptr;  // Null if no member of that name is known.
  Member previous;                 // If another process has the name now: the old process.
  int accusers = 0;  // If the member has died: how many members are known to have accused it.
};

class MemberList {
 public:
  // If `shared` is given, the list stores the members' descriptions there. `shared` must outlive
  // the list.
  explicit MemberList(const SwimOptions& options, DescriptionPool* shared = nullptr)
      : options_(options), shared_(shared) {}
  MemberList(const MemberList&) = delete;  // Not copyable: by_name_ points to slots_.
  MemberList& operator=(const MemberList&) = delete;

  // Applies a rumour about another node.
  Merged Merge(absl::Time now, const Member& rumour);
  void Clear();

  // Return the record of a member, or null if there is none. Pointers to a record stay valid until
  // the record is removed.
  MemberRecord* Find(std::string_view name);
  const MemberRecord* Find(std::string_view name) const;
  // Returns null if no member has this name, or if the name belongs to a process with another
  // nonce.
  MemberRecord* Find(std::string_view name, const Id128& nonce);
  MemberNumber NumberOf(const MemberRecord& record) const;
  const MemberRecord& at(MemberNumber number) const { return slots_[number]; }

  // All records, sorted by name.
  auto records() const {
    return order_ | std::views::transform(
                        [this](MemberNumber number) -> const MemberRecord& { return at(number); });
  }
  size_t here() const { return here_; }              // How many members are alive or suspect.
  size_t cluster_size() const { return here_ + 1; }  // here() plus this node itself.
  const GossipDigest& digest() const { return digest_; }

  // NextSuspicionDeadline() returns the earliest time at which a suspicion expires. Expired()
  // returns the names of the suspects that have not refuted the suspicion in time.
  absl::Time NextSuspicionDeadline() const;
  std::vector<std::string> Expired(absl::Time now) const;
  void PostponeSuspicions(absl::Duration by);
  absl::Duration LeastSuspicion() const;

  // Removes tombstones (members that are dead or have left) that are too old or too many. Returns
  // the numbers of the removed records.
  std::vector<MemberNumber> Reap(absl::Time now);

 private:
  using Slots = std::deque<MemberRecord>;
  struct NameHash {
    using is_transparent = void;
    const Slots* slots;
    size_t operator()(std::string_view name) const {
      // absl::Hash is seeded at random in each process. That does no harm, because nothing iterates
      // over by_name_.
      return absl::Hash<absl::string_view>()({name.data(), name.size()});
    }
    size_t operator()(MemberNumber number) const { return (*this)((*slots)[number].name()); }
  };
  struct NameEqual {
    using is_transparent = void;
    const Slots* slots;
    bool operator()(MemberNumber a, MemberNumber b) const { return a == b; }
    bool operator()(MemberNumber a, std::string_view b) const { return (*slots)[a].name() == b; }
  };

  Merged MergeSameProcess(absl::Time now, MemberRecord& record, const Member& rumour);
  Merged MergeOtherProcess(absl::Time now, MemberRecord& record, const Member& rumour);
  Merged MergeAlive(MemberRecord& record, const Member& rumour);
  Merged MergeSuspect(absl::Time now, MemberRecord& record, const Member& rumour);
  Merged MergeGone(absl::Time now, MemberRecord& record, const Member& rumour);
  Merged Replace(absl::Time now, MemberRecord& record, const Member& rumour);
  MemberRecord& Add(const Member& rumour);
  void Remove(MemberNumber number);
  std::shared_ptr<const Description> Shared(Description description);
  // Changes a record's process, rank or state. Only Set() may do that, because it also updates
  // digest_, here_ and suspects_.
  void Set(MemberRecord& record, std::shared_ptr<const Description> description, MemberState state);
  void Raise(MemberRecord& record, RumourRank rank);
  void List(MemberRecord& record);
  void Unlist(MemberRecord& record);
  std::vector<MemberNumber>::const_iterator PlaceOf(std::string_view name) const;
  Suspicion NewSuspicion(absl::Time now, const std::string& accuser) const;

  SwimOptions options_;
  DescriptionPool* shared_;
  Slots slots_;
  std::vector<MemberNumber> free_;   // Slots that are not in use.
  std::vector<MemberNumber> order_;  // Sorted by name.
  absl::flat_hash_set<MemberNumber, NameHash, NameEqual> by_name_{0, NameHash{&slots_},
                                                                  NameEqual{&slots_}};
  GossipDigest digest_ = GossipDigest(kDigestBuckets);
  std::vector<MemberRecord*> suspects_;  // Sorted by name.
  // The earliest deadline of a suspicion. Unset when this deadline has to be computed again.
  mutable std::optional<absl::Time> next_suspicion_;
  size_t here_ = 0;
};

}  // namespace troupe
