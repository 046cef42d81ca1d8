// The program of the recordings in released/cluster: a node whose actors move money by each kind of
// work that can be left open, and a client that leaves transactions open.
//
//   troupe-test-teller FLAG...               runs a node
//   troupe-test-teller undecided NODES       locks two purses, and never commits
//   troupe-test-teller decided NODES PID     locks a purse and the vault, freezes the vault's node,
//                                            which has that process id, and commits
//
// Later versions replay the methods and workflows that a release has recorded. So their steps and
// arguments must not change: give new work a new method.
#include <dlfcn.h>
#include <netdb.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <stdexcept>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "teller.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/actors/main.h"
#include "troupe/disk/disk.h"
#include "troupe/fetch/fetch.h"
#include "troupe/http/http.h"
#include "troupe/ops/ops.h"
#include "troupe/queries/queries.h"
#include "troupe/reminders/reminders.h"
#include "troupe/transactions/transaction.h"
#include "troupe/workflows/workflow.h"

namespace {

constexpr std::string_view kProviderHost = "provider.invalid";

// No limit of time may pass while a recording gets older.
constexpr absl::Duration kCentury = absl::Hours(100 * 365 * 24);
constexpr troupe::RetryPolicy kPatiently{
    .pause_max = absl::Seconds(1), .give_up_after = kCentury, .key_lifetime = kCentury};
constexpr troupe::TransactOptions kLongLocks{.limit = absl::Seconds(45),
                                             .deadline = absl::Minutes(2)};

struct Config {
  std::string provider;
  bool faulty = false;

  void AddFlags(troupe::ProgramFlags& flags) {
    flags.Add("provider", provider, "The folder of provider.py.").Required();
    flags.Add("faulty", faulty, "Makes other calls for the purses paused* and stuck*.");
  }
};

// A replay by the faulty build differs from the first execution, but moves the same money.
Memo::Value MemoOf(const Config& config, const std::string& key) {
  const bool differs = config.faulty && (key.starts_with("paused") || key.starts_with("stuck"));
  return {.text = differs ? "by the faulty build" : key, .codes = {7, 0}};
}

troupe::WebRequest Request(const char* action, const std::string& key, int64_t cents) {
  return {.url = absl::StrCat("http://", kProviderHost.data(), "/", action, "/", key),
          .body = absl::StrCat(cents)};
}

// Does what provider.py does for a request, in place of a blocking library.
void CallProvider(const std::filesystem::path& folder, const std::string& line) {
  const bool is_down = std::filesystem::exists(folder / "down");
  std::ofstream(folder / "requests", std::ios::app) << line + (is_down ? " 503\n" : " 200\n");
  if (is_down) throw std::runtime_error("the provider is down");
}

class PurseActor final : public Purse::Actor, public troupe::WithReminders {
 public:
  static Task<int64_t> Order(Workflow& flow, int64_t cents) {
    const auto add = [](PurseActor& self, int64_t amount) { self.state_.cents += amount; };
    flow.Step("debit", add, -cents);
    flow.OnFailure(flow.Later("undo the debit", add, cents));
    const Purse::Ref to = flow.Get<Purse>(flow.key() + ".to");
    const Memo::Value memo = MemoOf(flow.Use<Config>(), flow.key());
    auto credit = flow.Undoable(to.Add(cents, memo), flow.Later(to).Add(-cents, memo));
    co_await credit;
    flow.OnFailure(flow.Later(Request("refund", flow.key(), cents), kPatiently));
    const auto decision = co_await flow.Receive<Purse::Decide>();
    if (!decision.approved) throw troupe::Error("the order was rejected");
    co_return cents;
  }

  static Task<int64_t> Delegate(Workflow& flow, int64_t cents) {
    auto child = flow.Get<Purse>(flow.key() + ".child").Order(flow.id(), cents).Result();
    const int64_t paid = co_await child;
    flow.Step("pay", [paid](PurseActor& self) { self.Transfer(paid); });
    co_return paid;
  }

  static Task<int64_t> Invoice(Workflow& flow, int64_t cents) {
    auto request = Fetch(flow, Request("invoice", flow.key(), cents), kPatiently);
    const auto call = [folder = flow.Use<Config>().provider, path = "/offload/" + flow.key()](
                          const std::string& key) { CallProvider(folder, path + " " + key); };
    auto offload = flow.Offload("book", call, kPatiently);
    const troupe::WebAnswer answer = co_await request;
    co_await offload;
    RequireSuccess(answer);
    flow.Step("pay", [cents](PurseActor& self) { self.Transfer(cents); });
    co_return cents;
  }

 private:
  static void RequireSuccess(const troupe::WebAnswer& answer) {
    if (answer.status != 200) throw troupe::Error("the provider has refused");
  }
  Memo::Value OwnMemo() { return MemoOf(context().Use<Config>(), context().key()); }
  void Transfer(int64_t cents) {
    state_.cents -= cents;
    context().Tell<Purse>(context().key() + ".to").Add(cents, OwnMemo());
  }
  Task<bool> GateIsOpen() {
    const int64_t cents = co_await context().Get<Purse>("gate").Balance();
    co_return cents > 0;
  }

  Task<int64_t> Balance() const override { co_return state_.cents; }
  Task<void> Add(int64_t cents, Memo::Value /*memo*/) override {
    state_.cents += cents;
    co_return;
  }

  Task<int64_t> Pay(int64_t cents) override {
    auto credit = context().Get<Purse>(context().key() + ".to").Add(cents, OwnMemo());
    co_await credit;
    for (;;) {
      const bool is_open = co_await GateIsOpen();
      if (is_open) co_return state_.cents -= cents;
      co_await context().Sleep(absl::Milliseconds(300));
    }
  }

  Task<void> Charge(int64_t cents) override {
    auto request = Fetch(context(), Request("charge", context().key(), cents), kPatiently);
    const troupe::WebAnswer answer = co_await request;
    RequireSuccess(answer);
    Transfer(cents);
  }

  Task<void> Collect(int64_t cents) override {
    const bool is_open = co_await GateIsOpen();
    if (!is_open) throw troupe::Error("the gate is closed");
    Transfer(cents);
  }

  Task<void> Remind(int64_t cents) override {
    SetReminder(context(), absl::StrCat(cents), {.after = absl::ZeroDuration()});
    co_return;
  }
  // A read is no effect, so a failure leaves the reminder due, and no dead letter.
  Task<void> OnReminder(const troupe::DueReminder& reminder) override {
    troupe::WebRequest read = Request("remind", context().key(), 0);
    read.read_only = true;
    read.may_retry = false;
    auto request = Fetch(context(), read);
    const troupe::WebAnswer answer = co_await request;
    RequireSuccess(answer);
    Transfer(std::stoll(reminder.name));
  }

  Task<void> Trade(int64_t cents, Purse::Ref payer, Purse::Ref payee) override {
    const Memo::Value memo = OwnMemo();
    const auto body = [&](troupe::Transaction& tx) -> Task<void> {
      co_await tx.Get(payer).Add(-cents, memo);
      co_await tx.Get(payee).Add(cents, memo);
    };
    auto traded = Transact(context(), body, {.limit = kLongLocks.limit});
    co_await traded;
  }

  Task<void> Assign(Job job, Purse::Ref purse, int64_t cents) override {
    const std::string key(purse.id().key);
    auto callee = context().Tell<Purse>(key);
    switch (job) {
      case Job::PAY:
        callee.Pay(cents);
        break;
      case Job::CHARGE:
        callee.Charge(cents);
        break;
      case Job::COLLECT:
        callee.Collect(cents);
        break;
      case Job::TRADE:
        callee.Trade(cents, context().Get<Purse>(key + ".payer"), context().Get<Purse>("busy"));
        break;
    }
    co_return;
  }
};

class VaultActor final : public Vault::Actor {
  Task<int64_t> Balance() const override { co_return state_.cents; }
  Task<void> Add(int64_t cents) override {
    state_.cents += cents;
    co_return;
  }
};

troupe::Task<void> NeverDecide(troupe::Transaction& tx) {
  const Memo::Value memo;
  co_await tx.Get<Purse>("undecided").Add(-1, memo);
  co_await tx.Get<Purse>("undecided.to").Add(1, memo);
  std::cout << "locked\n" << std::flush;
  kj::Promise<void> never = kj::NEVER_DONE;
  co_await never;
}

// The first participant decides, and its message to the vault finds that node frozen.
troupe::Task<void> FreezeVault(troupe::Transaction& tx, pid_t node) {
  const Memo::Value memo;
  co_await tx.Get<Purse>("decided").Add(-2, memo);
  co_await tx.Get<Vault>("vault").Add(2);
  if (::kill(node, SIGSTOP) != 0) throw troupe::Error("cannot freeze the vault's node");
  absl::SleepFor(absl::Milliseconds(100));  // Until the signal has stopped all its threads.
}

int RunClient(const std::string& mode, const std::string& nodes, pid_t vault_node) {
  troupe::Client client(troupe::ClientOptions{.nodes = absl::StrSplit(nodes, ',')});
  const auto body = [&](troupe::Transaction& tx) {
    return mode == "decided" ? FreezeVault(tx, vault_node) : NeverDecide(tx);
  };
  client.Run([&] { return Transact(client, body, kLongLocks); }).Wait();
  return 0;
}

int RunNode(int argc, char** argv) {
  // The failing reminder backs off, and never suspends its actor.
  const troupe::Supervision lenient{.failures_max = 1000, .pause_max = absl::Seconds(1)};
  return troupe::Main(argc, argv)
      .ProvideFlags<Config>()
      .With<troupe::Disk>()
      .With<troupe::Http>()
      .With<troupe::Ops>()
      .With<troupe::Queries>()
      .With<troupe::Reminders>()
      .With<troupe::Transactions>()
      .With<troupe::Workflows>()
      .Host<PurseActor>({.supervision = lenient, .durable = true, .idempotency_ttl = kCentury})
      .Host<VaultActor>({.role = "vault", .durable = true})
      .Run();
}

}  // namespace

// Replaces the system's resolver for the provider. A recorded request has its URL, and a method's
// idempotency key depends on it. So the URL is always the same, and leads to the port on loopback
// that provider.py has got in this run.
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  const auto real = reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"));
  if (name == nullptr || name != kProviderHost) return real(name, service, hints, found);
  const char* const port = std::getenv("PROVIDER_PORT");
  return port == nullptr ? EAI_NONAME : real("127.0.0.1", port, hints, found);
}

int main(int argc, char** argv) try {
  const std::string mode = argc > 1 ? argv[1] : "";
  if (mode == "undecided" && argc == 3) return RunClient(mode, argv[2], 0);
  if (mode == "decided" && argc == 4) return RunClient(mode, argv[2], std::stoi(argv[3]));
  return RunNode(argc, argv);
} catch (const std::exception& error) {
  std::cerr << error.what() << "\n";
  return 1;
}
