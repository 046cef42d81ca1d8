#include "troupe/public_port/socket/socket_message.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kj/encoding.h"
#include "troupe/actors/calls/proxied_call.h"
#include "troupe/json/json_document.h"

namespace troupe {
namespace {

constexpr uint64_t kSocketIdMax = (uint64_t{1} << 53) - 1;  // JavaScript rounds larger numbers.
constexpr size_t kSocketMembersMax = 16;

// Notes the first mistake and goes on, so that even the error for a malformed request has its id.
// A member that is null counts as missing.
class SocketMessageReader {
 public:
  explicit SocketMessageReader(std::string_view json) : document_(json) {}

  SocketMessage Read() && {
    CheckObject();
    out_.id = Count("id", kSocketIdMax);
    out_.retried = Flag("retried");
    ReadForm();
    ReadHello();
    ReadCall();
    ReadPlace();
    return std::move(out_);
  }

 private:
  void CheckObject() {
    const auto refuse = [this](const std::string& why) {
      out_.mistake = "expected one JSON object, but " + why;
    };
    if (!document_.ok()) return refuse(document_.error());
    if (!object_.is_object()) return refuse("got another value");
    if (object_.size() > kSocketMembersMax) return refuse("it has too many members");
    for (const auto [name, value] : object_.members()) {
      if (name.is_string() && &object_[name.text()] != &value) refuse("it has a repeated name");
    }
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
    for (const auto [key, value] : object_.members()) {
      if (!out_.mistake.empty()) return;
      const std::string name(key.text());
      if (!value.is_null() && name != "type" && std::count(names.begin(), names.end(), name) == 0)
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
    out_.parts = Flag("parts");
    if (const uint64_t ms = Count("clock", kSocketIdMax)) out_.clock = absl::Milliseconds(ms);
    out_.session = Text("session");
    out_.connection = Count("connection", kProxyMax);
    if (out_.session.empty() && out_.connection == 0) return;
    if (out_.session.size() < 16 || out_.session.size() > 128)
      Expected("session", "16 to 128 random characters");
    if (out_.connection == 0) Expected("connection", "a number");
  }

  void ReadCall() {
    out_.params = Get("params", &JsonValue::is_object, "an object").Spelling();
    const JsonValue& key = Get("idempotencyKey", &JsonValue::is_string, "a string");
    if (key.is_string() && key.text().empty()) Expected("idempotencyKey", "random characters");
    out_.idempotency_key = key.text();
    out_.fail_fast = Flag("failFast");
    out_.oldest = Count("oldest", out_.id);
    const JsonValue& seconds = Get("timeout", &JsonValue::is_number, "a number");
    if (seconds.is_null()) return;
    out_.timeout = absl::Seconds(seconds.real());
    if (seconds.real() <= 0 || *out_.timeout > kDeadlineMax)
      Expected("timeout", "seconds above 0, and at most 300");
  }

  void ReadPlace() {
    const std::string text = Text("after");
    if (text.empty()) return;
    const auto place = ReaderPlace::Parse(text);
    if (!place) return Expected("after", "the place of a message");
    out_.after = *place;
  }

  // Returns null if the member is missing, or is of the wrong kind.
  const JsonValue& Get(const char* name, bool (JsonValue::*fits)() const, const char* what) {
    static const JsonValue kMissing;
    const JsonValue& value = object_[name];
    if (value.is_null() || (value.*fits)()) return value;
    Expected(name, what);
    return kMissing;
  }
  std::string Text(const char* name) {
    return std::string(Get(name, &JsonValue::is_string, "a string").text());
  }
  bool Flag(const char* name) { return Get(name, &JsonValue::is_bool, "true or false").is_true(); }
  uint64_t Count(const char* name, uint64_t most) {
    const JsonValue& value = Get(name, &JsonValue::is_number, "a number");
    if (value.is_null()) return 0;
    const double number = value.real();
    if (number >= 1 && number <= static_cast<double>(most) && number == std::floor(number))
      return static_cast<uint64_t>(number);
    Expected(name, absl::StrCat("a whole number from 1 to ", most));
    return 0;
  }
  void Expected(const std::string& name, const std::string& what) {
    if (out_.mistake.empty()) out_.mistake = absl::StrCat("member ", name, ": expected ", what);
  }

  const JsonDocument document_;
  const JsonValue& object_ = document_.partial_root();
  SocketMessage out_;
};

}  // namespace

SocketMessage SocketMessage::Read(std::string_view json) {
  return SocketMessageReader(json).Read();
}

}  // namespace troupe
