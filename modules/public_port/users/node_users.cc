#include "troupe/public_port/users/node_users.h"

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/read_file.h"

namespace troupe {
namespace {

template <typename T>
absl::Status SetIfGood(Newest<T>& place, absl::StatusOr<T> value) {
  if (!value.ok()) return value.status();
  place.Set(*std::move(value));
  return absl::OkStatus();
}

// Whoever can change the keys on their way can sign in as anybody, so only loopback may do without
// TLS.
absl::Status CheckKeysAddress(const JwtOptions& jwt) {
  if (jwt.issuer.empty() || jwt.audience.empty()) {
    return absl::InvalidArgumentError(
        "keys from an address need --public-jwt-issuer and --public-jwt-audience, or the tokens of "
        "other services would count here");
  }
  for (const char* safe : {"https://", "http://127.0.0.1:", "http://localhost:", "http://[::1]:"}) {
    if (jwt.keys.starts_with(safe)) return absl::OkStatus();
  }
  return absl::InvalidArgumentError("expected an https address for the keys of users, got " +
                                    jwt.keys);
}

}  // namespace

NodeUsers::NodeUsers(const Registry& registry, UsersOptions options)
    : options_(std::move(options)), names_(RuleNames::Of(registry)) {
  names_.types.insert(names_.types.end(), options_.types.begin(), options_.types.end());
}

NodeUsers::NodeUsers(Machine& machine, const Registry& registry, UsersOptions options)
    : NodeUsers(registry, std::move(options)) {
  host_ = &machine.control();
  if (const absl::Status loaded = Load(); !loaded.ok())
    Throw(Failed(std::string(loaded.message())));
}

absl::Status NodeUsers::Check(const Registry& registry, const UsersOptions& options) {
  return NodeUsers(registry, options).Load();
}

absl::Status NodeUsers::Load() {
  if (auto keys = LoadKeys(); !keys.ok()) return keys;
  if (options_.rules_file.empty())
    return SetIfGood(rules_, PublicRules::Of(options_.allow, options_.anonymous, names_));
  return LoadFile("public rules", options_.rules_file, [this](const std::string& text) {
    return SetIfGood(rules_, PublicRules::OfToml(text, names_));
  });
}

absl::Status NodeUsers::LoadKeys() {
  const JwtOptions& jwt = options_.jwt;
  const int sources = !jwt.keys.empty() + !jwt.secret.empty() + !jwt.secret_file.empty() +
                      !jwt.secret_variable.empty();
  if (sources == 0) return absl::OkStatus();
  if (sources > 1) return absl::InvalidArgumentError("tokens need either keys or one secret");
  if (!jwt.secret.empty()) return SetIfGood(keys_, ParseJwtKeys(jwt.secret, KeyForm::kSecret));
  if (!jwt.secret_variable.empty()) return SetIfGood(keys_, KeysInVariable(jwt.secret_variable));
  if (jwt.keys.find("://") == std::string::npos) {
    const KeyForm form = jwt.keys.empty() ? KeyForm::kSecretLines : KeyForm::kFile;
    return LoadFile("keys of users", jwt.keys + jwt.secret_file, [this, form](const auto& text) {
      return SetIfGood(keys_, ParseJwtKeys(text, form));
    });
  }
  if (auto address = CheckKeysAddress(jwt); !address.ok()) return address;
  keys_.Set({});  // JWTs are on, although no key has come yet.
  if (host_ != nullptr) published_ = std::make_unique<PublishedKeys>(*host_, jwt.keys, keys_);
  return absl::OkStatus();
}

// Calls `take` with the text of the file now, and again whenever the file changes.
absl::Status NodeUsers::LoadFile(const char* what, const std::string& path,
                                 WatchedFile::Take take) {
  const auto take_named = [path, take](const std::string& text) {
    const absl::Status taken = take(text);
    return absl::Status(taken.code(), absl::StrCat(path, ": ", taken.message()));
  };
  const auto text = ReadFile(path);
  if (!text.ok()) return text.status();
  if (host_ != nullptr) files_.emplace_back(*host_, what, path, *text, take_named);
  absl::Status taken = take_named(*text);
  // A file is empty while it is being copied.
  return !taken.ok() && text->empty() ? absl::UnavailableError(taken.message()) : taken;
}

void NodeUsers::AddStatus(StatusOfNode& status) const {
  for (const WatchedFile& file : files_) file.AddStatus(status);
  if (published_ != nullptr) AppendNotice(status, published_->trouble());
}

}  // namespace troupe
