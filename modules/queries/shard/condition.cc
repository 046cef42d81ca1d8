#include "troupe/queries/shard/condition.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using Value = capnp::DynamicValue::Reader;
using State = capnp::DynamicStruct::Reader;
using Test = std::function<bool(const Value&)>;

enum class Operator : uint8_t { kIs, kIsNot, kLess, kAtMost, kMore, kAtLeast, kContains };
constexpr std::string_view kOperators[] = {"=", "!=", "<", "<=", ">", ">=", "contains"};

bool Holds(Operator op, std::partial_ordering order) {
  using enum Operator;
  return op == kIs       ? order == 0
         : op == kIsNot  ? order != 0
         : op == kLess   ? order < 0
         : op == kAtMost ? order <= 0
         : op == kMore   ? order > 0
                         : order >= 0;
}

bool Holds(Operator op, std::string_view text, std::string_view wanted) {
  return op == Operator::kContains ? text.find(wanted) != text.npos : Holds(op, text <=> wanted);
}

template <typename Members>
std::string ListNames(Members members) {
  std::vector<std::string> names;
  for (const auto member : members) names.push_back(member.getProto().getName().cStr());
  return absl::StrJoin(names, ", ");
}

[[noreturn]] void Refuse(const std::string& expected, std::string_view got) {
  Throw(Failed(absl::StrCat("the condition is wrong: expected ", expected, ", got ",
                            got.empty() ? "nothing" : absl::StrCat("\"", std::string(got), "\""))));
}

// One comparison, as it was written.
struct Comparison {
  std::string path;
  Operator op;
  std::string value;

  [[noreturn]] void RefuseValue(const std::string& expected) const {
    Refuse(absl::StrCat(expected, " for ", path), value);
  }

  template <typename T>
  Test With(T wanted) const {
    return [op = op, wanted](const Value& got) { return Holds(op, got.as<T>() <=> wanted); };
  }
  template <typename T>
  Test WithInteger(const char* expected) const {
    T number;
    if (!absl::SimpleAtoi(value, &number)) RefuseValue(expected);
    return With(number);
  }

  Test OfEnum(capnp::EnumSchema schema) const {
    KJ_IF_MAYBE (known, schema.findEnumerantByName({value.c_str(), value.size()})) {
      return [op = op, wanted = known->getOrdinal()](const Value& got) {
        return Holds(op, got.as<capnp::DynamicEnum>().getRaw() <=> wanted);
      };
    }
    RefuseValue("one of " + ListNames(schema.getEnumerants()));
  }

  // Compares the name of the member that is set.
  Test OfUnion(capnp::StructSchema schema) const {
    const auto members = schema.getUnionFields();
    if (members.size() == 0)
      Refuse(absl::StrCat("one of the fields ", ListNames(schema.getFields()), " after the dot"),
             path);
    for (const auto member : members) {
      if (value != member.getProto().getName().cStr()) continue;
      return [op = op, wanted = member.getIndex()](const Value& got) {
        KJ_IF_MAYBE (set, got.as<capnp::DynamicStruct>().which())
          return Holds(op, set->getIndex() <=> wanted);
        return op == Operator::kIsNot;
      };
    }
    RefuseValue("one of " + ListNames(members));
  }

  Test OfList(capnp::ListSchema schema) const {
    if (op != Operator::kContains) Refuse("contains or .size after a list", path);
    return [test = Comparison{path, Operator::kIs, value}.Of(schema.getElementType())](
               const Value& got) {
      for (const Value element : got.as<capnp::DynamicList>()) {
        if (test(element)) return true;
      }
      return false;
    };
  }

  Test Of(capnp::Type type) const {
    if (type.isList()) return OfList(type.asList());
    if (type.isText() || type.isData()) {
      return [op = op, wanted = value](const Value& got) {
        const auto bytes = got.as<capnp::Data>().asChars();
        return Holds(op, {bytes.begin(), bytes.size()}, wanted);
      };
    }
    if (op == Operator::kContains) Refuse("a text or a list before contains", path);
    if (type.isEnum()) return OfEnum(type.asEnum());
    if (type.isStruct()) return OfUnion(type.asStruct());
    if (type.isBool()) {
      if (value != "true" && value != "false") RefuseValue("true or false");
      return With(value == "true");
    }
    if (type.isFloat32() || type.isFloat64()) {
      double number;
      if (!absl::SimpleAtod(value, &number)) RefuseValue("a number");
      return type.isFloat32() ? With(static_cast<float>(number)) : With(number);
    }
    if (type.isInt8() || type.isInt16() || type.isInt32() || type.isInt64())
      return WithInteger<int64_t>("a whole number");
    if (type.isUInt8() || type.isUInt16() || type.isUInt32() || type.isUInt64())
      return WithInteger<uint64_t>("a whole number from 0 on");
    Refuse("a number, text, bool, enum, union or list to compare", path);
  }

  Condition Bind(capnp::StructSchema state) const {
    if (path == "$key") {
      return [op = op, wanted = value](std::string_view key, const State&) {
        return Holds(op, key, wanted);
      };
    }
    std::vector<capnp::StructSchema::Field> fields;
    capnp::Type type = state;
    bool size = false;
    for (const std::string& name : std::vector<std::string>(absl::StrSplit(path, '.'))) {
      if (type.isList() && name == "size") {
        size = true;
        type = capnp::schema::Type::UINT32;
        continue;
      }
      if (!type.isStruct()) Refuse("a struct before each dot", path);
      KJ_IF_MAYBE (field, type.asStruct().findFieldByName({name.c_str(), name.size()})) {
        type = fields.emplace_back(*field).getType();
      } else {
        Refuse("one of the fields " + ListNames(type.asStruct().getFields()), name);
      }
    }
    return [fields, size, test = Of(type)](std::string_view, const State& state) {
      Value value = state;
      for (const auto& field : fields) {
        const State parent = value.as<capnp::DynamicStruct>();
        if (field.getProto().getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT) {
          const auto set = parent.which();
          if (set == nullptr || KJ_ASSERT_NONNULL(set) != field) return false;
        }
        value = parent.get(field);
      }
      return test(size ? Value(value.as<capnp::DynamicList>().size()) : value);
    };
  }
};

class Parser {
 public:
  Parser(std::string_view text, capnp::StructSchema state) : rest_(text), state_(state) {}

  Condition Whole() {
    Condition all = Any();
    if (!Peek().empty()) Refuse("and, or, or the end", Peek());
    return all;
  }

 private:
  // Returns the next word, operator or parenthesis, or a text with its quotes.
  std::string_view Peek() {
    while (!rest_.empty() && absl::ascii_isspace(rest_[0])) rest_.remove_prefix(1);
    if (rest_.empty()) return rest_;
    if (IsQuote(rest_[0])) {
      for (size_t i = 1; i < rest_.size(); i += rest_[i] == '\\' ? 2 : 1) {
        if (rest_[i] == rest_[0]) return rest_.substr(0, i + 1);
      }
      Refuse("a closing quote", rest_);
    }
    if (rest_[0] == '(' || rest_[0] == ')') return rest_.substr(0, 1);
    const size_t signs = rest_.find_first_not_of("=!<>");
    return rest_.substr(0, signs > 0 ? signs : rest_.find_first_of("=!<>() \t\r\n"));
  }
  std::string_view Take() {
    const std::string_view token = Peek();
    rest_.remove_prefix(token.size());
    return token;
  }
  bool Takes(std::string_view word) { return Peek() == word && !Take().empty(); }
  static bool IsQuote(char c) { return c == '"' || c == '\''; }

  std::string TakeWord(const char* expected) {
    const std::string_view token = Take();
    if (token.empty() || token.find_first_of("=!<>()") == 0) Refuse(expected, token);
    if (!IsQuote(token[0])) return std::string(token);
    std::string text;
    for (size_t i = 1; i + 1 < token.size(); ++i) text += token[token[i] == '\\' ? ++i : i];
    return text;
  }

  Condition Any() {
    Condition left = All();
    if (!Takes("or")) return left;
    return [left, right = Any()](std::string_view key, const State& state) {
      return left(key, state) || right(key, state);
    };
  }

  Condition All() {
    Condition left = One();
    if (!Takes("and")) return left;
    return [left, right = All()](std::string_view key, const State& state) {
      return left(key, state) && right(key, state);
    };
  }

  Condition One() {
    if (++parts_ > kConditionPartsMax)
      Refuse(absl::StrCat("at most ", kConditionPartsMax, " parts"), rest_);
    if (Takes("not"))
      return
          [inner = One()](std::string_view key, const State& state) { return !inner(key, state); };
    if (Takes("(")) {
      Condition inner = Any();
      if (!Takes(")")) Refuse("a closing parenthesis", Peek());
      return inner;
    }
    std::string path = TakeWord("a field");
    const std::string_view sign = Take();
    const auto op = std::ranges::find(kOperators, sign == "==" ? "=" : sign);
    if (op == std::end(kOperators)) Refuse("=, !=, <, <=, >, >= or contains after " + path, sign);
    return Comparison{std::move(path), static_cast<Operator>(op - kOperators), TakeWord("a value")}
        .Bind(state_);
  }

  std::string_view rest_;
  const capnp::StructSchema state_;
  size_t parts_ = 0;
};

}  // namespace

Condition ParseCondition(std::string_view text, capnp::StructSchema state) {
  if (text.size() > kConditionBytesMax)
    Refuse(absl::StrCat("at most ", kConditionBytesMax, " bytes"), absl::StrCat(text.size()));
  return Parser(text, state).Whole();
}

}  // namespace troupe
