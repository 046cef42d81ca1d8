// Tests real nodes that encrypt their connections, with certificates that `troupe certs` has made.
#include "certificates_fixture.h"

namespace troupe {
namespace {

TEST_F(CertificatesTest, OnlyProgramsWithACertificateConnect) {
  ClusterProcesses nodes(Plan(3));
  nodes.StartAll();
  {
    auto machine = MachineWith(certs() + "/client");
    Client client(machine->control(), {.nodes = nodes.addresses()});
    auto& wait = machine->wait_scope();
    client.Connected(kLimit).Wait(wait);
    EXPECT_EQ(client.Get<Greeter>("world").Greet("a").Wait(wait).times, 1u);
    nodes.Kill(0, SIGKILL);
    EXPECT_EQ(client.Get<Greeter>("world").Greet("a").Wait(wait).times, 2u);
    const size_t starts = TimesLogged(nodes.nodes()[0], " ready ");
    nodes.Start(0);
    EXPECT_TRUE(Logs(nodes.nodes()[0], " ready ", starts + 1));
    Client of_threads({.nodes = nodes.addresses(), .certs = certs() + "/client"});
    EXPECT_EQ(of_threads.Get<Greeter>("threads").Greet("a").Wait().times, 1u);
  }
  const std::string at = " --nodes " + nodes.addresses()[1];
  EXPECT_THAT(Troupe("status --certs " + certs() + "/client" + at),
              AllOf(HasSubstr("hello1"), HasSubstr("code 0")));
  EXPECT_THAT(Troupe("status" + at),
              AllOf(HasSubstr("takes only encrypted connections"), HasSubstr("code 1")));

  auto plain = std::move(UvMachine::Create({.node = "test"})).value();
  EXPECT_THAT(ErrorOf(*plain, nodes), HasSubstr("takes only encrypted connections"));
  plain = nullptr;
  // The node adds the name in the client's certificate to the metadata of each call. If the
  // metadata has no room for the name, the node refuses the call, but keeps the link.
  {
    auto machine = MachineWith(certs() + "/client");
    Client client(machine->control(), {.nodes = nodes.addresses()});
    CallMetadata full;
    for (size_t i = 0; i < kMetadataMax; ++i) full = full.With("k" + std::to_string(i), "v");
    std::string error = "none";
    client.Get<Greeter>("world", {.metadata = full})
        .Greet("a")
        .AsPromise()
        .then([](auto&&) {}, [&error](kj::Exception&& e) { error = Words(e); })
        .wait(machine->wait_scope());
    EXPECT_THAT(error, HasSubstr("metadata of a call: more than 16 entries"));
  }
  // The nodes must refuse a client whose certificate comes from another authority.
  EXPECT_THAT(Troupe("certs " + directory_ + "/others"), HasSubstr("code 0"));
  auto stranger = MachineWith(directory_ + "/others/client");
  EXPECT_THAT(ErrorOf(*stranger, nodes), HasSubstr("certificate"));
  stranger = nullptr;
  EXPECT_THAT(EndNodes(nodes), ::testing::IsEmpty());
}

TEST_F(CertificatesTest, AClientsCertificateDoesNotMakeANode) {
  EXPECT_THAT(OutputOf(std::string(TROUPE_HELLO) + " --certs " + certs() + "/client"),
              AllOf(HasSubstr("tls.crt is the certificate of \"client\""),
                    HasSubstr(", and not one of a node: its common name and a DNS name must be"),
                    HasSubstr("(setting certs)"), HasSubstr("code 2")));
  EXPECT_THAT(Troupe("certs " + certs() + " --client troupe-node"), HasSubstr("code 2"));
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  // A program with the certificate of a client claims to be a node. The real node must refuse it.
  auto machine = MachineWith(certs() + "/client");
  Introduction ours;
  ours.node = "hello2";
  ours.nonce = machine->control().RandomId();
  for (LinkKind lane : {LinkKind::kControl, LinkKind::kData}) {
    const auto dialed =
        DialLink(machine->control(), nodes.addresses()[0], lane, 0, ours, absl::Seconds(5))
            .wait(machine->wait_scope());
    EXPECT_EQ(dialed.refused, wire::Refusal::Reason::CERTIFICATE) << dialed.detail;
    EXPECT_THAT(dialed.detail, HasSubstr("says that it is a node, but its certificate is one of "));
  }
}

TEST_F(CertificatesTest, AnAuthorityWithoutItsKeyIsNotReplaced) {
  std::filesystem::remove(certs() + "/authority/ca.key");
  EXPECT_THAT(
      Troupe("certs " + certs()),
      AllOf(HasSubstr("ca.key is missing: copy it back for a moment"), HasSubstr("code 1")));
}

TEST_F(CertificatesTest, RenewedCertificatesAreTakenUpWithoutARestart) {
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  // Both the authority and the certificates are new, so old clients can no longer connect.
  auto old = MachineWith(certs() + "/client");
  std::filesystem::remove_all(certs());
  EXPECT_THAT(Troupe("certs " + certs()), HasSubstr("code 0"));
  nodes.Kill(0, SIGHUP);
  ASSERT_TRUE(Logs(nodes.nodes()[0], "new certificates are in use"));
  // The node must refuse to use a client's certificate as its own.
  for (const char* file : {"/tls.crt", "/tls.key"}) {
    std::filesystem::copy_file(certs() + "/client" + file, certs() + "/node" + file,
                               std::filesystem::copy_options::overwrite_existing);
  }
  nodes.Kill(0, SIGHUP);
  ASSERT_TRUE(Logs(nodes.nodes()[0], "the new certificates cannot be used"));
  // The node must keep its certificates if their directory disappears. This is normal: `troupe run`
  // deletes the directory after the node has started, to protect the keys.
  std::filesystem::rename(certs() + "/node", certs() + "/away");
  nodes.Kill(0, SIGHUP);
  ASSERT_TRUE(Logs(nodes.nodes()[0], "the directory of the certificates is gone"));
  std::filesystem::rename(certs() + "/away", certs() + "/node");
  EXPECT_THAT(ErrorOf(*old, nodes), HasSubstr("certificate"));
  old = nullptr;
  auto renewed = MachineWith(certs() + "/client");
  EXPECT_EQ(ErrorOf(*renewed, nodes), "none");
  renewed = nullptr;
  EXPECT_THAT(EndNodes(nodes), ::testing::IsEmpty());
}

TEST_F(CertificatesTest, ACertificateSaysWhatAClientMayDo) {
  for (const char* client : {"reader", "boss"}) {
    EXPECT_THAT(Troupe("certs " + certs() + " --client " + client), HasSubstr("code 0"));
  }
  const auto permissions = directory_ + "/permissions.toml";
  std::ofstream(permissions)
      << "[[principal]]\nname = 'reader'\ncertificate = 'reader'\nallow = ['Greeter']\n"
      << "[[principal]]\nname = 'boss'\ncertificate = 'boss'\noperator = true\nallow = []\n";
  auto plan = Plan(1);
  plan.arguments.insert(plan.arguments.end(), {"--permissions", permissions});
  ClusterProcesses nodes(plan);
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  for (const char* client : {"reader", "boss", "client"}) {
    auto machine = MachineWith(certs() + "/" + client);
    // In its metadata, each client claims to have the certificate "reader".
    Client caller(machine->control(),
                  {.nodes = nodes.addresses(), .metadata = {{kCertificate, "reader"}}});
    std::string error = "none";
    caller.Get<Greeter>("world")
        .Greet("a")
        .AsPromise()
        .then([](auto&&) {}, [&error](kj::Exception&& e) { error = Words(e); })
        .wait(machine->wait_scope());
    const bool allowed = std::string(client) == "reader";
    EXPECT_THAT(error, HasSubstr(allowed ? "none" : "not allowed")) << client;
    const auto command = "recover --yes --certs " + certs() + "/" + client + " --nodes ";
    const auto answer = Troupe(command + nodes.addresses()[0]);
    const bool operates = std::string(client) == "boss";
    EXPECT_EQ(answer.find("is not one of an operator") == answer.npos, operates) << answer;
    // Only an operator may run commands that show an actor's state or end its suspension.
    const auto access = " --certs " + certs() + "/" + client + " --nodes " + nodes.addresses()[0];
    for (const char* asks : {"state Greeter/world", "resume Greeter/world"}) {
      const auto told = Troupe(asks + access);
      // A client without any right fails earlier, at the schema.
      const char* refusal = allowed ? "is not one of an operator" : "not allowed";
      EXPECT_EQ(told.find(refusal) == told.npos, operates) << told;
    }
    EXPECT_THAT(Troupe("call Greeter/world greet '{\"name\":\"x\"}'" + access),
                HasSubstr(allowed ? "code 0" : "code 1"));
    EXPECT_THAT(AskByHttp(*machine, nodes.addresses()[0]),
                HasSubstr(allowed ? "\"times\":" : "HTTP/1.1 403"));
    EXPECT_THAT(AskByHttp(*machine, nodes.addresses()[0], "GET /actors/Greeter/world"),
                HasSubstr(operates ? "HTTP/1.1 200" : "HTTP/1.1 403"));
    EXPECT_THAT(AskByHttp(*machine, nodes.addresses()[0], "GET /cluster"),
                HasSubstr(operates ? "HTTP/1.1 200" : "HTTP/1.1 403"));
  }
  const auto call = "call Greeter/world greet --certs " + certs() + "/reader --nodes ";
  std::ofstream(permissions) << "anonymous = [";
  ASSERT_TRUE(Logs(nodes.nodes()[0], "the old permissions stay in use"));
  EXPECT_THAT(Troupe(call + nodes.addresses()[0]), HasSubstr("code 0"));
  std::ofstream(permissions) << "anonymous = []";
  ASSERT_TRUE(Logs(nodes.nodes()[0], "read a changed file"));
  EXPECT_THAT(Troupe(call + nodes.addresses()[0]), HasSubstr("not allowed"));
  EXPECT_THAT(EndNodes(nodes), ::testing::IsEmpty());
}

TEST_F(CertificatesTest, FilesThatDoNotFitTogetherAreNamed) {
  EXPECT_THAT(std::string(ReadCertificates(directory_ + "/nowhere").status().message()),
              HasSubstr("cannot read " + directory_ + "/nowhere/ca.crt"));
  std::filesystem::copy_file(certs() + "/client/tls.key", certs() + "/node/tls.key",
                             std::filesystem::copy_options::overwrite_existing);
  EXPECT_THAT(std::string(ReadCertificates(certs() + "/node").status().message()),
              HasSubstr("tls.key is not the private key of the certificate in tls.crt"));
  std::ofstream(certs() + "/node/tls.crt") << "no certificate";
  EXPECT_THAT(std::string(ReadCertificates(certs() + "/node").status().message()),
              HasSubstr("tls.crt has no certificate in PEM format"));
}

}  // namespace
}  // namespace troupe
