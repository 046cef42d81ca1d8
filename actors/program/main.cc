#include "troupe/actors/main.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <random>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "kj/debug.h"
#include "troupe/actors/client/certificate_renewal.h"
#include "troupe/actors/node.h"
#include "troupe/actors/program/advertised_address.h"
#include "troupe/actors/program/node_owner.h"
#include "troupe/actors/program/node_settings.h"
#include "troupe/actors/program/program_command.h"
#include "troupe/actors/program/ready_line.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/os/process_limits.h"
#include "troupe/runtime/program_build.h"
#include "troupe/runtime/read_file.h"
#include "troupe/runtime/reread.h"
#include "troupe/runtime/thread_owner.h"
#include "troupe/runtime/tls/certificate_notices.h"
#include "troupe/runtime/usable_cores.h"
#include "troupe/runtime/uv_machine.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

// A supervisor does not restart a node after the exit code 2. So that is not for what may pass,
// such as a file that is not mounted yet, or a certificate that a wrong clock takes for invalid.
int ExitCodeOf(const absl::Status& status) { return absl::IsUnavailable(status) ? 1 : 2; }

NodeDefaults DefaultsHere() {
  std::random_device random;
  return {absl::StrFormat("node-%06x", random() & 0xffffff), UsableCores()};
}

std::vector<std::string> Environment() {
  std::vector<std::string> out;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    out.push_back(*entry);
  }
  return out;
}

absl::StatusOr<GossipKeys> ReadGossipKeys(const std::string& path) {
  auto file = ReadFile(path);
  if (!file.ok()) return file.status();
  auto keys = GossipKeys::Parse(*file);
  if (keys.ok()) return keys;
  const std::string why = absl::StrCat(path, " ", std::string(keys.status().message()));
  // A file is empty while it is being copied.
  return file->empty() ? absl::UnavailableError(why) : absl::InvalidArgumentError(why);
}

// Returns the message that says why the node cannot start, and which setting to change.
std::string StartComplaint(const absl::Status& status) {
  std::string text(status.message());
  if (absl::IsAlreadyExists(status)) {
    return absl::StrCat(text, "; another program has this port: choose another with --listen");
  }
  if (absl::IsNotFound(status)) return absl::StrCat(text, " (setting roles)");
  if (absl::IsDataLoss(status) || absl::IsFailedPrecondition(status)) {
    return absl::StrCat(text, " (setting data-dir)");
  }
  return text;
}

// Runs the function that a module has set in ProgramSetup::instead. Returns the exit code.
int RunInstead(const ProgramSetup& setup, const std::optional<Certificates>& certificates) {
  UvMachineOptions options;
  options.node = "probe";
  options.certificates = certificates;
  auto machine = UvMachine::Create(std::move(options));
  if (!machine.ok()) {
    std::cerr << std::string(machine.status().message()) << std::endl;
    return 1;
  }
  return setup.instead((*machine)->control()).wait((*machine)->wait_scope()) ? 0 : 1;
}

void Complain(const std::string& program, const std::string& complaint) {
  std::cerr << program << ": " << complaint << std::endl;
}

// The owner of a node that has its process to itself. It handles signals and crashes.
class WholeProcess final : public NodeOwner {
 public:
  explicit WholeProcess(std::string program) : program_(std::move(program)) {
    UseAllFileDescriptors();
    // A file at the limit of `ulimit -f` is then an error of the write, as on a full disk.
    ReplaceSignalAction(SIGXFSZ, SIG_DFL, SIG_IGN);
  }

 private:
  bool handles_crashes() const override { return true; }
  kj::Promise<std::string> AskedToLeave(UvMachine& machine) override {
    return machine.OnSignal({SIGTERM, SIGINT}).then([](int signal) {
      return std::string(signal == SIGINT ? "SIGINT" : "SIGTERM");
    });
  }
  kj::Promise<void> AskedToReloadKeys(UvMachine& machine) override {
    return machine.OnSignal({SIGHUP}).ignoreResult();
  }
  void OnRefused(const std::string& complaint) override { Complain(program_, complaint); }
  void OnBlockedEnd(int exit_code) override { std::_Exit(exit_code); }

  const std::string program_;
};

// Rereads the gossip keys regularly. They are renewed together with the certificates, which need no
// signal either.
kj::Promise<void> FollowGossipKeys(Host& host, Node& node, const std::string& path) {
  auto read = [path] {
    std::error_code error;  // The file may be gone, or a pipe that can be read only once.
    return std::filesystem::is_regular_file(path, error) ? ReadGossipKeys(path)
                                                         : absl::NotFoundError("");
  };
  auto take = [&host, &node, path](const absl::StatusOr<GossipKeys>& keys) {
    absl::Status set = keys.status();
    Membership& membership = node.membership();
    if (set.ok() && *keys != membership.gossip_keys()) set = membership.SetGossipKeys(*keys);
    NoteRefusedRenewal(host, path, std::string(set.message()));
  };
  return KeepRereading(host, CertificateRenewal::kPause,
                       [&host, read, take] { return Reread(host, read, take); });
}

// Reads the gossip keys and the certificates again at each SIGHUP. If a file is invalid, the old
// keys or certificates stay in use.
kj::Promise<int> ReloadKeys(NodeOwner& owner, UvMachine& machine, Node& node,
                            std::optional<std::string> path, CertificateRenewal* renewal) {
  return owner.AskedToReloadKeys(machine).then([&owner, &machine, &node, path, renewal] {
    const Log& log = machine.control().log();
    if (path) {
      auto keys = ReadGossipKeys(*path);
      absl::Status set = keys.ok() ? node.membership().SetGossipKeys(*keys) : keys.status();
      if (!set.ok()) {
        log.Error("gossip keys not changed", {{"reason", std::string(set.message())}});
      }
    } else {
      log.Info("SIGHUP: there are no gossip keys to be read again");
    }
    auto again = ReloadKeys(owner, machine, node, path, renewal);
    if (renewal == nullptr) return again;
    return renewal->Look().then([again = kj::mv(again)]() mutable { return kj::mv(again); });
  });
}

// A class that is not declared (declarations.h) may be used only by types that this node does not
// host, so this is no error.
void WarnOfMissingObjects(const Provided& provided, const Log& log) {
  for (const ProvidedType used : internal::UsedTypes()) {
    if (provided.Mentions(used)) continue;
    log.Warning("code of this program calls Use() for a class that is not provided",
                {{"class", used.Name()}});
  }
}

std::string NameOfProgram(int argc, char** argv) {
  const std::string path = argc > 0 ? argv[0] : "troupe";
  return path.substr(path.find_last_of('/') + 1);
}

}  // namespace

// What Read() has found.
struct Main::Reading {
  ProgramFlags flags;
  absl::StatusOr<Settings> settings;
  absl::StatusOr<NodeSettings> node;
};

Main::Main(int argc, char** argv, Registry registry)
    : program_(NameOfProgram(argc, argv)), registry_(std::move(registry)) {
  for (int i = 1; i < argc; ++i) arguments_.emplace_back(argv[i]);
}

int Main::Refuse(const std::string& complaint, int code) const {
  owner_ != nullptr ? owner_->OnRefused(complaint) : Complain(program_, complaint);
  return code;
}

int Main::Run() {
  WholeProcess process(program_);
  return RunFor(process);
}

int Main::RunFor(NodeOwner& owner) {
  owner_ = &owner;
  KJ_DEFER(owner_ = nullptr);
  const ThrowsErrors throws_errors;
  try {
    return ReadSettingsAndRun();
  } catch (const kj::Exception& e) {
    return Refuse(Words(e), 1);
  } catch (const std::exception& e) {
    return Refuse(e.what(), 1);
  }
}

std::vector<SettingInfo> Main::ListSettings(SettingSources& sources, ProgramFlags& flags) {
  auto table = NodeSettingTable(DefaultsHere());
  for (const auto& module : registry_.modules()) module->AddSettings(table, sources);
  if (!configs_.empty()) earlier_.push_back(registry_.provided());
  for (const auto& add : configs_) add(flags, registry_);
  flags.AddTo(table);
  return table;
}

Main& Main::TakeFlagsFrom(int& argc, char** argv) {
  program_ = NameOfProgram(argc, argv);
  SettingSources sources;
  ProgramFlags flags;
  const auto table = ListSettings(sources, flags);
  const std::vector<std::string> all(argv, argv + argc);
  const size_t end = std::ranges::find(all, "--") - all.begin();  // No flag follows it.
  int left = std::min(argc, 1);
  for (size_t i = left; i < all.size();) {
    size_t count = i < end ? Settings::CountArguments(table, all, i) : 0;
    if (count == 0) {
      const bool for_both = AsksForHelp({all[i]}) || all[i] == "--version";
      if (for_both && i < end) arguments_.push_back(all[i]);
      argv[left++] = argv[i++];
    }
    for (; count > 0; --count) arguments_.push_back(all[i++]);
  }
  if (left < argc) argv[left] = nullptr;
  argc = left;
  if (AsksForHelp(arguments_)) ReadSettings();  // The other parser may end the process.
  return *this;
}

std::optional<int> Main::ReadSettings() {
  Reading reading;
  if (const auto code = Read(reading)) return code;
  return CheckFlags(reading);
}

std::optional<int> Main::Read(Reading& out) {
  const auto read_once = [this](const std::string& path) -> absl::StatusOr<std::string> {
    if (const auto known = files_.find(path); known != files_.end()) return known->second;
    auto text = ReadFile(path);
    if (text.ok()) files_[path] = *text;
    return text;
  };
  try {
    SettingSources sources{arguments_, Environment(), read_once};
    const auto table = ListSettings(sources, out.flags);
    out.settings = Settings::Read(table, sources);
    if (!out.settings.ok())
      return Refuse(std::string(out.settings.status().message()),
                    ExitCodeOf(out.settings.status()));
    out.flags.Take(*out.settings);
  } catch (const Error& error) {
    return Refuse(error.what(), 2);
  }
  const Settings::Request request = out.settings->request();
  if (request == Settings::Request::kHelp) {
    if (!std::exchange(help_printed_, true))
      std::cout << out.settings->Help(program_) << std::flush;
    return 0;
  }
  if (request == Settings::Request::kVersion) {
    std::cout << program_ << " on troupe " << kVersion << std::endl;
    return 0;
  }
  for (const auto& module : registry_.modules()) {
    const auto* command = dynamic_cast<const ProgramCommand*>(module.get());
    if (command == nullptr || request != Settings::Request::kRun) continue;
    const auto exit_code = command->RunCommand(*out.settings, registry_);
    // A command may do without the program's flags. If it has failed, a missing one may be why.
    if (exit_code) return *exit_code == 0 ? 0 : CheckFlags(out).value_or(*exit_code);
  }
  out.node = ToNodeSettings(*out.settings);
  if (!out.node.ok()) return Refuse(std::string(out.node.status().message()), 2);
  if (request != Settings::Request::kPrint) return std::nullopt;
  std::cout << out.settings->Print() << std::flush;
  return 0;
}

std::optional<int> Main::CheckFlags(const Reading& reading) const {
  try {
    reading.flags.Check(*reading.settings);
    return std::nullopt;
  } catch (const Error& error) {
    return Refuse(error.what(), 2);
  }
}

int Main::ReadSettingsAndRun() {
  Reading reading;
  if (const auto code = Read(reading)) return *code;
  const auto& settings = reading.settings;
  auto& node = reading.node;
  std::optional<Certificates> certificates;
  if (node->certificates) {
    auto read = ReadNodeCertificates(*node->certificates);
    if (!read.ok()) {
      return Refuse(absl::StrCat(std::string(read.status().message()), " (setting certs)"),
                    ExitCodeOf(read.status()));
    }
    certificates = *std::move(read);
  }
  ProgramSetup setup{program_, registry_, node->node};
  for (const auto& module : std::vector(registry_.modules())) {
    if (auto done = module->Configure(*settings, setup); !done.ok()) {
      return Refuse(std::string(done.message()), ExitCodeOf(done));
    }
    if (setup.instead) return RunInstead(setup, certificates);
    if (node->disk) module->AddStores(*node->disk, node->node.memory_bytes);
  }
  for (const std::string& type : settings->List("drop-unknown-fields")) {
    if (registry_.DropUnknownFields(type)) continue;
    return Refuse(
        absl::StrCat("this program hosts no actor type ", type, " (setting drop-unknown-fields)"),
        2);
  }
  if (node->gossip_key_file) {
    auto keys = ReadGossipKeys(*node->gossip_key_file);
    if (!keys.ok()) {
      return Refuse(
          absl::StrCat(std::string(keys.status().message()), " (setting gossip-key-file)"),
          ExitCodeOf(keys.status()));
    }
    node->node.membership.gossip_keys = std::move(*keys);
  }
  // These come only now, because a probe of another node needs none of the program's objects.
  if (const auto code = CheckFlags(reading)) return *code;
  registry_.MakeProvided();

  if (log_ == nullptr) SetStandardErrorLogLevel(node->log_level);
  if (log_ == nullptr || owner_->handles_crashes()) SetStandardErrorLogFormat(node->log_format);
  const ThreadOwner::Scope scope(std::make_shared<const ThreadOwner>(
      ThreadOwner{.name = node->node.membership.node,
                  .sink = log_ == nullptr ? nullptr : MakeLogSink(log_, node->log_level),
                  .provided = registry_.provided()}));
  return RunNode(*node, certificates);
}

int Main::RunNode(const NodeSettings& settings, const std::optional<Certificates>& certificates) {
  UvMachineOptions options;
  options.node = settings.node.membership.node;
  options.disk = settings.disk;
  options.log = &ThreadOwner::Current()->log();
  options.certificates = certificates;
  options.reports_crashes = owner_->handles_crashes();
  auto machine = UvMachine::Create(std::move(options));
  if (!machine.ok()) {
    return Refuse(absl::StrCat(std::string(machine.status().message()),
                               settings.disk ? " (setting data-dir)" : ""),
                  1);
  }
  std::optional<CertificateRenewal> renewal;
  if (certificates) {
    renewal.emplace(**machine, *settings.certificates, *certificates, &CheckNodeCertificates);
    if (const absl::Status kept = renewal->RememberRevocations(); !kept.ok())
      return Refuse(absl::StrCat(kept.message(), " (setting certs)"), ExitCodeOf(kept));
  }
  return RunOn(**machine, settings, renewal ? &*renewal : nullptr);
}

int Main::RunOn(UvMachine& machine, const NodeSettings& settings, CertificateRenewal* renewal) {
  const Log& log = machine.control().log();
  NodeOptions options = settings.node;
  auto& membership = options.membership;
  membership.build = ProgramBuild();
  const std::string advertise = membership.advertise;
  if (!advertise.empty() || ListensOnAllAddresses(membership.listen)) {
    auto finding = advertise.empty()
                       ? FindOwnAddress(machine.control(), membership.listen)
                       : FindAdvertised(machine.control(), advertise, membership.listen);
    membership.advertise = finding.wait(machine.wait_scope());
  }
  // Install the signal handlers before the node starts, so that the node also shuts down cleanly if
  // a signal arrives while it is still joining the cluster.
  auto asked = kj::newPromiseAndFulfiller<std::string>();
  membership.end = [&asked] { asked.fulfiller->fulfill("an operator"); };
  auto signalled = owner_->AskedToLeave(machine).exclusiveJoin(kj::mv(asked.promise));
  Node node(machine, registry_, options);
  if (auto started = node.Start(); !started.ok()) return Refuse(StartComplaint(started), 1);
  WarnOfMissingObjects(*registry_.provided(), log);
  log.Info("listening", {{"address", node.address()}, {"cluster", membership.cluster_name}});
  owner_->OnListening(node.membership().Introduce().address);

  const auto fail = [&](const char* what, const std::string& why) {
    log.Error(what, {{"reason", why}});
    owner_->OnFailure(absl::StrCat(what, ": ", why));
    return 1;
  };
  auto cut = owner_->AskedToEndAtOnce().then([&] {
    return fail("this node has to exit", "it could not leave within the limit of Stop()");
  });
  auto ended = signalled
                   .then([&](const std::string& by) {
                     log.Info("told to end", {{"by", by}});
                     return node.Drain(settings.drain_limit);
                   })
                   .then([] { return 0; });
  auto failed = node.Failed().then(
      [] { return 1; }, [&](kj::Exception&& e) { return fail("this node has to exit", Words(e)); });
  auto ready = node.Ready().then(
      [&]() -> kj::Promise<int> {
        auto& line = machine.control().services().Get<ReadyLine>(machine.control());
        log.With(line.fields)
            .Info("ready", {{"node", membership.node},
                            {"address", node.membership().Introduce().address},
                            {"cluster", membership.cluster_name}});
        owner_->OnReady();
        return kj::NEVER_DONE;
      },
      [&](kj::Exception&& e) -> kj::Promise<int> {
        return fail("this node cannot join", Words(e));
      });
  auto follows = advertise.empty()
                     ? kj::Promise<void>(kj::NEVER_DONE)
                     : FollowAdvertised(machine.control(), node, advertise, membership.listen);
  auto reloads = ReloadKeys(*owner_, machine, node, settings.gossip_key_file, renewal);
  auto renews = renewal != nullptr ? renewal->Run().exclusiveJoin(FollowGossipKeys(
                                         machine.control(), node, *settings.gossip_key_file))
                                   : kj::Promise<void>(kj::NEVER_DONE);
  const int code = ended.exclusiveJoin(kj::mv(failed))
                       .exclusiveJoin(kj::mv(cut))
                       .exclusiveJoin(kj::mv(reloads))
                       .exclusiveJoin(renews.then([] { return 1; }))
                       .exclusiveJoin(kj::mv(ready))
                       .exclusiveJoin(follows.then([] { return 1; }))
                       .wait(machine.wait_scope());
  if (node.blocked()) owner_->OnBlockedEnd(code);
  return code;
}

}  // namespace troupe
