#include "troupe/queries/shard/condition.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using Value = capnp::DynamicValue::Reader;
using State = capnp::DynamicStruct::Reader;
using Test = std::function<bool(const Value&)>;
using ActorTest = std::function<bool(const Condition::Actor&)>;
// One part of a path. It returns nothing for what is not there, such as a key that a map lacks.
using PathStep = std::function<std::optional<Value>(const Value&)>;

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

bool HasEntries(capnp::Type type) {
  return FormOf(type) == ValueForm::kMap || FormOf(type) == ValueForm::kSet;
}

capnp::DynamicList::Reader EntriesIn(const Value& map_or_set) {
  const State in = map_or_set.as<capnp::DynamicStruct>();
  return in.get(EntriesOf(in.getSchema())).as<capnp::DynamicList>();
}

std::optional<Value> StepIntoOptional(const Value& in) {
  return ReadOptional(in.as<capnp::DynamicStruct>());
}

PathStep StepIntoField(capnp::StructSchema::Field field) {
  return [field](const Value& in) -> std::optional<Value> {
    const State parent = in.as<capnp::DynamicStruct>();
    if (field.getProto().getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT) {
      const auto set = parent.which();
      if (set == nullptr || KJ_ASSERT_NONNULL(set) != field) return std::nullopt;
    }
    return parent.get(field);
  };
}

// One comparison, as it was written.
struct Comparison {
  std::string path;
  Operator op;
  std::string value;
  bool is_null = false;  // The value is the word null, without quotes.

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
    return [test = Comparison{path, Operator::kIs, value, is_null}.Of(schema.getElementType())](
               const Value& got) {
      for (const Value element : got.as<capnp::DynamicList>()) {
        if (test(element)) return true;
      }
      return false;
    };
  }

  Test OfEntries(capnp::StructSchema map_or_set) const {
    if (op != Operator::kContains)
      Refuse("contains or .size after a set or a map, or .KEY after a map", path);
    return [is_wanted = IsEntryWith(value, map_or_set)](const Value& got) {
      for (const Value entry : EntriesIn(got)) {
        if (is_wanted(entry)) return true;
      }
      return false;
    };
  }

  Test IsEntryWith(const std::string& key, capnp::StructSchema map_or_set) const {
    const auto field = EntryKeyOf(map_or_set);
    const Comparison with_key{"a key of " + path, Operator::kIs, key};
    return [field, test = with_key.Of(field.getType())](const Value& entry) {
      return test(entry.as<capnp::DynamicStruct>().get(field));
    };
  }

  // Like a member of a union that is not set, an optional without a value meets no comparison.
  Test OfOptional(capnp::StructSchema schema) const {
    if (!is_null) {
      return [test = Of(InnerOf(schema).getType())](const Value& got) {
        const auto some = StepIntoOptional(got);
        return some && test(*some);
      };
    }
    if (op != Operator::kIs && op != Operator::kIsNot) Refuse("= or != before null", path);
    return [wanted = op == Operator::kIsNot](const Value& got) {
      return StepIntoOptional(got).has_value() == wanted;
    };
  }

  Test OfSpan(ValueForm form) const {
    const auto wanted = ParseSpan(form, value);
    if (!wanted) RefuseValue(ExpectedSpan(form));
    return [op = op, wanted = *wanted](const Value& got) {
      const absl::Duration span = ReadSpan(got.as<capnp::DynamicStruct>());
      return Holds(op, (span > wanted) <=> (span < wanted));
    };
  }

  Test Of(capnp::Type type) const {
    const ValueForm form = FormOf(type);
    if (form == ValueForm::kBox)
      return [test = Of(Unboxed(type))](const Value& got) { return test(Unboxed(got)); };
    if (form == ValueForm::kOptional) return OfOptional(type.asStruct());
    if (HasEntries(type)) return OfEntries(type.asStruct());
    if (type.isList()) return OfList(type.asList());
    if (type.isText() || type.isData()) {
      return [op = op, wanted = value](const Value& got) {
        const auto bytes = got.as<capnp::Data>().asChars();
        return Holds(op, {bytes.begin(), bytes.size()}, wanted);
      };
    }
    if (op == Operator::kContains) Refuse("a text, list, set or map before contains", path);
    if (form == ValueForm::kTime || form == ValueForm::kDuration) return OfSpan(form);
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
    Refuse("a number, text, bool, enum, time, duration, union, list, set or map to compare", path);
  }

  // Takes the next name from the front of `rest`: up to a dot or a bracket, or within brackets.
  std::string TakeName(std::string_view& rest) const {
    const bool has_brackets = rest.starts_with('[');
    if (has_brackets || rest.starts_with('.')) rest.remove_prefix(1);
    const size_t end = rest.find_first_of(has_brackets ? "]" : ".[");
    if (has_brackets && end == rest.npos) Refuse("a closing bracket", path);
    const std::string name(rest.substr(0, end));
    rest.remove_prefix(name.size() + has_brackets);
    return name;
  }

  // Returns the step for the next name in `rest`, and changes `type` to the one where it leads.
  PathStep TakeStep(std::string_view& rest, capnp::Type& type) const {
    const capnp::Type outer = type;
    const ValueForm form = FormOf(outer);
    if (form == ValueForm::kOptional || form == ValueForm::kBox) {
      type = InnerOf(outer.asStruct()).getType();
      return StepIntoField(InnerOf(outer.asStruct()));
    }
    if (rest == ".size" && (outer.isList() || HasEntries(outer))) {
      rest = "";
      type = capnp::schema::Type::UINT32;
      return [is_list = outer.isList()](const Value& in) {
        return Value((is_list ? in.as<capnp::DynamicList>() : EntriesIn(in)).size());
      };
    }
    const std::string name = TakeName(rest);
    if (form == ValueForm::kMap) {
      const auto field = EntryValueOf(outer.asStruct());
      type = field.getType();
      return [field, is_wanted = IsEntryWith(name, outer.asStruct())](const Value& in) {
        std::optional<Value> found;
        for (const Value entry : EntriesIn(in)) {
          if (is_wanted(entry)) found = entry.as<capnp::DynamicStruct>().get(field);
        }
        return found;
      };
    }
    if (!outer.isStruct() || form != ValueForm::kPlain)
      Refuse("a struct or a map before each dot", path);
    KJ_IF_MAYBE (field, outer.asStruct().findFieldByName({name.c_str(), name.size()})) {
      // Otherwise a few queries would reveal it, letter by letter.
      if (IsSecret(*field) && op != Operator::kIs && op != Operator::kIsNot)
        Refuse("= or != after the secret " + name, kOperators[static_cast<int>(op)]);
      type = field->getType();
      return StepIntoField(*field);
    }
    Refuse("one of the fields " + ListNames(outer.asStruct().getFields()), name);
  }

  ActorTest OfState(capnp::StructSchema state) const {
    std::vector<PathStep> steps;
    capnp::Type type = state;
    for (std::string_view rest = path; !rest.empty() || steps.empty();)
      steps.push_back(TakeStep(rest, type));
    return [steps, test = Of(type)](const Condition::Actor& actor) {
      std::optional<Value> value = actor.state;
      for (const PathStep& step : steps) {
        if (value) value = step(*value);
      }
      return value && test(*value);
    };
  }

  ActorTest OfKey() const {
    return [op = op, wanted = value](const Condition::Actor& actor) {
      return Holds(op, actor.key, wanted);
    };
  }

  ActorTest OfLabels(const std::vector<Module::Label>& labels) const {
    std::set<std::string> lists = {"$key"};
    std::vector<std::string> names;
    for (const Module::Label& label : labels) {
      lists.insert(label.list);
      if (label.list != path) continue;
      if (op != Operator::kContains)
        Refuse("contains after " + path, kOperators[static_cast<int>(op)]);
      if (label.name == value)
        return
            [bit = label.bit](const Condition::Actor& actor) { return (actor.labels & bit) != 0; };
      names.push_back(label.name);
    }
    if (names.empty()) Refuse("a field, or " + absl::StrJoin(lists, " or "), path);
    RefuseValue("one of " + absl::StrJoin(names, ", "));
  }
};

class Parser {
 public:
  Parser(std::string_view text, std::optional<capnp::StructSchema> state,
         const std::vector<Module::Label>& labels)
      : rest_(text), state_(state), labels_(labels) {}

  Condition Whole() {
    out_.holds = Any();
    if (!Peek().empty()) Refuse("and, or, or the end", Peek());
    return out_;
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

  ActorTest Any() {
    ActorTest left = All();
    if (!Takes("or")) return left;
    return [left, right = Any()](const auto& actor) { return left(actor) || right(actor); };
  }

  ActorTest All() {
    ActorTest left = One();
    if (!Takes("and")) return left;
    return [left, right = All()](const auto& actor) { return left(actor) && right(actor); };
  }

  ActorTest One() {
    if (++parts_ > kConditionPartsMax)
      Refuse(absl::StrCat("at most ", kConditionPartsMax, " parts"), rest_);
    if (Takes("not")) return [inner = One()](const auto& actor) { return !inner(actor); };
    if (Takes("(")) {
      ActorTest inner = Any();
      if (!Takes(")")) Refuse("a closing parenthesis", Peek());
      return inner;
    }
    std::string path = TakeWord("a field");
    const std::string_view sign = Take();
    const auto op = std::ranges::find(kOperators, sign == "==" ? "=" : sign);
    if (op == std::end(kOperators)) Refuse("=, !=, <, <=, >, >= or contains after " + path, sign);
    const bool is_null = Peek() == "null";
    return Bind(
        {std::move(path), static_cast<Operator>(op - kOperators), TakeWord("a value"), is_null});
  }

  ActorTest Bind(const Comparison& comparison) {
    if (comparison.path == "$key") return comparison.OfKey();
    if (comparison.path.starts_with('$')) {
      out_.reads_labels = true;
      return comparison.OfLabels(labels_);
    }
    if (!state_) Refuse("no field, because actors of this type keep no state", comparison.path);
    out_.reads_state = true;
    return comparison.OfState(*state_);
  }

  std::string_view rest_;
  const std::optional<capnp::StructSchema> state_;
  const std::vector<Module::Label>& labels_;
  Condition out_;
  size_t parts_ = 0;
};

}  // namespace

Condition ParseCondition(std::string_view text, std::optional<capnp::StructSchema> state,
                         const std::vector<Module::Label>& labels) {
  if (text.size() > kConditionBytesMax)
    Refuse(absl::StrCat("at most ", kConditionBytesMax, " bytes"), absl::StrCat(text.size()));
  return Parser(text, state, labels).Whole();
}

}  // namespace troupe
