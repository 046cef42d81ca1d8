// troupe: the command that shows the state of a cluster, and carries out actions that only an
// operator may decide on. See `troupe help`.
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <initializer_list>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "actors_command.h"
#include "backup_command.h"
#include "call_command.h"
#include "certs_command.h"
#include "completion.h"
#include "connection.h"
#include "dev_command.h"
#include "doctor_command.h"
#include "indexes_command.h"
#include "module_commands.h"
#include "new_command.h"
#include "operator_command.h"
#include "release_command.h"
#include "repair_command.h"
#include "restart_command.h"
#include "salvage_command.h"
#include "show_command.h"
#include "subscribers_command.h"
#include "top_command.h"
#include "trace_command.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/ops/status/findings.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/uv_machine.h"
#include "troupe/runtime/version.h"
#include "waits_command.h"

namespace troupe {
namespace {

constexpr absl::Duration kAnswerLimit = absl::Seconds(1);
constexpr absl::Duration kResumeLimit = absl::Seconds(10);
constexpr auto kWatchPause = 1 * kj::SECONDS;

// The commands that exist only if their module is built.
struct OptionalCommand {
  const char* name;
  const char* module;
};
constexpr OptionalCommand kOptionalCommands[] = {
    {"run", "compute"},         {"keep-node", "compute"},    {"run-node", "compute"},
    {"files", "compute"},       {"compensate", "workflows"}, {"actors workflows", "workflows"},
    {"workflows", "workflows"}, {"markers", "workflows"},    {"sql", "sql"},
    {"changes", "sql"},         {"archive", "archive"},      {"history", "archive"},
    {"import", "import"}};

// An entry begins with two blanks and the name of its command, by which ShowHelp() finds it. A name
// in braces stands for the entries of an optional command, which its module has.
constexpr const char* kCommands = R"(
  new DIR                  creates a project: an actor, its node and its test; the name of the
                           program is the last part of DIR
  dev [PROGRAM] [-- FLAG...]
                           runs a project on three nodes until Ctrl-C, with their data in .troupe.
                           Checks each new build against the data, and restarts the nodes in turn.
                           PROGRAM is build/NAME by default, in a folder NAME. The nodes get the
                           flags after --, with their number in place of {n}
{run}
  status                   shows the members, the coordinator, the shards and the actors
  doctor                   checks the nodes: ports, clocks, limits, disks, certificates and versions.
                           Says what to fix. The exit code is 1 if something is wrong now
  top                      shows what is wrong, calls per second and how long they take, and what
                           happens, live. Ends with q. Nodes show the same as a web page at /
  call TYPE/KEY METHOD [JSON]
                           calls an actor: `troupe call counter/visits add '{"by": 5}'`. The JSON has
                           the parameters, and - reads it from the standard input. Prints the results
  schema [TYPE]            lists the actor types, or shows the methods and the state of one type
  state TYPE/KEY           shows the state that an actor keeps, as JSON
  show TYPE/KEY            shows all that an actor has: its state, maps, reminders, waiting work, dead
                           letters and patches. --map NAME lists the entries of one map
  patch TYPE/KEY JSON      changes fields of a state: `troupe patch Wallet/ann '{"cents": 500}'`.
                           Only shows the change, unless --version and --reason are given
  find TYPE INDEX [JSON]   looks actors up: `troupe find Order byStatus '{"status": "open"}'`
  indexes [TYPE]           lists the indexes, and says whether each is complete
  indexes rebuild [TYPE]   fills them again, as after old disks were put back; needs --yes
  actors ls TYPE[/PREFIX]  lists the actors of a type: `troupe actors ls Order --where 'total > 100'`
  actors count TYPE[/PREFIX]
                           counts them
{actors workflows}
  actors rm TYPE/KEY...    erases actors, also suspended or stuck ones. Their open calls fail
{import}
{sql}
{changes}
  backup DIR               copies the running cluster into a directory; --verify checks a backup.
                           Here and in restore, - in place of DIR is a pipe with a full backup
{archive}
{history}
  restore DIR              copies the actors of a backup into a new cluster, which may have another
                           number of nodes. The cluster is then held: it only serves reads.
                           --without TYPE leaves a type out, and --at TIME chooses an archive's point
  restore --give-up        ends an interrupted restore, without the actors that are missing
  release --as-service     lets a restored cluster run in place of the one that was backed up
  release --as-copy        lets it run as a copy, which reaches only the hosts of --allow
{files}
  rolling-restart          stops one node after the other, waits until it is back with all replicas,
                           and watches it. Stops at a crash or at rising errors, and says how to go
                           back. systemd, Kubernetes or the like must start the nodes again
  raise-level [LEVEL]      ends an upgrade of troupe: lets the nodes write the formats of the new
                           version. Older programs can then no longer be nodes; needs --yes
  trace TYPE/KEY           shows the calls of an actor as they happen
  resume TYPE/KEY          ends the suspension of an actor, so that it is tried again at once
{workflows}
{compensate}
{markers}
  runs [show] [WHICH]      lists the methods that are paused, or have been running for more than a
                           second; show adds their parameters. WHICH is an id, TYPE/KEY, or the
                           beginning of such names and *
  runs retry WHICH         replays paused runs, also those that have crashed a node
  runs accept WHICH        replays paused runs, and lets their recorded effects stand for those that
                           differ; needs --yes
  runs end WHICH           ends paused runs, or any run by its id. Their effects stay; needs --yes
  dead-letters [show] [WHICH]
                           lists the work that has failed while nobody waited for it. WHICH
                           is an id, TYPE/KEY, or the beginning of such names and *
  dead-letters retry WHICH
                           tells them again, unless they have had effects
  dead-letters discard WHICH
                           deletes them; needs --yes
  waits [TYPE/KEY]         lists locked actors, and one-way calls that wait. A name that ends
                           with * stands for all that begin so
  unlock TYPE/KEY[*]       aborts the transaction that locks an actor, unless it is committed
  drop-calls TYPE/KEY[*]   lets the one-way calls that wait for an actor fail; needs --yes
  subscribers Topic/KEY    lists the actors that have subscribed to a topic, the slowest first
  unsubscribe Topic/KEY TYPE/KEY
                           removes a subscriber, such as one that holds the topic up; needs --yes
  recover [SHARD...]       starts LOST shards again without their state: the named ones, or all
  recover --node HOST:PORT
                           lets the cluster continue from this node after a majority of the
                           voters was lost for good. Removes all nodes that do not answer, with
                           their replicas, so make sure that these nodes do not run. Is refused
                           while a majority of the voters answers
  salvage [SHARD...]       lists the records that are damaged on all replicas. With --yes, gives
                           them up, so that their shards and actors go on with what is left
  declare-lost SHARD...    gives up all replicas of shards that have no primary, so that `recover`
                           can start these shards again
  resolve-fork             chooses the history with which forked shards go on: --keep NODE for the
                           one that a node has brought back, or --keep-current; needs --yes
  remove-node NAME         makes the cluster smaller. A node that is down is forgotten. One that
                           runs first hands over all that it has, and then idles; needs --yes
  confirm-clock            says that the time is right after a large jump of the clock, so that
                           actors expire again. `status` tells when that is needed; needs --yes
  certs [DIR]              makes an authority and certificates for nodes and for a client, with
                           which they encrypt their connections (nodes: --certs DIR/node)
  certs revoke WHO [DIR]   revokes the certificates of a client, of `node`, or the one in a file
  certs rotate [DIR]       takes the next of three steps to a new authority and gossip key
  completion bash|zsh      prints a script that completes commands, types and methods in the shell
  help [COMMAND]           shows this text, or one command with its flags; --all shows every command
)";

struct StatusRequest {
  ClusterAccess cluster;
  std::string actor;  // The actor for the command `resume`, as TYPE/KEY.
  bool watch = false;
};

absl::StatusOr<StatusRequest> ReadArguments(const std::string& command,
                                            const std::vector<std::string>& arguments) {
  StatusRequest request;
  const bool resumes = command == "resume";
  Flags flags;
  AddClusterFlags(flags, request.cluster);
  if (!resumes)
    flags.Switch("watch", request.watch, "Shows it again every second, until interrupted.");
  if (resumes) {
    flags.Words("resume: expected one actor, got", [&request](const std::string& word) {
      return std::exchange(request.actor, word).empty();
    });
  }
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (resumes && request.actor.find('/') == request.actor.npos) {
    return absl::InvalidArgumentError("resume: expected TYPE/KEY, as `troupe status` shows it");
  }
  return request;
}

int ShowStatus(const StatusRequest& request) {
  Connection connection(request.cluster);
  auto& wait_scope = connection.machine->wait_scope();
  Client& client = connection.client;
  const bool terminal = ::isatty(STDOUT_FILENO) == 1;
  const Paint paint =
      terminal && std::getenv("NO_COLOR") == nullptr ? Paint::kColours : Paint::kPlain;
  while (true) {
    auto report = AskForStatus(client, kAnswerLimit + connection.link_time).wait(wait_scope);
    const std::string text = request.cluster.json ? ToJson(report) : ToTable(report, paint);
    const bool clear = request.watch && terminal && !request.cluster.json;
    std::cout << (clear ? "\x1b[H\x1b[2J" : "") << text
              << (request.watch && !clear && !request.cluster.json ? "\n" : "") << std::flush;
    const bool bad = FindingsOf(report).front().grade == Grade::kBad;
    if (!request.watch || !std::cout) return bad && !request.cluster.json ? 3 : 0;
    connection.machine->control().timer().afterDelay(kWatchPause).wait(wait_scope);
  }
}

int ResumeActor(const StatusRequest& request) {
  Connection connection(request.cluster);
  auto& wait_scope = connection.machine->wait_scope();
  Client& client = connection.client;
  const auto actor = ActorNamed(request.actor, *ClientAccess(client).map());
  if (!actor.ok()) throw Failed(std::string(actor.status().message()));
  client.Unsuspend(*actor, kResumeLimit).Wait(wait_scope);
  std::cout << request.actor << " is tried again with its next call, timer or reminder"
            << std::endl;
  return 0;
}

// The commands that call actors. Each kind of error has an exit code of its own.
constexpr std::initializer_list<const char*> kCallingCommands = {
    "call", "schema", "state", "actors", "show", "patch", "find", "indexes"};

int RunCalling(const std::string& command, const std::vector<std::string>& arguments,
               const ModuleCommands& modules) {
  if (command == "actors") return RunActorsCommand(arguments, modules);
  if (command == "show" || command == "patch") return RunShowCommand(command, arguments);
  if (command == "find") return RunFindCommand(arguments);
  if (command == "indexes") return RunIndexesCommand(arguments);
  return RunCallCommand(command, arguments);
}

int CallAndJudge(const std::string& command, const std::vector<std::string>& arguments,
                 const ModuleCommands& modules) {
  int code = 0;
  auto failure = kj::runCatchingExceptions([&] { code = RunCalling(command, arguments, modules); });
  KJ_IF_MAYBE (e, failure) {
    PrintError(Words(*e));
    switch (e->getType()) {
      case kj::Exception::Type::OVERLOADED:
        return 3;
      case kj::Exception::Type::DISCONNECTED:
        return 4;
      case kj::Exception::Type::UNIMPLEMENTED:
        return 5;
      default:
        return 1;
    }
  }
  return code;
}

int RunStatus(const std::string& command, const std::vector<std::string>& arguments) {
  auto request = ReadArguments(command, arguments);
  if (!request.ok()) return RefuseArguments(request.status());
  return command == "resume" ? ResumeActor(*request) : ShowStatus(*request);
}

int Operate(const std::string& command, const std::vector<std::string>& arguments) {
  auto request = ReadOperatorCommand(command, arguments);
  if (request.ok()) return RunOperatorCommand(*request);
  return RefuseArguments(request.status());
}

using Arguments = std::vector<std::string>;

std::vector<Subcommand> Commands(const ModuleCommands& modules);

// Returns the names of the commands that users may type.
std::vector<std::string> CommandNames(const ModuleCommands& modules) {
  std::vector<std::string> names = {"help"};
  for (const Subcommand& command : Commands(modules)) {
    if (command.help != Subcommand::Help::kHidden) names.push_back(command.name);
  }
  return names;
}

int PrintCompletion(const Arguments& arguments, const ModuleCommands& modules) {
  const std::string script =
      arguments.size() == 1 ? CompletionFor(arguments[0], CommandNames(modules), modules) : "";
  if (script.empty()) {
    std::cerr << "troupe: completion: expected bash or zsh\n";
    return 2;
  }
  std::cout << script;
  return 0;
}

// `modules` must outlive the commands.
std::vector<Subcommand> Commands(const ModuleCommands& modules) {
  std::vector<Subcommand> out = {
      {"certs", RunCertsCommand},
      {"completion", [&modules](const Arguments& rest) { return PrintCompletion(rest, modules); }},
      {"dev", RunDevCommand},
      {"doctor", RunDoctorCommand},
      {"new", RunNewCommand},
      {"top", RunTopCommand},
      {"rolling-restart", RunRestartCommand},
      {"release", RunReleaseCommand},
      {"trace", RunTraceCommand}};
  out.insert(out.end(), modules.commands.begin(), modules.commands.end());
  auto add = [&out](std::initializer_list<const char*> names, auto run) {
    for (const std::string name : names) {
      out.push_back({name, [name, run](const Arguments& rest) { return run(name, rest); }});
    }
  };
  add({"status", "resume"}, RunStatus);
  add(kCallingCommands, [&modules](const std::string& name, const Arguments& rest) {
    return CallAndJudge(name, rest, modules);
  });
  add({"recover", "declare-lost", "resolve-fork", "remove-node", "raise-level", "confirm-clock"},
      Operate);
  add({"waits", "unlock", "drop-calls"}, RunWaitsCommand);
  add({"runs", "dead-letters"}, RunRepairCommand);
  add({"salvage"}, RunSalvageCommand);
  add({"subscribers", "unsubscribe"}, RunSubscribersCommand);
  add({"backup", "restore"}, [&modules](const std::string& name, const Arguments& rest) {
    return RunBackupCommand(name, rest, modules);
  });
  return out;
}

// Returns kCommands with the entries of the modules that are built.
std::string HelpEntries(const ModuleCommands& modules) {
  std::string text = kCommands;
  for (const OptionalCommand& command : kOptionalCommands) {
    const auto found = modules.help_entries.find(command.name);
    const std::string entries = found == modules.help_entries.end() ? "" : found->second;
    absl::StrReplaceAll({{absl::StrCat("\n{", command.name, "}"), entries}}, &text);
  }
  return text;
}

std::string Overview(const ModuleCommands& modules) {
  return absl::StrCat(
      "usage: troupe COMMAND [FLAG]...\n", HelpEntries(modules),
      "\n`troupe COMMAND --help` lists the flags and exit codes of a command. Commands find the "
      "cluster by\n--nodes HOST:PORT,... or the variable TROUPE_NODES.\n");
}

std::string ExitCodesOf(const std::string& command) {
  const bool calls = std::ranges::count(kCallingCommands, command) > 0;
  return absl::StrCat(
      "Exit codes: 0 the command has succeeded; 1 it has failed or was refused, or a node did not "
      "answer;\n2 the command line is not valid",
      calls ? "; 3 the cluster is overloaded or too slow, so try again later;\n4 no node can be "
              "reached; 5 there is no such type or method"
      : command == "restore" ? "; 3 the actors are restored, but blobs are missing"
      : command == "import"
          ? "; 3 some rows are rejected, and all others are imported;\n4 it is not known whether "
            "some rows ran"
      : command == "status"
          ? "; 3 something is badly wrong, as when writes are refused, actors cannot be\n"
            "called or many calls fail. With --json, see `grade` instead"
          : "",
      ".\n");
}

// The command itself prints its flags, so the help has exactly those that it reads.
void ShowHelp(const Subcommand& command, const ModuleCommands& modules) {
  std::cout << "usage: troupe " << command.name << " ...\n\n";
  const std::string entries = HelpEntries(modules);
  bool is_its_entry = false;
  for (const absl::string_view line : absl::StrSplit(entries, '\n', absl::SkipEmpty())) {
    if (line[2] != ' ') is_its_entry = absl::StartsWith(line, "  " + command.name + " ");
    if (is_its_entry) std::cout << line << "\n";
  }
  if (command.name != "new" && command.name != "completion") {  // These have no flags.
    std::cout << "\nFlags:\n";
    command.run({"--help"});
  }
  std::cout << "\n" << ExitCodesOf(command.name);
}

int RefuseCommand(const std::string& name, const ModuleCommands& modules) {
  for (const OptionalCommand& command : kOptionalCommands) {
    if (name == command.name && !modules.help_entries.contains(name))
      return RefuseMissingModule(name, command.module);
  }
  std::cerr << "troupe: no command \"" << name << "\"; the nearest known is "
            << NearestWord(name, CommandNames(modules)) << ", and `troupe help` lists all\n";
  return 2;
}

int Run(const Arguments& arguments, const ModuleCommands& modules) {
  if (arguments.empty()) {
    std::cerr << Overview(modules);
    return 2;
  }
  const std::string& name = arguments.front();
  const Arguments rest(arguments.begin() + 1, arguments.end());
  if (name == "--version") {
    std::cout << "troupe " << kVersion << "\n";
    return 0;
  }
  const std::vector<Subcommand> commands = Commands(modules);
  if (name == "help" || name == "--help" || name == "-h") {
    if (!rest.empty() && !rest[0].starts_with('-')) return Run({rest[0], "--help"}, modules);
    std::cout << Overview(modules);
    if (rest != Arguments{"--all"}) return 0;
    for (const Subcommand& command : commands) {
      if (command.help != Subcommand::Help::kGenerated) continue;
      std::cout << "\n";
      ShowHelp(command, modules);
    }
    return 0;
  }
  const auto command = std::ranges::find(commands, name, &Subcommand::name);
  if (command == commands.end()) return RefuseCommand(name, modules);
  if (command->help != Subcommand::Help::kGenerated || !AsksForHelp(rest))
    return command->run(rest);
  ShowHelp(*command, modules);
  return 0;
}

// CMakeLists.txt defines one of these macros for each module that is built and has commands.
ModuleCommands CommandsOfBuiltModules() {
  ModuleCommands modules;
#ifdef TROUPE_HAS_ARCHIVE
  AddArchiveCommands(modules);
#endif
#ifdef TROUPE_HAS_COMPUTE
  AddComputeCommands(modules);
#endif
#ifdef TROUPE_HAS_IMPORT
  AddImportCommands(modules);
#endif
#ifdef TROUPE_HAS_REMINDERS
  AddRemindersCommands(modules);
#endif
#ifdef TROUPE_HAS_TRANSACTIONS
  AddTransactionsCommands(modules);
#endif
#ifdef TROUPE_HAS_SQL
  AddSqlCommands(modules);
#endif
#ifdef TROUPE_HAS_WORKFLOWS
  AddWorkflowsOfBackups(modules);
  AddWorkflowsCommands(modules);
  AddCompensateCommand(modules);
#endif
  return modules;
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) {
  // Ignore SIGPIPE. Otherwise, a write to a node that has ended would end this program, too.
  std::signal(SIGPIPE, SIG_IGN);
  try {
    return troupe::Run({argv + std::min(argc, 1), argv + argc}, troupe::CommandsOfBuiltModules());
  } catch (const kj::Exception& e) {
    troupe::PrintError(troupe::Words(e));
    return 1;
  }
}
