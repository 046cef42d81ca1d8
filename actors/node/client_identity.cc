#include "troupe/actors/node/client_identity.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/ticket_key.h"

namespace troupe {

ClientIdentity::ClientIdentity(const std::string& certificate, const Registry& registry)
    : certificate_(certificate) {
  if (!certificate.empty()) {
    known_ = unknown_ = {{kCertificate, certificate}};
  } else if (registry.judges_callers()) {
    unknown_ = {{kAnonymous, "true"}};
  }
}

CallMetadata ClientIdentity::Complete(const CallMetadata& sent) const {
  CallMetadata out = sent;
  for (const auto& [key, value] : sent.entries()) {
    // Keep the entry kTicket. It has the secret of a ref (names/ticket_key.h), which a client can
    // only know if it was given the ref.
    if (key.starts_with(kReservedMetadata) && key != kTicket) out = out.With(key, "");
  }
  return out.And(out.Find(kAuthorization).empty() ? unknown_ : known_);
}

std::string ClientIdentity::WhyNot(const CallHeader& header,
                                   const WhyNoOperator& why_no_operator) const {
  if (std::holds_alternative<ActorCall>(header.id)) {
    return "it carries the id of an actor's call; only nodes send those, and a client gives its "
           "calls ids of its own";
  }
  if (header.interface_id != kActivationInterface || HasFlag(header, kForClients)) return "";
  switch (header.method_id) {
    case kSchemaMethod:
    case kWaitMethod:  // It is judged as the read that it makes.
    case kScanMethod:  // Interceptors judge it.
      return "";
    case kUnsuspendMethod:
    case kStateMethod:
    case kExportMethod:
    case kImportMethod:
    case kTraceMethod:
      return why_no_operator == nullptr ? "" : why_no_operator(certificate_);
    default:
      return absl::StrCat("only actors send calls of the framework's method ", header.method_id);
  }
}

}  // namespace troupe
