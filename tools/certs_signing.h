// Makes certificates and revocation lists (RFC 5280), with ECDSA keys on the curve P-256.
//
// Texts are in PEM format. Throws std::runtime_error if OpenSSL fails.
#pragma once

#include <string>
#include <vector>

#include "troupe/runtime/tls/x509.h"

namespace troupe::certs {

inline constexpr uint32_t kDaysMax = 3650;

struct Identity {
  OpenSslOwned<X509> certificate;
  OpenSslOwned<EVP_PKEY> key;
};

Identity NewAuthority();
// Makes a certificate with a new key. That of a node gets `hosts`, and the names that all have.
Identity Issue(const std::string& name, const std::vector<std::string>& hosts, uint32_t days,
               const Identity& authority);
std::vector<std::string> HostsOf(const X509& certificate);  // As they were given to Issue().

// Returns the revocation `lists` with `certificate` added to that of its `authority`.
std::string WithRevoked(const std::string& lists, X509& certificate, const Identity& authority);

std::string PemOf(const X509& certificate);
std::string PemOf(const EVP_PKEY& key);
std::string NewGossipKey();  // One line.

}  // namespace troupe::certs
