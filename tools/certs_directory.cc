#include "certs_directory.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <stdexcept>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "certs_signing.h"
#include "troupe/runtime/read_file.h"
#include "troupe/runtime/shell_word.h"

namespace troupe::certs {
namespace {

namespace fs = std::filesystem;

// Replaces the file in one step, so that a node never reads a half-written file. Only the file's
// owner can read it.
void WriteFile(const std::string& path, const std::string& text) {
  const std::string unfinished = path + ".new";
  const int fd = ::open(unfinished.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  const bool written =
      fd >= 0 && ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  const int error = errno;
  if (fd >= 0) ::close(fd);
  if (!written || ::rename(unfinished.c_str(), path.c_str()) != 0) {
    throw std::system_error(written ? errno : error, std::generic_category(),
                            "cannot write " + path);
  }
}

std::string ReadText(const std::string& path) {
  auto text = ReadFile(path);
  if (!text.ok()) throw std::runtime_error(std::string(text.status().message()));
  return *std::move(text);
}

std::string TextIfAny(const std::string& path) { return fs::exists(path) ? ReadText(path) : ""; }

void MakeFolder(const std::string& path) {
  fs::create_directories(path);
  fs::permissions(path, fs::perms::owner_all);
}

class Directory {
 public:
  explicit Directory(const CertsCommand& command) : command_(command) {}

  std::string Folder(const std::string& name) const { return command_.directory + "/" + name; }
  std::string Kept(const std::string& file) const { return Folder("authority/" + file); }

  Identity Authority(const std::string& key_file = "ca.key") const {
    X509List trusted = CertificatesIn(ReadText(Kept("ca.crt")));
    if (!fs::exists(Kept(key_file))) throw Missing(key_file);
    auto key = PrivateKeyIn(ReadText(Kept(key_file)));
    for (auto& certificate : trusted) {
      if (key == nullptr || X509_check_private_key(certificate.get(), key.get()) != 1) continue;
      return {std::move(certificate), std::move(key)};
    }
    throw std::runtime_error(Kept("ca.crt and " + key_file + " do not fit together"));
  }

  std::runtime_error Missing(const std::string& file) const {
    return std::runtime_error(Kept(file) +
                              " is missing: copy it back for a moment. To make a "
                              "new authority, use another directory");
  }

  // Returns all that have got certificates, also those whose folders were moved away.
  std::set<std::string> Names() const {
    std::set<std::string> names;
    for (const auto& entry : fs::directory_iterator(command_.directory)) {
      if (fs::exists(entry.path() / "tls.crt")) names.insert(entry.path().filename());
    }
    std::error_code none;
    for (const auto& entry : fs::directory_iterator(Kept("issued"), none)) {
      if (entry.path().extension() == ".crt") names.insert(entry.path().stem());
    }
    std::erase_if(names, [this](const std::string& name) { return IssuedTo(name).empty(); });
    return names;
  }

  // The newest is last. Ignores a folder that is a copy of another one.
  X509List IssuedTo(const std::string& name) const {
    X509List all = CertificatesIn(TextIfAny(Kept("issued/" + name + ".crt")));
    X509List own = CertificatesIn(TextIfAny(Folder(name) + "/tls.crt"));
    if (own.empty() || CommonNameOf(*own[0]) != CommonName(name)) return all;
    const auto is_own = [&own](const auto& one) { return X509_cmp(one.get(), own[0].get()) == 0; };
    if (std::ranges::none_of(all, is_own)) all.push_back(std::move(own[0]));
    return all;
  }

  std::vector<std::string> Hosts() const {
    if (command_.hosts) return *command_.hosts;
    const X509List earlier = IssuedTo("node");
    return earlier.empty() ? std::vector<std::string>() : HostsOf(*earlier.back());
  }

  bool IsRevoked(const X509& certificate) const {
    return SerialsRevokedBy(Revocations()).contains(SerialOf(certificate));
  }

  void IssueTo(const std::string& name, const Identity& authority) const {
    const Identity made = Issue(CommonName(name), Hosts(), command_.days, authority);
    std::string shown = PemOf(*made.certificate);
    if (X509_self_signed(authority.certificate.get(), 0) != 1)
      shown += PemOf(*authority.certificate);
    RequireTrusted(shown, Kept("ca.crt"));
    RequireTrusted(shown, Folder("node/ca.crt"));  // What the running nodes have.
    std::string issued;
    for (const auto& earlier : IssuedTo(name)) {
      if (EndOf(*earlier) > absl::Now()) issued += PemOf(*earlier);
    }
    MakeFolder(Kept("issued"));
    WriteFile(Kept("issued/" + name + ".crt"), issued + PemOf(*made.certificate));
    MakeFolder(Folder(name));
    WriteFile(Folder(name) + "/tls.key", PemOf(*made.key));
    WriteFile(Folder(name) + "/tls.crt", shown);
  }

  // Returns false if no key here has signed the certificate.
  bool AddToRevoked(X509& certificate) const {
    if (IsRevoked(certificate)) return true;
    for (const char* key_file : {"ca.key", "previous.key"}) {
      if (!fs::exists(Kept(key_file))) continue;
      const Identity authority = Authority(key_file);
      if (X509_verify(&certificate, authority.key.get()) != 1) continue;
      WriteFile(Kept("ca.crl"), WithRevoked(Revocations(), certificate, authority));
      return true;
    }
    return false;
  }

  std::vector<std::string> GossipLines() const {
    std::vector<std::string> lines =
        absl::StrSplit(ReadText(Kept("gossip.keys")), '\n', absl::SkipWhitespace());
    std::erase_if(lines, [](const std::string& line) { return line.starts_with('#'); });
    if (lines.empty()) throw Missing("gossip.keys");
    for (std::string& line : lines) line += '\n';
    return lines;
  }

  // Copies the common files into all folders.
  void Spread() const {
    const std::string revoked = Revocations();
    for (const std::string& name : Names()) {
      if (name != "node" && !fs::exists(Folder(name))) continue;
      MakeFolder(Folder(name));
      WriteFile(Folder(name) + "/ca.crt", ReadText(Kept("ca.crt")));
      if (!revoked.empty()) WriteFile(Folder(name) + "/ca.crl", revoked);
    }
    WriteFile(Folder("node/gossip.keys"), ReadText(Kept("gossip.keys")));
  }

 private:
  static std::string CommonName(const std::string& name) {
    return name == "node" ? kNodeCertificateName : name;
  }

  std::string Revocations() const {
    const std::string lists = TextIfAny(Kept("ca.crl"));
    if (lists.empty() || !RevocationListsIn(lists).empty()) return lists;
    throw std::runtime_error(Kept("ca.crl") + " has no revocation list, or a damaged one");
  }

  static void RequireTrusted(const std::string& shown, const std::string& file) {
    if (!fs::exists(file)) return;
    const X509List trusted = CertificatesIn(ReadText(file));
    const auto why = VerifyChain(CertificatesIn(shown), trusted, X509_PURPOSE_SSL_CLIENT).error;
    if (why.empty()) return;
    throw std::runtime_error(absl::StrCat("a new certificate would not verify with ", file, ": ",
                                          why, ". `troupe certs rotate` changes the authority"));
  }

  const CertsCommand& command_;
};

std::string TrustNextAuthority(const Directory& directory) {
  const Identity next = NewAuthority();
  WriteFile(directory.Kept("gossip.keys"), directory.GossipLines().front() + NewGossipKey());
  WriteFile(directory.Kept("ca.crt"),
            PemOf(*next.certificate) + ReadText(directory.Kept("ca.crt")));
  WriteFile(directory.Kept("next.key"), PemOf(*next.key));
  return "step 1 of 3: the folders trust a new authority, too";
}

std::string UseNextAuthority(const Directory& directory) {
  const Identity next = directory.Authority("next.key");
  for (const std::string& name : directory.Names()) {
    const X509List issued = directory.IssuedTo(name);
    const bool is_out = directory.IsRevoked(*issued.back()) || EndOf(*issued.back()) < absl::Now();
    if (name == "node" || !is_out) directory.IssueTo(name, next);
  }
  auto lines = directory.GossipLines();
  std::ranges::reverse(lines);
  WriteFile(directory.Kept("gossip.keys"), absl::StrJoin(lines, ""));
  WriteFile(directory.Kept("previous.key"), ReadText(directory.Kept("ca.key")));
  fs::rename(directory.Kept("next.key"), directory.Kept("ca.key"));
  return "step 2 of 3: the folders have certificates of the new authority";
}

std::string DropPreviousAuthority(const Directory& directory) {
  WriteFile(directory.Kept("ca.crt"), PemOf(*directory.Authority().certificate));
  WriteFile(directory.Kept("gossip.keys"), directory.GossipLines().front());
  fs::remove(directory.Kept("previous.key"));
  return "step 3 of 3: the folders trust only the new authority";
}

// Whoever has the certificate of a node has the gossip key, too.
std::string AfterRevokingNodes(const Directory& directory) {
  const X509List issued = directory.IssuedTo("node");
  if (!issued.empty() && !directory.IsRevoked(*issued.back())) {
    return "Its holder still has the gossip key, which `troupe certs rotate` changes\n";
  }
  directory.IssueTo("node", directory.Authority());
  WriteFile(directory.Kept("gossip.keys"), NewGossipKey());
  return "It has a new certificate and a new gossip key. Nodes with the old and the new files "
         "cannot talk, so copy it to all at once\n";
}

}  // namespace

std::string Renew(const CertsCommand& command) {
  const Directory directory(command);
  std::string out;
  if (!fs::exists(directory.Kept("ca.crt"))) {
    if (fs::exists(directory.Folder("node/ca.crt")) || fs::exists(directory.Kept("ca.key"))) {
      throw directory.Missing("ca.crt");
    }
    const Identity made = NewAuthority();
    MakeFolder(directory.Folder("authority"));
    WriteFile(directory.Kept("ca.crt"), PemOf(*made.certificate));
    WriteFile(directory.Kept("ca.key"), PemOf(*made.key));
    out = directory.Folder("authority") +
          ": a new authority. Keep ca.key secret, and off the nodes\n";
  }
  const Identity authority = directory.Authority();
  if (!fs::exists(directory.Kept("gossip.keys"))) {
    const std::string used = TextIfAny(directory.Folder("node/gossip.keys"));
    WriteFile(directory.Kept("gossip.keys"), used.empty() ? NewGossipKey() : used);
  }
  directory.IssueTo("node", authority);
  directory.IssueTo(command.client, authority);
  directory.Spread();
  const std::string hosts = absl::StrJoin(directory.Hosts(), ", ");
  const std::string client = directory.Folder(command.client);
  absl::StrAppend(&out, directory.Folder("node"), ": for every node, with --certs. Valid for ",
                  command.days, " days", hosts.empty() ? "" : ", also as ", hosts, "\n", client,
                  ": for the client \"", command.client, "\", such as `troupe status --certs ",
                  QuoteForShell(client), "`\n");
  for (const std::string& name : directory.Names()) {
    const X509List issued = directory.IssuedTo(name);
    if (name == "node" || name == command.client || directory.IsRevoked(*issued.back())) continue;
    absl::StrAppend(&out, directory.Folder(name), ": expires on ", UtcText(EndOf(*issued.back())),
                    ". Renew it with --client ", name, "\n");
  }
  const absl::Time end = EndOf(*authority.certificate);
  if (end > absl::Now() + absl::Hours(24) * command.days - absl::Hours(1)) return out;
  return absl::StrCat(out, "But the authority expires on ", UtcText(end),
                      ": change it before, with `troupe certs rotate`\n");
}

std::string Revoke(const CertsCommand& command) {
  const Directory directory(command);
  directory.Authority();  // Throws if its key is away.
  const std::string name = command.revoked == kNodeCertificateName ? "node" : command.revoked;
  X509List chosen;
  if (directory.Names().contains(name)) {
    chosen = directory.IssuedTo(name);
  } else if (const auto file = fs::is_directory(name) ? name + "/tls.crt" : name;
             fs::exists(file)) {
    chosen = CertificatesIn(ReadText(file));
    if (!chosen.empty()) chosen.resize(1);  // Without its issuers.
  }
  std::erase_if(chosen, [&](const auto& one) {
    return X509_check_ca(one.get()) != 0 || !directory.AddToRevoked(*one);
  });
  if (chosen.empty()) {
    throw std::runtime_error(absl::StrCat(
        "\"", name,
        "\" names no certificate that this authority has made: expected a file, or one of ",
        absl::StrJoin(directory.Names(), ", ")));
  }
  const std::string holder = CommonNameOf(*chosen[0]);
  const std::string more = holder == kNodeCertificateName ? AfterRevokingNodes(directory) : "";
  directory.Spread();
  return absl::StrCat("revoked ", chosen.size(), " of the certificates of \"", holder, "\"\nCopy ",
                      directory.Folder("node"), " with its ca.crl to all nodes",
                      more.empty() ? "" : ", and ca.crl to all clients", "\n", more);
}

std::string Rotate(const CertsCommand& command) {
  const Directory directory(command);
  directory.Authority();  // Throws if its key is away.
  const auto step = fs::exists(directory.Kept("next.key"))       ? UseNextAuthority
                    : fs::exists(directory.Kept("previous.key")) ? DropPreviousAuthority
                                                                 : TrustNextAuthority;
  const std::string done = step(directory);
  directory.Spread();
  return absl::StrCat(done, "\nCopy them to all nodes and clients",
                      step == DropPreviousAuthority
                          ? "\n"
                          : ". When all use them, which takes 2 seconds, run this again\n");
}

}  // namespace troupe::certs
