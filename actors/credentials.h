// Credentials: the entries in the metadata of a call that say who has made it. Nodes add and strip
// them. Whether the caller may make the call is for the Authorizer to judge.
//
// Pure.
#pragma once

#include <string>

#include "troupe/actors/call_metadata.h"

namespace troupe {

// Metadata keys with this prefix are reserved for troupe. A node strips such entries from the calls
// of clients. It then adds kCertificate if the client has a certificate. If the client has neither
// certificate nor token, the node adds kAnonymous, provided that it has an Authorizer.
inline constexpr char kReservedMetadata[] = "troupe-";
// The key of the entry with the common name in the client's certificate.
inline constexpr char kCertificate[] = "troupe-certificate";
// The key of an entry that marks the calls of an unknown client, which has shown neither a token
// nor a certificate. The calls that actors make for this client have the entry, too. Calls that
// actors make by themselves do not have it.
inline constexpr char kAnonymous[] = "troupe-anonymous";
// The key of the entry with the hash of a token. Credentials() returns such an entry.
inline constexpr char kTokenHash[] = "troupe-token-hash";
// The key of an entry that marks the messages that a client has published to a topic.
inline constexpr char kPublishedByClient[] = "troupe-published-by-client";
// The keys of the entries that a public port adds (who_calls.h). kUser is "user:NAME" or
// "anonymous".
inline constexpr char kUser[] = "troupe-user";
inline constexpr char kUserClaims[] = "troupe-claims";
// The key of the entry with a hash of the issuer of a user's token. Two issuers may give the same
// name to different people, who must not share their idempotency keys.
inline constexpr char kUserIssuer[] = "troupe-issuer";
// The keys of the entries with the results of Authorizer::NameOf() and StorageQuotaOf().
inline constexpr char kPrincipalName[] = "troupe-principal";
inline constexpr char kStorageQuota[] = "troupe-storage-quota";
// This entry says that the user or client has made the running call itself, and not through another
// actor. It occurs only in the result of ActorContext::Metadata().
inline constexpr char kDirectCaller[] = "troupe-direct";
// A gateway of the node, such as the HTTP port, may add this hash of a request. A retry under the
// same idempotency key is then compared by this hash instead of by its arguments (C19).
inline constexpr char kArgumentsHash[] = "troupe-arguments";
inline constexpr const char* kCredentialKeys[] = {kCertificate, kAnonymous, kTokenHash,
                                                  kPublishedByClient, kUser};

// Returns the entries of a call's metadata that prove who has made the call, with a hash in place
// of the token. A topic stores these entries with each message.
CallMetadata Credentials(const CallMetadata& metadata);
// Like Credentials(), but under other keys, and empty unless a client has called the topic. A topic
// stores these entries with each subscriber, and adds them to its deliveries.
CallMetadata SubscriberCredentials(const CallMetadata& metadata);
// Returns those entries of a delivery, under their usual keys.
CallMetadata SubscriberIn(const CallMetadata& delivery);
// Returns true for a delivery whose message a client has published, or has subscribed to.
bool IsRelayed(const CallMetadata& delivery);
// Returns the metadata without tokens and reserved entries.
CallMetadata WithoutCredentials(const CallMetadata& metadata);
inline std::string OfSubscriber(const char* key) { return std::string(key) + "-of-subscriber"; }

}  // namespace troupe
