// Tests of EvidenceBoard, which decides whether a node is dead. Reports from two other nodes plus a
// refused connection are enough, and less is not. The exception is proof of death, such as seeing
// the process exit: one such report is enough.
#include "troupe/membership/evidence/evidence_board.h"

#include <algorithm>

#include "gtest/gtest.h"
#include "troupe/membership/map/apply.h"

namespace troupe {
namespace {

const absl::Time kFirstReport = absl::UnixEpoch() + absl::Hours(1);

class EvidenceBoardTest : public testing::Test {
 protected:
  using Verdict = EvidenceBoard::Verdict;

  static ClusterState MapOf(const std::vector<std::pair<std::string, std::string>>& nodes) {
    std::vector<Founder> founders;
    uint64_t nonce = 0;
    for (const auto& [name, address] : nodes) {
      founders.push_back({name, Id128{1, ++nonce}, {address}, "", {}, {}, {}});
    }
    return Found(Id128{9, 9}, ClusterConfig{}, founders);
  }
  static ClusterState FiveMachines() {
    return MapOf({{"a", "10.0.0.1:1"},
                  {"b", "10.0.0.2:1"},
                  {"c", "10.0.0.3:1"},
                  {"d", "10.0.0.4:1"},
                  {"e", "10.0.0.5:1"}});
  }
  void Say(const std::string& reporter, const std::string& subject, Evidence kind) {
    board_.Add(now_, map_, {reporter, subject, map_.FindNode(subject)->boot, kind});
  }
  NodeEntry& EntryOf(const std::string& name) {
    return *std::find_if(map_.nodes.begin(), map_.nodes.end(),
                         [&](const NodeEntry& node) { return node.name == name; });
  }
  Verdict Judge(const std::string& node) { return board_.Judge(now_, map_, node, Sign()); }
  EvidenceBoard::LastSign Sign() {
    return [this](const std::string&) { return sign_; };
  }
  std::vector<Command> Cut() { return board_.TakeCut(now_, map_, Sign()); }

  absl::Time now_ = kFirstReport;
  absl::Time sign_ = absl::InfinitePast();
  ClusterState map_ = FiveMachines();
  EvidenceBoard board_;
};

TEST_F(EvidenceBoardTest, OneReporterShowsNothing) {
  Say("a", "e", Evidence::LOST);
  Say("a", "e", Evidence::REFUSED);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, ANodeThatThreeCannotLinkToIsShownThoughItIsHeard) {
  sign_ = now_;
  Say("a", "e", Evidence::UNLINKED);
  Say("b", "e", Evidence::UNLINKED);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
  Say("c", "e", Evidence::UNLINKED);
  EXPECT_EQ(Judge("e"), Verdict::kShown);
}

TEST_F(EvidenceBoardTest, ADownNodeDecidesBetweenTheLastTwoIfTheyHaveNoLink) {
  const auto mark_down = [&](const char* name) {
    std::ranges::find(map_.nodes, name, &NodeEntry::name)->state = NodeState::kDown;
  };
  for (const char* node : {"b", "c"}) mark_down(node);
  for (const char* node : {"a", "b"}) Say(node, "e", Evidence::UNLINKED);
  EXPECT_EQ(Judge("e"), Verdict::kNothing) << "d can still say who is right";
  mark_down("d");
  Say("b", "e", Evidence::UNLINKED);
  EXPECT_EQ(Judge("e"), Verdict::kShown);
}

// Node a reaches both halves of a split network.
TEST_F(EvidenceBoardTest, OfNodesThatAreCutOffFromEachOtherOnlyTheWorstIsChosen) {
  const auto chosen = [&] {
    return board_.OneOfUnlinkedPair(now_, map_, "a").value_or(MarkDown{}).node;
  };
  for (const char* node : {"b", "c", "d"}) Say(node, "e", Evidence::CUT_OFF);
  EXPECT_EQ(chosen(), "") << "both ends must say so";
  for (const char* node : {"b", "c", "d"}) Say("e", node, Evidence::CUT_OFF);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
  EXPECT_EQ(chosen(), "e");
  map_.shards[0].isr = {EntryOf("e").boot};
  EXPECT_EQ(chosen(), "b") << "e has the last replica of a shard";
}

TEST_F(EvidenceBoardTest, AStrandedNodeGetsAsMuchTimeAsTheVotersNeedAtPresent) {
  absl::Duration proposal_time = absl::ZeroDuration();
  EvidenceBoard board({}, [&] { return proposal_time; });
  board.Add(now_, map_, {"a", "e", map_.FindNode("e")->boot, Evidence::STRANDED});
  now_ += absl::Seconds(1);
  proposal_time = absl::Seconds(2);
  EXPECT_EQ(board.Judge(now_, map_, "e", Sign()), Verdict::kNothing);
  proposal_time = absl::ZeroDuration();
  EXPECT_EQ(board.Judge(now_, map_, "e", Sign()), Verdict::kShown);
}

TEST_F(EvidenceBoardTest, ADownVoterRemembersThatAnotherNodeIsStranded) {
  EntryOf("a").state = NodeState::kDown;
  Say("a", "e", Evidence::STRANDED);
  EntryOf("a").state = NodeState::kUp;
  now_ += EvidenceOptions().stranded;
  EXPECT_EQ(Judge("e"), Verdict::kShown);
}

TEST_F(EvidenceBoardTest, AnEarlierCutDoesNotForgetAStrandedNode) {
  Say("a", "e", Evidence::STRANDED);
  Say("a", "d", Evidence::LOST);
  now_ = board_.wake();
  EXPECT_TRUE(Cut().empty());
  ASSERT_EQ(board_.wake(), kFirstReport + EvidenceOptions().stranded);
  now_ = board_.wake();
  EXPECT_EQ(Cut().size(), 1u);
}

TEST_F(EvidenceBoardTest, TwoReportersAndARefusalShow) {
  Say("a", "e", Evidence::LOST);
  Say("b", "e", Evidence::LOST);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
  Say("b", "e", Evidence::REFUSED);
  EXPECT_EQ(Judge("e"), Verdict::kShown);
}

TEST_F(EvidenceBoardTest, TheOnlyOtherOneSuffices) {
  map_ = MapOf({{"a", "10.0.0.1:1"}, {"b", "10.0.0.2:1"}});
  Say("a", "b", Evidence::LOST);
  Say("a", "b", Evidence::REFUSED);
  EXPECT_EQ(Judge("b"), Verdict::kShown);
}

TEST_F(EvidenceBoardTest, ReportersOnOneMachineCountAsOneUnlessAllAreThere) {
  map_ =
      MapOf({{"a", "10.0.0.1:1"}, {"b", "10.0.0.1:2"}, {"c", "10.0.0.3:1"}, {"d", "10.0.0.4:1"}});
  for (const auto* reporter : {"a", "b"}) {
    Say(reporter, "d", Evidence::LOST);
    Say(reporter, "d", Evidence::REFUSED);
  }
  EXPECT_EQ(Judge("d"), Verdict::kNothing);
  map_ =
      MapOf({{"a", "10.0.0.1:1"}, {"b", "10.0.0.1:2"}, {"c", "10.0.0.1:3"}, {"d", "10.0.0.1:4"}});
  EXPECT_EQ(Judge("d"), Verdict::kShown);
}

TEST_F(EvidenceBoardTest, ARefusalBeforeASignOfLifeShowsNothing) {
  for (const auto* reporter : {"a", "b"}) {
    Say(reporter, "e", Evidence::LOST);
    Say(reporter, "e", Evidence::REFUSED);
  }
  sign_ = now_ + absl::Milliseconds(1);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, OldEvidencesDoNotAgree) {
  Say("a", "e", Evidence::LOST);
  now_ += absl::Seconds(10);
  Say("b", "e", Evidence::LOST);
  Say("b", "e", Evidence::REFUSED);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, WhenMostAreLostAtOnceNobodyIs) {
  for (const auto* subject : {"c", "d", "e"}) {
    for (const auto* reporter : {"a", "b"}) {
      Say(reporter, subject, Evidence::LOST);
      Say(reporter, subject, Evidence::REFUSED);
    }
  }
  for (const auto* subject : {"c", "d", "e"}) EXPECT_EQ(Judge(subject), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, AnEndedProcessIsProofWhateverElseIsLost) {
  for (const auto* subject : {"c", "d", "e"}) Say("a", subject, Evidence::EXITED);
  for (const auto* subject : {"c", "d", "e"}) EXPECT_EQ(Judge(subject), Verdict::kProven);
}

TEST_F(EvidenceBoardTest, RefusalsAreProofWhereTheyAreTrusted) {
  EvidenceOptions options;
  options.trust_refused = true;
  EvidenceBoard trusting(options);
  for (const auto* reporter : {"a", "b"}) {
    for (auto kind : {Evidence::LOST, Evidence::REFUSED}) {
      trusting.Add(now_, map_, {reporter, "e", map_.FindNode("e")->boot, kind});
    }
  }
  EXPECT_EQ(trusting.Judge(now_, map_, "e", Sign()), Verdict::kProven);
}

TEST_F(EvidenceBoardTest, AnotherBootIsNotMeant) {
  board_.Add(now_, map_, {"a", "e", map_.FindNode("e")->boot + 1, Evidence::EXITED});
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, ACutGathersWhatFailsTogether) {
  Say("a", "d", Evidence::EXITED);
  EXPECT_TRUE(Cut().empty());
  now_ += absl::Milliseconds(5);
  Say("a", "e", Evidence::DEAD);
  now_ = board_.wake();
  EXPECT_EQ(now_, kFirstReport + absl::Milliseconds(10));
  const auto cut = Cut();
  ASSERT_EQ(cut.size(), 2);
  EXPECT_EQ(std::get<MarkDown>(cut[0]).node, "d");
  EXPECT_EQ(std::get<MarkDown>(cut[0]).grounds, MarkDown::Grounds::kProofOfDeath);
  EXPECT_EQ(std::get<MarkDown>(cut[1]).grounds, MarkDown::Grounds::kEvidence);
}

TEST_F(EvidenceBoardTest, WhatCompletesThePictureLateWaitsNoMore) {
  Say("a", "e", Evidence::LOST);
  now_ = board_.wake();
  EXPECT_TRUE(Cut().empty());
  now_ += absl::Milliseconds(30);
  Say("b", "e", Evidence::LOST);
  Say("b", "e", Evidence::REFUSED);
  EXPECT_EQ(board_.wake(), now_);
  EXPECT_EQ(Cut().size(), 1);
}

TEST_F(EvidenceBoardTest, AMarkDownThatIsNotChosenIsRetried) {
  Say("a", "d", Evidence::EXITED);
  now_ = board_.wake();
  EXPECT_EQ(Cut().size(), 1);
  now_ = board_.wake();
  ASSERT_NE(now_, absl::InfiniteFuture());
  const auto again = Cut();
  ASSERT_EQ(again.size(), 1);
  map_ = Apply(map_, again[0])->state;
  board_.OnMap(map_);
  now_ = board_.wake();
  EXPECT_TRUE(Cut().empty());
}

// ---- Evidence that is not enough: one test for each rule

TEST_F(EvidenceBoardTest, LinksLostByAllButRefusedToNobodyShowNothing) {
  for (const auto* reporter : {"a", "b", "c", "d"}) Say(reporter, "e", Evidence::LOST);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, RefusalsWithoutALostLinkShowNothing) {
  for (const auto* reporter : {"a", "b", "c", "d"}) Say(reporter, "e", Evidence::REFUSED);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, OneReporterHoweverOftenItSaysSoShowsNothing) {
  for (int i = 0; i < 100; ++i) {
    Say("a", "e", Evidence::LOST);
    Say("a", "e", Evidence::REFUSED);
    now_ += absl::Milliseconds(50);
    EXPECT_EQ(Judge("e"), Verdict::kNothing);
    EXPECT_TRUE(Cut().empty());
  }
}

TEST_F(EvidenceBoardTest, TwoRunsOfOneReporterCountAsOne) {
  Say("a", "e", Evidence::LOST);
  EntryOf("a").boot += 100;
  Say("a", "e", Evidence::LOST);
  Say("a", "e", Evidence::REFUSED);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, AReporterThatIsDownOrUnknownOrTheSubjectItselfIsNotHeard) {
  EntryOf("b").state = NodeState::kDown;
  for (const auto* reporter : {"a", "b", "e", "stranger"}) {
    Say(reporter, "e", Evidence::LOST);
    Say(reporter, "e", Evidence::REFUSED);
  }
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
}

TEST_F(EvidenceBoardTest, SuspicionAloneShowsNothing) {
  Say("a", "e", Evidence::SUSPECTED);
  EXPECT_EQ(Judge("e"), Verdict::kNothing);
  now_ += absl::Seconds(10);
  EXPECT_TRUE(Cut().empty());
}

TEST_F(EvidenceBoardTest, RefusalsAreNoProofWhereTheyAreNotTrusted) {
  for (const auto* reporter : {"a", "b", "c", "d"}) {
    Say(reporter, "e", Evidence::LOST);
    Say(reporter, "e", Evidence::REFUSED);
  }
  now_ = board_.wake();
  const auto cut = Cut();
  ASSERT_EQ(cut.size(), 1);
  EXPECT_EQ(std::get<MarkDown>(cut[0]).grounds, MarkDown::Grounds::kEvidence);
}

TEST_F(EvidenceBoardTest, SilenceIsNoProofOfDeath) {
  Say("a", "e", Evidence::DEAD);
  now_ = board_.wake();
  const auto cut = Cut();
  ASSERT_EQ(cut.size(), 1);
  EXPECT_EQ(std::get<MarkDown>(cut[0]).grounds, MarkDown::Grounds::kEvidence);
}

TEST_F(EvidenceBoardTest, WhoIsHeardAfterAllIsNotMarkedDownByWhatWasSaidBefore) {
  for (const auto* reporter : {"a", "b"}) {
    Say(reporter, "e", Evidence::LOST);
    Say(reporter, "e", Evidence::REFUSED);
  }
  Say("a", "d", Evidence::DEAD);
  board_.Refute("e");
  board_.Refute("d");
  now_ += absl::Seconds(1);
  EXPECT_TRUE(Cut().empty());
}

// ---- How long the board delays a MarkDown because other nodes may be dead, too

class EvidenceHold : public EvidenceBoardTest {
 protected:
  void ShowByLinks(const std::string& subject) {
    for (const auto* reporter : {"a", "b"}) {
      Say(reporter, subject, Evidence::LOST);
      Say(reporter, subject, Evidence::REFUSED);
    }
  }
  // Calls the board at each of its deadlines, until it marks nodes down. Returns the names of these
  // nodes. Sets took_ to the time that passed.
  std::vector<std::string> Await(absl::Duration limit) {
    const absl::Time begun = now_;
    while (now_ < begun + limit) {
      now_ = std::max(now_, std::min(board_.wake(), begun + limit));
      std::vector<std::string> names;
      for (const Command& command : Cut()) names.push_back(std::get<MarkDown>(command).node);
      took_ = now_ - begun;
      if (!names.empty()) return names;
    }
    return {};
  }
  using Nodes = std::vector<std::string>;
  absl::Duration took_;
};

TEST_F(EvidenceHold, ACutWaitsForOneThatIsHalfShownAndTakesItAlong) {
  ShowByLinks("e");
  now_ += absl::Milliseconds(5);
  Say("a", "d", Evidence::LOST);
  now_ += absl::Milliseconds(30);
  EXPECT_TRUE(Cut().empty());
  Say("b", "d", Evidence::LOST);
  Say("b", "d", Evidence::REFUSED);
  EXPECT_EQ(Await(absl::Seconds(1)), (Nodes{"d", "e"}));
  EXPECT_LE(took_, absl::Milliseconds(10));
}

TEST_F(EvidenceHold, ALinkThatBreaksElsewhereDelaysACutByOneDialAtMost) {
  Say("c", "d", Evidence::LOST);
  ShowByLinks("e");
  EXPECT_EQ(Await(absl::Seconds(1)), Nodes{"e"});
  EXPECT_LE(took_, absl::Milliseconds(110));
}

TEST_F(EvidenceHold, ALinkThatFlapsIsNoCutAndSoonDelaysNone) {
  for (int i = 0; i < 50; ++i) {
    Say("c", "d", Evidence::LOST);
    Say("c", "d", Evidence::REFUSED);
    now_ += absl::Milliseconds(100);
    EXPECT_TRUE(Cut().empty());
  }
  ShowByLinks("e");
  EXPECT_EQ(Await(absl::Seconds(1)), Nodes{"e"});
  EXPECT_LE(took_, absl::Milliseconds(10));
}

TEST_F(EvidenceHold, WhoWasHeardAfterItsLinkBrokeDelaysNothing) {
  Say("c", "d", Evidence::LOST);
  ShowByLinks("e");
  auto d_speaks = [this](const std::string& node) {
    return node == "d" ? now_ : absl::InfinitePast();
  };
  now_ += absl::Milliseconds(10);
  EXPECT_EQ(board_.TakeCut(now_, map_, d_speaks).size(), 1);
}

TEST_F(EvidenceHold, ASilentRackIsOneCut) {
  for (const auto* subject : {"c", "d", "e"}) Say("a", subject, Evidence::SUSPECTED);
  now_ += absl::Milliseconds(700);
  Say("a", "c", Evidence::DEAD);
  now_ += absl::Milliseconds(200);
  EXPECT_TRUE(Cut().empty());
  Say("a", "e", Evidence::DEAD);
  now_ += absl::Milliseconds(200);
  EXPECT_TRUE(Cut().empty());
  Say("a", "d", Evidence::DEAD);
  EXPECT_EQ(Await(absl::Seconds(1)), (Nodes{"c", "d", "e"}));
}

TEST_F(EvidenceHold, ASuspectDelaysTheDeadByOneLeastSuspicionAtMost) {
  Say("a", "d", Evidence::SUSPECTED);
  Say("a", "e", Evidence::DEAD);
  EXPECT_EQ(Await(absl::Seconds(2)), Nodes{"e"});
  EXPECT_GE(took_, absl::Milliseconds(500));
  EXPECT_LE(took_, absl::Milliseconds(620));
}

TEST_F(EvidenceHold, ASuspectThatRefutesDelaysNothing) {
  Say("a", "d", Evidence::SUSPECTED);
  Say("a", "e", Evidence::DEAD);
  now_ = board_.wake();
  EXPECT_TRUE(Cut().empty());
  board_.Refute("d");
  EXPECT_EQ(Await(absl::Seconds(1)), Nodes{"e"});
  EXPECT_LE(took_, absl::Milliseconds(10));
}

TEST_F(EvidenceHold, ASuspectDoesNotDelayWhatLinksHaveShown) {
  Say("a", "d", Evidence::SUSPECTED);
  ShowByLinks("e");
  EXPECT_EQ(Await(absl::Seconds(1)), Nodes{"e"});
  EXPECT_LE(took_, absl::Milliseconds(10));
}

TEST_F(EvidenceHold, ProofWaitsForNobody) {
  Say("a", "c", Evidence::SUSPECTED);
  Say("a", "d", Evidence::LOST);
  Say("a", "e", Evidence::EXITED);
  EXPECT_EQ(Await(absl::Seconds(1)), Nodes{"e"});
  EXPECT_LE(took_, absl::Milliseconds(10));
}

}  // namespace
}  // namespace troupe
