#include "troupe/compute/blobs/blob_server.h"

#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kBlobServerWatchEvery = absl::Seconds(5);
// The node closes a connection that for kBlobServerSilenceLimit neither completes a request nor
// transfers kBlobServerBytesMin bytes. So a peer cannot hold on to reserved storage space by
// sending only a byte now and then.
constexpr absl::Duration kBlobServerSilenceLimit = absl::Seconds(30);
constexpr uint64_t kBlobServerBytesMin = 16 << 10;
// The time limit for the TLS handshake. It is short, because the peer is not yet authenticated.
constexpr kj::Duration kBlobHandshakeLimit = 5 * kj::SECONDS;

bool IsRangeOfChunks(const BlobRequest& request) {
  const uint64_t all = request.info.blob.size;
  return request.size > 0 && request.offset < all && request.size <= all - request.offset &&
         request.offset % kBlobChunkBytes == 0 &&
         (request.size % kBlobChunkBytes == 0 || request.offset + request.size == all);
}

// As soon as the piece is written, it no longer counts against BlobIntake's limits for memory.
Task<BlobVerdict> WriteArrivedPiece(BlobWriter& writer, BlobIntake::Arrived& arrived) {
  const auto passes = std::move(arrived.passes);
  auto writing = writer.Append(std::move(arrived.piece), BlobCheck::kYes);
  auto verdict = co_await writing;
  co_return verdict;
}

// Reads a piece and its sums, but takes no memory for them from the intake.
Task<void> DiscardPiece(BlobWire& wire, uint64_t size) {
  std::vector<std::byte> scrap(4 << 10);
  for (uint64_t left = BlobChunksIn(size) * sizeof(uint64_t) + size; left > 0;) {
    auto reading = wire.ReadSome(std::span(scrap).first(std::min<uint64_t>(left, scrap.size())));
    const size_t read = co_await reading;
    left -= read;
  }
}

}  // namespace

BlobServer::BlobServer(BlobAccess& access, BlobFetcher& fetcher, const Authorizer* authorizer,
                       uint64_t memory_bytes)
    : access_(access),
      fetcher_(fetcher),
      authorizer_(authorizer),
      intake_(access.host.timer(), memory_bytes),
      tasks_(access.host.log(), "blob server failed") {}

void BlobServer::Accept(BulkArrival arrival) {
  auto kept = kj::heap(kj::mv(arrival));
  auto serving = Serve(*kept).AsPromise();
  tasks_.add(serving.attach(kj::mv(kept)));
}

Task<void> BlobServer::Serve(BulkArrival& arrival) {
  const std::string peer = arrival.peer;
  const auto seat = intake_.Admit(peer);
  if (seat == nullptr) co_return;
  BlobWire wire(access_.host);
  auto serving = AnswerAll(*seat, wire, arrival).AsPromise().exclusiveJoin(Watch(wire));
  auto outcome = co_await Settled(serving);
  if (outcome.ok()) co_return;
  access_.host.log().Debug("blob connection ended",
                           {{"peer", peer}, {"reason", Words(outcome.error())}});
}

// Resolves when the connection should be closed.
Task<void> BlobServer::Watch(BlobWire& wire) {
  do {
    auto sleep = access_.host.timer().afterDelay(ToKj(kBlobServerWatchEvery));
    co_await sleep;
  } while (wire.Silence(kBlobServerWatchEvery, kBlobServerBytesMin) < kBlobServerSilenceLimit);
}

Task<void> BlobServer::AnswerAll(Seat& seat, BlobWire& wire, BulkArrival& arrival) {
  auto accepting = access_.host.timer().timeoutAfter(kBlobHandshakeLimit,
                                                     AcceptBulk(access_.host, kj::mv(arrival)));
  auto connection = co_await accepting;
  wire.Open(kj::mv(connection));
  auto ready = access_.store->Ready();
  co_await ready;
  while (true) {
    BlobRequest request;
    auto reading = wire.Read(BlobMessageBytes(request));
    co_await reading;
    auto answering = Answer(seat, wire, request);
    co_await answering;
    wire.EndSilence();
  }
}

Task<void> BlobServer::Answer(Seat& seat, BlobWire& wire, const BlobRequest& request) {
  using Kind = BlobRequest::Kind;
  const bool puts = request.kind == Kind::kPut || request.kind == Kind::kRestore;
  if (puts && request.info.IsValid()) return Put(seat, wire, request);
  if (request.kind == Kind::kErase) return Erase(wire, request.info.blob.id);
  const bool checks = request.kind == Kind::kCheck && request.size <= kBlobChunkBytes;
  if ((request.kind == Kind::kGet || checks) && IsRangeOfChunks(request)) {
    const BlobVerdict permit = request.hold == 0 ? Permit(wire, "Blobs.get") : PermitOperator(wire);
    if (permit.answer != BlobAnswer::kYes) return Reply(wire, permit);
    return checks ? Check(wire, request) : Get(wire, request);
  }
  if (request.kind == Kind::kOffer && request.size <= kBlobOffersMax && wire.peer_may_be_node()) {
    return Consider(wire, request.size);
  }
  if (request.kind >= Kind::kHold && request.kind <= Kind::kList && request.hold != 0) {
    const BlobVerdict permit = PermitOperator(wire);
    if (permit.answer != BlobAnswer::kYes) return Reply(wire, permit);
    return request.kind == Kind::kList ? List(wire, request) : Reply(wire, Hold(request));
  }
  return kj::Promise<void>(Failed("the request is not one of the blob protocol"));
}

BlobVerdict BlobServer::Permit(const BlobWire& wire, const char* method) const {
  if (wire.peer_may_be_node()) return {};
  std::string why_not =
      WhyNotFor(authorizer_, wire.certificate(), {Right::Kind::kMethod, 0, "Blobs", {}, method});
  if (why_not.empty()) return {};
  return {BlobAnswer::kForbidden, std::move(why_not)};
}

BlobVerdict BlobServer::PermitOperator(const BlobWire& wire) const {
  if (wire.peer_may_be_node()) return {};
  std::string why_not = WhyNotFor(authorizer_, wire.certificate(), {Right::Kind::kOperator});
  if (why_not.empty()) return {};
  return {BlobAnswer::kForbidden, std::move(why_not)};
}

// Receives each piece while the one before is checked and written.
Task<void> BlobServer::Put(Seat& seat, BlobWire& wire, const BlobRequest& request) {
  const uint64_t size = request.info.blob.size;
  BlobWriter writer(*access_.store, request.info);
  BlobVerdict room =
      request.kind == BlobRequest::Kind::kPut ? Permit(wire, "Blobs.put") : PermitOperator(wire);
  if (size > kBlobPutPieceBytes) {
    if (room.answer == BlobAnswer::kYes) {
      auto reserving = writer.Reserve();
      room = co_await reserving;
    }
    auto replying = Reply(wire, room);
    co_await replying;
    if (room.answer != BlobAnswer::kYes) co_return;
  } else if (room.answer != BlobAnswer::kYes) {
    auto discarding = DiscardPiece(wire, size);  // The dialer sends a single piece without asking.
    co_await discarding;
    auto replying = Reply(wire, room);
    co_await replying;
    co_return;
  }
  Task<BlobVerdict> writing = kj::Promise<BlobVerdict>(std::move(room));
  for (uint64_t at = 0; at < size; at += kBlobPutPieceBytes) {
    auto receiving = intake_.Receive(seat, wire, at, std::min(kBlobPutPieceBytes, size - at));
    auto arrived = co_await receiving;
    auto before = co_await writing;
    if (before.answer == BlobAnswer::kYes) {
      writing = WriteArrivedPiece(writer, arrived);
    } else {
      writing = kj::Promise<BlobVerdict>(std::move(before));  // The dialer sends all pieces anyway.
    }
  }
  wire.Excuse(absl::Hours(1));  // A sync may take long, and the dialer has a limit of its own.
  const auto verdict = co_await writing;
  wire.Excuse(absl::ZeroDuration());
  if (verdict.answer == BlobAnswer::kYes) access_.on_put(request.info, request.layout);
  auto replying = Reply(wire, verdict);
  co_await replying;
}

// Reads each piece from the disk while the one before is sent.
Task<void> BlobServer::Get(BlobWire& wire, const BlobRequest& request) {
  const uint64_t end = request.offset + request.size;
  auto reading = ReadPiece(request, request.offset);
  for (uint64_t at = request.offset; at < end;) {
    const auto read = co_await reading;
    at = read.verdict.answer == BlobAnswer::kYes ? at + read.piece.bytes.size() : end;
    if (at < end) reading = ReadPiece(request, at);
    auto replying = Reply(wire, read.verdict, std::as_bytes(std::span(read.piece.sums)),
                          read.piece.bytes.bytes());
    co_await replying;
  }
}

Task<BlobStore::Reading> BlobServer::ReadPiece(const BlobRequest& request, uint64_t at) {
  if (request.hold == 0) access_.store->Touch(request.info.blob.id);
  const uint64_t size = std::min(kBlobGetPieceBytes, request.offset + request.size - at);
  return access_.store->Read(request.info.blob, at, size, BlobCheck::kNo, request.hold);
}

// A reader has reported a damaged chunk. Reads that chunk, and only if it is really damaged does
// the store plan a check of the whole replica. Otherwise a cheap request could cause much work.
Task<void> BlobServer::Check(BlobWire& wire, const BlobRequest& request) {
  auto reading =
      access_.store->Read(request.info.blob, request.offset, request.size, BlobCheck::kYes);
  const auto read = co_await reading;
  auto replying = Reply(wire, read.verdict);
  co_await replying;
}

Task<void> BlobServer::Erase(BlobWire& wire, Id128 id) {
  const BlobVerdict permit = Permit(wire, "Blobs.erase");
  if (permit.answer == BlobAnswer::kYes) {
    auto erasing = access_.store->Erase(id);
    co_await erasing;
  }
  auto replying = Reply(wire, permit);
  co_await replying;
}

Task<void> BlobServer::Consider(BlobWire& wire, uint64_t count) {
  std::vector<BlobOffer> offers(count);
  auto reading = wire.Read(std::as_writable_bytes(std::span(offers)));
  co_await reading;
  std::vector<BlobAnswer> answers;
  for (const BlobOffer& offer : offers) {
    answers.push_back(offer.info.IsValid() ? fetcher_.Consider(offer) : BlobAnswer::kRefused);
  }
  auto replying = Reply(wire, {}, std::as_bytes(std::span(answers)));
  co_await replying;
}

BlobVerdict BlobServer::Hold(const BlobRequest& request) {
  if (request.kind == BlobRequest::Kind::kRelease) {
    access_.store->EndHold(request.hold);
  } else if (request.kind == BlobRequest::Kind::kRenew) {
    if (!access_.store->RenewHold(request.hold)) return {BlobAnswer::kMissing};
  } else if (!access_.store->BeginHold(request.hold)) {
    return {BlobAnswer::kLater, "too many backups are running"};
  }
  return {};
}

Task<void> BlobServer::List(BlobWire& wire, const BlobRequest& request) {
  const auto page = access_.store->List(request.hold, request.info.blob.id);
  uint64_t count = page ? page->size() : 0;
  auto replying = page ? Reply(wire, {}, BlobMessageBytes(count), std::as_bytes(std::span(*page)))
                       : Reply(wire, {BlobAnswer::kMissing});
  co_await replying;
}

Task<void> BlobServer::Reply(BlobWire& wire, BlobVerdict verdict, BlobWire::Bytes first,
                             BlobWire::Bytes second) {
  verdict.map_version = access_.map->version;
  return wire.WriteVerdict(std::move(verdict), first, second);
}

}  // namespace troupe
