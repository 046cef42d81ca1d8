#include "troupe/testing/search/error_filter.h"

#include <cxxabi.h>

#include <algorithm>
#include <cstring>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/type_name.h"

namespace troupe::testing {
namespace {

constexpr size_t kAdvisedBytesMax = 60;

bool ComesOfFaults(const kj::Exception& error) {
  using enum ErrorCode;
  if (IsFromCallee(error)) return false;
  const ErrorCode code = ErrorCodeOf(error);
  return error.getType() == kj::Exception::Type::OVERLOADED ||
         error.getType() == kj::Exception::Type::DISCONNECTED || code == kStateLost ||
         code == kResultGone || code == kFailedAfterEffect || code == kArrivedLate;
}

// An error that has come by a call, or that troupe has marked, has lost its file and line.
bool HasPlace(const kj::Exception& error) {
  const std::string_view without_place = CalleeError(error.getType(), "").getFile();
  return IsFromCallee(error) && error.getFile() != without_place && error.getLine() > 0;
}

std::string ClassOfCurrentException() {
  return absl::StrReplaceAll(TypeName(*abi::__cxa_current_exception_type()),
                             {{"(anonymous namespace)::", ""}});
}

// Returns the longest part of a message without numbers and quoted names, which differ among runs.
std::string LastingPartOf(const std::string& message) {
  absl::string_view longest;
  for (absl::string_view part : absl::StrSplit(message, absl::ByAnyChar("0123456789\"\n"))) {
    part = absl::StripAsciiWhitespace(part);
    if (part.size() > longest.size()) longest = part;
  }
  if (longest.size() > kAdvisedBytesMax)
    longest = longest.substr(0, longest.rfind(' ', kAdvisedBytesMax));
  return longest.empty() ? message : std::string(longest);
}

}  // namespace

void ErrorFilter::OnCaught(const kj::Exception& error) {
  const std::string message = Words(error);
  if (classes_.contains(message)) return;
  classes_[message] = ClassOfCurrentException();
  if (std::ranges::any_of(allowed_.classes, [](auto is_current) { return is_current(); }))
    passed_.insert(message);
}

void ErrorFilter::Expect(const kj::Exception& error) { passed_.insert(Words(error)); }

bool ErrorFilter::Passes(const kj::Exception& error) {
  const std::string message = Words(error);
  const auto is_part = [&](const std::string& text) {
    return !text.empty() && absl::StrContains(message, text);
  };
  if (troupe::internal::FindValue(error)) {
    declared_.insert(message);
    return true;
  }
  // troupe may have put its own words around an error that has passed.
  const bool wraps = !IsFromCallee(error) && (std::ranges::any_of(passed_, is_part) ||
                                              std::ranges::any_of(declared_, is_part));
  const bool passes = wraps || passed_.contains(message) || ComesOfFaults(error) ||
                      std::ranges::any_of(allowed_.texts, is_part) ||
                      std::ranges::count(allowed_.codes, ErrorCodeOf(error)) > 0;
  if (passes) passed_.insert(message);
  return passes;
}

// Returns an empty text for the classes that all errors share.
std::string ErrorFilter::OwnClassOf(const kj::Exception& error) const {
  const auto found = classes_.find(Words(error));
  if (found == classes_.end()) return "";
  return found->second == "troupe::Error" || found->second.starts_with("kj::") ? "" : found->second;
}

std::string ErrorFilter::Describe(const kj::Exception& error) const {
  const std::string own_class = OwnClassOf(error);
  std::string text = absl::StrCat(own_class, own_class.empty() ? "" : ": ", Words(error));
  if (HasPlace(error))
    absl::StrAppend(&text, "\n  thrown at ", error.getFile(), ":", error.getLine());
  return text;
}

std::string ErrorFilter::HowToAllow(const kj::Exception& error) const {
  std::string text = "\nIf that is intended, ";
  if (IsFromCallee(error)) text += "declare the error in the schema, with $Troupe.throws, or ";
  absl::StrAppend(&text, "allow it:\n  fuzzer.AllowError(\"",
                  absl::Utf8SafeCEscape(LastingPartOf(Words(error))), "\");");
  if (const std::string own_class = OwnClassOf(error); !own_class.empty())
    absl::StrAppend(&text, "\n  fuzzer.AllowError<", own_class, ">();  // Or all of its class.");
  if (const ErrorCode code = ErrorCodeOf(error); code != ErrorCode::kNone) {
    absl::StrAppend(&text, "\n  fuzzer.AllowError(troupe::ErrorCode{", static_cast<int>(code),
                    "});  // Or all with its code.");
  }
  return text;
}

}  // namespace troupe::testing
