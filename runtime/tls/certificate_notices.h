// The renewal of certificates, and the warnings about them that `troupe status` shows. Call the
// functions that take a Host on its event loop. A simulated node has no certificates, and so no
// warnings.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "troupe/runtime/certificates.h"
#include "troupe/runtime/host.h"

namespace troupe {

// A node warns this long before a certificate expires. Tools such as certbot renew a month before
// the end, so they have a week in which nobody is alarmed.
inline constexpr absl::Duration kRenewBefore = absl::Hours(21 * 24);

// Returns a sentence for each certificate that expires soon, and each renewal that was refused.
std::vector<std::string> CertificateNotices(Host& host);

// A fingerprint of the authorities and revocations in use, or 0 without certificates.
uint32_t TrustFingerprint(Host& host);

// Ends the connections of peers whose certificates have expired since their handshakes.
void EndExpiredPeers(Host& host);

// Returns an error if `next` must not replace `current`: if it lacks revocations that `current`
// has, or no longer has the authority of this process's own certificate. Both must have passed
// CheckCertificates().
absl::Status CheckRenewal(const Certificates& current, const Certificates& next,
                          const std::string& directory);

// Logs once that the new `files` cannot be used. CertificateNotices() says so, too, until this is
// called with an empty `reason`.
void NoteRefusedRenewal(Host& host, const std::string& files, const std::string& reason);

}  // namespace troupe
