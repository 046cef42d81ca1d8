#include "troupe/testing/search/judge.h"

#include <span>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/testing/difference.h"
#include "troupe/testing/search/performance.h"
#include "troupe/testing/search/real_clock.h"

namespace troupe::testing {
namespace {

using Deeds = std::vector<Deed>;
constexpr int kRepeats = 6;  // A method that tosses a coin rarely passes so many for deterministic.
constexpr absl::Duration kOtherDate = absl::Seconds(((401 * 24 + 7) * 60 + 11) * 60 + 13);

struct Difference {
  Deed one, other;
  std::string last_read;  // The last $readOnly method that the actor has run before that turn.
};

std::multiset<std::string> LeadingTells(std::span<const Deed* const> deeds) {
  std::multiset<std::string> tells;
  for (size_t i = 0; i < deeds.size() && deeds[i]->kind == Deed::Kind::kTells; ++i)
    tells.insert(deeds[i]->text);
  return tells;
}

// Takes the deeds of one actor in two runs, which first differ at `at`.
std::optional<Difference> Blame(std::span<const Deed* const> ones,
                                std::span<const Deed* const> others, size_t at) {
  using enum Deed::Kind;
  if (at == ones.size() || at == others.size() || ones[at]->at != others[at]->at) return {};
  for (const Deed* deed : {ones[at], others[at]}) {
    if (deed->kind == kOther || deed->kind == kBegins) return {};
  }
  const auto tells = LeadingTells(ones.subspan(at));
  if (!tells.empty() && tells == LeadingTells(others.subspan(at))) return {};
  Difference difference{*ones[at], *others[at], ones[at]->by.place};
  for (const Deed* deed : ones.first(at)) {
    if (deed->kind == kResult && deed->by.work == Doer::Work::kReads)
      difference.last_read = deed->by.place;
  }
  return difference;
}

// Returns the first difference, unless it is harmless. All later ones may just follow from it.
std::optional<Difference> Compare(const Deeds& one, const Deeds& other) {
  std::map<std::string_view, std::pair<std::vector<const Deed*>, std::vector<const Deed*>>> by_name;
  for (const Deed& deed : one) by_name[deed.by.name].first.push_back(&deed);
  for (const Deed& deed : other) by_name[deed.by.name].second.push_back(&deed);
  std::pair earliest(absl::InfiniteFuture(), ptrdiff_t{0});
  std::optional<Difference> found;
  for (const auto& [name, both] : by_name) {
    const auto& [ones, others] = both;
    const auto [a, b] = std::ranges::mismatch(ones, others, [](const Deed* x, const Deed* y) {
      return x->at == y->at && x->text == y->text;
    });
    const auto before = earliest;
    if (a != ones.end()) earliest = std::min(earliest, {(*a)->at, *a - one.data()});
    if (b != others.end()) earliest = std::min(earliest, {(*b)->at, *b - other.data()});
    if (earliest != before) found = Blame(ones, others, a - ones.begin());
  }
  return found;
}

// Leaves out the fields that are equal in two texts such as "saves (a = 1, b = 2)".
void KeepDifferingFields(std::string& one, std::string& other) {
  const size_t start = one.find('(');
  if (start == one.npos || one.compare(0, start + 1, other, 0, start + 1) != 0) return;
  const auto fields = DifferingFields(one.substr(start), other.substr(start));
  if (fields.empty() || fields.front().path.empty()) return;
  one = other = one.substr(0, start + 1);
  for (const FieldDifference& field : fields) {
    absl::StrAppend(&one, field.path, " = ", field.one, ", ");
    absl::StrAppend(&other, field.path, " = ", field.other, ", ");
  }
  one += "...)";
  other += "...)";
}

std::string Contrast(const Difference& difference, const char* one, const char* other) {
  const std::string& name = difference.one.by.name;
  std::string first = difference.one.text, second = difference.other.text;
  KeepDifferingFields(first, second);
  return absl::StrCat("\n  ", one, ", ", name, " ", first, "\n  ", other, ", ", name, " ", second);
}

std::string ExplainChance(const Difference& difference) {
  std::string what = difference.one.by.place + " does something else when it runs again";
  std::string advice =
      "Take time and chance from context().Now() and context().Random(). Also look for a static or "
      "uninitialized variable, or the order of a hash table.";
  if (difference.one.by.work == Doer::Work::kTest) {
    advice = "Keep what the test changes in scenario.model(), and choose by scenario.Number().";
  } else if (difference.one.kind != Deed::Kind::kCalls &&
             difference.other.kind != Deed::Kind::kCalls) {
    what += ", in its outcome";  // So that allowing this does not allow awaited calls to differ.
    absl::StrAppend(&advice,
                    "\nThis is safe in production, unless an awaited call or effect of the same "
                    "turn depends on it. To accept it:\n  fuzzer.Allow(\"",
                    absl::CEscape(what), "\");");
  }
  return absl::StrCat(what, ":", Contrast(difference, "in one run", "in another"), "\n", advice);
}

// Returns the finding, or an empty text. May replace `difference` by one that shows more.
std::string Explain(Difference& difference, const Deeds& kept, const Deeds& swapped, int repeats,
                    const std::function<Deeds(Swap)>& run) {
  for (int i = 0; i < repeats; ++i) {
    const auto again = Compare(kept, run(Swap::kNever));
    if (!again) continue;
    difference = *again;
    if (again->one.by.work == Doer::Work::kWorkflow) return "";  // Its steps are recorded.
    return ExplainChance(*again);
  }
  if (difference.one.by.work == Doer::Work::kTest) return "";  // It got a list in another order.
  if (Compare(swapped, run(Swap::kAlways))) return "";         // It is chance after all.
  if (const auto by_read = Compare(run(Swap::kAfterChanges), swapped)) {
    difference = *by_read;
    return absl::StrCat(by_read->last_read, " is $readOnly, but changes a member on which ",
                        by_read->one.by.place,
                        " depends:", Contrast(*by_read, "in the same object", "in a new object"));
  }
  return absl::StrCat(
      difference.one.by.place, " depends on a member that is not saved or not loaded:",
      Contrast(difference, "in the same object", "in a new object"),
      "\nA new object has only state_, or what Load() restores. A hash table loses its order.");
}

}  // namespace

void Judge(const Script& script, const Plan& plan, Verdict& verdict) {
  std::srand(static_cast<unsigned>(plan.seed));
  Manner manner;
  int runs = 0;
  const auto run = [&](Swap swap) {
    manner.swap = swap;
    ResetRealClockOfActors();
    if (runs++ > 0) ShiftRealClockOfActors(-(10 + runs) * kOtherDate);
    return Performance(script, plan, manner, verdict).Run();
  };
  KJ_DEFER(ResetRealClockOfActors());
  const Deeds kept = run(Swap::kNever);
  if (verdict.finding == Finding::kNoticed) return;
  const auto first = std::make_unique<Verdict>(verdict);
  const Deeds swapped = run(Swap::kAlways);
  if (auto difference = Compare(kept, swapped)) {
    // Chance that is allowed comes up in every seed, and must never pass for an unsaved member.
    const bool allowed = IsAllowed(script, ExplainChance(*difference));
    const std::string what =
        Explain(*difference, kept, swapped, allowed ? 4 * kRepeats : kRepeats, run);
    if (!what.empty() && !IsAllowed(script, what)) {
      verdict = *first;
      verdict.finding = Finding::kDifference;
      verdict.story_end = difference->one.at - verdict.start;
      return verdict.what.Set(what);
    }
  }
  verdict = *first;
  manner.patient = true;
  if (verdict.finding == Finding::kAtEnd) run(Swap::kNever);
}

}  // namespace troupe::testing
