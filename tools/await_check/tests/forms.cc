// The ways to write co_await, one on each line. forms_test.py compiles this file with each
// compiler, and takes out the lines that are rejected with advice. All others must do what C++
// says.
//
// WORKS marks a form that no compiler may reject, and MAY_FAIL one that g++ may reject. The text is
// the result, and then the trace: the numbers of the helpers below, in the order of their calls.
// FORGETS marks a form that lacks a co_return, which every compiler must reject.
#include <cstdio>
#include <set>
#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/actors/call_options.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/task.h"

namespace {

using troupe::Task;

std::string trace;
std::set<const void*> alive;

// Notices if it is destroyed twice, or used after a copy of its bytes.
class Text {
 public:
  Text(int value = 0) : value_(value) { alive.insert(this); }
  Text(const Text& other) : Text(other.get()) {}
  Text& operator=(const Text& other) { return value_ = other.get(), *this; }
  ~Text() { trace += alive.erase(this) == 1 ? "" : " destroyed twice"; }
  int get() const { return alive.contains(this) ? value_ : -1; }

 private:
  int value_;
};
struct Letter {
  Text text = 0;
  int stamps = 0;
};
struct Point {
  int x, y;
};

int Plain(int value) { return trace += std::to_string(value), value; }
Text MakeText(int value) { return Plain(value); }
template <typename T>
Task<T> Later(T value) {
  return kj::evalLater([value] { return value; });
}
Task<int> Int(int value) { return Later(Plain(value)); }
Task<bool> Bool(bool value) { return Later<bool>(Plain(value)); }
Task<Text> GetText(int value) { return Later(MakeText(value)); }
Task<std::vector<Text>> GetTexts() { return Later(std::vector<Text>{1, 2}); }
template <typename Work>
Task<int> Offload(Work work) {
  return Later(work());
}
[[maybe_unused]] Task<int> Read(const Text& text) { return Later(text.get()); }
[[maybe_unused]] Task<int> Send(const Letter& letter = {}) { return Read(letter.text); }
Task<int> Post(const Letter& letter = Letter()) { return Read(letter.text); }
Task<int> Call(troupe::CallOptions options = {}) { return Later<int>(options.fail_fast); }
Task<int> Move(Point to) { return Later(to.x + to.y); }
[[maybe_unused]] Task<int> Count(std::vector<int> list) { return Later<int>(list.size()); }
[[maybe_unused]] Task<int> CountTexts(std::vector<Text> list) { return Later<int>(list.size()); }

enum class Colour { kRed, kGreen, kBlue };
enum Side { kLeft, kRight };
Colour ColourOf(bool red) { return red ? Colour::kRed : Colour::kBlue; }
[[noreturn]] void Stop() { throw 1; }
#define BY_COLOUR(colour) \
  switch (colour) {       \
    case Colour::kRed:    \
      co_return 1;        \
    case Colour::kGreen:  \
    case Colour::kBlue:   \
      co_return 2;        \
  }

const volatile bool kYes = true, kNo = false;
int failures = 0;

template <typename T>
bool Check(int line, const std::string& expected, Task<T> (*form)(bool yes, bool no)) {
  kj::EventLoop loop;
  kj::WaitScope scope(loop);
  (void)form(kYes, kNo);  // It is cancelled at its first co_await.
  const bool cancels = alive.empty() && !trace.ends_with("twice");
  trace.clear();
  const int result = static_cast<int>(form(kYes, kNo).AsPromise().wait(scope));
  const std::string found = std::to_string(result) + ":" + trace;
  if (found != expected || !cancels || !alive.empty()) {
    std::printf("line %d: \"%s\" instead of \"%s\"\n", line, found.c_str(), expected.c_str());
    ++failures;
  }
  alive.clear();
  trace.clear();
  return true;
}

#define JOIN(a, b) a##b
#define FORM(T, line, expected)                                              \
  Task<T> JOIN(Form, line)(bool, bool);                                      \
  const bool JOIN(kChecked, line) = Check(line, expected, JOIN(Form, line)); \
  Task<T> JOIN(Form, line)([[maybe_unused]] bool yes, [[maybe_unused]] bool no)
#define WORKS(expected) FORM(int, __LINE__, expected)
#define WORKS_WITH(T, expected) FORM(T, __LINE__, expected)
#define MAY_FAIL(expected) FORM(int, __LINE__, expected)
#define FORGETS FORM(int, __LINE__, "rejected")

// clang-format off
// Plain forms.
WORKS("1:1") { co_return co_await Int(1); }
WORKS("1:1") { co_await GetText(1); co_return 1; }
WORKS("2:12") { co_return co_await Int(co_await Int(1) + 1); }
WORKS("2:11") { co_return co_await Int(1) + co_await Int(1); }
WORKS("1:1") { co_return co_await Read(co_await GetText(1)); }
WORKS("1:1") { co_return co_await Read(MakeText(1)); }
WORKS("1:1") { co_return (co_await GetText(1)).get(); }
WORKS("1:12") { auto&& text = co_await GetText(1); co_await Int(2); co_return text.get(); }
WORKS("3:") { auto&& [x, y] = co_await Later(Point{1, 2}); co_return x + y; }
WORKS("1:1") { Letter letter; letter.text = co_await GetText(1); co_return letter.text.get(); }
WORKS("1:1") { auto task = Int(1); co_return co_await static_cast<Task<int>&&>(task); }
WORKS("1:1") { auto outcome = co_await Settled(Int(1)); co_return outcome.value(); }
MAY_FAIL("1:1") { Text* text = new Text(co_await GetText(1)); int n = text->get(); delete text; co_return n; }
MAY_FAIL("1:1") { try { throw Text(co_await Int(1)); } catch (const Text& text) { co_return text.get(); } }

// Lambdas.
WORKS("1:") { co_return co_await Offload([] { return 1; }); }
WORKS("2:") { int depth = 2; co_return co_await Offload([depth] { return depth; }); }
WORKS("2:") { Text text = 2; co_return co_await Offload([&text] { return text.get(); }); }
WORKS("2:2") { co_return co_await Offload([no] { return no ? MakeText(1).get() : Plain(2); }); }
WORKS("2:") { Text text = 2; auto task = Offload([text] { return text.get(); }); co_return co_await task; }
MAY_FAIL("2:") { Text text = 2; co_return co_await Offload([text] { return text.get(); }); }
MAY_FAIL("2:") { Text text = 2; co_return co_await Offload([=] { return text.get(); }); }
MAY_FAIL("2:2") { co_return co_await Offload([text = MakeText(2)] { return text.get(); }); }
MAY_FAIL("2:") { std::string s = "ab"; co_return co_await Offload([s] { return int(s.size()); }); }
MAY_FAIL("2:") { Text text = 2; co_return (co_await Settled(Offload([text] { return text.get(); }))).value(); }
MAY_FAIL("2:2") { auto work = [text = co_await GetText(2)] { return text.get(); }; co_return work(); }

// Structs and lists in braces.
WORKS("3:") { co_return co_await Move({.x = 1, .y = 2}); }
WORKS("12:12") { Point p{co_await Int(1), co_await Int(2)}; co_return 10 * p.x + p.y; }
WORKS("0:") { co_return co_await Post(); }
WORKS("0:") { co_return co_await Call(); }
WORKS("1:") { co_return co_await Call({.deadline = absl::Seconds(1), .fail_fast = true}); }
WORKS("3:") { auto task = Send({.text = 3}); co_return co_await task; }
WORKS("2:") { auto task = Count({1, 2}); co_return co_await task; }
MAY_FAIL("3:") { co_return co_await Send({.text = 3, .stamps = 1}); }
MAY_FAIL("3:3") { co_return co_await Send(Letter{MakeText(3)}); }
MAY_FAIL("0:") { co_return co_await Send({}); }
MAY_FAIL("0:") { co_return co_await Send(); }
MAY_FAIL("1:1") { Letter letter{co_await GetText(1)}; co_return letter.text.get(); }
MAY_FAIL("1:12") { Text texts[] = {co_await GetText(1), co_await GetText(2)}; co_return texts[0].get(); }
MAY_FAIL("1:12") { Point p{Plain(1), co_await Int(2)}; co_return p.x; }
MAY_FAIL("2:") { co_return co_await Count({1, 2}); }
MAY_FAIL("2:") { co_return co_await CountTexts({1, 2}); }

// The conditional operator.
WORKS("2:2") { co_return co_await Int(no ? 1 : 2); }
WORKS("2:0") { co_return co_await Bool(no) ? 1 : 2; }
WORKS("2:") { Text a = 1, b = 2; co_return co_await Read(no ? a : b); }
WORKS("2:2") { const auto n = no ? co_await Int(1) : co_await Int(2); co_return n; }
WORKS("2:2") { auto n = no ? co_await Read(MakeText(1)) : MakeText(2).get(); co_return n; }
MAY_FAIL("2:2") { co_return no ? co_await Int(1) : co_await Int(2); }
MAY_FAIL("1:2") { bool b = no ? co_await Int(1) : co_await Int(2); co_return b; }
MAY_FAIL("3:2") { int n = 1; n += no ? co_await Int(1) : Plain(2); co_return n; }
MAY_FAIL("2:22") { co_return Plain(no ? co_await Int(1) : Plain(2)); }
MAY_FAIL("2:2") { auto text = no ? co_await GetText(1) : MakeText(2); co_return text.get(); }
MAY_FAIL("1:1") { co_return co_await (yes ? Int(1) : Int(2)); }
MAY_FAIL("1:1") { co_return co_await (yes ? Later<int>(Plain(1)) : Later<int>(Plain(2))); }
MAY_FAIL("2:2") { co_return co_await Int(no ? MakeText(1).get() : 2); }
MAY_FAIL("2:") { Text text = 1; co_return co_await Read(no ? text : 2); }
MAY_FAIL("2:") { Letter* letter = nullptr; co_return co_await Read(letter ? letter->text : 2); }

// && and ||, and the comma.
WORKS("0:0") { co_return co_await Bool(no && yes); }
WORKS("0:") { const bool both = no && co_await Bool(yes); co_return both; }
WORKS("2:") { if (no && co_await Bool(yes)) co_return 1; co_return 2; }
WORKS("1:") { if (no || yes || co_await Read(MakeText(1)) > 1) co_return 1; co_return 2; }
WORKS("2:0") { if (co_await Bool(no) && co_await Bool(yes)) co_return 1; co_return 2; }
MAY_FAIL("0:") { co_return no && co_await Bool(yes); }
MAY_FAIL("0:0") { co_return co_await Bool(no && MakeText(1).get()); }
MAY_FAIL("2:0") { if (co_await Bool(no) && MakeText(1).get()) co_return 1; co_return 2; }
MAY_FAIL("2:") { if (no && co_await Bool(yes) && Plain(2)) co_return 1; co_return 2; }
MAY_FAIL("1:1") { if (co_await Bool(yes) || co_await Bool(yes) || co_await Bool(yes)) co_return 1; co_return 2; }
MAY_FAIL("2:0") { if (MakeText(0).get() && co_await Bool(yes)) co_return 1; co_return 2; }
MAY_FAIL("2:11") { int i = 0; while (i < 2 && co_await Bool(yes)) ++i; co_return i; }
MAY_FAIL("2:12") { co_return Plain(1), co_await Int(2); }

// Conditions and loops. A function without a local variable has a fault of its own in g++ 12.2.
WORKS("1:1") { if (co_await Bool(yes)) co_return 1; co_return 2; }
WORKS("2:02") { if (co_await Bool(no)) co_return 1; else if (co_await Int(2) == 2) co_return 2; co_return 3; }
WORKS("2:2") { switch (co_await Int(2)) { case 1: co_return 1; case 2: co_return 2; } co_return 3; }
WORKS_WITH(long double, "1:1") { if (co_await Bool(yes)) co_return 1; co_return 2; }
WORKS_WITH(long double, "1:1") { switch (co_await Later(1L)) { case 1: if (co_await Bool(yes)) co_return 1; } co_return 2; }
WORKS("1:1") { if (auto text = co_await GetText(1); text.get() > 0) co_return text.get(); co_return 2; }
WORKS("2:1120") { int i = 0; while (co_await Bool(i < 2)) { if (++i == 1) continue; Plain(i); } co_return i; }
WORKS("2:1110") { int i = 0; for (; co_await Bool(i < 2); ++i) { if (i == 0) continue; Plain(i); } co_return i; }
WORKS("2:111") { int i = 0; for (; i < 2; i += co_await Int(1)) { if (i == 0) continue; Plain(i); } co_return i; }
WORKS("2:10") { int i = 0; do { ++i; } while (co_await Bool(i < 2)); co_return i; }
WORKS("3:12") { int n = 0; for (auto&& text : co_await GetTexts()) n += co_await Int(text.get()); co_return n; }
WORKS("3:12") { int n = 0; for (const int i : {1, 2}) n += co_await Int(i); co_return n; }
MAY_FAIL("2:120") { int i = 0; do { if (++i == 1) continue; Plain(i); } while (co_await Bool(i < 2)); co_return i; }

// Ends that need no co_return.
WORKS("1:1") { Text a; if (yes) co_return co_await Int(1); throw 1; }
WORKS("1:1") { Text a; if (yes) co_return co_await Int(1); Stop(); }
WORKS("1:1") { Text a; if (yes) co_return co_await Int(1); KJ_FAIL_REQUIRE("no", no); }
WORKS("1:1") { Text a; if (yes) co_return co_await Int(1); co_await troupe::Fail(KJ_EXCEPTION(FAILED, "no")); }
WORKS("1:1") { Text a; if (yes) { Text b; co_return co_await Int(1); } else { co_return 2; } }
WORKS("1:1") { Text a; try { Text b; co_return co_await Int(1); } catch (int) { co_return 2; } catch (...) { throw; } }
WORKS("2:12") { for (int i = 1;; ++i) { Text a; if (co_await Int(i) == 1) continue; Text b; if (yes) co_return i; } }
WORKS("1:1") { Text a; while (true) { Text b; for (Text c; c.get() < 1;) { if (co_await Bool(yes)) break; } if (yes) co_return 1; } }
WORKS("1:1") { do { Text a; if (co_await Bool(yes)) co_return 1; } while (true); }
WORKS("1:") { Text a; switch (ColourOf(yes)) { case Colour::kRed: co_return 1; break; case Colour::kGreen: Stop(); case Colour::kBlue: co_return 2; } }
WORKS("1:") { switch (ColourOf(yes)) { case Colour::kRed: case Colour::kGreen: case Colour::kBlue: co_return 1; } }
WORKS("2:") { switch (co_await Later(kRight)) { case kLeft: co_return 1; case kRight: { Text a; co_return 2; } } }
WORKS("2:3") { switch (Plain(3)) { case 1: co_return 1; default: co_return 2; } }
WORKS("1:") { BY_COLOUR(ColourOf(yes)) }
WORKS("1:1") { auto f = [](auto n) -> Task<int> { if constexpr (sizeof(n) > 1) co_return co_await Int(n); else Stop(); }; co_return co_await f(1); }
WORKS("1:1") { auto f = []() -> Task<void> { co_await Int(1); }; co_await f(); co_return 1; }

// Ends that lack one.
FORGETS { co_await Int(1); }
FORGETS { Text a; if (no) co_return 1; co_await Int(1); }
FORGETS { Text a; if (no) { Text b; co_return co_await Int(1); } else if (yes) { throw 1; } }
FORGETS { try { co_return co_await Int(1); } catch (...) { Plain(2); } }
FORGETS { try { co_await Int(1); } catch (...) { co_return 2; } }
FORGETS { while (true) { Text a; if (co_await Bool(yes)) break; if (no) co_return 1; } }
FORGETS { for (auto&& text : co_await GetTexts()) co_return text.get(); }
FORGETS { if (no) co_await troupe::Fail(KJ_EXCEPTION(FAILED, "no")); }
FORGETS { switch (ColourOf(yes)) { case Colour::kRed: co_return 1; case Colour::kBlue: co_return 2; } }
FORGETS { switch (ColourOf(yes)) { case Colour::kRed: co_return 1; case Colour::kGreen: break; case Colour::kBlue: co_return 2; } }
FORGETS { switch (ColourOf(yes)) { case Colour::kRed: co_return 1; default: Plain(1); } }
FORGETS { switch (Plain(1)) { case 1: co_return 1; case 2: co_return 2; } }
FORGETS { auto f = [](auto n) -> Task<int> { co_await Int(n); }; co_return co_await f(1); }
// clang-format on

// What g++ does not compile cannot be rejected.
WORKS("2:2") {
#ifdef __clang__
  co_return no ? co_await Int(1) : co_await Int(2);
#else
  co_return co_await Int(2);
#endif
}

}  // namespace

int main() { return failures == 0 ? 0 : 1; }
