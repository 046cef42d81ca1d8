#include "troupe/public_port/worker/server_tls.h"

#include <mutex>
#include <utility>

#include "absl/time/clock.h"
#include "troupe/runtime/read_file.h"
#include "troupe/runtime/reread.h"
#include "troupe/runtime/tls/certificate_notices.h"
#include "troupe/runtime/tls/tls_stream.h"

namespace troupe {
namespace {

constexpr auto kPublicHandshakeLimit = 10 * kj::SECONDS;  // Phones lose packets.
constexpr auto kPublicFilesPause = 2 * kj::SECONDS;
// Whoever steals the keys for tickets can read the sessions of TLS 1.2 that were made with them.
constexpr absl::Duration kTicketKeysLife = absl::Hours(12);

// Returns why `next` must not replace `current`, or "". A certificate that browsers would refuse
// never replaces a good one. At the start it is accepted, so that the node still runs.
std::string WhyWorse(const TlsContext& next, const TlsContext& current) {
  if (!current.flaw.empty() || current.end < absl::Now()) return "";
  return current.has_intermediate && !next.has_issuer ? kLacksIssuer : next.flaw;
}

class FileServerTls final : public ServerTls, public std::enable_shared_from_this<FileServerTls> {
 public:
  FileServerTls(std::string chain_file, std::string key_file)
      : chain_file_(std::move(chain_file)), key_file_(std::move(key_file)) {}

  // Reads the files, and returns whether they have changed. Blocks.
  absl::StatusOr<bool> Load() {
    const std::lock_guard loading(loading_);
    const auto chain = ReadFile(chain_file_), key = ReadFile(key_file_);
    if (!chain.ok() || !key.ok()) return chain.ok() ? key.status() : chain.status();
    const bool changed = *chain + *key != loaded_;
    const SharedTlsContext current = Context();
    // Unchanged files are loaded again to renew the keys for tickets, or because a flaw such as
    // "not yet valid" may have passed.
    if (!changed && absl::Now() < loaded_at_ + kTicketKeysLife && current->flaw.empty())
      return false;
    auto made = PublicContext({chain_file_, *chain}, {key_file_, *key});
    if (!made.ok()) return made.status();
    // A client sees nothing of a record before it has all of it. On a slow line, the usual 16 KiB
    // would be a silence after which the client gives up.
    SSL_CTX_set_max_send_fragment((*made)->ssl.get(), 4 << 10);
    if (const std::string why = current ? WhyWorse(**made, *current) : ""; !why.empty())
      return absl::InvalidArgumentError(chain_file_ + " " + why);
    loaded_ = *chain + *key;
    loaded_at_ = absl::Now();
    const std::lock_guard lock(mutex_);
    context_ = *std::move(made);
    return changed;
  }

  kj::Promise<void> Follow(Host& host) override {
    Report(host);
    return KeepRereading(host, kPublicFilesPause, [this, &host] { return Look(host); });
  }

  kj::Promise<kj::Own<kj::AsyncIoStream>> Accept(Host& host,
                                                 kj::Own<kj::AsyncIoStream> socket) override {
    auto stream = kj::heap<TlsStream>(Context(), TlsRole::kPublic, kj::mv(socket));
    auto agreed = stream->Handshake(*host.network().encryption());
    return host.timer()
        .timeoutAfter(kPublicHandshakeLimit, kj::mv(agreed))
        .then([stream = kj::mv(stream)]() mutable -> kj::Own<kj::AsyncIoStream> {
          return kj::mv(stream);
        });
  }

 private:
  SharedTlsContext Context() {
    const std::lock_guard lock(mutex_);
    return context_;
  }

  void Report(Host& host) {
    const SharedTlsContext context = Context();
    CertificateStore& store = SecurityOf(host)->certificates;
    store.NoteEnd("the certificate of the public port", context->end);
    const std::string notice =
        context->flaw.empty()
            ? ""
            : "browsers will refuse the public port: " + chain_file_ + " " + context->flaw;
    if (store.NoteRefusal("the public port", notice) && !notice.empty()) host.log().Error(notice);
  }

  kj::Promise<void> Look(Host& host) {
    auto load = [self = shared_from_this()] { return self->Load(); };
    return Reread(host, load, [this, &host](const absl::StatusOr<bool>& changed) {
      NoteRefusedRenewal(host, chain_file_, std::string(changed.status().message()));
      if (changed.value_or(false))
        host.log().Info("new certificates are in use", {{"file", chain_file_}});
      Report(host);
    });
  }

  const std::string chain_file_, key_file_;
  std::mutex loading_;  // Guards the next two. No event loop waits for it.
  std::string loaded_;
  absl::Time loaded_at_ = absl::InfinitePast();
  std::mutex mutex_;
  SharedTlsContext context_;
};

}  // namespace

absl::StatusOr<std::shared_ptr<ServerTls>> ServerTls::Open(std::string chain_file,
                                                           std::string key_file) {
  auto tls = std::make_shared<FileServerTls>(std::move(chain_file), std::move(key_file));
  if (const auto loaded = tls->Load(); !loaded.ok()) return loaded.status();
  return std::shared_ptr<ServerTls>(std::move(tls));
}

}  // namespace troupe
