#include "troupe/membership/service/clock_agreement.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {
namespace {

// A node uses its own clock if that is this near the majority's, because a reading over the network
// is less steady. It exceeds kClockJump, so that a clock at this limit is not switched on and off.
constexpr absl::Duration kOwnClockWithin = absl::Seconds(2);

bool ClocksAgree(absl::Duration a, absl::Duration b) {
  return absl::AbsDuration(a - b) <= kClocksAgreeWithin;
}

struct AgreeingClocks {
  size_t count = 0;
  absl::Duration median;
};

AgreeingClocks LargestGroupOf(std::vector<absl::Duration> offsets) {
  std::ranges::sort(offsets);
  AgreeingClocks best;
  for (size_t first = 0, last = 0; last < offsets.size(); ++last) {
    while (!ClocksAgree(offsets[first], offsets[last])) ++first;
    const size_t count = last - first + 1;
    if (count > best.count) best = {count, offsets[first + count / 2]};
  }
  return best;
}

// Returns how unlikely it is that a restart has moved the time by `step`. Above 1 it holds expiry.
double DoubtAboutRestart(absl::Duration step) {
  return step < absl::ZeroDuration() ? absl::FDivDuration(-step, kUnconfirmedJumpMax)
                                     : absl::FDivDuration(step, kUnconfirmedDowntimeMax);
}

std::string ClockDistanceInWords(absl::Duration distance) {
  const int64_t seconds = absl::ToInt64Seconds(absl::AbsDuration(distance) + absl::Seconds(0.5));
  if (seconds < 120) return absl::StrCat(seconds, " s");
  if (seconds < 2 * 3600) return absl::StrCat((seconds + 30) / 60, " min");
  if (seconds < 48 * 3600) return absl::StrCat((seconds + 1800) / 3600, " h");
  return absl::StrCat((seconds + 43200) / 86400, " days");
}

}  // namespace

void ClockAgreement::Restore(absl::Duration trusted, bool held) {
  mine_.trusted = trusted;
  mine_.held = held;
}

void ClockAgreement::SetWitnesses(std::vector<ClockWitness> witnesses) {
  witnesses_ = std::move(witnesses);
  std::erase_if(readings_, [this](const auto& entry) {
    return std::ranges::count(witnesses_, entry.first, &ClockWitness::name) == 0;
  });
}

void ClockAgreement::OnReading(const std::string& node, const ClockReading& reading) {
  if (std::ranges::count(witnesses_, node, &ClockWitness::name) > 0) readings_[node] = reading;
}

// ---- What the clocks say

// A reading is uncertain by its round trip. Returns the value within that range that is nearest to
// this node's clock, so that a slow answer never makes a right clock look wrong.
absl::Duration ClockAgreement::Estimate(const ClockReading& reading, absl::Duration offset) const {
  return std::clamp(mine_.own, offset, offset + reading.round_trip);
}

ClockAgreement::Offsets ClockAgreement::Clocks() const {
  Offsets out;
  if (std::ranges::count(witnesses_, self_, &ClockWitness::name) > 0) out.push_back(mine_.own);
  for (const auto& [node, reading] : readings_) out.push_back(Estimate(reading, reading.own));
  return out;
}

ClockAgreement::Offsets ClockAgreement::TimesOfOthers(Times which) const {
  Offsets out;
  for (const auto& [node, reading] : readings_) {
    if (reading.time && (reading.agreed || which == Times::kAll))
      out.push_back(Estimate(reading, *reading.time));
  }
  return out;
}

// Nodes that do not answer count against a majority. One clock alone is never a majority.
std::optional<absl::Duration> ClockAgreement::MajorityOf(const Offsets& offsets) const {
  const AgreeingClocks group = LargestGroupOf(offsets);
  if (group.count < 2 || 2 * group.count <= witnesses_.size()) return std::nullopt;
  return group.median;
}

absl::Duration ClockAgreement::PreferOwn(absl::Duration offset) const {
  return absl::AbsDuration(offset - mine_.own) <= kOwnClockWithin ? mine_.own : offset;
}

// ---- Decisions

void ClockAgreement::Step(absl::Time now, absl::Duration own) {
  mine_.own = own;
  if (witnesses_.empty()) return;
  const std::optional<absl::Duration> majority = MajorityOf(Clocks());
  if (!mine_.agreed) {
    // Prefer the time that running nodes have agreed on to what the clocks show, because all clocks
    // may be wrong for a moment.
    if (const Offsets running = TimesOfOthers(Times::kAgreed); !running.empty() && !IsAlone())
      return Take(PreferOwn(LargestGroupOf(running).median), Grounds::kMajority);
    if (majority) return Take(PreferOwn(*majority), Grounds::kMajority);
  }
  if (!has_time()) {
    if (MayGuess(now)) Guess();
    return;
  }
  if (majority) {
    // If most nodes have this time already, it is this node that was wrong, as after a pause of its
    // virtual machine. That needs no patience.
    const auto of_others = MajorityOf(TimesOfOthers(Times::kAll));
    const bool was_wrong =
        of_others && ClocksAgree(*of_others, *majority) && !ClocksAgree(*mine_.time, *majority);
    if (was_wrong) return Take(PreferOwn(*majority), Grounds::kMajority);
    return Follow(now, PreferOwn(*majority), Grounds::kMajority);
  }
  if (IsAlone() || ClocksAgree(own, *mine_.time)) {
    Follow(now, own, Grounds::kOwnClock);
  } else {
    jump_.reset();
  }
  // An operator confirms the time at one node, and the others learn it from there.
  for (const auto& [node, reading] : readings_) {
    if (reading.time && !reading.held && ClocksAgree(*reading.time, *mine_.time)) Confirm();
  }
}

// Returns true if a starting node has waited long enough for a majority of the clocks. While it
// hears no majority of the voters, it could not serve anyway, and so loses nothing by waiting.
bool ClockAgreement::MayGuess(absl::Time now) {
  size_t voters = 0, voters_heard = 0, awaited = 0;
  for (const ClockWitness& witness : witnesses_) {
    const bool heard = witness.name == self_ || HasReadingOf(witness.name);
    voters += witness.votes;
    voters_heard += witness.votes && heard;
    awaited += !heard && !witness.down;
  }
  if (2 * voters_heard <= voters && TimesOfOthers(Times::kAll).empty()) return false;
  guess_at_ = std::min(guess_at_, now + start_wait_);
  const Offsets clocks = Clocks();
  const bool unanimous = clocks.size() > 1 && LargestGroupOf(clocks).count == clocks.size();
  return awaited == 0 || unanimous || now >= guess_at_;
}

// Chooses a time without a majority of the clocks. Nodes that start together have the same
// readings, and so come to the same guess.
void ClockAgreement::Guess() {
  for (const auto& [node, reading] : readings_) {
    mine_.trusted = std::max(mine_.trusted, reading.trusted);
    mine_.held |= reading.held;
  }
  Offsets clocks = Clocks();
  clocks.push_back(mine_.own);
  absl::Duration time;
  if (const Offsets running = TimesOfOthers(Times::kAll); !running.empty()) {
    time = LargestGroupOf(running).median;
  } else if (mine_.trusted) {
    const auto doubt = [this](absl::Duration clock) {
      return DoubtAboutRestart(clock - *mine_.trusted);
    };
    time = std::ranges::min(clocks, {}, doubt);
  } else {
    // No node has stored a time yet. If the latest clock is wrong, the time will go back later, and
    // that makes no actor expire.
    time = std::ranges::max(clocks);
  }
  time = PreferOwn(time);
  if (!mine_.trusted || (!mine_.held && DoubtAboutRestart(time - *mine_.trusted) <= 1))
    mine_.trusted = time;
  Take(time, Grounds::kOwnClock);
}

// Takes the time `target`: at once if it is near, and otherwise when it has lasted for `patience_`.
void ClockAgreement::Follow(absl::Time now, absl::Duration target, Grounds grounds) {
  if (absl::AbsDuration(target - *mine_.time) < kClockJump) return Take(target, grounds);
  const bool lasts = jump_ && absl::AbsDuration(target - jump_->to) < kClockJump;
  jump_ = Jump{target, lasts ? jump_->since : now};
  if (now - jump_->since >= patience_) Take(target, grounds);
}

void ClockAgreement::Take(absl::Duration time, Grounds grounds) {
  if (grounds == Grounds::kMajority) {
    mine_.agreed = true;
    mine_.held = false;
  } else {
    mine_.agreed = mine_.agreed && ClocksAgree(time, *mine_.time);
    mine_.held = absl::AbsDuration(time - *mine_.trusted) > kUnconfirmedJumpMax;
  }
  mine_.time = time;
  if (!mine_.held) mine_.trusted = time;
  jump_.reset();
}

bool ClockAgreement::Confirm() {
  if (!has_time() || !mine_.held) return false;
  mine_.held = false;
  mine_.trusted = mine_.time;
  return true;
}

// ---- Results

ClockSetting ClockAgreement::setting() const {
  return {.offset = mine_.time,
          .is_own = mine_.time == mine_.own,
          .before_jump = mine_.held ? mine_.trusted : std::nullopt,
          .will_jump = jump_ && !ClocksAgree(jump_->to, *mine_.time)};
}

std::string ClockAgreement::Trouble() const {
  if (!has_time()) return "";
  std::vector<std::string> troubles;
  if (mine_.held) {
    const absl::Duration jump = *mine_.time - *mine_.trusted;
    troubles.push_back(absl::StrCat(
        "no actors expire, because the clock has moved ", ClockDistanceInWords(jump),
        jump > absl::ZeroDuration() ? " forwards" : " back",
        ", and no majority of the nodes confirms that; correct the clock or, if it is right, run "
        "`troupe confirm-clock`"));
  }
  if (const absl::Duration ahead = mine_.own - *mine_.time; !ClocksAgree(mine_.own, *mine_.time)) {
    const bool follows = jump_ && ClocksAgree(jump_->to, mine_.own);
    troubles.push_back(absl::StrCat(
        "its clock is ", ClockDistanceInWords(ahead),
        ahead > absl::ZeroDuration() ? " ahead of" : " behind", " the cluster's time, which ",
        follows ? absl::StrCat("follows if that lasts for ", absl::FormatDuration(patience_))
                : "it uses instead; turn on time synchronisation there, such as chrony"));
  }
  for (const auto& [node, reading] : readings_) {
    const bool differs =
        reading.time && !ClocksAgree(Estimate(reading, *reading.time), *mine_.time);
    if (!differs || MajorityOf(Clocks())) continue;
    troubles.push_back(absl::StrCat(
        "its time and that of ", node, " are ", ClockDistanceInWords(*reading.time - *mine_.time),
        " apart, and no majority of the clocks agrees; correct the wrong clock"));
    break;
  }
  return absl::StrJoin(troubles, ". ");
}

}  // namespace troupe
