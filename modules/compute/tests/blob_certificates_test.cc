// BlobServer with certificates: a peer without a certificate loses its connection soon, and a
// forbidden put takes no memory from other senders.
#include "blob_cluster.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/credentials.h"
#include "troupe/compute/blobs/blob_server.h"

namespace troupe::blob_test::certificates {

using Kind = BlobRequest::Kind;

// The simulator has no TLS. On this Host, a connection is a pipe, and its handshake reports
// `certificate`. The handshake never ends if `certificate` is empty.
class HostWithHandshakes final : public Host, Network {
 public:
  explicit HostWithHandshakes(Host& real) : real_(real) {}
  ~HostWithHandshakes() noexcept {}

  kj::Own<kj::AsyncIoStream> accepted;  // The next connection.
  std::string certificate;

 private:
  using Stream = kj::Own<kj::AsyncIoStream>;
  bool encrypts() const override { return true; }
  Stream Attach(kj::Own<DetachedStream>) override { return kj::mv(accepted); }
  kj::Promise<Encrypted> Encrypt(Stream stream, Side) override {
    if (certificate.empty()) return kj::Promise<Encrypted>(kj::NEVER_DONE).attach(kj::mv(stream));
    return Encrypted{kj::mv(stream), certificate};
  }
  Delivery DeliveryOf(kj::AsyncIoStream&) override { return {}; }
  kj::Promise<Dialed> Dial(std::string_view, absl::Duration) override { KJ_UNREACHABLE; }
  absl::StatusOr<kj::Own<Listener>> Listen(std::string_view) override { KJ_UNREACHABLE; }
  absl::StatusOr<kj::Own<DatagramSocket>> Bind(std::string_view) override { KJ_UNREACHABLE; }
  kj::Promise<std::vector<std::string>> Resolve(std::string) override { KJ_UNREACHABLE; }
  kj::Own<DetachedStream> Detach(Stream) override { KJ_UNREACHABLE; }
  void ResetWhenDropped(kj::AsyncIoStream&) override {}

  Network& network() override { return *this; }
  Clock& clock() override { return real_.clock(); }
  kj::Timer& timer() override { return real_.timer(); }
  Random& random() override { return real_.random(); }
  LoopServices& services() override { return real_.services(); }
  const Log& log() const override { return real_.log(); }
  Id128 RandomId() override { return real_.RandomId(); }
  bool Post(kj::Function<void()> work) override { return real_.Post(kj::mv(work)); }
  bool PostControl(kj::Function<void()> work) override { return real_.PostControl(kj::mv(work)); }
  ThreadTime thread_time() const override { return {}; }
  kj::Promise<void> Offload(kj::Function<void()> work) override {
    return real_.Offload(kj::mv(work));
  }

  Host& real_;
};

// A server that allows only the certificate "ann", and whose only operator is "olga". All peers
// have the same address.
struct GuardedServer {
  GuardedServer() {
    access.store = &store;
    access.on_put = [](const BlobInfo&, uint64_t) {};
  }
  BlobWire& Connect(const std::string& certificate) {
    kj::TwoWayPipe pipe = kj::newTwoWayPipe();
    host.accepted = kj::mv(pipe.ends[0]);
    host.certificate = certificate;
    server.Accept({{}, {}, "10.0.0.1:1"});
    wires.emplace_back(host).Open({kj::mv(pipe.ends[1])});
    return wires.back();
  }
  void BeginPut(BlobWire& wire, const Blob& blob, Kind kind = Kind::kPut) {
    BlobRequest request{kind, {blob}};
    cluster.Await(wire.Write(BlobMessageBytes(request)));
  }
  BlobAnswer Put(BlobWire& wire, SharedBytes bytes, Kind kind = Kind::kPut) {
    Blob blob{{7, 8}, bytes.size()};
    const auto sums = SumBlobChunks(blob.id, 0, bytes.bytes());
    blob.checksum = BlobChecksumOf(blob.id, sums);
    BeginPut(wire, blob, kind);
    cluster.Await(wire.Write(std::as_bytes(std::span(sums)), bytes.bytes()), absl::Seconds(1));
    return cluster.Await(wire.ReadVerdict()).answer;
  }

  BlobCluster cluster;
  HostWithHandshakes host{ClientAccess(cluster.client("user")).host()};
  const SharedMap map = cluster.NewestMap();
  BlobStore store{host, std::make_shared<SimBlobFiles>(), {[](Id128) {}, [](Id128) {}}};
  BlobAccess access{host, map};
  BlobFetcher fetcher{access, [](Id128) {}};
  struct AnnAndOlga final : Authorizer {
    std::optional<kj::Exception> WhyNot(const CallMetadata& by, const Right& right) const override {
      const bool operates = right.kind == Right::Kind::kOperator;
      if (by.Find(kCertificate) == (operates ? "olga" : "ann")) return std::nullopt;
      return Failed(operates ? "no operator" : "not allowed");
    }
  } authorizer;
  BlobServer server{access, fetcher, &authorizer};
  std::deque<BlobWire> wires;
};

TEST(BlobServerWithCertificates, ClosesAConnectionWhoseHandshakeDoesNotEnd) {
  GuardedServer node;
  const absl::Time start = node.cluster.world().Now();
  EXPECT_EQ(node.cluster.ErrorOf(node.Connect("").ReadVerdict()), "the connection was closed");
  EXPECT_LT(node.cluster.world().Now() - start, absl::Seconds(6));
}

TEST(BlobServerWithCertificates, ForbiddenPutsTakeNoMemoryFromOtherPuts) {
  GuardedServer node;
  for (int i = 0; i < 200; ++i) node.BeginPut(node.Connect("mallory"), {{1, 2}, 1000});
  EXPECT_EQ(node.Put(node.Connect("ann"), RandomText(1, 50'000)), BlobAnswer::kYes);
  BlobWire& wire = node.Connect("mallory");
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(node.Put(wire, RandomText(1, 50'000)), BlobAnswer::kForbidden);
  }
}

TEST(BlobServerWithCertificates, OnlyOperatorsMayBackUpAndRestore) {
  GuardedServer node;
  for (const Kind kind : {Kind::kHold, Kind::kRenew, Kind::kGet, Kind::kList, Kind::kRelease}) {
    for (const std::string who : {"ann", "olga"}) {
      BlobRequest request{.kind = kind, .info = {{{7, 9}, 1}}, .size = 1, .hold = 5};
      BlobWire& wire = node.Connect(who);
      node.cluster.Await(wire.Write(BlobMessageBytes(request)));
      const BlobAnswer answer = node.cluster.Await(wire.ReadVerdict()).answer;
      EXPECT_EQ(answer == BlobAnswer::kForbidden, who == "ann") << static_cast<int>(kind);
    }
  }
  EXPECT_EQ(node.Put(node.Connect("ann"), std::string("x"), Kind::kRestore),
            BlobAnswer::kForbidden);
  EXPECT_EQ(node.Put(node.Connect("olga"), std::string("x"), Kind::kRestore), BlobAnswer::kYes);
}

}  // namespace troupe::blob_test::certificates
