#include "troupe/actors/replication/peer_health.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr absl::Duration kWindow = absl::Seconds(5);
// Waits count as much longer than others from this factor on.
constexpr int kMuchLonger = 4;
// Each false alarm doubles a node's time limit, up to this often.
constexpr int kDoublingsMax = 4;
constexpr absl::Duration kAlarmsForgotten = absl::Minutes(1);
// A timer fires up to this much late on an idle machine.
constexpr absl::Duration kTimerPrecision = absl::Milliseconds(1);

const char* WordsOf(SlowCause cause) {
  switch (cause) {
    case SlowCause::kDisk:
      return "its disk takes ";
    case SlowCause::kNetwork:
      return "its workers are on time, but over the network its answers arrive after ";
    case SlowCause::kProcessor:
      return "it lacks processor time, or is paused again and again, and answers after ";
    case SlowCause::kLoad:
      break;
  }
  return "a worker is late again and again, because long methods or many calls keep its processor "
         "busy, and answers after ";
}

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

void PeerHealth::OnFrameAnswered(absl::Time now, ReplicaId from,
                                 std::optional<absl::Duration> took) {
  Peer& peer = peers_[from];
  peer.unanswered.reset();
  peer.told.reset();
  peer.stands_still = false;
  if (took) peer.answers.Add(now, *took);
}

void PeerHealth::OnBatchesAnswered(absl::Time now, ReplicaId from, absl::Duration took) {
  OnFrameAnswered(now, from, took);
  peers_[from].busy = round_began_;
}

// ---- Slowness

void PeerHealth::OnOwnTick(absl::Time now, absl::Duration late) {
  own_loop_.Add(now, late);
  // The others have noticed a long delay already, and must not blame the network meanwhile.
  if (late > times_.prompt) own_.late = std::max(own_.late, late);
}

// On a busy machine, all nodes have short delays now and then, and each at other times. So those
// that a gauge has seen often count as if they were still there.
std::optional<absl::Duration> PeerHealth::Recent(const WaitGauge& gauge) const {
  if (gauge.measured() <= round_began_ - 4 * times_.silence_max) return std::nullopt;
  return std::max(gauge.Lately(), std::min(gauge.Often(), times_.prompt / 2));
}

// Returns the median wait of the other nodes that answer, without the node `but`. Returns nothing
// if there is no such node. Idle nodes count only if none is busy: where all links lose packets, a
// busy link has a long wait in each round, and an idle one hardly ever.
std::optional<absl::Duration> PeerHealth::Usual(WaitGauge Peer::*gauge, ReplicaId but) const {
  std::vector<absl::Duration> of_busy, of_idle;
  for (const auto& [replica, peer] : peers_) {
    if (replica == but || !Recent(peer.answers)) continue;
    (IsBusy(peer) ? of_busy : of_idle)
        .push_back(Recent(peer.*gauge).value_or(absl::ZeroDuration()));
  }
  auto& waits = of_busy.empty() ? of_idle : of_busy;
  if (waits.empty()) return std::nullopt;
  std::ranges::sort(waits);
  return waits[(waits.size() - 1) / 2];
}

// Returns the part of a node's answers that is the way to its zone: the shortest answer of any node
// there, without the delay of that node's own loop. No way is longer than the limit for silence.
absl::Duration PeerHealth::DistanceTo(const Peer& peer) const {
  if (!peer.other_zone) return absl::ZeroDuration();
  absl::Duration distance = times_.silence;
  for (const auto& [replica, there] : peers_) {
    if (there.other_zone != peer.other_zone || !Recent(there.answers)) continue;
    const absl::Duration own_delay = &there == &peer ? 2 * peer.report.late : absl::ZeroDuration();
    distance = std::min(distance, there.answers.Shortest() - own_delay);
  }
  return std::max(distance, absl::ZeroDuration());
}

// Where all links lose packets, each has runs of bad luck. So the network of one node is not to
// blame for a long wait like those that most others have had lately.
bool PeerHealth::IsCommon(ReplicaId replica, absl::Duration wait) const {
  int votes = 0;
  for (const auto& [other, peer] : peers_) {
    if (other != replica && Recent(peer.answers))
      votes += Slowest(other) > std::max(times_.prompt, wait / 2) ? 1 : -1;
  }
  return wait > times_.prompt && votes > 0;
}

// Returns true if the worker of `replica` works clearly more than the median of the others.
bool PeerHealth::HasMoreWork(ReplicaId replica) const {
  std::vector<int> others = {own_.busy_percent};
  for (const auto& [other, peer] : peers_) {
    if (other != replica && Recent(peer.answers)) others.push_back(peer.report.busy_percent);
  }
  std::ranges::sort(others);
  return peers_.at(replica).report.busy_percent > others[(others.size() - 1) / 2] * 5 / 4 + 5;
}

// Waits that are long everywhere also vary more, so they must differ more. A node that is slow
// already must become a little faster than the limit, or one at the limit would come and go.
bool PeerHealth::IsMuchLonger(absl::Duration wait, absl::Duration usual,
                              const SlowVerdict& verdict) const {
  const absl::Duration limit =
      usual > times_.prompt ? kMuchLonger * usual : 2 * usual + times_.margin;
  return wait > (verdict.slow() ? limit * 3 / 4 : limit);
}

void PeerHealth::WeighAnswers(ReplicaId replica, Peer& peer) {
  const std::optional<absl::Duration> wait = peer.answers.last();
  if (!wait) return;
  SlowVerdict& verdict = peer.of_answers;
  const auto own = Recent(own_loop_), others = Usual(&Peer::answers, replica);
  if (!own || !others) return verdict.OnGoodRound();
  const absl::Duration distance = DistanceTo(peer), usual = std::max(*own, *others) + distance;
  if (!IsMuchLonger(*wait, usual, verdict)) return verdict.OnGoodRound();
  // A tick waits for the rest of one delay of the loop, but an answer may wait for two whole ones.
  const bool is_late = 4 * (peer.report.late - kTimerPrecision) > *wait - distance;
  const SlowCause cause = !is_late               ? SlowCause::kNetwork
                          : HasMoreWork(replica) ? SlowCause::kLoad
                                                 : SlowCause::kProcessor;
  if (cause == SlowCause::kNetwork && IsCommon(replica, *wait)) return verdict.OnGoodRound();
  if (*wait <= times_.prompt) {
    if (!peer.report.comparable && !verdict.suspect()) return;
    // A loop that is fully used is always somewhat late. That matters only if writes wait for it.
    const absl::Duration delay = std::max(*wait, peer.report.late) - times_.margin;
    const bool harmless = !IsBusy(peer) || !IsMuchLonger(delay, usual, verdict);
    if (cause == SlowCause::kLoad && harmless && !verdict.slow()) return verdict.OnGoodRound();
  }
  verdict.OnBadRound(round_began_, *wait, cause, times_);
}

void PeerHealth::WeighDisk(ReplicaId replica, Peer& peer) {
  const std::optional<absl::Duration> wait = peer.disk.last();
  if (!wait) return;
  SlowVerdict& verdict = peer.of_disk;
  const auto own = Recent(own_disk_), others = Usual(&Peer::disk, replica);
  // A loop that is late learns late that its disk has finished.
  const absl::Duration late = std::max(peer.report.late - kTimerPrecision, absl::ZeroDuration());
  if (!own || !others || !IsMuchLonger(*wait - 3 * late, std::max(*own, *others), verdict))
    return verdict.OnGoodRound();
  if (*wait <= times_.prompt && !peer.report.comparable && !verdict.suspect()) return;
  verdict.OnBadRound(round_began_, *wait, SlowCause::kDisk, times_);
}

std::vector<ReplicaId> PeerHealth::Judge(absl::Time now, int busy_percent) {
  own_.comparable = got_snapshot_ <= round_began_ - 2 * times_.heartbeat;
  round_began_ = now;
  own_loop_.EndRound(now);
  own_disk_.EndRound(now);
  own_.write = own_disk_.last().value_or(absl::ZeroDuration());
  own_.late = own_loop_.Lately();
  own_.busy_percent = std::max(busy_percent, std::exchange(last_busy_percent_, busy_percent));
  for (auto& [replica, peer] : peers_) {
    if (std::exchange(peer.reported, false) && peer.report.write > absl::ZeroDuration())
      peer.disk.RaiseTo(peer.report.write);
    peer.answers.EndRound(now);
    peer.disk.EndRound(now);
  }
  std::vector<ReplicaId> changed;
  for (auto& [replica, peer] : peers_) {
    WeighAnswers(replica, peer);
    WeighDisk(replica, peer);
    const bool answers = peer.of_answers.EndRound(now), disk = peer.of_disk.EndRound(now);
    if (answers || disk) changed.push_back(replica);
  }
  return changed;
}

bool PeerHealth::WantsFlush() const {
  return std::ranges::any_of(peers_, [this](const auto& entry) {
    const Peer& peer = entry.second;
    return peer.of_disk.slow() || (peer.report.your_disk && Recent(peer.answers));
  });
}

HealthReport PeerHealth::ReportFor(ReplicaId to) const {
  HealthReport report = own_;
  if (const auto found = peers_.find(to); found != peers_.end()) {
    const SlowVerdict& answers = found->second.of_answers;
    report.your_disk = found->second.of_disk.slow();
    report.your_answers = answers.slow() && answers.cause() != SlowCause::kLoad;
  }
  return report;
}

bool PeerHealth::OnReport(ReplicaId from, const HealthReport& report) {
  Peer& peer = peers_[from];
  if (report.write > times_.prompt) peer.disk.RaiseTo(report.write);
  peer.reported = true;
  const HealthReport old = std::exchange(peer.report, report);
  return (report.your_disk && !old.your_disk) || (report.your_answers && !old.your_answers);
}

bool PeerHealth::IsSlow(ReplicaId replica, Kept kept) const {
  const auto found = peers_.find(replica);
  if (found == peers_.end()) return false;
  return found->second.of_answers.slow() || (kept == Kept::kOnDisk && found->second.of_disk.slow());
}

bool PeerHealth::FindsUsSlow(ReplicaId replica, Kept kept) const {
  const auto found = peers_.find(replica);
  if (found == peers_.end()) return false;
  const HealthReport& report = found->second.report;
  return report.your_answers || (kept == Kept::kOnDisk && report.your_disk);
}

std::optional<Slowness> PeerHealth::WhySlow(ReplicaId replica) const {
  if (!IsSlow(replica, Kept::kOnDisk)) return std::nullopt;
  const Peer& peer = peers_.at(replica);
  const SlowVerdict &answers = peer.of_answers, &disk = peer.of_disk;
  const auto is_over = [this](const SlowVerdict& verdict) {
    return !verdict.slow() || verdict.last_bad() + times_.probation < round_began_;
  };
  // A lack of processor time also delays the thread that writes, so it comes before the disk.
  const bool by_answers =
      !disk.slow() ||
      (!is_over(answers) && (is_over(disk) || answers.cause() == SlowCause::kProcessor));
  const SlowVerdict& verdict = by_answers ? answers : disk;
  return Slowness{
      verdict.cause(),
      absl::StrCat("is much slower than the other nodes: ", WordsOf(verdict.cause()),
                   absl::ToInt64Milliseconds(verdict.wait()), " ms",
                   is_over(verdict) ? " (lately not, but it is still on probation)" : "")};
}

absl::Duration PeerHealth::DiskLimit(ReplicaId replica) const {
  // The lower of the two, so that one disk that has just hung does not excuse the next one.
  const absl::Duration usual =
      std::min(Usual(&Peer::disk, replica), Recent(own_disk_)).value_or(absl::ZeroDuration());
  return std::max(times_.disk_hangs, kMuchLonger * usual);
}

}  // namespace troupe
