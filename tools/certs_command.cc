#include "certs_command.h"

#include <algorithm>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "certs_directory.h"
#include "certs_signing.h"
#include "operator_command.h"
#include "troupe/actors/names/setting_values.h"
#include "troupe/runtime/socket_address.h"

namespace troupe {
namespace {

bool IsHost(const std::string& host) {
  if (host.starts_with("*.")) return IsName(host.substr(2));
  return IsName(host) || SocketAddress::Parse(absl::StrCat("[", host, "]:1")).ok();
}

void AddCertsFlags(Flags& flags, CertsCommand& command) {
  flags.Add({"client", "NAME", command.client, "at most 64 letters, digits, '-', '_' and '.'",
             "With certs: the name of the client for which a certificate is made."},
            [&command](const std::string& value) {
              command.client = value;
              return IsName(value) && value.size() <= 64 && value != "node" &&
                     value != kNodeCertificateName && value != "authority" && value != "." &&
                     value != "..";
            });
  flags.Add({"host", "NAME,...", "", "host names and numeric addresses",
             "With certs: further names of the nodes, for programs that connect by HTTPS. Without "
             "it, the earlier ones stay."},
            [&command](const std::string& value) {
              const std::vector<std::string> hosts = absl::StrSplit(value, ',', absl::SkipEmpty());
              command.hosts = hosts;
              return std::ranges::all_of(hosts, IsHost);
            });
  flags.Add({"days", "N", absl::StrCat(command.days), "a number from 1 to 3650",
             "With certs: how long the certificates are valid."},
            [&command](const std::string& value) {
              return absl::SimpleAtoi(value, &command.days) && command.days >= 1 &&
                     command.days <= certs::kDaysMax;
            });
}

}  // namespace

absl::StatusOr<CertsCommand> ReadCertsCommand(const std::vector<std::string>& arguments) {
  CertsCommand command;
  bool named = false;
  Flags flags;
  AddCertsFlags(flags, command);
  flags.Words("certs: expected one directory, got", [&](const std::string& word) {
    if (command.action.empty() && (word == "revoke" || word == "rotate")) {
      command.action = word;
    } else if (command.action == "revoke" && command.revoked.empty()) {
      command.revoked = word;
    } else {
      command.directory = word;
      if (std::exchange(named, true)) return false;
    }
    return !word.empty();
  });
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (command.action == "revoke" && command.revoked.empty()) {
    return absl::InvalidArgumentError("certs revoke: expected a client's name, `node` or a file");
  }
  return command;
}

absl::StatusOr<std::string> MakeCertificates(const CertsCommand& command) {
  try {
    if (command.action == "rotate") return certs::Rotate(command);
    return command.action == "revoke" ? certs::Revoke(command) : certs::Renew(command);
  } catch (const std::exception& e) {
    return absl::UnavailableError(e.what());
  }
}

absl::StatusOr<RunCertificates> MakeRunCertificates() {
  try {
    using certs::PemOf;
    const auto issuer = certs::NewAuthority();
    const auto node = certs::Issue(kNodeCertificateName, {}, certs::kDaysMax, issuer);
    const auto client = certs::Issue("launcher", {}, certs::kDaysMax, issuer);
    const std::string trusted = PemOf(*issuer.certificate);
    return RunCertificates{{{"ca.crt", trusted},
                            {"tls.crt", PemOf(*node.certificate)},
                            {"tls.key", PemOf(*node.key)},
                            {"gossip.keys", certs::NewGossipKey()}},
                           {trusted, PemOf(*client.certificate), PemOf(*client.key)}};
  } catch (const std::exception& e) {
    return absl::UnavailableError(e.what());
  }
}

int RunCertsCommand(const std::vector<std::string>& arguments) {
  auto command = ReadCertsCommand(arguments);
  if (!command.ok()) return RefuseArguments(command.status());
  const auto made = MakeCertificates(*command);
  if (made.ok()) {
    std::cout << *made << std::flush;
    return 0;
  }
  std::cerr << "troupe: " << made.status().message() << std::endl;
  return 1;
}

}  // namespace troupe
