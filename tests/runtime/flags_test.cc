// Tests of Flags: how a command line sets the variables, and which errors wrong flags give.
#include "troupe/runtime/flags.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// The command line of a program with one flag of each kind, and with arguments that are not flags.
struct Program {
  Program() {
    flags.Number("nodes", nodes, {1, 9}, "How many nodes there are.");
    flags.Number("minutes", minutes, {0.1}, "How long it runs.");
    flags.Text("name", "NAME", name, "The name.");
    flags.Switch("json", json, "Prints JSON.");
    flags.Add({"side", "SIDE", "", "left or right", "The side."}, [this](const std::string& value) {
      side = value;
      return value == "left" || value == "right";
    });
    flags.Words("expected a file, got", [this](const std::string& word) {
      files.push_back(word);
      return !word.starts_with('-');
    });
  }
  // Returns the error message, or an empty string.
  std::string Read(const std::vector<std::string>& arguments) {
    return std::string(flags.Read(arguments).message());
  }

  int nodes = 3;
  double minutes = 1.5;
  std::string name = "a";
  bool json = false;
  std::string side;
  std::vector<std::string> files;
  Flags flags;
};

TEST(Flags, SetTheirVariables) {
  Program program;
  EXPECT_EQ(program.Read(
                {"x", "--nodes", "5", "--minutes=0.5", "--json", "y", "--name=", "--side", "left"}),
            "");
  EXPECT_EQ(program.nodes, 5);
  EXPECT_EQ(program.minutes, 0.5);
  EXPECT_EQ(program.name, "");
  EXPECT_TRUE(program.json);
  EXPECT_EQ(program.side, "left");
  EXPECT_THAT(program.files, ElementsAre("x", "y"));
  EXPECT_EQ(program.Read({"--json=false", "--nodes=6", "--nodes=7"}), "");
  EXPECT_FALSE(program.json);
  EXPECT_EQ(program.nodes, 7);
}

TEST(Flags, ErrorsSayWhatWasExpected) {
  Program program;
  EXPECT_EQ(program.Read({"--nodes=10"}),
            "--nodes: expected a whole number from 1 to 9, got \"10\"");
  EXPECT_EQ(program.Read({"--nodes", "2x"}),
            "--nodes: expected a whole number from 1 to 9, got \"2x\"");
  EXPECT_EQ(program.Read({"--minutes=nan"}), "--minutes: expected a number from 0.1, got \"nan\"");
  EXPECT_EQ(program.Read({"--side=up"}), "--side: expected left or right, got \"up\"");
  EXPECT_EQ(program.Read({"--side"}), "--side: expected left or right after it, got nothing");
  EXPECT_EQ(program.Read({"--name"}), "--name: expected a value after it, got nothing");
  EXPECT_EQ(program.Read({"--json=1"}), "--json: expected true or false, got \"1\"");
  EXPECT_EQ(program.Read({"--node=1"}), "unknown flag --node; the nearest known is --nodes");
  EXPECT_EQ(program.Read({"-x"}), "expected a file, got \"-x\"");
  EXPECT_EQ(std::string(Flags().Read({"x"}).message()), "expected a flag, got \"x\"");
}

TEST(Flags, CountTheArgumentsOfTheirOwnFlags) {
  const Program program;
  EXPECT_EQ(program.flags.CountArguments("--nodes"), 2u);
  for (const char* whole : {"--nodes=5", "--name=", "--json", "--json=false"})
    EXPECT_EQ(program.flags.CountArguments(whole), 1u) << whole;
  for (const char* other : {"", "--", "nodes", "-nodes", "--node", "--nodes-here=1", "--help"})
    EXPECT_EQ(program.flags.CountArguments(other), 0u) << other;
}

TEST(Flags, HelpShowsWhatIsExpectedAndTheDefaults) {
  const std::string help = Program().flags.Help();
  EXPECT_THAT(help,
              HasSubstr("  --nodes N                How many nodes there are. Expects a whole "
                        "number from 1 to 9. [3]\n"));
  EXPECT_THAT(help, HasSubstr("  --name NAME              The name. [a]\n"));
  EXPECT_THAT(help, HasSubstr("  --json                   Prints JSON.\n"));
  EXPECT_TRUE(AsksForHelp({"x", "-h"}));
  EXPECT_FALSE(AsksForHelp({"--helpful"}));
}

}  // namespace
}  // namespace troupe
