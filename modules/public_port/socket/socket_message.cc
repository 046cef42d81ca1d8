#include "troupe/public_port/socket/socket_message.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <variant>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kj/encoding.h"
#include "rapidjson/error/en.h"
#include "troupe/actors/calls/proxied_call.h"
#include "troupe/http/json/parse_json.h"

namespace troupe {
namespace {

constexpr uint64_t kSocketIdMax = (uint64_t{1} << 53) - 1;  // JavaScript rounds larger numbers.
constexpr size_t kSocketMembersMax = 16;
constexpr size_t kSocketDepthMax = 128;  // More than parameters may have.

// Collects the members of the outermost object. An inner object stays JSON, as a string_view.
struct OuterMembers : rapidjson::BaseReaderHandler<rapidjson::UTF8<>, OuterMembers> {
  using Value = std::variant<std::monostate, bool, double, std::string, std::string_view>;
  explicit OuterMembers(std::string_view text) : json(text) {}

  template <typename T>
  bool Set(T value) {
    if (depth == 1) values[name].emplace<T>(std::move(value));
    return depth > 0;
  }
  bool Null() { return depth > 0; }  // Counts as missing.
  bool Bool(bool value) { return Set(value); }
  bool RawNumber(const char* digits, size_t size, bool) {
    double value = 0;
    return depth > 1 || (absl::SimpleAtod({digits, size}, &value) && Set(value));
  }
  bool String(const char* text, size_t size, bool) {
    return depth > 1 || Set(std::string(text, size));
  }
  bool Key(const char* text, size_t size, bool) {
    return depth > 1 ||
           (!values.contains(name.assign(text, size)) && values.size() < kSocketMembersMax);
  }
  bool StartArray() { return Set(std::monostate()) && ++depth < kSocketDepthMax; }
  bool EndArray(size_t) { return --depth > 0; }
  // The iterative parser reports a brace before it takes it.
  bool StartObject() {
    if (depth == 1) begin = stream.Tell();
    return ++depth < kSocketDepthMax;
  }
  bool EndObject(size_t) {
    return --depth != 1 || Set(json.substr(begin, stream.Tell() + 1 - begin));
  }

  std::string_view json;
  rapidjson::MemoryStream stream{json.data(), json.size()};
  size_t depth = 0, begin = 0;
  std::string name;
  std::map<std::string, Value, std::less<>> values;
};

class SocketMessageReader {
 public:
  explicit SocketMessageReader(std::string_view json) : members_(json) {}

  SocketMessage Read() && {
    Parse();
    out_.id = Count("id", kSocketIdMax);
    out_.retried = Flag("retried");
    ReadForm();
    ReadHello();
    ReadCall();
    ReadPlace();
    return std::move(out_);
  }

 private:
  void Parse() {
    const auto parsed = ParseJson(members_.stream, members_);
    if (!parsed.IsError() && members_.stream.Tell() == members_.json.size()) return;
    const bool says_why = parsed.IsError() && parsed.Code() != rapidjson::kParseErrorTermination;
    out_.mistake =
        absl::StrCat("expected one JSON object, but at byte ", members_.stream.Tell(), ": ",
                     says_why ? rapidjson::GetParseError_En(parsed.Code())
                              : "Another value, a repeated name, or too many members or levels.");
  }

  void ReadForm() {
    const std::string type = Text("type");
    const auto* form = std::ranges::find(kSocketRequests, type, &SocketRequestForm::type);
    if (form == std::end(kSocketRequests)) {
      std::string types = "one of";
      for (const auto& known : kSocketRequests) absl::StrAppend(&types, " ", known.type);
      return Expected("type", types);
    }
    out_.type = form->id;
    const std::vector<absl::string_view> names = absl::StrSplit(form->members, ' ');
    for (const auto& [name, value] : members_.values) {
      if (name != "type" && std::count(names.begin(), names.end(), name) == 0)
        Expected(name.substr(0, 64), absl::StrCat("only the members type ", form->members));
    }
    if (names[0] == "id" && out_.id == 0) Expected("id", "a number");
    if (*form->path != '\0') ReadPath(form->path);
  }

  void ReadPath(const std::string& form) {
    const std::string path = Text("path");
    if (!path.starts_with(form.substr(0, form.find('/', 1) + 1)) ||
        std::ranges::count(path, '/') != std::ranges::count(form, '/'))
      return Expected("path", form);
    for (const absl::string_view part : absl::StrSplit(absl::string_view(path).substr(1), '/')) {
      const auto bytes = kj::decodeBinaryUriComponent(kj::arrayPtr(part.data(), part.size()));
      if (bytes.hadErrors) return Expected("path", "two hexadecimal digits after each %");
      out_.path.emplace_back(bytes.begin(), bytes.end());
    }
  }

  void ReadHello() {
    out_.token = Text("token");
    out_.session = Text("session");
    out_.connection = Count("connection", kProxyMax);
    if (out_.session.empty() && out_.connection == 0) return;
    if (out_.session.size() < 16 || out_.session.size() > 128)
      Expected("session", "16 to 128 random characters");
    if (out_.connection == 0) Expected("connection", "a number");
  }

  void ReadCall() {
    out_.params = Get<std::string_view>("params", "an object").value_or("");
    const auto key = Get<std::string>("idempotencyKey", "a string");
    if (key == "") Expected("idempotencyKey", "random characters");
    out_.idempotency_key = key.value_or("");
    out_.fail_fast = Flag("failFast");
    out_.oldest = Count("oldest", out_.id);
    const auto seconds = Get<double>("timeout", "a number");
    if (!seconds) return;
    out_.timeout = absl::Seconds(*seconds);
    if (*seconds <= 0 || *out_.timeout > kDeadlineMax)
      Expected("timeout", "seconds above 0, and at most 300");
  }

  void ReadPlace() {
    const std::string text = Text("after");
    if (text.empty()) return;
    const size_t dash = text.find('-');
    TopicPlace& place = out_.after;
    if (dash == text.npos || !absl::SimpleAtoi(text.substr(0, dash), &place.log) ||
        !absl::SimpleAtoi(text.substr(dash + 1), &place.next) || ++place.next == 0)
      Expected("after", "the place of a message");
  }

  template <typename T>
  std::optional<T> Get(const char* name, const char* what) {
    const auto found = members_.values.find(name);
    if (found == members_.values.end()) return std::nullopt;
    if (T* value = std::get_if<T>(&found->second)) return std::move(*value);
    Expected(name, what);
    return std::nullopt;
  }
  std::string Text(const char* name) { return Get<std::string>(name, "a string").value_or(""); }
  bool Flag(const char* name) { return Get<bool>(name, "true or false").value_or(false); }
  uint64_t Count(const char* name, uint64_t most) {
    const auto number = Get<double>(name, "a number");
    if (!number) return 0;
    if (*number >= 1 && *number <= static_cast<double>(most) && *number == std::floor(*number))
      return static_cast<uint64_t>(*number);
    Expected(name, absl::StrCat("a whole number from 1 to ", most));
    return 0;
  }
  void Expected(const std::string& name, const std::string& what) {
    if (out_.mistake.empty()) out_.mistake = absl::StrCat("member ", name, ": expected ", what);
  }

  OuterMembers members_;
  SocketMessage out_;
};

}  // namespace

SocketMessage SocketMessage::Read(std::string_view json) {
  return SocketMessageReader(json).Read();
}

}  // namespace troupe
