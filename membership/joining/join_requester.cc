#include "troupe/membership/joining/join_requester.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.codec.h"
#include "troupe/membership/joining/seen_map.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/removal.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

namespace control = wire::control;

constexpr char kIdentityRecord[] = "identity";
// Time limit of one try to join. The next try uses the node's new address, if the address has
// changed.
constexpr absl::Duration kTryLimit = absl::Seconds(2);
constexpr Backoff kJoinAgain{absl::Milliseconds(50), absl::Seconds(2)};
// If another process with this node's name is still alive after this time, this node logs that two
// nodes have the same name. Before that, the other process may be an old process of this node that
// is about to end.
constexpr absl::Duration kLeftover = absl::Seconds(3);

absl::Status Damaged(const absl::Status& status) {
  return absl::DataLossError(
      absl::StrCat("record \"identity\" of the data directory: ", std::string(status.message())));
}

}  // namespace

JoinRequester::JoinRequester(Self& self, GossipShell& gossip, MapStore& maps, RegisterShell& shell,
                             Announcer& announcer)
    : self_(self),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      announcer_(announcer),
      tasks_(self.log(), "joining failed") {}

// ---- The disk.

absl::Status JoinRequester::Load() {
  auto* directory = self_.machine.data_directory();
  if (directory == nullptr) return absl::OkStatus();
  auto record = directory->Read(kIdentityRecord);
  if (!record.ok()) return record.status();
  if (!record->has_value()) {
    if (const auto map = directory->Read("map"); map.ok() && map->has_value()) {
      return absl::DataLossError(
          "the data directory has lost its file \"identity\": put it back or, if the other nodes "
          "have replicas in sync, start this node on an empty data directory");
    }
    self_.storage = self_.host.RandomId();
    return absl::OkStatus();
  }
  const auto stored = codec::Decode<control::Identity, StoredIdentity>(**record, kValueBytesMax);
  if (!stored.ok()) return Damaged(stored.status());
  const auto& [storage, node, nonces, birth, copy_of] = *stored;
  self_.storage = storage;
  self_.nonces = nonces;
  self_.copy_of = copy_of;
  if (self_.storage.IsZero()) return Damaged(absl::InvalidArgumentError("it has no storage id"));
  if (node != self_.name()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory belongs to node ", node, ", but this is node ",
                     self_.name(), ": start it as ", node, ", or on an empty directory"));
  }
  // A node on a copied directory must not vote in place of the original node, because the copy
  // lacks the votes that the original node has given since.
  if (birth != 0 && directory->Birth() != 0 && birth != directory->Birth()) {
    self_.log().Warning(
        "the data directory was copied or moved: this node gets a new storage id, and cannot vote "
        "in place of the original node",
        {{"original", self_.storage.ToString()}});
    if (self_.copy_of.IsZero()) self_.copy_of = self_.storage;
    self_.storage = self_.host.RandomId();
  }
  return absl::OkStatus();
}

kj::Promise<void> JoinRequester::WriteIdentity() {
  auto* directory = self_.machine.data_directory();
  if (directory == nullptr) return kj::READY_NOW;
  const StoredIdentity stored{self_.storage, self_.name(), self_.nonces, directory->Birth(),
                              self_.copy_of};
  return directory->Write(kIdentityRecord, codec::Encode<control::Identity>(stored));
}

kj::Promise<void> JoinRequester::Prepare() {
  self_.nonces.push_back(self_.nonce);
  if (self_.nonces.size() > kNoncesMax) self_.nonces.erase(self_.nonces.begin());
  return WriteUntilDone().then([this] { prepared_ = true; });
}

kj::Promise<void> JoinRequester::WriteUntilDone() {
  return WriteIdentity().catch_([this](kj::Exception&& e) {
    if (self_.Now() >= say_at_) {
      self_.log().Error("the data directory cannot be written: this node joins when it can be",
                        {{"error", Words(e)}});
      say_at_ = self_.Now() + absl::Seconds(10);
    }
    return self_.host.timer().afterDelay(KjWait(self_.options.times.heartbeat)).then([this] {
      return WriteUntilDone();
    });
  });
}

// Returns false if this node's data directory is an outdated copy, such as a restored backup. The
// directory lists all processes that have used it. The cluster map names the last process that
// joined with this directory's id. If that process is missing from the list, the directory was
// copied before that process started.
bool JoinRequester::StorageIsOurs() const {
  if (self_.storage.IsZero()) return true;
  for (const NodeEntry& node : maps_.map()->nodes) {
    if (node.storage != self_.storage) continue;
    if (std::ranges::count(self_.nonces, node.nonce) == 0) return false;
  }
  return true;
}

// ---- The request to join.

bool JoinRequester::OnNewMap() {
  if (!prepared_ || self_.leaving) return false;
  const NodeEntry* entry = maps_.map()->FindNode(self_.name());
  const bool ours = entry != nullptr && entry->nonce == self_.nonce;
  if (self_.boot != 0) {
    if (!ours && entry != nullptr && entry->boot > self_.boot && !superseded_) {
      superseded_ = true;
      self_.log().Error("another process has taken over this node's name",
                        {{"our_boot", self_.boot}, {"its_boot", entry->boot}});
    }
    return false;
  }
  if (!ours) {
    if (!trying_) {
      trying_ = true;
      tasks_.add(Try());
    }
    return false;
  }
  self_.boot = entry->boot;
  self_.log().Info("joined", {{"boot", self_.boot}});
  if (!std::exchange(self_.copy_of, {}).IsZero()) tasks_.add(WriteUntilDone());
  return true;
}

Join JoinRequester::Command() const {
  Join command;
  command.node = self_.name();
  command.nonce = self_.nonce;
  command.build = self_.options.build;
  command.workers = self_.options.workers;
  command.known_level = self_.known_level;
  command.troupe_version = kVersion;
  command.addresses = {self_.address};
  command.zone = self_.options.zone;
  command.roles = self_.options.roles;
  command.storage = self_.storage;
  command.types = self_.options.types;
  command.disk_is_damaged = !self_.disk_damage.empty();
  command.time_ms = std::max<int64_t>(absl::ToUnixMillis(self_.host.clock().WallNow()), 0);
  command.retires = self_.options.retires;
  if (const NodeEntry* entry = maps_.map()->FindNode(self_.name())) {
    command.replaces = entry->boot;
    command.holds_data_lock = !self_.storage.IsZero() && entry->storage == self_.storage;
  }
  return command;
}

kj::Promise<void> JoinRequester::Try() {
  if (self_.boot != 0 || self_.leaving) return kj::READY_NOW;
  if (!StorageIsOurs()) {
    self_.log().Warning("the data directory is a copy: it gets a storage id of its own");
    self_.storage = self_.host.RandomId();
    shell_.voter().BecomeNew();
    return WriteUntilDone().then([this] { return Try(); });
  }
  if (KeepsDamagedFiles()) return TryLater();
  auto command = Command();
  auto tried = shell_.Execute(command, kTryLimit);
  return tried.then([this, command](absl::Status&& status) -> kj::Promise<void> {
    if (self_.boot != 0) return kj::READY_NOW;
    // This error is final: every further try of this process would end in the same way.
    if (absl::IsInvalidArgument(status)) {
      announcer_.TellUnfit(std::string(status.message()));
      return kj::READY_NOW;
    }
    if (!status.ok()) Explain(status, command);
    return TryLater();
  });
}

kj::Promise<void> JoinRequester::TryLater() {
  wait_ = kJoinAgain.Next(wait_);
  return self_.host.timer().afterDelay(KjWait(wait_)).then([this] { return Try(); });
}

// Returns true if this node must not join yet, because its damaged disk may have the last replica
// of a shard. A node erases its damaged files as soon as it has joined. The voters check that other
// nodes have those shards, but after a power failure their map lists nodes that have not come back.
// So this node also asks gossip.
bool JoinRequester::KeepsDamagedFiles() {
  const NodeEntry* entry = maps_.map()->FindNode(self_.name());
  if (self_.disk_damage.empty() || entry == nullptr) return false;
  const ClusterState seen = SeenMap(self_, gossip_.swim(), *maps_.map());
  if (CountLastReplicas(seen, entry->boot, Kept::kOnDisk) == 0) return false;
  trouble_ = self_.disk_damage + kDamagedLastReplicaAdvice;
  if (self_.Now() >= std::max(say_at_, self_.started + kLeftover)) {
    self_.log().Error("not joined yet", {{"reason", trouble_}});
    say_at_ = self_.Now() + absl::Seconds(10);
  }
  return true;
}

void JoinRequester::Explain(const absl::Status& status, const Join& command) {
  const absl::Time now = self_.Now();
  const bool lives = absl::IsPermissionDenied(status);
  refused_since_ = lives ? std::min(refused_since_, now) : absl::InfiniteFuture();
  trouble_ = std::string(status.message());
  // If the other voters run the same unfit program, they may have ended, and nobody is left to
  // refuse this node. So check the program against this node's own map. That map may be old, so a
  // failure is only logged.
  absl::Status fits = CheckAbandonsNone(*maps_.map(), command);
  if (fits.ok()) fits = CheckOutlines(*maps_.map(), command.node, command.types);
  if (!fits.ok()) absl::StrAppend(&trouble_, "; the voters will refuse it: ", fits.message());
  if (now < say_at_) return;
  const std::string& reason = trouble_;
  if (!fits.ok()) {
    self_.log().Error("not joined yet", {{"reason", reason}});
    say_at_ = now + absl::Seconds(10);
  } else if (lives && now - refused_since_ > kLeftover) {
    self_.log().Error("two nodes with one name: choose another --name, or stop the other process",
                      {{"name", self_.name()}, {"boot_of_other", command.replaces}});
    say_at_ = now + absl::Seconds(10);
  } else {
    self_.log().Info("not joined yet", {{"reason", reason}});
    say_at_ = now + absl::Seconds(1);
  }
}

}  // namespace troupe
