#include "troupe/membership/joining/join_requester.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/control.codec.h"
#include "troupe/membership/map/limits.h"
#include "troupe/membership/map/stored_types.h"
#include "troupe/membership/register/register_codec.h"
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

constexpr char kVoteRecord[] = "acceptor";

// These return NotFound for a missing record.
absl::StatusOr<StoredIdentity> ReadIdentity(DataDirectory& directory) {
  const auto record = directory.Read(kIdentityRecord);
  if (!record.ok()) return record.status();
  if (!record->has_value()) return absl::NotFoundError("the file \"identity\" is missing");
  auto stored = codec::Decode<control::Identity, StoredIdentity>(**record, kValueBytesMax);
  if (stored.ok() && !stored->storage.IsZero()) return stored;
  return absl::DataLossError("the file \"identity\" is malformed");
}

absl::StatusOr<StoredAcceptor> ReadStoredVote(DataDirectory& directory) {
  const auto record = directory.Read(kVoteRecord);
  if (!record.ok()) return record.status();
  if (!record->has_value()) return absl::NotFoundError("the file \"acceptor\" is missing");
  if ((*record)->empty()) return StoredAcceptor();
  auto stored = DecodeStoredAcceptor(**record);
  if (stored.ok() || absl::IsUnimplemented(stored.status())) return stored;
  return absl::DataLossError("the file \"acceptor\" is malformed");
}

// Returns the newest cluster map that can be read from the directory.
std::optional<ClusterState> ReadAnyMap(DataDirectory& directory,
                                       const absl::StatusOr<StoredAcceptor>& vote) {
  std::optional<ClusterState> newest;
  const auto take = [&newest](absl::StatusOr<ClusterState> map) {
    if (map.ok() && (!newest || IsNewer(*map, *newest))) newest = *std::move(map);
  };
  if (const auto record = directory.Read("map"); record.ok() && record->has_value())
    take(DecodeClusterState(**record));
  if (vote.ok() && vote->state.chosen != nullptr) take(StateOf(*vote->state.chosen));
  if (vote.ok() && vote->state.value != nullptr && !newest) take(StateOf(*vote->state.value));
  return newest;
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
  const auto stored = ReadIdentity(*directory);
  const auto vote = ReadStoredVote(*directory);
  const std::optional<ClusterState> map = ReadAnyMap(*directory, vote);
  clears_vote_ = absl::IsDataLoss(vote.status()) || absl::IsNotFound(vote.status());
  const auto map_record = directory->Read("map");
  if (absl::IsNotFound(stored.status()) && !map && map_record.ok() && !map_record->has_value()) {
    self_.storage = self_.host.RandomId();
    return absl::OkStatus();
  }
  if (!stored.ok()) {
    if (!absl::IsDataLoss(stored.status()) && !absl::IsNotFound(stored.status()))
      return stored.status();
    // The map on this disk names the last process that has joined on it.
    const NodeEntry* entry = map ? map->FindNode(self_.name()) : nullptr;
    const bool is_foreign =
        vote.ok() && !vote->voter.node.empty() && vote->voter.node != self_.name();
    if (entry == nullptr || entry->storage.IsZero() || is_foreign) {
      return absl::DataLossError(
          absl::StrCat("the data directory has lost its file \"identity\", and nothing else shows "
                       "that it belongs "
                       "to node ",
                       self_.name(), ": ", stored.status().message()));
    }
    self_.storage = entry->storage;
    self_.nonces = {entry->nonce};
    GiveUpVote(std::string(stored.status().message()));
    return absl::OkStatus();
  }
  const auto& [storage, node, nonces, birth, copy_of, lost_vote] = *stored;
  self_.storage = storage;
  self_.nonces = nonces;
  self_.copy_of = copy_of;
  self_.lost_vote = lost_vote;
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
    self_.lost_vote = false;
    return absl::OkStatus();
  }
  const bool has_voted = map && std::ranges::count(map->voters, self_.voter()) > 0;
  if (absl::IsDataLoss(vote.status()) || (absl::IsNotFound(vote.status()) && has_voted))
    GiveUpVote(std::string(vote.status().message()));
  return absl::OkStatus();
}

// A voter that may have forgotten a promise must not vote again under its id (P2.3).
void JoinRequester::GiveUpVote(const std::string& why) {
  self_.log().Error(
      "files of this node are damaged: it keeps its replicas, but votes only when it is admitted "
      "again; check its disk",
      {{"damage", why}});
  if (self_.copy_of.IsZero()) {
    self_.copy_of = self_.storage;
    self_.lost_vote = true;
  }
  self_.storage = self_.host.RandomId();
}

kj::Promise<void> JoinRequester::WriteIdentity() {
  auto* directory = self_.machine.data_directory();
  if (directory == nullptr) return kj::READY_NOW;
  const StoredIdentity stored{self_.storage, self_.name(),
                              self_.nonces,  directory->Birth(),
                              self_.copy_of, self_.lost_vote && !self_.copy_of.IsZero()};
  return directory->Write(kIdentityRecord, codec::Encode<control::Identity>(stored));
}

kj::Promise<void> JoinRequester::Prepare() {
  self_.nonces.push_back(self_.nonce);
  if (self_.nonces.size() > kNoncesMax) self_.nonces.erase(self_.nonces.begin());
  return WriteUntilDone().then([this] {
    prepared_ = true;
    // An empty record tells the next start that none was lost. It is written before any vote under
    // a new id, and after that id.
    if (clears_vote_ && shell_.voter().state().promised == Ballot())
      tasks_.add(
          self_.machine.data_directory()->Write(kVoteRecord, {}).catch_([](kj::Exception&&) {}));
  });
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
  command.time_ms = std::max<int64_t>(absl::ToUnixMillis(self_.host.clock().WallNow()), 0);
  command.retires = self_.options.retires;
  if (const NodeEntry* entry = maps_.map()->FindNode(self_.name())) {
    command.replaces = entry->boot;
    if (self_.lost_vote && std::ranges::count(self_.nonces, entry->nonce) > 0 &&
        entry->storage != self_.storage)
      command.former_storage = entry->storage;
    command.holds_data_lock =
        !entry->storage.IsZero() &&
        (entry->storage == self_.storage || entry->storage == command.former_storage);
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
  if (!self_.disk_damage.empty()) {
    trouble_ = self_.disk_damage;
    return self_.host.timer().afterDelay(KjWait(kJoinAgain.Next({}))).then([this] {
      if (self_.disk_damage.empty()) trouble_.clear();
      return Try();
    });
  }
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
