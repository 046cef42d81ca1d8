// The directory of `troupe certs`. It has a folder for the nodes, one for each client, and this:
//
//   authority/ca.crt, ca.crl, gossip.keys   copied into the other folders
//   authority/ca.key                        signs; its certificate is one of those in ca.crt
//   authority/next.key, previous.key        after the first and the second step of a rotation
//   authority/issued/NAME.crt               the unexpired certificates of a folder, oldest first
//
// Each function returns what to tell the operator, and throws std::exception if it fails.
#pragma once

#include <string>

#include "certs_command.h"

namespace troupe::certs {

// Makes an authority unless there is one, and new certificates for the nodes and for one client.
std::string Renew(const CertsCommand& command);
// Revokes all certificates of a name, or the one in a file.
std::string Revoke(const CertsCommand& command);
// Takes the next of three steps to a new authority and gossip key. The files of one step work
// together with those of the step before.
std::string Rotate(const CertsCommand& command);

}  // namespace troupe::certs
