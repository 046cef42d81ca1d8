#include "troupe/membership/evidence/crash_reports.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <algorithm>
#include <cstring>

#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

namespace {

// Usually the coordinator records a crash in the cluster map, as the Bug of its MarkDown command.
// If that has not happened after this time, each voter that knows of the crash reports it.
constexpr absl::Duration kReportCrashAfter = absl::Milliseconds(100);
constexpr absl::Duration kReportCrashLimit = absl::Seconds(2);

Id128 NonceOf(const Id128& secret) {
  return HashedId({reinterpret_cast<const char*>(&secret), sizeof secret});
}

// Encrypts or decrypts a note with AES-256 in counter mode, which XORs it with a key stream. A
// signal handler cannot run a cipher. So the note is encrypted while its texts are empty, and
// CrashNote::Complete() later XORs them in. The secret serves as the counter's start, and for one
// note only.
CrashNote MixWithKeyStream(CrashNote note, const GossipKey& gossip_key) {
  GossipKey key;  // Gossip must not share a key stream with the notes.
  const std::string seed = "crash note" + std::string(gossip_key.begin(), gossip_key.end());
  SHA256(reinterpret_cast<const unsigned char*>(seed.data()), seed.size(), key.data());
  EVP_CIPHER_CTX* cipher = EVP_CIPHER_CTX_new();
  KJ_DEFER(EVP_CIPHER_CTX_free(cipher));
  KJ_REQUIRE(EVP_EncryptInit_ex(cipher, EVP_aes_256_ctr(), nullptr, key.data(),
                                reinterpret_cast<const unsigned char*>(&note.secret)) == 1);
  const auto mix = [cipher](void* field, int size) {
    auto* bytes = static_cast<unsigned char*>(field);
    KJ_REQUIRE(EVP_EncryptUpdate(cipher, bytes, &size, bytes, size) == 1);
  };
  mix(&note.cluster, sizeof note.cluster);
  mix(&note.type, sizeof note.type);
  mix(&note.call, sizeof note.call);
  mix(note.place, CrashNote::kPlaceBytesMax);
  mix(note.tail, sizeof note.tail);
  return note;
}

Bug BugOf(const std::string& node, const CrashNote& note, absl::Time at) {
  return {.node = node,
          .boot = note.boot,
          .build = note.build,
          .cause = note.cause,
          .unix_seconds = absl::ToUnixSeconds(at),
          .blame = note.blame,
          .type = note.type,
          .key = note.key(),
          .place = note.place,
          .call = note.call,
          .caller = note.caller,
          .suspects = note.suspects()};
}

}  // namespace

CrashReports::CrashReports(Self& self, MapStore& maps, RegisterShell& shell,
                           EvidenceShell& evidence, Announcer& announcer)
    : self_(self),
      maps_(maps),
      shell_(shell),
      evidence_(evidence),
      announcer_(announcer),
      secret_(self.host.RandomId()),
      tasks_(self.log(), "reporting a crash failed") {}

Id128 CrashReports::nonce() const { return NonceOf(secret_); }

void CrashReports::OnNewMap() {
  if (self_.boot == 0) return;
  const ClusterState& map = *maps_.map();
  std::vector<std::string> addresses;
  for (const auto* voters : {&map.voters, &map.pending}) {
    for (const VoterId& voter : *voters) {
      const NodeEntry* node = map.FindNode(voter.node);
      if (node == nullptr || node->boot == self_.boot || node->addresses.empty()) continue;
      addresses.push_back(node->addresses.front());
    }
  }
  const CrashNote note{
      .cluster = map.cluster, .secret = secret_, .boot = self_.boot, .build = self_.options.build};
  self_.machine.PrepareCrashNote(
      keys_.empty() ? note : MixWithKeyStream(note, keys_.keys().front()), addresses);
}

void CrashReports::SetKeys(GossipKeys keys) {
  keys_ = std::move(keys);
  if (maps_.map() != nullptr) OnNewMap();
}

// Returns nullopt if the note is of another cluster.
std::optional<CrashNote> CrashReports::Decrypt(const CrashNote& note) const {
  if (note.cluster == self_.cluster && keys_.empty()) return note;
  for (const GossipKey& key : keys_.keys()) {
    const CrashNote plain = MixWithKeyStream(note, key);
    if (plain.cluster == self_.cluster) return plain;
  }
  return std::nullopt;
}

void CrashReports::OnNote(const CrashNote& note) {
  const NodeEntry* node = maps_.map() == nullptr ? nullptr : maps_.map()->FindBoot(note.boot);
  if (node == nullptr || node->nonce != NonceOf(note.secret)) return;
  const auto plain = Decrypt(note);
  if (!plain || !reporting_.insert(note.boot).second) return;
  // Use the present time: the crash has just happened, and the clock of its node may be wrong.
  const Bug bug = BugOf(node->name, *plain, ClusterClock::Of(self_.host).Now());
  announcer_.TellCrash(bug);
  evidence_.OnCrash(bug);
  tasks_.add(self_.host.timer()
                 .afterDelay(ToKj(kReportCrashAfter))
                 .then([this, bug] { return Report(bug); })
                 .then([this, boot = note.boot] { reporting_.erase(boot); }));
}

kj::Promise<void> CrashReports::ReportLastCrash() {
  const auto note = self_.machine.last_crash();
  if (!note) return kj::READY_NOW;
  const auto plain = Decrypt(*note);
  // The note has the time of this machine's own clock.
  const ClusterClock& clock = ClusterClock::Of(self_.host);
  const absl::Time at =
      std::min(absl::FromUnixSeconds(note->unix_seconds) - clock.OwnClockAhead(), clock.Now());
  auto reported =
      plain ? Report(BugOf(self_.name(), *plain, at)) : kj::Promise<void>(kj::READY_NOW);
  return reported.then([this] { self_.machine.ForgetLastCrash(); });
}

// Resolves when this node's map has the bug.
kj::Promise<void> CrashReports::Report(Bug bug) {
  const auto same = [&bug](const Bug& known) { return known.boot == bug.boot && known.is_crash(); };
  if (std::ranges::any_of(maps_.map()->bugs, same)) return kj::READY_NOW;
  return shell_.Execute(MarkDown{.node = bug.node, .boot = bug.boot, .bug = bug}, kReportCrashLimit)
      .then([this](absl::Status&& status) {
        return self_.host.timer().afterDelay(status.ok() ? 0 * kj::SECONDS
                                                         : ToKj(kReportCrashAfter));
      })
      .then([this, bug] { return Report(bug); });
}

}  // namespace troupe
