// What the status of a node says about its certificates. Nothing in the simulator.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/runtime/certificates.h"
#include "troupe/runtime/host.h"

namespace troupe {

// Leaves a week to those who renew by themselves a month before the end, as certbot does.
inline constexpr absl::Duration kRenewBefore = absl::Hours(21 * 24);

// Returns a sentence for each certificate that expires soon, and each renewal that was refused.
std::vector<std::string> CertificateNotices(Host& host);

// A fingerprint of the authorities and revocations in use, or 0 without certificates.
uint32_t TrustFingerprint(Host& host);

// Ends the connections of clients whose certificates have expired since their handshakes.
void EndExpiredClients(Host& host);

// Refuses `next` if it loses what `current` has: the revocation list, or an authority that vouches
// for the own certificate. Both must have passed CheckCertificates() once.
absl::Status CheckRenewal(const Certificates& current, const Certificates& next,
                          const std::string& directory);

// Logs once that the new `files` cannot be used, and keeps a notice until `reason` is empty.
void NoteRefusedRenewal(Host& host, const std::string& files, const std::string& reason);

}  // namespace troupe
