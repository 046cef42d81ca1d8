// Tests of Diagnose(), which finds problems of the nodes' machines, such as wrong clocks.
#include "troupe/ops/status/diagnosis.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace troupe {
namespace {

using testing::HasSubstr;
const absl::Time kHere = absl::FromUnixSeconds(1'800'000'000);

// Returns a status report of three healthy nodes.
StatusReport HealthyReport() {
  StatusReport report;
  report.config.replicas = report.replicas_possible = 3;
  report.nodes_up = 3;
  for (const char* name : {"n1", "n2", "n3"}) {
    NodeRow node;
    node.name = name;
    node.state = "up";
    node.seen = "alive";
    node.address = "10.0.0.1:7100";
    node.answer.version = "1.0";
    node.answer.clock = kHere;
    node.answer.workers = 4;
    node.answer.figures = {.resident_bytes = 1 << 20,
                           .memory_max = 1 << 30,
                           .open_files = 50,
                           .files_max = 65536,
                           .disk_free = 50,
                           .disk_size = 100,
                           .disk_room = 30};
    report.nodes.push_back(node);
  }
  return report;
}

// Returns the text of the only problem that Diagnose() finds, or "none". The problem must have the
// grade `grade`.
std::string Wrong(const StatusReport& report, Grade grade) {
  std::string out = "none";
  for (const CheckResult& finding : Diagnose(report, kHere)) {
    if (finding.grade == Grade::kGood) continue;
    EXPECT_EQ(out, "none") << finding.text;
    EXPECT_EQ(finding.grade, grade) << finding.text;
    out = finding.text;
  }
  return out;
}

TEST(Diagnose, FindsNothingWrongWithGoodNodes) {
  EXPECT_EQ(Wrong(HealthyReport(), Grade::kGood), "none");
}

TEST(Diagnose, NamesANodeThatChecksNoPermissionsBesideOnesThatDo) {
  auto report = HealthyReport();
  report.nodes[0].answer.checks_rights = report.nodes[2].answer.checks_rights = true;
  EXPECT_THAT(Wrong(report, Grade::kWarning), HasSubstr("any caller gets past them through n2"));
  report.nodes[1].answer.checks_rights = true;
  EXPECT_EQ(Wrong(report, Grade::kGood), "none");
}

TEST(Diagnose, SaysNothingGoodOfANodeThatItDidNotReach) {
  auto report = HealthyReport();
  report.gone = {"n2"};
  report.nodes[1].answer.trouble = "refused";
  for (const CheckResult& result : Diagnose(report, kHere)) {
    if (result.grade != Grade::kGood) continue;
    EXPECT_THAT(result.text, HasSubstr("without n2 (not reached)"));
  }
  for (auto& node : report.nodes) node.answer.trouble = "refused";
  for (const CheckResult& result : Diagnose(report, kHere)) EXPECT_NE(result.grade, Grade::kGood);
}

TEST(Diagnose, NamesTheNodeWhoseClockIsWrong) {
  auto report = HealthyReport();
  report.nodes[1].answer.clock = kHere - absl::Seconds(90);
  EXPECT_THAT(Wrong(report, Grade::kBad),
              HasSubstr("the clock of n2 is 90.0 s behind the clocks of other nodes"));
}

TEST(Diagnose, KnowsWhenItsOwnClockIsWrong) {
  auto report = HealthyReport();
  for (auto& node : report.nodes) node.answer.clock = kHere - absl::Seconds(90);
  EXPECT_THAT(Wrong(report, Grade::kWarning),
              HasSubstr("the clock of this machine is 90.0 s ahead of the clocks of the nodes"));
}

TEST(Diagnose, NamesLowLimitsAndFullDisks) {
  auto report = HealthyReport();
  report.nodes[0].answer.figures.files_max = 1024;
  EXPECT_THAT(Wrong(report, Grade::kWarning), HasSubstr("n1 may open only 1024 files"));
  report = HealthyReport();
  report.nodes[0].answer.figures.open_files = 65000;
  EXPECT_THAT(Wrong(report, Grade::kBad), HasSubstr("n1 has opened 65000 of 65536 files"));
  report = HealthyReport();
  report.nodes[2].answer.figures.disk_free = 5;
  EXPECT_THAT(Wrong(report, Grade::kBad), HasSubstr("the disk of n3 has only"));
  report = HealthyReport();
  report.nodes[2].answer.figures.disk_room = 10;
  EXPECT_THAT(Wrong(report, Grade::kWarning), HasSubstr("the disk of n3 has room for only"));
  report = HealthyReport();
  report.nodes[2].answer.figures.resident_bytes = 1 << 30;
  EXPECT_THAT(Wrong(report, Grade::kBad), HasSubstr("n3 uses 1.1 GB of 1.1 GB of memory"));
}

TEST(Diagnose, NamesCertificatesThatExpireSoon) {
  auto report = HealthyReport();
  report.nodes[0].answer.figures.certificates_end = kHere + absl::Hours(49);
  EXPECT_THAT(Wrong(report, Grade::kWarning), HasSubstr("a certificate of n1 expires in 2 days"));
}

TEST(Diagnose, RepeatsWhatEachNodeReportsWhateverItsWords) {
  auto report = HealthyReport();
  report.nodes[0].answer.notice = "its disk is slow";
  report.nodes[1].answer.notice = "its datagrams are lost";
  EXPECT_THAT(Diagnose(report, kHere), ::testing::Contains(::testing::Field(
                                           &CheckResult::text, "n2: its datagrams are lost")));
}

TEST(Diagnose, NamesNodesOfAnotherVersion) {
  auto report = HealthyReport();
  report.nodes[2].answer.version = "1.1";
  EXPECT_THAT(Wrong(report, Grade::kWarning), HasSubstr("1.0 on n1, n2; 1.1 on n3"));
}

TEST(Diagnose, NamesANodeWhoseGossipDoesNotReachTheOthers) {
  auto report = HealthyReport();
  report.nodes[1].seen = report.nodes[0].answer.members["n2"] = "suspect";
  EXPECT_THAT(Wrong(report, Grade::kBad), HasSubstr("can reach 10.0.0.1:7100 by TCP and by UDP"));
  report.nodes[1].answer.steady_for = absl::Seconds(1);
  EXPECT_EQ(Wrong(report, Grade::kGood), "none") << "it has just started or was paused";
}

}  // namespace
}  // namespace troupe
