#include "troupe/actors/replication/peer_health.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr absl::Duration kWindow = absl::Seconds(5);
// Waits count as much longer than others from this factor on.
constexpr int kMuchLonger = 4;
// Each false alarm doubles a node's time limit, and each relapse its probation, up to this often.
constexpr int kDoublingsMax = 4;
constexpr absl::Duration kAlarmsForgotten = absl::Minutes(1);
// A node is slow at this score. A bad round adds 1, or 2 if its wait has lasted for two rounds. So
// a single long wait, which ends in one or two rounds, is not enough.
constexpr int kSlowScore = 5;

}  // namespace

// ---- Silence

void PeerHealth::OnAnswer(absl::Time now, ReplicaId from, absl::Duration took) {
  Peer& peer = peers_[from];
  if (peer.given_up) {
    peer.given_up = false;
    if (now > peer.last_alarm + kAlarmsForgotten) peer.false_alarms = 0;
    peer.false_alarms = std::min(peer.false_alarms + 1, kDoublingsMax);
    peer.last_alarm = now;
  }
  if (now >= peer.window_began + kWindow) {
    const bool adjacent = now < peer.window_began + 2 * kWindow;
    peer.slowest_before = adjacent ? peer.slowest : absl::ZeroDuration();
    peer.slowest = absl::ZeroDuration();
    peer.window_began = now;
  }
  peer.slowest = std::max(peer.slowest, took);
}

absl::Duration PeerHealth::Slowest(ReplicaId replica) const {
  const auto found = peers_.find(replica);
  if (found == peers_.end()) return absl::ZeroDuration();
  return std::max(found->second.slowest, found->second.slowest_before);
}

absl::Duration PeerHealth::Limit(absl::Time now, ReplicaId replica, absl::Duration least) const {
  const auto found = peers_.find(replica);
  if (found == peers_.end()) return least;
  const Peer& peer = found->second;
  absl::Duration limit = std::max(least, kMuchLonger * std::max(peer.slowest, peer.slowest_before));
  if (now <= peer.last_alarm + kAlarmsForgotten) limit *= 1 << peer.false_alarms;
  return std::max(least, std::min(limit, times_.silence_max));
}

std::optional<PeerHealth::Silence> PeerHealth::OnHeartbeat(absl::Time now, absl::Duration ran,
                                                           ReplicaId replica,
                                                           uint64_t acknowledged) {
  Peer& peer = peers_[replica];
  const bool moved = std::exchange(peer.acknowledged, acknowledged) != acknowledged;
  if (moved || acknowledged == 0 || !peer.unanswered) peer.delivered = ran;
  if (!peer.unanswered) peer.unanswered = ran;
  const absl::Duration two_beats = 1.5 * times_.heartbeat;  // Heartbeats are not quite on time.
  const Silence silence{ran - *peer.unanswered, ran - peer.delivered > two_beats};
  if (moved && acknowledged != 0 && silence.length > 2 * two_beats) peer.stands_still = true;
  if (silence.vanished) peer.stands_still = false;
  const absl::Duration limit = std::min(Limit(now, replica, two_beats), times_.silence_of_spare);
  if (!silence.vanished && silence.length <= limit) return std::nullopt;
  if (peer.told && (peer.told->vanished || !silence.vanished)) return std::nullopt;
  return peer.told = silence;
}

bool PeerHealth::StandsStill(ReplicaId replica) const {
  const auto found = peers_.find(replica);
  return found != peers_.end() && found->second.stands_still;
}

void PeerHealth::OnFrameAnswered(ReplicaId from, std::optional<absl::Duration> took) {
  Peer& peer = peers_[from];
  peer.unanswered.reset();
  peer.told.reset();
  peer.stands_still = false;
  if (took) peer.answers.Add(*took);
}

void PeerHealth::OnBatchesAnswered(ReplicaId from, absl::Duration took) {
  OnFrameAnswered(from, took);
  peers_[from].busy = round_began_;
}

// ---- Slowness

void PeerHealth::Gauge::EndRound(absl::Time now) {
  last = std::exchange(open, std::nullopt);
  if (!last) return;
  before = std::exchange(newest, *last);
  measured = now;
}

std::optional<absl::Duration> PeerHealth::Recent(const Gauge& gauge) const {
  if (gauge.measured <= round_began_ - 4 * times_.silence_max) return std::nullopt;
  return std::max(gauge.newest, gauge.before);
}

// Returns the median wait of the other nodes that answer, without the node `but`. Returns nothing
// if there is no such node. Idle nodes count only if none is busy: where all links lose packets, a
// busy link has a long wait in each round, and an idle one hardly ever.
std::optional<absl::Duration> PeerHealth::Usual(Gauge Peer::*gauge, ReplicaId but) const {
  std::vector<absl::Duration> of_busy, of_idle;
  for (const auto& [replica, peer] : peers_) {
    if (replica == but || !Recent(peer.answers)) continue;
    (peer.busy > round_began_ - times_.probation ? of_busy : of_idle)
        .push_back(Recent(peer.*gauge).value_or(absl::ZeroDuration()));
  }
  auto& waits = of_busy.empty() ? of_idle : of_busy;
  if (waits.empty()) return std::nullopt;
  std::ranges::sort(waits);
  return waits[(waits.size() - 1) / 2];
}

// Scores the round that has just ended. Returns true if the verdict has changed.
bool PeerHealth::Weigh(ReplicaId replica, Gauge Peer::*gauge, const Gauge& own, Verdict& verdict) {
  const absl::Time now = round_began_;
  const bool was_slow = verdict.slow;
  const std::optional<absl::Duration> wait = (peers_.at(replica).*gauge).last;
  const auto is_much_above = [&](std::optional<absl::Duration> other) {
    return other && *wait > kMuchLonger * *other;
  };
  // Where all links lose packets, each has runs of bad luck. So the network of one node is not to
  // blame for a wait like those that most others have had lately.
  const auto is_common = [&] {
    if (gauge != &Peer::answers || now < peers_.at(replica).said_late + times_.probation)
      return false;
    int votes = 0;
    for (const auto& [other, peer] : peers_) {
      if (other != replica && Recent(peer.answers))
        votes += Slowest(other) > std::max(times_.prompt, *wait / 2) ? 1 : -1;
    }
    return votes > 0;
  };
  if (wait > times_.prompt && is_much_above(Recent(own)) && is_much_above(Usual(gauge, replica)) &&
      !is_common()) {
    verdict.score = std::min(verdict.score + (*wait >= 4 * times_.heartbeat ? 2 : 1), kSlowScore);
    verdict.wait = *wait;
    if (verdict.score == kSlowScore) {
      const bool lately = now < verdict.last + (2 << kDoublingsMax) * times_.probation;
      if (!was_slow) verdict.relapses = lately ? std::min(verdict.relapses + 1, kDoublingsMax) : 0;
      verdict.last = now;
    }
  } else if (wait) {
    verdict.score = std::max(verdict.score - 1, 0);
  }
  verdict.slow = now < verdict.last + (1 << verdict.relapses) * times_.probation;
  return verdict.slow != was_slow;
}

std::vector<ReplicaId> PeerHealth::Judge(absl::Time now) {
  std::vector<ReplicaId> changed;
  if (now < round_began_ + 2 * times_.heartbeat) return changed;
  round_began_ = now;
  own_loop_.EndRound(now);
  own_disk_.EndRound(now);
  for (auto& [replica, peer] : peers_) {
    peer.answers.EndRound(now);
    peer.disk.EndRound(now);
  }
  for (auto& [replica, peer] : peers_) {
    const bool answers = Weigh(replica, &Peer::answers, own_loop_, peer.of_answers);
    const bool disk = Weigh(replica, &Peer::disk, own_disk_, peer.of_disk);
    if (peer.of_answers.last == now) peer.loop_is_cause = now < peer.said_late + times_.probation;
    if (answers || disk) changed.push_back(replica);
  }
  return changed;
}

HealthReport PeerHealth::ReportFor(ReplicaId to) const {
  // This runs for each frame, so it avoids multiplying and dividing durations, which is slow.
  const auto is_late = [this](absl::Duration wait) { return wait + wait > times_.prompt; };
  HealthReport report{.write = own_disk_.last.value_or(absl::ZeroDuration())};
  report.late = is_late(own_loop_.open.value_or(absl::ZeroDuration())) ||
                (is_late(std::max(own_loop_.newest, own_loop_.before)) && Recent(own_loop_));
  if (const auto found = peers_.find(to); found != peers_.end()) {
    report.your_disk = found->second.of_disk.slow;
    report.your_network = found->second.of_answers.slow && !found->second.loop_is_cause;
  }
  return report;
}

bool PeerHealth::OnReport(absl::Time now, ReplicaId from, const HealthReport& report) {
  Peer& peer = peers_[from];
  if (report.write > absl::ZeroDuration()) peer.disk.Add(report.write);
  if (report.late) peer.said_late = now;
  const HealthReport old = std::exchange(peer.report, report);
  return (report.your_disk && !old.your_disk) || (report.your_network && !old.your_network);
}

bool PeerHealth::IsSlow(ReplicaId replica, Kept kept) const {
  const auto found = peers_.find(replica);
  if (found == peers_.end()) return false;
  return found->second.of_answers.slow || (kept == Kept::kOnDisk && found->second.of_disk.slow);
}

bool PeerHealth::FindsUsSlow(ReplicaId replica, Kept kept) const {
  const auto found = peers_.find(replica);
  if (found == peers_.end()) return false;
  const HealthReport& report = found->second.report;
  return report.your_network || (kept == Kept::kOnDisk && report.your_disk);
}

std::string PeerHealth::WhySlow(ReplicaId replica) const {
  if (!IsSlow(replica, Kept::kOnDisk)) return "";
  const Peer& peer = peers_.at(replica);
  const Verdict& verdict = peer.of_disk.slow ? peer.of_disk : peer.of_answers;
  const char* what = peer.of_disk.slow ? "its disk takes "
                     : peer.loop_is_cause
                         ? "a worker is late again and again (by long methods, or for lack of "
                           "processor time), and answers after "
                         : "its workers are on time, but its answers arrive after ";
  return absl::StrCat("is much slower than the other nodes: ", what,
                      absl::ToInt64Milliseconds(verdict.wait), " ms");
}

absl::Duration PeerHealth::DiskLimit(ReplicaId replica) const {
  // The lower of the two, so that one disk that has just hung does not excuse the next one.
  const absl::Duration usual =
      std::min(Usual(&Peer::disk, replica), Recent(own_disk_)).value_or(absl::ZeroDuration());
  return std::max(times_.disk_hangs, kMuchLonger * usual);
}

}  // namespace troupe
