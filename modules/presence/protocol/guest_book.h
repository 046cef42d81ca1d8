// GuestBook: the guests of an actor in its rows, with indexes in memory, so that a change costs
// the same however many guests there are.
//
// Does no I/O. Not thread-safe. Throws kj::Exception if a row is malformed.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/rows.h"
#include "troupe/actors/wake_time.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/presence/protocol/guest.h"

namespace troupe::presence {

Head DecodeHead(std::string_view row);
std::string EncodeHead(const Head& head);

class GuestBook {
 public:
  // Reads all rows. `nonce` must be new for the actor.
  GuestBook(Rows rows, absl::Duration grace, uint64_t nonce);
  // Returns false if the rows were undone or deleted. A new book must then be made.
  bool IsCurrent() const;

  const Head& head() const { return head_; }
  Guest Find(const std::string& user) const;  // The result is empty() for an unknown user.
  const std::set<std::string>& present() const { return present_; }
  void Show(const std::string& user, bool present);  // Changes only present().
  const std::string* NextEvent() const;              // Returns its user, or null.
  WakeTime NextWake() const;

  // ---- Changes. Call Advance() before the others.
  void Advance(absl::Time wall_now, const ClusterState& map);
  Guest::Taken Take(const Report& report);
  void AgeSome();
  void EndEvent(const std::string& user);
  void Refuse(const std::string& user, std::string answer);
  void Clear();

 private:
  Guest Read(uint64_t row) const;
  void Put(Guest guest);
  void DeleteRow(uint64_t row);
  void WriteHead();
  void IndexAll();
  void Index(const Guest& guest);
  void Unindex(const Guest& guest);
  uint64_t NumberOf(Boot node);

  Rows rows_;
  const int64_t grace_ms_;
  int64_t now_ms_ = 0;
  Row head_row_;
  Head head_;
  absl::flat_hash_map<std::string, uint64_t> row_of_;
  std::set<std::string> present_;
  std::map<uint64_t, std::string> events_;
  std::set<std::pair<int64_t, std::string>> due_;
  std::map<uint64_t, size_t> seats_at_;  // By SeatNode::number.
};

}  // namespace troupe::presence
