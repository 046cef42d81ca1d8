#include "troupe/actors/credentials.h"

#include <openssl/sha.h>

#include <array>

#include "absl/strings/escaping.h"

namespace troupe {

CallMetadata Credentials(const CallMetadata& metadata) {
  CallMetadata out;
  for (const char* key : kCredentialKeys) {
    if (auto value = metadata.Find(key); !value.empty()) out = out.With(key, value);
  }
  const auto token = metadata.Find(kAuthorization);
  if (token.empty()) return out;
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest;
  SHA256(reinterpret_cast<const unsigned char*>(token.data()), token.size(), digest.data());
  const std::string bytes(reinterpret_cast<const char*>(digest.data()), digest.size());
  return out.With(kTokenHash, absl::BytesToHexString(bytes));
}

CallMetadata SubscriberCredentials(const CallMetadata& metadata) {
  CallMetadata out;
  if (metadata.Find(kPublishedByClient).empty()) return out;
  const CallMetadata credentials = Credentials(metadata);
  for (const char* key : kCredentialKeys) out = out.With(OfSubscriber(key), credentials.Find(key));
  return out;
}

CallMetadata SubscriberIn(const CallMetadata& delivery) {
  CallMetadata out;
  for (const char* key : kCredentialKeys) out = out.With(key, delivery.Find(OfSubscriber(key)));
  return out;
}

bool IsRelayed(const CallMetadata& delivery) {
  for (const auto& [key, value] : delivery.entries()) {
    if (key.starts_with(kPublishedByClient)) return true;
  }
  return false;
}

CallMetadata WithoutCredentials(const CallMetadata& metadata) {
  CallMetadata out = metadata;
  for (const auto& [key, value] : metadata.entries()) {
    if (key == kAuthorization || key.starts_with(kReservedMetadata)) out = out.With(key, "");
  }
  return out;
}

}  // namespace troupe
