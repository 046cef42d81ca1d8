// Certificates over their life: other authorities, renewal, rotation, revocation and expiry.
#include "certificates_fixture.h"
#include "troupe/public_port/worker/server_tls.h"
#include "troupe/runtime/tls/certificate_notices.h"

namespace troupe {
namespace {

class CertificateLife : public CertificatesTest {
 protected:
  // Lets openssl sign FOLDER/tls.crt by ISSUER.crt and ISSUER.key. `dates` are its options.
  void Sign(const std::string& folder, const std::string& name, const std::string& issuer,
            const std::string& dates = "-days 100",
            const std::string& extension = "subjectAltName=DNS:troupe-node") {
    std::ofstream(directory_ + "/ca.cnf")
        << "[ca]\ndefault_ca=c\n[c]\ndatabase=index\nrand_serial=yes\nnew_certs_dir=.\npolicy=p\n"
        << "default_md=sha256\nx509_extensions=e\n[p]\ncommonName=supplied\n[e]\n"
        << extension << "\n";
    EXPECT_THAT(Shell(absl::StrCat(
                    "mkdir -p ", folder, " && : >index && cp certs/authority/ca.crt ", folder,
                    " && openssl req -newkey ed25519 -nodes -subj /CN=", name, " -keyout ", folder,
                    "/tls.key -out csr && openssl ca -batch -notext -config ca.cnf -in csr -cert ",
                    issuer, ".crt -keyfile ", issuer, ".key -out ", folder, "/tls.crt ", dates)),
                HasSubstr("code 0"));
  }
  std::string WhyNoNode(const std::string& folder) const {
    return std::string(ReadNodeCertificates(directory_ + "/" + folder).status().message());
  }
  // Connects with files that the client itself has not checked.
  std::string ErrorWith(const std::string& folder, const ClusterProcesses& nodes) const {
    const auto files = ReadCertificateFiles(directory_ + "/" + folder).value();
    auto machine = UvMachine::Create({.node = "app", .certificates = files}).value();
    Introduction ours;
    ours.role = Role::kClient;
    return DialLink(machine->control(), nodes.addresses()[0], LinkKind::kControl, 0, ours, kLimit)
        .wait(machine->wait_scope())
        .detail;
  }
  std::string Status(const ClusterProcesses& nodes) const {
    return Troupe("status --json --certs " + certs() + "/client --nodes " + nodes.addresses()[0]);
  }
  static void Reload(ClusterProcesses& nodes, size_t index, size_t times) {
    nodes.Kill(index, SIGHUP);
    EXPECT_TRUE(Logs(nodes.nodes()[index], "new certificates are in use", times));
  }
  // Gives the nodes a certificate that expires in a few seconds. Returns when it does.
  absl::Time SignBriefly(const std::string& folder) {
    const absl::Time end = absl::Now() + absl::Seconds(8);
    Sign(folder, kNodeCertificateName, ours_,
         absl::FormatTime("-startdate 200101000000Z -enddate %y%m%d%H%M%SZ", end,
                          absl::UTCTimeZone()));
    return end;
  }
  const std::string ours_ = "certs/authority/ca";
};

TEST_F(CertificateLife, BundlesAndIntermediatesAreTrusted) {
  Shell("openssl req -x509 -newkey ed25519 -nodes -subj /CN=root -keyout root.key -out root.crt");
  Sign("mid", "mid", "root", "-days 5", "basicConstraints=CA:TRUE");
  Sign("certs/node", kNodeCertificateName, "mid/tls");
  EXPECT_THAT(WhyNoNode("certs/node"),
              AllOf(HasSubstr("would be refused by the nodes"),
                    HasSubstr("is of an authority that is not in ca.crt")));
  // The node knows only the intermediate, and the client only the root. Each is second in its file.
  Shell("cat mid/tls.crt >>certs/node/ca.crt && cat root.crt >>certs/client/ca.crt");
  ClusterProcesses nodes(Plan(2));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  EXPECT_THAT(Status(nodes), HasSubstr("authority expires on"));
}

TEST_F(CertificateLife, BothSidesSayThatACertificateIsNotValidNow) {
  Sign("late", "late", ours_, "-startdate 200101000000Z -enddate 200102000000Z");
  Sign("early", "early", ours_, "-startdate 490101000000Z -enddate 490102000000Z");
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  EXPECT_THAT(ErrorWith("late", nodes),
              HasSubstr("the TLS peer refuses the certificate of this process: it has expired"));
  EXPECT_TRUE(Logs(nodes.nodes()[0], "has expired on 2020-01-02"));
  EXPECT_THAT(ErrorWith("early", nodes), HasSubstr("not yet valid"));
  EXPECT_TRUE(Logs(nodes.nodes()[0], "is not yet valid, but only from 2049"));
}

TEST_F(CertificateLife, ANodeRefusesARenewalThatWouldNotVerifyAndItsStatusSaysSo) {
  Troupe("certs --days 2 " + certs());
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  Sign("certs/node", kNodeCertificateName, ours_, "-days 100", "extendedKeyUsage=serverAuth");
  nodes.Kill(0, SIGHUP);
  ASSERT_TRUE(Logs(nodes.nodes()[0], "lacks a usage"));
  EXPECT_THAT(Status(nodes), AllOf(HasSubstr("the old certificates stay in use, because"),
                                   HasSubstr("the certificate of this node expires on")));
  Shell("echo nonsense >certs/node/ca.crl");
  EXPECT_THAT(WhyNoNode("certs/node"), HasSubstr("has no revocation list, or a damaged one"));
}

TEST_F(CertificateLife, TheRevokedStayOutIfTheListVanishes) {
  Troupe("certs --client ann " + certs());
  Shell("cp -r certs/ann stolen");
  Troupe("certs revoke ann " + certs());
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  Shell("rm certs/node/ca.crl");
  nodes.Kill(0, SIGHUP);
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ca.crl is gone, which would let the revoked in"));
  EXPECT_THAT(ErrorWith("stolen", nodes), HasSubstr("it is revoked"));
}

TEST_F(CertificateLife, AnOlderRevocationListIsRefused) {
  const auto revoke = [this](const std::string& name) {
    Troupe("certs --client " + name + " " + certs());
    Troupe("certs revoke " + name + " " + certs());
    return ReadCertificates(certs() + "/node").value();
  };
  const Certificates older = revoke("ann"), newer = revoke("bob");
  EXPECT_TRUE(CheckRenewal(older, newer, "").ok());
  EXPECT_THAT(CheckRenewal(newer, older, "").ToString(),
              HasSubstr("ca.crl is older than the one in use"));
}

TEST_F(CertificateLife, ARestartDoesNotUndoARevocation) {
  Troupe("certs --client ann " + certs());
  Troupe("certs --client bob " + certs());
  Troupe("certs revoke ann " + certs());
  Shell("cp certs/node/ca.crl older");
  auto plan = Plan(1);
  plan.arguments.insert(plan.arguments.end(), {"--data-dir", directory_ + "/data"});
  ClusterProcesses nodes(plan);
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  Troupe("certs revoke bob " + certs());
  Reload(nodes, 0, 1);
  const auto is_stored = [this] {
    const std::string line = "\"$(tail -n 3 certs/node/ca.crl | head -n 1)\"";
    return Shell("grep -rqF " + line + " data").find("code 0") != std::string::npos;
  };
  for (const auto end = absl::Now() + kLimit; !is_stored();) ASSERT_LT(absl::Now(), end);
  nodes.Kill(0, SIGKILL);

  const auto start = [this] {
    return Shell(
        absl::StrCat("timeout 60 ", TROUPE_HELLO,
                     " --name hello1 --listen 127.0.0.1:0 --certs certs/node --data-dir data"));
  };
  Shell("cp older certs/node/ca.crl");
  EXPECT_THAT(start(),
              AllOf(HasSubstr("ca.crl is older than the one in use"), HasSubstr("code 2")));
  Shell("rm certs/node/ca.crl");
  EXPECT_THAT(start(), AllOf(HasSubstr("ca.crl is gone"), HasSubstr("delete the file")));
}

TEST_F(CertificateLife, AClientTakesARenewalOfAForeignAuthorityOnlyIfItHadOne) {
  Troupe("certs " + directory_ + "/other");
  Sign("foreign", "client", "other/authority/ca");
  const auto own = ReadCertificates(certs() + "/client").value();
  const auto foreign = ReadCertificates(directory_ + "/foreign").value();
  EXPECT_THAT(CheckRenewal(own, foreign, "").ToString(), HasSubstr("would be refused"));
  EXPECT_TRUE(CheckRenewal(foreign, foreign, "").ok());
}

TEST_F(CertificateLife, TheStatusSaysThatANodeHasMissedARevocation) {
  Troupe("certs --client ann " + certs());
  Shell("cp -r certs/node late");
  Troupe("certs revoke ann " + certs());
  auto plan = Plan(2);
  plan.places[0].arguments = std::exchange(plan.arguments, {});
  plan.places[1].arguments = {"--certs", directory_ + "/late"};
  ClusterProcesses nodes(plan);
  nodes.StartAll();
  for (const auto& node : nodes.nodes()) ASSERT_TRUE(Logs(node, "ready"));
  const auto warns = [&] {
    return Status(nodes).find("different authorities") != std::string::npos;
  };
  for (const auto end = absl::Now() + kLimit; !warns();) ASSERT_LT(absl::Now(), end);
  Shell("cp certs/node/ca.crl late");
  Reload(nodes, 1, 1);
  EXPECT_FALSE(warns());
}

TEST_F(CertificateLife, TheStatusNamesAClientWhoseCertificateExpiresSoon) {
  Sign("shop", "shop", ours_, "-days 5");
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  Client shop({.nodes = nodes.addresses(), .certs = directory_ + "/shop"});
  shop.Get<Greeter>("x").Greet("a").Wait();
  EXPECT_THAT(Status(nodes), HasSubstr("client shop has connected expires on"));
}

TEST_F(CertificateLife, ThePublicPortStartsWithAFlawedCertificateAndSaysSo) {
  const std::string past = "-startdate 200101000000Z -enddate 200102000000Z";
  Sign("late", "site", ours_, past);
  Sign("usage", "site", ours_, "-days 100", "extendedKeyUsage=clientAuth");
  Sign("mid", "mid", ours_, past, "basicConstraints=CA:TRUE");
  Sign("below", "site", "mid/tls");
  Sign("wrong", "site", ours_);
  Sign("edwards", "site", ours_);
  Shell("cat mid/tls.crt | tee -a below/tls.crt wrong/tls.crt");
  auto machine = UvMachine::Create({.node = "n"}).value();
  for (const auto& [folder, why] :
       {std::pair{"/late", "has expired"}, std::pair{"/usage", "lacks the usage serverAuth"},
        std::pair{"/below", "has an issuer that has expired"},
        std::pair{"/wrong", "lacks the certificate of its issuer"},
        std::pair{"/edwards", "needs a key of RSA"}}) {
    const std::string files = directory_ + folder + "/tls";
    const auto tls = ServerTls::Open(files + ".crt", files + ".key").value();
    auto following = tls->Follow(machine->control());
    EXPECT_THAT(CertificateNotices(machine->control()),
                ::testing::Contains(
                    AllOf(HasSubstr("browsers will refuse the public port"), HasSubstr(why))));
  }
}

TEST_F(CertificateLife, TheCommandRefusesARenewalThatWouldNotVerify) {
  const std::string before = TextOf(certs() + "/node/tls.crt");
  Shell("rm -r certs/authority");
  EXPECT_THAT(Troupe("certs " + certs()), HasSubstr("ca.crt is missing"));
  Troupe("certs " + directory_ + "/other");
  Shell("mv other/authority certs");
  EXPECT_THAT(Troupe("certs " + certs()), HasSubstr("a new certificate would not verify with"));
  EXPECT_EQ(TextOf(certs() + "/node/tls.crt"), before);
}

TEST_F(CertificateLife, HostNamesStayAndTheRevokedGetNoNewCertificate) {
  Troupe("certs --client ann --host n1.example,10.0.0.1 " + certs());
  Shell("rm -r certs/node certs/ann");
  for (const char* words : {"", "revoke ann", "rotate", "rotate", "rotate", "revoke node"}) {
    EXPECT_THAT(Troupe(absl::StrCat("certs ", words, " ", certs())), HasSubstr("code 0"));
    EXPECT_THAT(Shell("openssl x509 -text -in certs/node/tls.crt"),
                HasSubstr("DNS:n1.example, IP Address:10.0.0.1\n"));
    EXPECT_EQ(WhyNoNode("certs/node"), "");
  }
  EXPECT_FALSE(std::filesystem::exists(certs() + "/ann"));
}

TEST_F(CertificateLife, AHostNameMayBeginWithAWildcard) {
  EXPECT_THAT(Troupe("certs --host 'a.*.example' " + certs()), HasSubstr("code 2"));
  Troupe("certs --host '*.shop.example' " + certs());
  EXPECT_THAT(Shell("openssl x509 -noout -checkhost n1.shop.example -in certs/node/tls.crt"),
              HasSubstr("does match"));
}

TEST_F(CertificateLife, RevokingEndsOpenConnectionsAndRefusesNewOnes) {
  Troupe("certs --client ann " + certs());
  Shell("cp -r certs/ann stolen");
  Troupe("certs --client ann " + certs());
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  SteadyCalls honest(nodes, certs() + "/client");
  Client thief({.nodes = nodes.addresses(), .certs = directory_ + "/stolen"});
  thief.Get<Greeter>("loot").Greet("a").Wait();
  EXPECT_THAT(Troupe("certs revoke"), HasSubstr("certs revoke: expected a client's name"));
  EXPECT_THAT(Troupe("certs revoke bob " + certs()),
              HasSubstr("names no certificate that this authority has made"));
  EXPECT_THAT(Troupe("certs revoke ann " + certs()), HasSubstr("revoked 2 of"));
  Reload(nodes, 0, 1);
  EXPECT_ANY_THROW(
      thief.Get<Greeter>("loot", {.deadline = absl::Milliseconds(300)}).Greet("a").Wait());
  EXPECT_THAT(ErrorWith("stolen", nodes), HasSubstr("it is revoked"));
  EXPECT_TRUE(Logs(nodes.nodes()[0], "the TLS peer is refused"));
  EXPECT_THAT(WhyNoNode("certs/ann"), HasSubstr("is revoked by ca.crl"));
  EXPECT_THAT(Shell("openssl verify -crl_check -CRLfile certs/node/ca.crl -CAfile stolen/ca.crt "
                    "stolen/tls.crt"),
              HasSubstr("certificate revoked"));
}

TEST_F(CertificateLife, AnOpenConnectionOfAClientEndsWithItsAuthority) {
  Shell("cp -r certs/client old");
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  Client old({.nodes = nodes.addresses(), .certs = directory_ + "/old"});
  for (size_t step = 1; step <= 3; ++step) {
    old.Get<Greeter>("x").Greet("a").Wait();
    Troupe("certs rotate " + certs());
    Reload(nodes, 0, step);
  }
  EXPECT_ANY_THROW(old.Get<Greeter>("x", {.deadline = absl::Milliseconds(300)}).Greet("a").Wait());
}

TEST_F(CertificateLife, AnOpenConnectionOfAClientEndsWhenItsCertificateExpires) {
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  const absl::Time end = absl::Now() + absl::Seconds(5);
  Sign("brief", "brief", ours_,
       absl::FormatTime("-startdate 200101000000Z -enddate %y%m%d%H%M%SZ", end,
                        absl::UTCTimeZone()));
  Client brief({.nodes = nodes.addresses(), .certs = directory_ + "/brief"});
  brief.Get<Greeter>("x").Greet("a").Wait();
  const auto go_on = [&] {
    for (; absl::Now() < end + kLimit; absl::SleepFor(absl::Milliseconds(50)))
      brief.Get<Greeter>("x", {.deadline = absl::Seconds(1)}).Greet("a").Wait();
  };
  EXPECT_ANY_THROW(go_on());
}

TEST_F(CertificateLife, LinksOfNodesEndWhenTheirCertificateExpiresAndARenewalBringsAllBack) {
  const absl::Time end = SignBriefly("certs/node");
  ClusterProcesses nodes(Plan(3));
  nodes.StartAll();
  Client client({.nodes = nodes.addresses(), .certs = certs() + "/client"});
  for (const char* key : {"x", "y", "z"}) client.Get<Greeter>(key).Greet("a").Wait();
  const auto go_on = [&] {
    for (; absl::Now() < end + kLimit; absl::SleepFor(absl::Milliseconds(50)))
      client.Get<Greeter>("probe", {.deadline = absl::Seconds(2)}).Greet("a").Wait();
  };
  ASSERT_ANY_THROW(go_on());
  // Of the two ends of a link, only the one that looks first says why.
  const auto has_ended_a_link = [](const NodeProcess& node) {
    return TimesLogged(node, "the TLS peer's certificate has expired") > 0;
  };
  while (std::ranges::none_of(nodes.nodes(), has_ended_a_link))
    ASSERT_LT(absl::Now(), end + kLimit);

  Troupe("certs " + certs());
  for (size_t i = 0; i < 3; ++i) Reload(nodes, i, 1);
  for (const char* key : {"x", "y", "z"})
    EXPECT_EQ(client.Get<Greeter>(key).Greet("a").Wait().times, 2u) << key;
}

TEST_F(CertificateLife, NoCallFailsWhenTheCertificateOfOpenLinksExpiresAfterItsRenewal) {
  const absl::Time end = SignBriefly("certs/node");
  ClusterProcesses nodes(Plan(3));
  nodes.StartAll();
  for (const auto& node : nodes.nodes()) ASSERT_TRUE(Logs(node, "ready"));
  SteadyCalls calls(nodes, certs() + "/client");
  Troupe("certs " + certs());
  for (size_t i = 0; i < 3; ++i) Reload(nodes, i, 1);
  absl::SleepFor(end + absl::Seconds(4) - absl::Now());
}

TEST_F(CertificateLife, TheLinksOfANodeEndWithItsAuthority) {
  Shell("cp -r certs/node old");
  auto plan = Plan(2);
  plan.places[0].arguments = std::exchange(plan.arguments, {});
  plan.places[1].arguments = {"--certs", directory_ + "/old"};
  ClusterProcesses nodes(plan);
  nodes.StartAll();
  for (const auto& node : nodes.nodes()) ASSERT_TRUE(Logs(node, "ready"));
  for (size_t step = 1; step <= 3; ++step) {
    Troupe("certs rotate " + certs());
    Reload(nodes, 0, step);
  }
  EXPECT_TRUE(Logs(nodes.nodes()[0],
                   "the TLS peer's certificate is of an authority that is not in ca.crt"));
}

TEST_F(CertificateLife, NoCallFailsWhenTheNodesAreRevokedWithTheirGossipKey) {
  Shell("cp -r certs/node stolen");
  ClusterProcesses nodes(Plan(3));
  nodes.StartAll();
  for (const auto& node : nodes.nodes()) ASSERT_TRUE(Logs(node, "ready"));
  SteadyCalls calls(nodes, certs() + "/client");
  EXPECT_THAT(Troupe("certs revoke node " + certs()), HasSubstr("code 0"));
  for (const auto& node : nodes.nodes()) ASSERT_TRUE(Logs(node, "new certificates are in use"));
  EXPECT_THAT(ErrorWith("stolen", nodes), HasSubstr("it is revoked"));
  EXPECT_THAT(Shell("grep -Ff stolen/gossip.keys certs/node/gossip.keys"), HasSubstr("code 1"));
}

TEST_F(CertificateLife, NoCallFailsWhileTheAuthorityChangesAndNodesRestart) {
  Shell("cp -r certs/client old && for i in 0 1 2; do cp -r certs/node $i; done");
  auto plan = Plan(3);
  plan.arguments.clear();
  for (int i = 0; i < 3; ++i)
    plan.places[i].arguments = {"--certs", absl::StrCat(directory_, "/", i)};
  ClusterProcesses nodes(plan);
  nodes.StartAll();
  for (const auto& node : nodes.nodes()) ASSERT_TRUE(Logs(node, "ready"));
  SteadyCalls calls(nodes, certs() + "/client");
  for (size_t step = 1; step <= 3; ++step) {
    ASSERT_THAT(Troupe("certs rotate " + certs()), HasSubstr(absl::StrCat("step ", step)));
    // One node comes back with the new files, while the others still have those of the last step.
    const size_t starts = TimesLogged(nodes.nodes()[2], " ready ");
    nodes.Kill(2, SIGKILL);
    Shell("cp certs/node/* 2");
    nodes.Start(2);
    ASSERT_TRUE(Logs(nodes.nodes()[2], " ready ", starts + 1));
    Shell("cp certs/node/* 0 && cp certs/node/* 1");
    for (size_t i : {0, 1}) Reload(nodes, i, step);
  }
  Shell("cp certs/client/ca.crt old");
  EXPECT_THAT(ErrorWith("old", nodes), HasSubstr("it does not know the authority"));
  for (const auto& node : nodes.nodes()) EXPECT_EQ(TimesLogged(node, "gossip dropped"), 0u);
}

}  // namespace
}  // namespace troupe
