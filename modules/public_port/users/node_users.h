// NodeUsers: keeps a node's public rules and its keys for tokens up to date.
//
// Lives on the control loop, and outlives the workers, which may use its accessors.
#pragma once

#include <list>
#include <memory>

#include "troupe/permissions/watched_file.h"
#include "troupe/public_port/users.h"
#include "troupe/public_port/users/public_rules.h"
#include "troupe/public_port/users/published_keys.h"

namespace troupe {

class NodeUsers {
 public:
  // Returns what the constructor would throw. Both read the files, and block meanwhile.
  static absl::Status Check(const Registry& registry, const UsersOptions& options);
  NodeUsers(Machine& machine, const Registry& registry, UsersOptions options);

  void AddStatus(StatusOfNode& status) const;

  const UsersOptions& options() const { return options_; }
  std::shared_ptr<const PublicRules> rules() const { return rules_.Get(); }
  std::shared_ptr<const JwtKeys> keys() const { return keys_.Get(); }  // Null if JWTs are off.
  PublishedKeys* published() { return published_.get(); }  // Null unless keys have an address.

 private:
  NodeUsers(const Registry& registry, UsersOptions options);
  absl::Status Load();
  absl::Status LoadKeys();
  absl::Status LoadFile(const char* what, const std::string& path, WatchedFile::Take take);

  const UsersOptions options_;
  RuleNames names_;
  Host* host_ = nullptr;  // Null in Check().
  Newest<PublicRules> rules_;
  Newest<JwtKeys> keys_;
  std::list<WatchedFile> files_;
  std::unique_ptr<PublishedKeys> published_;
};

}  // namespace troupe
