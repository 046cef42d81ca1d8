#include "troupe/runtime/tls/strangers.h"

#include <memory>
#include <vector>

#include "troupe/runtime/tls/encryption.h"
#include "troupe/runtime/tls/security.h"

namespace troupe {
namespace {

constexpr auto kStrangerWaitLimit = 5 * kj::SECONDS;
constexpr size_t kStrangerValueBytesMax = 512;

class StrangersSink final : public LogSink {
 public:
  explicit StrangersSink(Host& host)
      : host_(host), throttles_(SecurityOf(host) ? SecurityOf(host)->log_lines : simulated_) {}
  const Log log{*this, ""};

 private:
  bool Wants(LogLevel level) const override { return level != LogLevel::kDebug; }
  void Write(LogLevel level, std::string_view, std::string_view event,
             std::span<const LogField> fields) override {
    const auto held_back = throttles_.Admit(event, host_.clock().Now());
    if (!held_back) return;
    std::vector<LogField> cut;
    for (const LogField& field : fields) {
      cut.emplace_back(field.key, field.value.substr(0, kStrangerValueBytesMax));
    }
    if (*held_back > 0) cut.emplace_back("not_logged", *held_back);
    const Log out = host_.log().With(std::move(cut));
    if (level == LogLevel::kInfo) out.Info(event);
    if (level == LogLevel::kWarning) out.Warning(event);
    if (level == LogLevel::kError) out.Error(event);
  }

  Host& host_;
  EventThrottles simulated_{kStrangerLogLines};
  EventThrottles& throttles_;
};

}  // namespace

kj::Promise<bool> CheckStranger(Host& host, std::string_view peer_address,
                                kj::Function<bool()> check) {
  Encryption* const loop = host.network().encryption();
  if (loop == nullptr) return kj::evalLater(kj::mv(check));
  auto proved = std::make_shared<bool>();
  auto checked = loop->security().strangers.Run(
      loop->inbox(), {StrangerQueue::Port::kPublic, std::string(peer_address)},
      absl::ZeroDuration(),
      [proved, check = kj::mv(check)]() mutable { return *proved = check(); });
  return host.timer().timeoutAfter(kStrangerWaitLimit,
                                   checked.then([proved](absl::Duration) { return *proved; }));
}

kj::Promise<Encrypted> EncryptForAnyone(Host& host, kj::Own<kj::AsyncIoStream> stream) {
  Encryption* const real = host.network().encryption();
  return real == nullptr ? host.network().Encrypt(kj::mv(stream), Side::kAccepted)
                         : real->Encrypt(kj::mv(stream), TlsRole::kAcceptsAnyone);
}

const Log& StrangerLog(Host& host) { return host.services().Get<StrangersSink>(host).log; }

}  // namespace troupe
