#include "troupe/membership/gossip/gossip_keys.h"

#include <openssl/sha.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/runtime/file_lines.h"

namespace troupe {
namespace {

constexpr size_t kFileBytesMax = 64 << 10;

absl::StatusOr<GossipKey> DecodeKey(std::string_view text) {
  std::string bytes;
  if (!absl::Base64Unescape(std::string(text), &bytes) || bytes.size() != kGossipKeyBytes) {
    return absl::InvalidArgumentError(absl::StrCat("expected a key of ", kGossipKeyBytes,
                                                   " bytes in base64, got ", text.size(),
                                                   " characters that are not such a key"));
  }
  GossipKey key;
  std::copy(bytes.begin(), bytes.end(), key.begin());
  return key;
}

}  // namespace

absl::StatusOr<GossipKeys> GossipKeys::Parse(std::string_view file) {
  if (file.size() > kFileBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("a file of gossip keys has at most ",
                                                   kFileBytesMax, " bytes, got ", file.size()));
  }
  GossipKeys ring;
  for (const FileLine& line : LinesOfFile(file)) {
    if (line.entry.empty()) continue;
    auto key = DecodeKey(line.entry);
    absl::Status status = key.status();
    if (status.ok()) status = ring.Add(*key);
    if (!status.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("line ", line.number, ": ", std::string(status.message())));
    }
  }
  if (ring.empty()) return absl::InvalidArgumentError("expected at least one key, got none");
  return ring;
}

absl::Status GossipKeys::Add(const GossipKey& key) {
  if (keys_.size() >= kGossipKeysMax) {
    return absl::InvalidArgumentError(absl::StrCat("at most ", kGossipKeysMax, " keys"));
  }
  if (std::find(keys_.begin(), keys_.end(), key) != keys_.end()) {
    return absl::InvalidArgumentError("that key is there already");
  }
  keys_.push_back(key);
  return absl::OkStatus();
}

std::vector<std::string> GossipKeys::Ids() const {
  std::vector<std::string> ids;
  for (const GossipKey& key : keys_) {
    std::array<uint8_t, SHA256_DIGEST_LENGTH> hash;
    SHA256(key.data(), key.size(), hash.data());
    ids.push_back(
        absl::BytesToHexString(absl::string_view(reinterpret_cast<const char*>(hash.data()), 4)));
  }
  return ids;
}

}  // namespace troupe
