#include "troupe/http/server/openapi.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "capnp/schema.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/names/long_poll_ids.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/json/json_message.h"
#include "troupe/patterns/group.capnp.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/queries/indexes.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

using Which = capnp::schema::Type::Which;

using JsonList = std::vector<Json>;

Json AnyOf(const JsonList& schemas) { return Json::Object({{"anyOf", schemas}}); }
Json OfType(const char* type) { return Json::Object({{"type", type}}); }
Json OneOfTexts(const JsonList& texts) { return Json::Object({{"enum", texts}}); }
Json ComponentRef(const std::string& name) {
  return Json::Object({{"$ref", "#/components/schemas/" + name}});
}

const char* NameOfField(capnp::StructSchema::Field field) {
  return field.getProto().getName().cStr();
}

bool WantsBigint(capnp::StructSchema::Field field) {
  constexpr uint64_t kBigintAnnotation = 0xd3b8e61f7a4c9029;  // As in troupe.capnp.
  for (const auto annotation : field.getProto().getAnnotations()) {
    if (annotation.getId() == kBigintAnnotation) return true;
  }
  return false;
}

Json OptionalOf(const Json& schema) {
  return AnyOf({schema, OfType("null")}).Add({{"x-troupe-optional", true}});
}

// Returns one JSON schema for each pair of members of the Cap'n Proto union. Each schema matches
// the objects that set both members, which a union does not allow.
JsonList PairsOfUnion(capnp::StructSchema schema) {
  const auto members = schema.getUnionFields();
  JsonList pairs;
  for (unsigned i = 0; i < members.size(); ++i) {
    for (unsigned j = 0; j < i; ++j) {
      const JsonList both = {NameOfField(members[i]), NameOfField(members[j])};
      pairs.push_back(Json::Object({{"required", both}}));
    }
  }
  return pairs;
}

Json EnumOrNumber(capnp::EnumSchema schema) {
  JsonList names;
  for (auto one : schema.getEnumerants()) names.push_back(one.getProto().getName().cStr());
  return AnyOf({OneOfTexts(names), OfType("integer").Add({{"minimum", 0}, {"maximum", 65535}})});
}

Json ProblemSchema() {
  const Json properties = Json::Object(
      {{"type", OfType("string")},
       {"title", OfType("string")},
       {"status", OfType("integer")},
       {"detail", OfType("string")},
       {"code", OfType("string")},
       {"error", OfType("string")},
       {"value", OfType("object")},
       {"kind", OneOfTexts({"failed", "overloaded", "disconnected", "unimplemented"})}});
  return OfType("object").Add(
      {{"properties", properties}, {"required", JsonList{"title", "status", "detail"}}});
}

// Describes the types of fields, as schemas under "#/components/schemas".
class OpenApiTypes {
 public:
  // Returns the schema of an object with the parameters or the results of a method.
  Json Object(capnp::StructSchema schema, bool is_result) {
    Json properties = Json::Object({});
    for (auto field : schema.getFields()) {
      properties.Add({{NameOfField(field), Field(field, is_result)}});
    }
    Json out = OfType("object").Add({{"properties", properties}});
    if (is_result) {
      JsonList required;
      for (auto field : schema.getNonUnionFields()) required.push_back(NameOfField(field));
      if (!required.empty()) out.Add({{"required", required}});
    } else {
      out.Add({{"additionalProperties", false}});
      // At most one member of a union can be set, so the schema forbids each pair of members.
      const JsonList pairs = PairsOfUnion(schema);
      if (!pairs.empty()) out.Add({{"not", AnyOf(pairs)}});
    }
    return out;
  }

  Json Errors(const TypeSchema::Method& method) {
    Json out = Json::Object({});
    for (auto error : method.errors)
      out.Add({{error.getShortDisplayName().cStr(), Use(error, /*is_result=*/true)}});
    return out;
  }

  // Returns the schema of an object that has a value for each of these fields.
  Json ValuesOf(const std::vector<capnp::StructSchema::Field>& fields) {
    Json properties = Json::Object({});
    JsonList required;
    for (auto field : fields) {
      properties.Add({{NameOfField(field), ValueOf(field)}});
      required.push_back(NameOfField(field));
    }
    return OfType("object").Add(
        {{"properties", properties}, {"required", required}, {"additionalProperties", false}});
  }
  Json ValueOf(capnp::StructSchema::Field field) { return Type(field.getType(), false, field); }

  static Json Ref(const std::string& what) {
    return Json::Object({{"type", JsonList{"string", "null"}},
                         {"format", "actor"},
                         {"pattern", "^[^/]+/"},
                         {"description", "TYPE/KEY of " + what}});
  }

  // Returns the schemas of all structs and enums that were used.
  Json Components() {
    Json out = Json::Object({});
    for (size_t i = 0; i < waiting_.size(); ++i) {
      const auto [schema, is_result] = waiting_[i];
      const std::string name = ComponentName(schema, is_result);
      out.Add({{name, schema.getProto().isEnum() ? EnumOrNumber(schema.asEnum())
                                                 : Object(schema.asStruct(), is_result)}});
    }
    const std::string with_sign =
        absl::StrCat("^-?(", AtMost("9223372036854775807"), ")$|^-9223372036854775808$");
    const std::string without_sign = absl::StrCat("^(", AtMost("18446744073709551615"), ")$");
    return out.Add({{"Int64", LongInteger("int64", -kExactMax, with_sign)},
                    {"UInt64", LongInteger("uint64", 0, without_sign)},
                    {"Problem", ProblemSchema()}});
  }

 private:
  static constexpr int64_t kExactMax = int64_t{1} << 53;  // JavaScript rounds larger numbers.

  Json Field(capnp::StructSchema::Field field, bool is_result) {
    if (field.getProto().isGroup()) {
      const Json group = Object(field.getType().asStruct(), is_result);
      return is_result ? group : AnyOf({group, OfType("null")});
    }
    const capnp::Type of_field = field.getType();
    Json type = Type(of_field, is_result, field);
    const bool has_null =
        of_field.isVoid() || of_field.isInterface() || FormOf(of_field) == ValueForm::kOptional;
    if (IsRecursiveStruct(of_field)) {
      type = OptionalOf(type);
    } else if (!is_result && !has_null) {
      type = AnyOf({type, OfType("null")});  // In parameters, null stands for the default value.
    }
    if (const auto value = DefaultOf(field); value && !is_result) type.Add({{"default", *value}});
    if (IsSecret(field)) type.Add({{"x-troupe-secret", true}});
    return type;
  }

  static Json Integer(const char* format, int64_t least, int64_t most) {
    return OfType("integer").Add({{"format", format}, {"minimum", least}, {"maximum", most}});
  }
  // Returns the schema of a 64-bit integer: a number up to kExactMax, or a string that matches
  // `pattern`.
  static Json LongInteger(const char* format, int64_t least, const std::string& pattern) {
    return AnyOf({Integer(format, least, kExactMax),
                  OfType("string").Add({{"format", format}, {"pattern", pattern}})});
  }
  // Returns a regular expression for numbers of at least 16 digits that are not above `most`.
  static std::string AtMost(std::string_view most) {
    std::string out = absl::StrCat("[1-9][0-9]{15,", most.size() - 2, "}");
    for (size_t i = 0; i < most.size(); ++i) {
      const char least = i == 0 ? '1' : '0';
      if (most[i] <= least) continue;
      absl::StrAppend(&out, "|", std::string(most.substr(0, i)), "[", std::string(1, least), "-",
                      std::string(1, static_cast<char>(most[i] - 1)), "]");
      if (i + 1 < most.size()) absl::StrAppend(&out, "[0-9]{", most.size() - i - 1, "}");
    }
    return absl::StrCat(out, "|", std::string(most));
  }

  // `owner` is the field that has this type, or has a list, map or optional of it.
  Json Type(capnp::Type type, bool is_result, capnp::StructSchema::Field owner) {
    const auto long_integer = [&owner](const char* name) {
      Json out = ComponentRef(name);
      if (WantsBigint(owner)) out.Add({{"x-troupe-bigint", true}});
      return out;
    };
    switch (type.which()) {
      case Which::VOID:
        return OfType("null");
      case Which::BOOL:
        return OfType("boolean");
      case Which::INT8:
        return Integer("int8", INT8_MIN, INT8_MAX);
      case Which::INT16:
        return Integer("int16", INT16_MIN, INT16_MAX);
      case Which::INT32:
        return Integer("int32", INT32_MIN, INT32_MAX);
      case Which::INT64:
        return long_integer("Int64");
      case Which::UINT8:
        return Integer("uint8", 0, UINT8_MAX);
      case Which::UINT16:
        return Integer("uint16", 0, UINT16_MAX);
      case Which::UINT32:
        return Integer("uint32", 0, UINT32_MAX);
      case Which::UINT64:
        return long_integer("UInt64");
      case Which::FLOAT32:
      case Which::FLOAT64:
        return AnyOf({OfType("number"), OneOfTexts({"NaN", "Infinity", "-Infinity"})});
      case Which::TEXT:
        return OfType("string");
      case Which::DATA:
        return OfType("string").Add({{"contentEncoding", "base64"}});
      case Which::LIST:
        return OfType("array").Add(
            {{"items", Type(type.asList().getElementType(), is_result, owner)}});
      case Which::ENUM:
        return Use(type.asEnum(), is_result);
      case Which::STRUCT:
        return Struct(type.asStruct(), is_result, owner);
      case Which::INTERFACE:
        return Ref(absl::StrCat("an actor with the interface ",
                                type.asInterface().getShortDisplayName().cStr()));
      default:
        return OfType("null");
    }
  }
  // The members that begin with x-troupe tell troupe's clients what JSON Schema cannot say.
  Json Struct(capnp::StructSchema schema, bool is_result, capnp::StructSchema::Field owner) {
    const auto of = [&](capnp::StructSchema::Field field) {
      return Type(field.getType(), is_result, owner);
    };
    switch (FormOf(schema)) {
      case ValueForm::kPlain:
        break;
      case ValueForm::kBox:
        return of(InnerOf(schema));
      case ValueForm::kOptional:
        return OptionalOf(of(InnerOf(schema)));
      case ValueForm::kMap:
        return OfType("object").Add({{"additionalProperties", of(EntryValueOf(schema))},
                                     {"x-troupe-keys", of(EntryKeyOf(schema))}});
      case ValueForm::kSet:
        return OfType("array").Add({{"items", of(EntryKeyOf(schema))}, {"uniqueItems", true}});
      case ValueForm::kTime:
        return OrInfinite(OfType("string").Add({{"format", "date-time"}}));
      case ValueForm::kDuration:
        // The standard format "duration" has neither fractions of seconds nor a sign.
        return OrInfinite(OfType("string").Add(
            {{"format", "go-duration"}, {"pattern", "^-?([0-9]+([.][0-9]+)?([num]?s|m|h))+$"}}));
    }
    if (schema.getProto().getId() == capnp::typeId<schema::ActorRef>())
      return Ref("an actor of any type");
    return Use(schema, is_result);
  }
  static Json OrInfinite(const Json& finite) {
    return AnyOf({finite, OneOfTexts({"Infinity", "-Infinity"})});
  }

  Json Use(capnp::Schema schema, bool is_result) {
    const std::string name = ComponentName(schema, is_result);
    if (used_.insert(name).second) waiting_.emplace_back(schema, is_result);
    return ComponentRef(name);
  }

  // Returns the name of the schema for a type. If several types have the same name, the names of
  // all but the first get the type's id as a suffix. The schema for parameters has a name of its
  // own, because parameters may leave out fields that results always have.
  std::string ComponentName(capnp::Schema schema, bool is_result) {
    const uint64_t id = schema.getProto().getId();
    std::string name = schema.getShortDisplayName().cStr();
    for (char& c : name) c = c == '$' ? '.' : c;
    const uint64_t first = owners_.try_emplace(name, id).first->second;
    if (first != id) absl::StrAppend(&name, ".", absl::Hex(id));
    if (schema.getProto().getIsGeneric()) {  // Each list of arguments makes another type.
      std::vector<capnp::Schema>& uses = generic_uses_[id];
      const size_t index = std::find(uses.begin(), uses.end(), schema) - uses.begin();
      if (index == uses.size()) uses.push_back(schema);
      if (index > 0) absl::StrAppend(&name, ".", index + 1);
    }
    return is_result || schema.getProto().isEnum() ? name : name + ".Input";
  }

  // For each name of a schema: the id of the type that has got this name. The names with the id 0
  // belong to schemas that are not made from a type.
  std::map<std::string, uint64_t> owners_ = {{"Int64", 0}, {"UInt64", 0}, {"Problem", 0}};
  std::map<uint64_t, std::vector<capnp::Schema>> generic_uses_;  // By id.
  std::set<std::string> used_;
  std::vector<std::pair<capnp::Schema, bool>> waiting_;
};

Json PathParameter(const char* name) {
  return Json::Object({{"name", name}, {"in", "path"}, {"required", true}});
}

Json HeaderParameter(const char* name) { return Json::Object({{"name", name}, {"in", "header"}}); }

Json QueryParameter(const char* name, const Json& schema) {
  return Json::Object({{"in", "query"}, {"name", name}, {"schema", schema}});
}

Json KeyParameter() {
  return PathParameter("key").Add({{"description", "At most 1024 bytes."},
                                   {"schema", OfType("string").Add({{"maxLength", 256}})}});
}

Json TopicNameParameter() {
  return PathParameter("name").Add(
      {{"schema", OfType("string").Add({{"minLength", 1}, {"maxLength", 225}})}});
}

Json IdempotencyParameter() {
  return HeaderParameter("Idempotency-Key")
      .Add({{"description", "A retried call with the same idempotency key takes effect once."},
            {"schema", OfType("string").Add({{"maxLength", 256}})}});
}

Json SessionParameter() {
  const Json schema = OfType("string").Add({{"pattern", "^[-_0-9A-Za-z]{20,64} [0-9]+ [0-9]+$"}});
  return HeaderParameter("Troupe-Session")
      .Add({{"description",
             "A session, the number of the call, and that of the oldest open call. Lets nodes "
             "forget the idempotency keys of earlier calls."},
            {"schema", schema}});
}

Json TimeoutParameter(std::optional<absl::Duration> deadline) {
  const double seconds = absl::ToDoubleSeconds(deadline.value_or(kDeadlineDefault));
  const Json schema =
      OfType("number").Add({{"exclusiveMinimum", 0}, {"maximum", 300}, {"default", seconds}});
  return HeaderParameter("Request-Timeout")
      .Add({{"description", "How many seconds the call may take."}, {"schema", schema}});
}

Json Content(const char* media_type, const Json& schema) {
  return Json::Object({{media_type, Json::Object({{"schema", schema}})}});
}

Json RequestBody(const Json& schema) {
  return Json::Object({{"content", Content("application/json", schema)}});
}

// Returns the two responses of an operation: `content`, or a problem. `success` and `failure` are
// their descriptions.
Json Responses(const char* success, const Json& content, const char* failure) {
  const Json problem = Content("application/problem+json", ComponentRef("Problem"));
  return Json::Object(
      {{"200", Json::Object({{"description", success}, {"content", content}})},
       {"default", Json::Object({{"description", failure}, {"content", problem}})}});
}

Json CallResponses(const Json& results) {
  return Responses("The results of the method.", Content("application/json", results),
                   "The call has failed.");
}

Json BeginOperation(const std::string& id, const std::string& tag, const JsonList& parameters) {
  return Json::Object({{"operationId", id}, {"tags", JsonList{tag}}, {"parameters", parameters}});
}

Json Operation(const TypeSchema& type, const TypeSchema::Method& method, bool reads,
               OpenApiTypes& types) {
  JsonList parameters = {TimeoutParameter(method.deadline)};
  if (reads) {
    for (auto field : method.schema.getParamType().getFields()) {
      parameters.push_back(QueryParameter(NameOfField(field), OfType("string")));
    }
  } else {
    parameters.push_back(IdempotencyParameter());
    parameters.push_back(SessionParameter());
  }
  Json out = BeginOperation(absl::StrCat(type.name(), ".", method.name, reads ? ".get" : ""),
                            type.name(), parameters);
  if (!reads) {
    out.Add({{"requestBody", RequestBody(types.Object(method.schema.getParamType(), false))}});
  }
  // A socket's client holds its changes back behind such a call. But the wait for a workflow's
  // result may need a later signal.
  if (!reads && method.read_only && !IsLongPollInterface(method.interface_id))
    out.Add({{"x-troupe-read", true}});
  if (!method.errors.empty()) out.Add({{"x-troupe-errors", types.Errors(method)}});
  return out.Add({{"responses", CallResponses(types.Object(method.schema.getResultType(), true))}});
}

Json Lookup(const TypeSchema& type, const StateIndex& index, OpenApiTypes& types) {
  const Json limit = OfType("integer").Add({{"minimum", 1}, {"maximum", kIndexPageMax}});
  JsonList parameters = {
      TimeoutParameter({}),
      Json::Object({{"in", "query"},
                    {"name", "by"},
                    {"required", !index.by.empty()},
                    {"content", Content("application/json", types.ValuesOf(index.by))}}),
      QueryParameter("descending", OfType("boolean")),
      QueryParameter("limit", limit),
      QueryParameter("after", OfType("string")),
      QueryParameter("state", OfType("boolean"))};
  if (index.order) {
    for (const char* bound : {"from", "until"})
      parameters.push_back(QueryParameter(bound, types.ValueOf(*index.order)));
  }
  const Json found = Json::Object(
      {{"actor", OpenApiTypes::Ref(absl::StrCat("an actor with the interface ", type.name()))},
       {"key", OfType("string")},
       {"state", Json::Object({})}});
  const Json actor =
      OfType("object").Add({{"properties", found}, {"required", JsonList{"actor", "key"}}});
  const Json page = OfType("object").Add(
      {{"properties", Json::Object({{"actors", OfType("array").Add({{"items", actor}})},
                                    {"next", OptionalOf(OfType("string"))}})},
       {"required", JsonList{"actors", "next"}}});
  Json operation = BeginOperation(absl::StrCat("indexes.", type.name(), ".", index.name),
                                  type.name(), parameters);
  operation.Add({{"responses", Responses("A page of actors.", Content("application/json", page),
                                         "The lookup has failed.")}});
  return Json::Object({{"get", operation}});
}

Json ReadTopic(const TypeSchema& language) {
  const Json place = OfType("string").Add({{"pattern", "^[0-9]{1,18}-[0-9]{1,18}$"}});
  Json operation = BeginOperation(absl::StrCat("topics.", language.name()), "topics",
                                  {HeaderParameter("Last-Event-ID").Add({{"schema", place}})});
  operation.Add({{"responses", Responses("The messages, as server-sent events.",
                                         Content("text/event-stream", OfType("string")),
                                         "The topic cannot be read.")}});
  return Json::Object({{"parameters", JsonList{TopicNameParameter()}}, {"get", operation}});
}

Json PublishTo(const TypeSchema& language, const TypeSchema::Method& method, OpenApiTypes& types) {
  const Json number = Json::Object({{"number", OfType("integer").Add({{"minimum", 1}})}});
  const Json results =
      OfType("object").Add({{"properties", number}, {"required", JsonList{"number"}}});
  Json operation =
      BeginOperation(absl::StrCat("topics.", language.name(), ".", method.name), "topics",
                     {TimeoutParameter({}), IdempotencyParameter(), SessionParameter()});
  operation.Add({{"requestBody", RequestBody(types.Object(method.schema.getParamType(), false))},
                 {"responses", CallResponses(results)}});
  return Json::Object({{"parameters", JsonList{TopicNameParameter()}}, {"post", operation}});
}

using TypeSchemas = std::vector<JsonCalls::SharedSchema>;

Json PathsOf(const TypeSchemas& types, const TypeSchemas& languages, const Describes& describes,
             OpenApiTypes& components) {
  Json paths = Json::Object({});
  for (const auto& type : types) {
    for (const auto& [name, method] : type->methods()) {
      if (!describes(Described::kActor, *type, name)) continue;
      Json item = Json::Object({{"parameters", JsonList{KeyParameter()}},
                                {"post", Operation(*type, method, false, components)}});
      if (method.read_only) item.Add({{"get", Operation(*type, method, true, components)}});
      paths.Add({{absl::StrCat("/actors/", type->name(), "/{key}/", name), item}});
    }
    if (!type->state() || !describes(Described::kIndexes, *type, "")) continue;
    for (const StateIndex& index : IndexesOf(*type->state())) {
      paths.Add({{absl::StrCat("/indexes/", type->name(), "/", index.name),
                  Lookup(*type, index, components)}});
    }
  }
  for (const auto& language : languages) {
    const std::string path = absl::StrCat("/topics/", language->name(), "/{name}");
    if (describes(Described::kTopic, *language, "")) paths.Add({{path, ReadTopic(*language)}});
    for (const auto& [name, method] : language->methods()) {
      if (!describes(Described::kTopic, *language, name)) continue;
      paths.Add({{absl::StrCat(path, "/", name), PublishTo(*language, method, components)}});
    }
  }
  return paths;
}

std::string OpenApiOf(const std::string& title, const Describes& describes,
                      const TypeSchemas& types, const TypeSchemas& languages) {
  OpenApiTypes used;
  const Json paths = PathsOf(types, languages, describes, used);
  const Json info = Json::Object({{"title", title}, {"version", "1"}});
  const Json schemes = Json::Object({{"token", OfType("http").Add({{"scheme", "bearer"}})}});
  const Json components =
      Json::Object({{"schemas", used.Components()}, {"securitySchemes", schemes}});
  // A request may come without a token or with one.
  const JsonList security = {Json::Object({}), Json::Object({{"token", JsonList()}})};
  return Json::Object({{"openapi", "3.1.0"},
                       {"info", info},
                       {"servers", JsonList{Json::Object({{"url", "/"}})}},
                       {"paths", paths},
                       {"components", components},
                       {"security", security}})
      .text();
}

}  // namespace

kj::Promise<HttpReply> ShowOpenApi(JsonCalls& calls, std::string title, Describes describes) {
  const SharedMap map = calls.map();
  if (map == nullptr) return NoMapYet();
  kj::Vector<kj::Promise<JsonCalls::SharedSchema>> schemas;
  auto add = [&](uint64_t type) {
    // Leave out types that no running node hosts any more.
    schemas.add(calls.SchemaOf(type).catch_([](auto&&) { return JsonCalls::SharedSchema(); }));
  };
  for (const HostedType& type : map->types) {
    const bool own =
        type.id == capnp::typeId<schema::Topic>() || type.id == capnp::typeId<schema::Group>();
    if (!own) add(type.id);
  }
  const size_t hosted = schemas.size();
  for (const auto& [id, schema] : calls.registry()->languages()) add(id);
  return kj::joinPromises(schemas.releaseAsArray())
      .then([title, describes, hosted](kj::Array<JsonCalls::SharedSchema>&& found) {
        TypeSchemas types, languages;
        for (size_t i = 0; i < found.size(); ++i) {
          if (found[i] != nullptr) (i < hosted ? types : languages).push_back(found[i]);
        }
        return HttpReply{.body = OpenApiOf(title, describes, types, languages)};
      });
}

}  // namespace troupe
