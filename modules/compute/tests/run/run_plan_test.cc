// Tests of the parts of `troupe run` that do no I/O: its command line, its lists of machines, its
// messages, and Roster, which tracks its nodes.
#include "run/run_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "run/run_program.h"
#include "run/run_roster.h"
#include "run/run_saved_step.h"

namespace troupe {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::Optional;
using Table = std::vector<std::pair<std::string, std::string>>;

// Returns a text like "me@a:4/8 b:1", or the error message.
std::string Shown(const absl::StatusOr<RunMachines>& machines) {
  if (!machines.ok()) return std::string(machines.status().message());
  return absl::StrJoin(*machines, " ", [](std::string* out, const RunMachine& machine) {
    absl::StrAppend(out, machine.user, machine.user.empty() ? "" : "@", machine.name, ":",
                    machine.slots);
    if (machine.slots_max != 0) absl::StrAppend(out, "/", machine.slots_max);
  });
}

absl::StatusOr<RunOptions> Options(const std::string& line) {
  return ReadRunOptions(absl::StrSplit(line, ' ', absl::SkipEmpty()));
}

absl::StatusOr<RunPlan> Plan(const std::string& line,
                             std::map<std::string, std::string> environment = {}) {
  return PlanRun(Options(line).value(),
                 {"own", "/bin/troupe", "/work", std::move(environment),
                  [](const std::string&) -> absl::StatusOr<std::string> { return "f slots=2"; }});
}

TEST(RunMachines, ReadsAList) {
  for (const auto& [text, machines] :
       Table{{"a", "a:1"},
             {"a:4,me@b.org:2", "a:4 me@b.org:2"},
             {"a,b,a:2,a", "a:4 b:1"},
             {"10.0.0.1:3,[fe80::1]:2,me@[::1]", "10.0.0.1:3 fe80::1:2 me@::1:1"}}) {
    EXPECT_EQ(Shown(ParseMachineList(text)), machines);
  }
  for (const char* text : {"", "a,", "a:", "a:0", "a:-1", "a:1025", "a:x", "a:1:2", "@a",
                           "-oProxyCommand", "-x@a", "a b", "a;b", "$(x)"}) {
    EXPECT_THAT(Shown(ParseMachineList(text)), HasSubstr("--hosts: expected [USER@]HOST")) << text;
  }
}

TEST(RunMachines, ReadsAHostfile) {
  for (const auto& [text, machines] :
       Table{{"a\nb slots=4\n", "a:0 b:4"},
             {"# all\r\n\r\n  me@a\tslots = 2  max_slots=3 # two\r\n", "me@a:2/3"},
             {"a\nb\na\na", "a:3 b:0"},
             {"a slots=2\na slots=3", "a:5"},
             {"a max-slots=6\nb cpu=2\n::1 count=3", "a:6/6 b:2 ::1:3"},
             {"a:4\nb\nme@c:2 binding=user:0,1", "a:4 b:0 me@c:2"},
             {"fd00::1\n[fd00::2]:3", "fd00::1:0 fd00::2:3"},
             {"\xef\xbb\xbfn 8 all.q@n UNDEFINED", "n:8"},
             {"a username=me port=2222 slots=2", "me@a:2"},
             {"a port=1\na port=2", "f:2: expected the same port as before, got \"a\""},
             {"# none\n", "f names no machine"},
             {"a\nb slot=2",
              "f:2: expected slots=N or max_slots=N, with N from 1 to 1024, got \"b slot=2\""},
             {"a slots=",
              "f:1: expected slots=N or max_slots=N, with N from 1 to 1024, got \"a slots=\""},
             {"a slots=3 max_slots=2",
              "f:1: expected no more slots than max_slots, got \"a slots=3 max_slots=2\""},
             {"=", "f:1: expected [USER@]HOST[:SLOTS] at the start of the line, got \"=\""},
             {"me@a\nyou@a", "f:2: expected the same user as before for a, got \"you\""}}) {
    EXPECT_EQ(Shown(ParseHostfile(text, "f")), machines);
  }
}

TEST(RunMachines, ReadsTheVariablesOfSlurm) {
  for (const auto& [list, machines] : Table{{"a", "a:1"},
                                            {"n[08-10,3],gpu", "n08:1 n09:1 n10:1 n3:1 gpu:1"},
                                            {"n[9-10]-ib", "n9-ib:1 n10-ib:1"},
                                            {"r[1-2]n[0,5]", "r1n0:1 r1n5:1 r2n0:1 r2n5:1"}}) {
    EXPECT_EQ(Shown(ParseSlurmMachines(list, "")), machines);
  }
  EXPECT_EQ(Shown(ParseSlurmMachines("n[1-4]", "2(x3),1")), "n1:2 n2:2 n3:2 n4:1");
  for (const char* list : {"", "n[", "n]", "n[]", "n[2-1]", "n[1-2-3]", "n[a]", "a,,b", "n[[1]]"}) {
    EXPECT_THAT(Shown(ParseSlurmMachines(list, "")), HasSubstr("expected host names such as"))
        << list;
  }
  for (const char* list : {"n[1-257]", "n[0-999999999]m[0-999999999]k[0-999999999]"}) {
    EXPECT_THAT(Shown(ParseSlurmMachines(list, "")), HasSubstr("at most 256 machines")) << list;
  }
  for (const char* tasks : {"2", "2(x3)", "2(x2", "0,1", "x", "1(x)", "1(x999999999)"}) {
    EXPECT_THAT(Shown(ParseSlurmMachines("a,b", tasks)), HasSubstr("SLURM_TASKS_PER_NODE"))
        << tasks;
  }
}

TEST(RunMachines, RanksFillTheSlotsAndThenSpreadEvenly) {
  struct Row {
    const char* hostfile;
    int ranks;
    const char* nodes;
  };
  for (const Row& row : std::vector<Row>{
           {"a slots=3", 0, "012"},
           {"a slots=3", 1, "0"},
           {"a slots=3", 2, "01"},
           {"a slots=3", 8, "00011122"},
           {"a slots=4\nb slots=2", 0, "001122"},
           {"a slots=2\nb slots=2\nc slots=2\nd slots=2", 5, "00112"},
           {"a slots=1\nb slots=1 max_slots=1\nc slots=2", 7, "0001222"},
           {"a max_slots=2", 3, "the max_slots of the machines allow only 2 ranks, not 3"},
           {"a slots=1024\nb slots=1", 0,
            "the machines have 1025 slots, but a team has at most 1024 ranks: set -n"}}) {
    const RunMachines machines = ParseHostfile(row.hostfile, "f").value();
    const auto nodes = PlaceRanks(machines, PlaceNodes(machines.size(), 3), row.ranks);
    EXPECT_EQ(nodes.ok() ? absl::StrJoin(*nodes, "") : std::string(nodes.status().message()),
              row.nodes);
  }
}

TEST(RunMachines, ANodeListensAtAnAddressOfItsOwnMachine) {
  EXPECT_EQ(ChooseNodeAddress({"10.0.0.1", "10.1.0.1"}, {"127.0.1.1", "10.1.0.1", "10.0.0.1"}),
            "10.1.0.1");
  EXPECT_EQ(ChooseNodeAddress({"10.0.0.1", "10.1.0.1"}, {"8.8.8.8"}), "10.0.0.1");
  EXPECT_EQ(ChooseNodeAddress({}, {"8.8.8.8"}), "127.0.0.1");
}

TEST(RunOptions, ArgumentsAfterTheProgramBelongToTheRanks) {
  const auto options = Options("-np 8 --quiet --team=f --node-flag --workers=2 ./p -n 3 --help");
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->team.ranks, 8);
  EXPECT_EQ(options->program, "./p");
  EXPECT_FALSE(options->help);
  EXPECT_THAT(options->node_flags, ElementsAre("--workers=2"));
  EXPECT_THAT(options->team.arguments, ElementsAre("-n", "3", "--help"));
  EXPECT_EQ(Options("-n4 -- -p")->program, "-p");
  EXPECT_TRUE(Options("-n 2 --help")->help);
}

TEST(RunOptions, AnErrorNamesTheFlag) {
  for (const auto& [line, error] :
       Table{{"-n 2", "expected a program"},
             {"-n", "--ranks: expected a number from 1 to 1024 after it"},
             {"-n 1025 p", "--ranks: expected"},
             {"--hostfil f p", "the nearest known is --hostfile"},
             {"-z p", "expected a flag, got \"-z\""},
             {"--tag-output p", "--tag-output of mpirun is not supported: "},
             {"--map-by node p", "place the ranks with --hosts or --ppn"},
             {"--kill-after 5 p", "--kill-after: expected a time"},
             {"--replicas 4 p", "--replicas: expected"},
             {"--ports 9-8 p", "--ports: expected"},
             {"--node-flag workers p", "--node-flag: expected"},
             {"--hosts a --nodes-here 3 p", "does not go with --hosts"},
             {"--insecure --certs c p", "does not go with --certs"}}) {
    EXPECT_THAT(std::string(Options(line).status().message()), HasSubstr(error)) << line;
  }
}

TEST(RunOptions, UnderstandsTheFlagsOfMpirun) {
  const auto options = Options(
      "--allow-run-as-root --mca btl self --bind-to=core -host a:2 -H b -genv A 1 -genv B=2 -x C "
      "--env D --map-by ppr:3:node -wdir /w -machinefile f --np=5 --map-by :OVERSUBSCRIBE p -f");
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(Shown(options->machines), "a:2 b:1");
  EXPECT_THAT(options->variables, ElementsAre("OMPI_MCA_btl=self", "A=1", "B=2", "C", "D"));
  EXPECT_EQ(options->ranks_per_machine, 3);
  EXPECT_EQ(options->directory, "/w");
  EXPECT_EQ(options->hostfile, "f");
  EXPECT_EQ(options->team.ranks, 5);
  EXPECT_THAT(options->team.arguments, ElementsAre("-f"));
}

TEST(RunProgram, IsANodeOrARankOrRefused) {
  RunSurroundings here{"own", "/bin/troupe", "/work", {{"PATH", "/none:/bin"}}};
  here.read_executable = [](const std::string& path) {
    return std::map<std::string, std::optional<Executable>>{
        {"/bin/env", Executable()},
        {"/work/./heat", Executable{true}},
        {"/old", Executable{false, {"libtroupe_mpi.so"}}},
        {"/other", Executable{false, {"libc.so.6", "libmpi.so.40"}}}}[path];
  };
  for (const auto& [line, outcome] :
       Table{{"env", "rank env"},
             {"heat", "node ./heat"},
             {"/other", "rank /other"},
             {"./env", "cannot start ./env: there is no such executable file"},
             {"/old", "/old is linked with troupe's library, but with no MPI"},
             {"env : -n 2 env", "all ranks run the same command"}}) {
    const auto found = ResolveProgram(*Options(line), here);
    const char* role = found.ok() && found->role == ProgramRole::kNode ? "node " : "rank ";
    EXPECT_THAT(found.ok() ? role + found->program : found.status().ToString(), HasSubstr(outcome));
  }
}

TEST(Executable, NamesItsLibraries) {
  EXPECT_THAT(ReadExecutable("/bin/sh").value().libraries, Contains("libc.so.6"));
  EXPECT_FALSE(ReadExecutable("/bin/sh")->is_node);
  EXPECT_FALSE(ReadExecutable("/bin"));
}

TEST(RunPlan, GivesTheTeamTheSlotsOfEachMachine) {
  const std::string line = "--as rank --hosts a,b --ppn 2 -n 5 dir/p x";
  const TeamOptions team = PlanTeam(*Options(line), *Plan(line), {8, 8, 8}).value();
  EXPECT_THAT(team.nodes, ElementsAre("n1", "n1", "n2", "n3", "n3"));
  EXPECT_THAT(team.slots.at(0).nodes, ElementsAre("n1", "n2"));
  EXPECT_EQ(team.slots.at(0).count, 3);
  EXPECT_EQ(team.slots.at(1).count, 2);
  EXPECT_THAT(team.arguments, ElementsAre("p", "x"));
}

TEST(RunPlan, TakesMachinesFromTheFlagThenTheFileThenSlurm) {
  const std::map<std::string, std::string> slurm = {{"SLURM_JOB_NODELIST", "s"}};
  for (const auto& [line, machines] : Table{{"--hostfile f --hosts a p", "a:1"},
                                            {"--hostfile f p", "f:2"},
                                            {"p", "s:1"},
                                            {"--nodes-here 5 p", "localhost:5"}}) {
    EXPECT_EQ(Shown(Plan(line, slurm)->machines), machines);
  }
  EXPECT_EQ(Shown(Plan("p")->machines), "localhost:3");
}

TEST(RunPlan, HasThreeNodesAndAZoneForEachMachine) {
  const RunPlan plan = Plan("--hosts own,b p").value();
  EXPECT_THAT(plan.machine_of_node, ElementsAre(0, 0, 1));
  EXPECT_THAT(plan.nodes[1].keeper, ElementsAre("/bin/troupe", "keep-node"));
  EXPECT_THAT(plan.nodes[1].command, Contains("--zone=host1"));
  EXPECT_THAT(plan.nodes[2].keeper, Contains("b"));
  EXPECT_THAT(plan.nodes[2].command, Contains("--zone=host2"));
  EXPECT_THAT(plan.nodes[2].command, Not(Contains("--insecure")));
}

TEST(RunPlan, SharesTheWorkingDirectoryAndThePathsInTheArguments) {
  std::vector<std::string> flags = Plan("p 7 /in --out=../x a,/")->nodes[0].command;
  std::erase_if(flags, [](const std::string& flag) { return !flag.starts_with("--shared-dirs"); });
  EXPECT_THAT(flags, ElementsAre("--shared-dirs=.", "--shared-dirs=/in", "--shared-dirs=../x"));
}

TEST(RunPlan, HasFiveNodesForThreeReplicas) {
  EXPECT_EQ(Plan("--replicas 3 p")->nodes.size(), 5u);
  EXPECT_THAT(Plan("--replicas 3 --hosts a,b,c p")->machine_of_node, ElementsAre(0, 0, 1, 1, 2));
}

TEST(RunPlan, StaysOnTheLoopbackAddressOnlyIfAllMachinesDo) {
  EXPECT_TRUE(Plan("p")->on_loopback);
  EXPECT_TRUE(Plan("--hosts localhost,127.0.0.2 p")->on_loopback);
  EXPECT_FALSE(Plan("--hosts localhost,127.example.org p")->on_loopback);
}

TEST(RunPlan, RefusesAVariableThatIsNotSet) {
  EXPECT_EQ(Plan("-x A p").status().message(), "--env: A is not set here");
}

TEST(KeeperMessage, CarriesAllBytesInOneLine) {
  std::string bytes = "\\n";
  for (int byte = 0; byte < 256; ++byte) bytes += static_cast<char>(byte);
  const KeeperMessage message{"out", {bytes, "", "\\"}};
  const std::string line = message.Encode();
  EXPECT_EQ(line.find('\n'), line.size() - 1);
  EXPECT_EQ(KeeperMessage::Decode(line), message);
  EXPECT_EQ(KeeperMessage::Decode("a\tb\\\r\n"), (KeeperMessage{"a", {"b\\"}}));
}

TeamStatus Saved(uint64_t step, int restarts = 0, std::optional<uint64_t> restored = {}) {
  TeamStatus status;
  status.saved_step = step;
  status.restarts = restarts;
  status.restored_step = restored;
  return status;
}

TEST(SavedStepWatch, DoesNotTrustTheStepFromWhichTheTeamStartsAgain) {
  SavedStepWatch watch;
  watch.OnStatus(Saved(1), 0);
  EXPECT_TRUE(watch.HasAllReplicas(0));
  EXPECT_FALSE(watch.HasAllReplicas(1));
  watch.OnStatus(Saved(2), 1);
  EXPECT_FALSE(watch.HasAllReplicas(1));
  watch.OnStatus(Saved(2, 1, 2), 1);
  EXPECT_FALSE(watch.HasAllReplicas(1));
  watch.OnStatus(Saved(3, 1, 2), 1);
  EXPECT_TRUE(watch.HasAllReplicas(1));
}

TEST(SavedStepWatch, WaitsForTwoStepsAfterTheDeathOfANodeWithoutRanks) {
  SavedStepWatch watch;
  watch.OnStatus(Saved(1), 0);
  for (const uint64_t step : {2, 2, 3}) {
    watch.OnStatus(Saved(step), 1);
    EXPECT_FALSE(watch.HasAllReplicas(1));
  }
  watch.OnStatus(Saved(4), 1);
  EXPECT_TRUE(watch.HasAllReplicas(1));
}

class RosterTest : public ::testing::Test {
 protected:
  RosterTest() {
    std::vector<Founder> founders(3);
    for (size_t i = 0; i < 3; ++i) {
      founders[i].name = std::string(1, static_cast<char>('a' + i));
      founders[i].nonce = {1, i};
      founders[i].types = {{1, "Type"}};
      roster_.OnStarted(i);
    }
    map_ = Found({1, 1}, {.shards = 4}, founders);
    Publish();
  }
  void Publish() { roster_.OnMap(std::make_shared<const ClusterState>(map_)); }

  Roster roster_{{"a", "b", "c"}};
  ClusterState map_;
  const absl::Time now_ = absl::UnixEpoch();
};

TEST_F(RosterTest, ANewProcessIsNoMemberUntilTheMapHasIt) {
  EXPECT_TRUE(roster_.IsWhole());
  roster_.OnDeath(0);
  roster_.OnStarted(0);
  EXPECT_FALSE(roster_.IsMember(0));
  map_.nodes[0].boot = 9;
  map_.nodes[0].nonce = {2, 2};
  Publish();
  EXPECT_TRUE(roster_.IsMember(0));
  EXPECT_FALSE(roster_.IsWhole());  // The voter is still that of the dead process.
  map_.voters[0].id = {2, 2};
  Publish();
  EXPECT_TRUE(roster_.IsWhole());
}

TEST_F(RosterTest, TheClusterIsLostIfMostVotersStayDead) {
  roster_.OnDeath(0);
  EXPECT_EQ(roster_.WhyLost(now_ - absl::Hours(1)), std::nullopt);
  roster_.OnStarted(0);
  roster_.OnDeath(1);
  EXPECT_EQ(roster_.WhyLost(now_), std::nullopt);
  EXPECT_THAT(roster_.WhyLost(now_ + Roster::kDoubtTime),
              Optional(HasSubstr("2 of its 3 voting nodes")));
}

TEST_F(RosterTest, TheClusterIsLostWithAShard) {
  map_.shards[2].state = ShardState::kLost;
  Publish();
  EXPECT_THAT(roster_.WhyLost(now_), Optional(HasSubstr("all nodes with replicas")));
}

TEST_F(RosterTest, ANodeStandsStillIfItRunsButStaysDown) {
  map_.nodes[0].state = NodeState::kDown;
  Publish();
  EXPECT_FALSE(roster_.StandsStill(now_, 0));
  EXPECT_TRUE(roster_.StandsStill(now_ + Roster::kDoubtTime, 0));
  roster_.OnDeath(0);
  roster_.OnStarted(0);
  EXPECT_FALSE(roster_.StandsStill(now_ + absl::Hours(1), 0));
}

TEST_F(RosterTest, TriesAnUnreachableMachineUntilItReturns) {
  for (int i = 0; i < 1000; ++i) {
    ASSERT_EQ(roster_.OnDeath(0), absl::Milliseconds(100 << std::min(i, 7)));
  }
  EXPECT_TRUE(roster_.IsAway(0));
  roster_.OnStarted(0);
  map_.nodes[0].boot += 10;
  Publish();
  EXPECT_FALSE(roster_.IsAway(0));
  EXPECT_EQ(roster_.OnDeath(0), absl::Milliseconds(100));
}

}  // namespace
}  // namespace troupe
