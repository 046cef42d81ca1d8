// What a workflow has recorded is never read as another type, and the error says what differs.
#include "agency.h"
#include "troupe/actors/registry.h"
#include "troupe/membership/map/outline.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// Returns the name that the outline of Agency has for the type that is stored under this id.
std::string NameInOutline(uint64_t id) {
  Registry registry;
  registry.Host<AgencyActor>();
  OutlineParts parts = OutlineParts::Parse(registry.Find(capnp::typeId<Agency>())->outline);
  const auto* found = parts.Find(parts.roots[absl::StrCat(OutlineParts::kById, absl::Hex(id))]);
  return found == nullptr ? "" : found->name;
}

TEST(RecordedTypes, AreInTheOutlineAndSoAreDeclaredErrors) {
  using Recorded = std::vector<std::pair<AgencyState::Value, schema::WorkflowStep::Outcome>>;
  EXPECT_FALSE(recorded::TagOf<Recorded>().empty());
  EXPECT_EQ(NameInOutline(capnp::typeId<AgencyState>()), "AgencyState");
  EXPECT_EQ(NameInOutline(capnp::typeId<schema::WorkflowStep::Outcome>()), "Outcome");
  EXPECT_EQ(NameInOutline(capnp::typeId<FullyBooked>()), "FullyBooked");
}

class ChangedStepTest : public WorkflowFixture {
 protected:
  using Code = std::function<Task<void>(Flow&, Agency::Ref)>;

  // Begins a workflow with the first code, and returns its status after a replay with the second.
  std::string StatusAfterUpdate(Code before, Code after) {
    script_ = [this](Flow& flow, Agency::Ref partner) {
      return ThenWait(code_, flow, std::move(partner));
    };
    if (updates_ == 0) Begin();
    const std::string id = absl::StrCat(++updates_);
    code_ = std::move(before);
    Book(id);
    code_ = std::move(after);
    Do(At().Approve(id, "yes"));
    return StatusOf(id);
  }
  template <typename T>
  static Code Returns(T value) {
    return [value](Flow& flow, const Agency::Ref&) -> Task<void> {
      flow.Step("quote", [value] { return value; });
      return kj::READY_NOW;
    };
  }

 private:
  static Task<void> ThenWait(Code code, Flow& flow, Agency::Ref partner) {
    auto running = code(flow, partner);
    co_await running;
    co_await flow.Receive<Agency::Approve>();
  }

  Code code_;
  int updates_ = 0;
};

TEST_P(ChangedStepTest, ANumberMayGetAnotherTypeOnlyIfItFits) {
  EXPECT_EQ(StatusAfterUpdate(Returns(int32_t{-900}), Returns(int64_t{})), "completed: ");
  EXPECT_THAT(StatusAfterUpdate(Returns(int32_t{900}), Returns(uint8_t{})),
              AllOf(StartsWith("stuck"), HasSubstr("has the number 900")));
}

TEST_P(ChangedStepTest, TheErrorNamesThePartThatDiffers) {
  EXPECT_THAT(StatusAfterUpdate(Returns(900), Returns(9.0)),
              HasSubstr("was step \"quote\", and is now that with another type of result"));
  const auto notes = [](const std::string& text) -> Code {
    return [text](Flow&, Agency::Ref partner) -> Task<void> { co_await partner.Note(text); };
  };
  EXPECT_THAT(StatusAfterUpdate(notes("a"), notes("b")), HasSubstr("that with other arguments;"));
  const auto undoes = [](auto value) -> Code {
    return [value](Flow& flow, const Agency::Ref&) -> Task<void> {
      flow.OnFailure(flow.Later(
          "undo", [](AgencyActor&, decltype(value)) {}, value));
      return kj::READY_NOW;
    };
  };
  EXPECT_THAT(StatusAfterUpdate(undoes(1), undoes(1.0)),
              HasSubstr("that with other types of arguments"));
  const auto overlaps = [](bool awaits_first) -> Code {
    return [awaits_first](Flow& flow, Agency::Ref partner) -> Task<void> {
      auto noted = partner.Note("a");
      if (!awaits_first) Write(flow, "b");
      co_await noted;
      if (awaits_first) Write(flow, "b");
    };
  };
  EXPECT_THAT(StatusAfterUpdate(overlaps(true), overlaps(false)),
              HasSubstr("that, but before a result or signal"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, ChangedStepTest, ::testing::Values(1));

}  // namespace
}  // namespace troupe
