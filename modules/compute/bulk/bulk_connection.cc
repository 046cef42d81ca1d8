#include "troupe/compute/bulk/bulk_connection.h"

#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kBulkOpenLimit = absl::Seconds(5);

kj::Promise<BulkConnection> EncryptBulk(Host& host, kj::Own<kj::AsyncIoStream> stream, Side side) {
  auto* socket = stream.get();
  if (!host.network().encrypts()) return BulkConnection{kj::mv(stream), socket};
  return host.network().Encrypt(kj::mv(stream), side).then([socket](Encrypted&& encrypted) {
    return BulkConnection{kj::mv(encrypted.stream), socket, encrypted.is_node, encrypted.peer};
  });
}

Task<kj::Own<kj::AsyncIoStream>> DialPlainBulk(Host& host, Route route, BulkAddress to) {
  auto dialing = DialRoute(host, route, kBulkOpenLimit);
  auto dialed = co_await dialing;
  if (dialed.outcome != DialOutcome::kConnected) co_await Fail(Disconnected(dialed.detail));
  const struct {
    Preamble preamble;
    BulkAddress to;
  } first{MakePreamble(LinkKind::kBulk, 0, host.network().encrypts()), to};
  auto sent = dialed.stream->write(&first, sizeof first);
  co_await sent;
  co_return kj::mv(dialed.stream);
}

}  // namespace

Task<BulkConnection> DialBulk(Host& host, Route route, BulkAddress to) {
  auto dialing = DialPlainBulk(host, std::move(route), to);
  auto stream = co_await dialing;
  auto encrypting = EncryptBulk(host, kj::mv(stream), Side::kDialed);
  auto connection = co_await encrypting;
  co_return kj::mv(connection);
}

kj::Promise<BulkArrival> ReadBulkAddress(Host& host, kj::Own<kj::AsyncIoStream> stream,
                                         std::string peer) {
  auto to = kj::heap<BulkAddress>();
  auto read = host.timer().timeoutAfter(ToKj(kBulkOpenLimit), stream->read(to.get(), sizeof *to));
  return read.then([&host, to = kj::mv(to), stream = kj::mv(stream), peer]() mutable {
    return BulkArrival{*to, host.network().Detach(kj::mv(stream)), peer};
  });
}

kj::Promise<BulkConnection> AcceptBulk(Host& host, BulkArrival arrival) {
  return EncryptBulk(host, host.network().Attach(kj::mv(arrival.stream)), Side::kAccepted);
}

bool IsStalled(Host& host, kj::AsyncIoStream& socket) {
  constexpr int kRetransmitsMax = 4;  // TCP first resends after 0.2 s, and then doubles the pause.
  return host.network().DeliveryOf(socket).retransmits >= kRetransmitsMax;
}

}  // namespace troupe
