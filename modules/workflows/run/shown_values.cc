#include "troupe/workflows/run/shown_values.h"

#include <algorithm>
#include <bit>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/names/renamed.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/json/json_message.h"
#include "troupe/runtime/json_text.h"
#include "troupe/workflows/recorded_request.h"
#include "troupe/workflows/run/compensate.h"
#include "troupe/workflows/run/start_again.h"
#include "troupe/workflows/step_details.h"

namespace troupe::workflows {
namespace {

constexpr size_t kShownOfWorkflowBytesMax = 64 << 10;  // An answer has only two of these.
constexpr size_t kShownSignalBytesMax = 1000;
constexpr char kLacksSchema[] = "(this node lacks its schema)";

// A stored signal has the name that its method had when it arrived.
kj::Maybe<capnp::InterfaceSchema::Method> FindSignal(capnp::InterfaceSchema type,
                                                     const std::string& name) {
  for (const auto method : type.getMethods()) {
    const auto proto = method.getProto();
    if (proto.getName() == name.c_str() || FormerNames(proto.getAnnotations()).contains(name))
      return method;
  }
  for (const auto parent : type.getSuperclasses()) {
    KJ_IF_MAYBE (method, FindSignal(parent, name)) return *method;
  }
  return nullptr;
}

recorded::Kind TakeKind(std::string_view& tag) {
  const auto kind = recorded::Kind{tag.at(0)};
  tag.remove_prefix(1);
  return kind;
}

// Takes the tag of one type from the front of `tag`, and returns it.
std::string_view TakeTag(std::string_view& tag) {
  using enum recorded::Kind;
  const std::string_view whole = tag;
  const recorded::Kind kind = TakeKind(tag);
  if (kind == kStruct) recorded::TakeNumber(tag);
  if (kind == kOptional || kind == kList) TakeTag(tag);
  if (kind == kTuple) {
    while (tag.at(0) != ')') TakeTag(tag);
    tag.remove_prefix(1);
  }
  return whole.substr(0, whole.size() - tag.size());
}

}  // namespace

// The first pass does all that the second does, but learns from each message instead of showing it.
ShownValues::ShownValues(WorkflowPart& part, const std::string& id, const Record& record)
    : part_(part), id_(id), record_(record) {
  for (uint32_t number = 0; number < record.inputs; ++number) {
    const Input& input = inputs_.emplace_back(part.histories.ReadInput(id, number));
    if (input.kind == Input::Kind::kValue || input.kind == Input::Kind::kError)
      outcomes_.emplace(input.step, number);
    if (input.kind == Input::Kind::kSignal) Signal(input);
  }
  for (uint32_t number = 0; number < record.steps; ++number) {
    steps_.push_back(part.histories.ReadStep(id, number));
    Show(number);
  }
  Arguments();
  Result();
  if (const auto& schema = part.actor.type().state; schema && redaction_.LearnNames(*schema))
    Message(*schema, *part.actor.kept.state.bytes());
  pass_ = Pass::kShows;
}

const Input* ShownValues::OutcomeOf(uint32_t step) const {
  const auto found = outcomes_.find(step);
  return found == outcomes_.end() ? nullptr : &inputs_[found->second];
}

std::string ShownValues::Arguments() {
  const MethodInfo* method = part_.actor.type().FindMethod(record_.interface_id, record_.method_id);
  if (inputs_.empty() || method == nullptr) return "";
  return Finish(Message(method->params->schema(), inputs_[0].value), kShownOfWorkflowBytesMax);
}

std::string ShownValues::Result() {
  const MethodInfo* method = part_.actor.type().FindMethod(
      LongPollInterfaceOf(record_.interface_id, record_.method_id), kResultMethod);
  if (record_.status != Status::COMPLETED || method == nullptr) return "";
  return Finish(Message(method->results->schema(), part_.histories.ReadOutcome(id_).value),
                kShownOfWorkflowBytesMax);
}

std::string ShownValues::Signal(const Input& signal) {
  KJ_IF_MAYBE (method, FindSignal(part_.actor.type().interface, signal.name))
    return Finish(Message(method->getParamType(), signal.signal_message()), kShownSignalBytesMax);
  return kLacksSchema;
}

std::string ShownValues::Prose(std::string_view text, size_t bytes_max) const {
  return Finish(text, bytes_max);
}

ShownValues::OfStep ShownValues::Show(uint32_t number) {
  const Step& step = steps_[number];
  const StepDetails details = StepDetails::Decode(step.details);
  const Input* const outcome = OutcomeOf(number);
  const bool has_value = outcome != nullptr && outcome->kind == Input::Kind::kValue;
  for (const std::string& secret : details.secrets) redaction_.LearnSecret(secret);
  if (step.kind == Step::Kind::NOTE) return OfNote(step, details.tag);
  if (step.kind == Step::Kind::RECEIVE && step.link < inputs_.size())
    return {.answer = Signal(inputs_[step.link])};
  // Nothing could mark a bare text as secret, and a Step() is how a workflow reads a key.
  if (step.kind == Step::Kind::STEP && step.failures == 0)
    return {.answer = Recorded(details.tag, step.value, Texts::kHidden)};
  if (!details.tag.empty() && has_value) {
    const Texts texts = SuggestsSecret(step.name) ? Texts::kHidden : Texts::kShown;
    return {.answer = Recorded(details.tag, outcome->value, texts)};
  }
  if (!details.request.empty()) {
    OfStep out = OfRequest(details.request, details.arguments);
    out.status = details.status;
    if (pass_ == Pass::kShows) out.answer = Finish(Redaction(redaction_).Body(details.answer));
    return out;
  }
  if (details.callee_type == 0) return {};
  const MethodInfo* method =
      FindMethod(details.callee_type, details.interface_id, details.method_id);
  OfStep out{.arguments = details.params.empty() ? Finish(details.arguments) : kLacksSchema,
             .answer = has_value ? kLacksSchema : ""};
  if (method == nullptr) return out;
  if (!details.params.empty())
    out.arguments = Finish(Message(method->params->schema(), details.params));
  if (has_value) out.answer = Finish(Message(method->results->schema(), outcome->value));
  return out;
}

ShownValues::OfStep ShownValues::OfNote(const Step& note, std::string_view tag) {
  const Undo undo = UndoOfNote(note);
  if (undo.kind == Undo::Kind::kRequest) {
    const WebRequest request = RecordedRequest::Decode(undo.arguments).request;
    if (pass_ == Pass::kLearns) return redaction_.LearnCredentials(request), OfStep();
    const ShownRequest shown = ShowRequest(request);
    return OfRequest(shown.line, shown.body);
  }
  if (undo.kind != Undo::Kind::kCall)
    return {.arguments = Recorded(tag, undo.arguments, Texts::kHidden)};
  const auto [callee, interface_id, method_id, metadata, params] =
      recorded::Decode<CompensatingCall>(undo.arguments);
  const MethodInfo* method = FindMethod(callee.type, interface_id, method_id);
  if (method == nullptr) return {.arguments = kLacksSchema};
  return {.arguments = Finish(Message(method->params->schema(), params))};
}

// These texts have lost the credentials of their request already, but not what schemas call secret.
ShownValues::OfStep ShownValues::OfRequest(const std::string& line, std::string_view body) {
  if (pass_ == Pass::kLearns) return {};
  Redaction redaction = redaction_;
  const bool is_form = body.find_first_of(" \n{[<") > body.find('=');
  return {.request = Finish(redaction.Target(line)),
          .arguments = Finish(is_form ? redaction.Form(body) : redaction.Body(body))};
}

const MethodInfo* ShownValues::FindMethod(uint64_t type, uint64_t interface_id,
                                          uint16_t method_id) const {
  const ActorType* const callee = part_.actor.self.worker.registry().Find(type);
  return callee == nullptr ? nullptr : callee->FindMethod(interface_id, method_id);
}

std::string ShownValues::Message(capnp::StructSchema schema, std::string_view bytes) {
  if (pass_ == Pass::kLearns) {
    auto known = std::ranges::find(has_secrets_, schema, [](auto& one) { return one.first; });
    if (known == has_secrets_.end())
      known = has_secrets_.emplace(known, schema, redaction_.LearnNames(schema));
    if (!known->second) return "";
  }
  std::string json;
  // One value that does not fit its schema must not hide the rest of the history.
  const auto failure = kj::runCatchingExceptions([&] {
    IncomingMessage message(PayloadOf(bytes), part_.actor.origins.OfTurns());
    const auto root = message.root().getAs<capnp::DynamicStruct>(schema);
    if (pass_ == Pass::kLearns) return redaction_.LearnValues(root);
    json = ToJsonWithoutSecrets(root, part_.actor.self.worker.map());
  });
  return failure == nullptr ? json : "(it does not fit its schema)";
}

std::string ShownValues::Recorded(std::string_view tag, std::string_view bytes, Texts texts) {
  return tag.empty() ? "" : Finish(TakeRecorded(tag, bytes, texts));
}

// Reads what recorded::Put() has written for the type of `tag`, and returns it as JSON.
std::string ShownValues::TakeRecorded(std::string_view& tag, std::string_view& bytes, Texts texts) {
  using enum recorded::Kind;
  switch (recorded::Kind{tag.at(0)}) {
    case kVoid:
      return TakeKind(tag), "null";
    case kInteger:
      return TakeKind(tag), absl::StrCat(static_cast<int64_t>(recorded::TakeNumber(bytes)));
    case kFloat:
      return TakeKind(tag), absl::StrCat(std::bit_cast<double>(recorded::TakeNumber(bytes)));
    case kText: {
      TakeKind(tag);
      const std::string text = CutText(recorded::TakeText(bytes), kShownBytesMax);
      if (texts == Texts::kHidden || pass_ == Pass::kLearns) return "\"<text>\"";
      return QuotedJson(Redaction(redaction_).Body(text));
    }
    case kTime:
      TakeKind(tag);
      return absl::FormatTime("\"%Y-%m-%dT%H:%M:%E*SZ\"",
                              absl::UnixEpoch() + recorded::TakeDuration(bytes),
                              absl::UTCTimeZone());
    case kDuration:
      return TakeKind(tag), QuotedJson(absl::FormatDuration(recorded::TakeDuration(bytes)));
    case kRef:
    case kActorId: {
      TakeKind(tag);
      const auto actor = recorded::Take<ActorId>(bytes, {});
      return actor.type == 0 ? "null" : QuotedJson(part_.actor.self.worker.NameOf(actor));
    }
    case kStruct: {
      TakeKind(tag);
      const uint64_t id = recorded::TakeNumber(tag);
      const std::string_view message = recorded::TakeText(bytes);
      for (const capnp::Schema& schema : recorded::Schemas()) {
        if (schema.getProto().getId() == id) return Message(schema.asStruct(), message);
      }
      return kLacksSchema;
    }
    case kOptional:
    case kTuple:
    case kList:
      break;
  }
  return TakeItems(tag, bytes, texts);
}

std::string ShownValues::TakeItems(std::string_view& tag, std::string_view& bytes, Texts texts) {
  const recorded::Kind kind = TakeKind(tag);
  std::vector<std::string> items;
  if (kind == recorded::Kind::kTuple) {
    while (tag.at(0) != ')') items.push_back(TakeRecorded(tag, bytes, texts));
    tag.remove_prefix(1);
  } else {
    const std::string_view of_items = TakeTag(tag);
    for (uint64_t left = recorded::TakeNumber(bytes); left > 0; --left) {
      std::string_view of_item = of_items;
      std::string item = TakeRecorded(of_item, bytes, texts);
      if (items.size() < kShownBytesMax) items.push_back(std::move(item));
    }
  }
  if (kind == recorded::Kind::kOptional) return items.empty() ? "null" : items[0];
  return absl::StrCat("[", absl::StrJoin(items, ","), "]");
}

// The second cut only matters if "<secret>" is longer than what it stands for.
std::string ShownValues::Finish(std::string_view text, size_t bytes_max) const {
  if (pass_ == Pass::kLearns) return "";
  return CutText(redaction_.Text(CutText(text, bytes_max)), bytes_max + bytes_max / 8);
}

}  // namespace troupe::workflows
