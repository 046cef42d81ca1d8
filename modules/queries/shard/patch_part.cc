// The part of an actor that applies the patches of operators, and keeps their records (README.md,
// M1).
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/who_calls.h"
#include "troupe/queries/client/from_node.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/queries/queries.h"
#include "troupe/queries/state_fields.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The records are loaded with their actor, so a script that patches it must not make it huge.
constexpr uint64_t kPatchRecordsMax = 100;
constexpr size_t kRecordedValueBytesMax = 32 << 10;
constexpr size_t kPatchReasonBytesMax = 1000;
constexpr uint32_t kLevelOfPatches = 2;  // A node of 1.0.0-rc.1 cannot run an actor with records.

uint64_t CountPatches(const Row& head) {
  return head == nullptr ? 0 : MessageIn<wire::PatchCount>(*head)->getCount();
}
uint64_t FirstKeptPatch(uint64_t count) { return count - std::min(count, kPatchRecordsMax) + 1; }

Payload PayloadOfState(std::string_view bytes) {
  return bytes.empty() ? EmptyResults() : Payload::Own(CopyWords(bytes));
}

std::string NameOfPatcher(const InboundCall& call, std::string_view claimed) {
  const CallerInfo caller = WhoCalls(call.header().metadata);
  if (!caller.name().empty()) return caller.name();
  return absl::StrCat(claimed.empty() ? "unknown" : std::string(claimed), " (not verified)");
}

class PatchPart final : public DeepPart {
 public:
  explicit PatchPart(ActorAccess& actor) : actor_(actor) {}

 private:
  using Fields = std::vector<capnp::StructSchema::Field>;

  Payload Handle(InboundCall& call) override {
    ActorParts& parts = ActorParts::Of(actor_);
    const MessageIn<wire::PatchRequest> request(call.params().bytes());
    const capnp::StructSchema schema = Check(parts, *request);
    const Fields fields = FieldsOf(schema, *request);
    IncomingMessage old(PayloadOfState(*parts.kept.state.bytes()), {});
    IncomingMessage values(PayloadOfState(TextOf(request->getValues())), {});
    const auto before = old.root().getAs<capnp::DynamicStruct>(schema);
    const auto wanted = values.root().getAs<capnp::DynamicStruct>(schema);

    OutgoingMessage changed;
    changed.root().set(old.root());
    for (const auto& field : fields)
      CopyField(field, wanted, changed.root().getAs<capnp::DynamicStruct>(schema));
    OutgoingMessage compact;  // The copy lacks the room and the refs of the old values.
    compact.root().set(changed.root().asReader());
    const uint32_t version =
        parts.kept.state.empty() ? actor_.type().options.state_version : old.state_version();
    const auto state = std::make_shared<const std::string>(compact.Borrow(version).bytes());
    if (state->size() > kStateBytesMax) {
      Throw(Failed(absl::StrCat("the patched state would be ", state->size(), " bytes; at most ",
                                kStateBytesMax, " can be kept")));
    }

    const std::string by = NameOfPatcher(call, request->getClaimedName().cStr());
    Record(by, *request, WithOnly(fields, before), WithOnly(fields, wanted));
    parts.ReplaceState(state);
    const auto name_of = [](std::string* out, const capnp::StructSchema::Field& field) {
      out->append(field.getProto().getName().cStr());
    };
    parts.self.host.log().Warning("an operator has patched a state",
                                  {{"actor", actor_.Name()},
                                   {"by", by},
                                   {"reason", request->getReason().cStr()},
                                   {"fields", absl::StrJoin(fields, ", ", name_of)}});
    MessageOut<wire::PatchAnswer> answer;
    answer->setVersion(VersionOfState(*state).c_str());
    return answer.ToPayload();
  }

  // Returns the schema of the state.
  capnp::StructSchema Check(ActorParts& parts, wire::PatchRequest::Reader request) const {
    const std::optional<capnp::StructSchema>& schema = actor_.type().state;
    if (!schema)
      Throw(Failed(absl::StrCat("actors of type ", actor_.type().name, " keep no state")));
    if (absl::StripAsciiWhitespace(request.getReason().cStr()).empty() ||
        std::max(request.getReason().size(), request.getClaimedName().size()) >
            kPatchReasonBytesMax)
      Throw(
          Failed(absl::StrCat("a patch needs a reason of 1 to ", kPatchReasonBytesMax, " bytes")));
    if (parts.self.worker.map().format_level < kLevelOfPatches)
      Throw(Failed("a patch needs format level 2: see `troupe raise-level`"));
    const bool exists = !parts.kept.state.empty() || parts.kept.Rows().tables() != 0;
    if (!exists || request.getVersion() != VersionOfState(*parts.kept.state.bytes()).c_str())
      Throw(StateHasChanged(actor_.Name()));
    return *schema;
  }

  // A member of the state's union stands for all of them, since it ends the one that is set.
  Fields FieldsOf(capnp::StructSchema schema, wire::PatchRequest::Reader request) const {
    Fields fields;
    bool has_union = false;
    for (const uint16_t index : request.getFields()) {
      if (index >= schema.getFields().size()) {
        Throw(Failed(absl::StrCat("the patch has a field that the program which runs ",
                                  actor_.Name(), " lacks: try again after the update")));
      }
      const auto field = schema.getFields()[index];
      const bool is_member =
          field.getProto().getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT;
      if (!is_member && std::ranges::count(fields, field) == 0) fields.push_back(field);
      has_union |= is_member;
    }
    for (const auto field : schema.getUnionFields()) {
      if (has_union) fields.push_back(field);
    }
    if (fields.empty()) Throw(Failed("the patch changes no field"));
    return fields;
  }

  struct Excerpt {
    std::vector<uint16_t> fields;
    std::string bytes;
  };
  static Excerpt WithOnly(const Fields& fields, capnp::DynamicStruct::Reader state) {
    OutgoingMessage message;
    auto copy = message.root().initAs<capnp::DynamicStruct>(state.getSchema());
    Excerpt excerpt;
    for (const auto& field : fields) {
      CopyField(field, state, copy);
      excerpt.fields.push_back(static_cast<uint16_t>(field.getIndex()));
    }
    excerpt.bytes = message.Borrow().bytes();
    return excerpt;
  }

  void Record(const std::string& by, wire::PatchRequest::Reader request, const Excerpt& before,
              const Excerpt& after) {
    MessageOut<wire::PatchRecord> record;
    record->setAtMs(absl::ToUnixMillis(actor_.WallNow()));
    record->setBy(by.c_str());
    record->setReason(request.getReason());
    record->setFields(kj::arrayPtr(before.fields.data(), before.fields.size()));
    if (std::max(before.bytes.size(), after.bytes.size()) <= kRecordedValueBytesMax) {
      record->setBefore(DataOf(before.bytes));
      record->setAfter(DataOf(after.bytes));
    }
    Rows rows = actor_.rows(Queries::kTable);
    const uint64_t count = CountPatches(rows.Read(kHeadRow)) + 1;
    rows.Write(count, record.ToBytes());
    if (count > kPatchRecordsMax) rows.Delete(count - kPatchRecordsMax);
    MessageOut<wire::PatchCount> head;
    head->setCount(count);
    rows.Write(kHeadRow, head.ToBytes());
  }

  void OnErase() override {
    Rows rows = actor_.rows(Queries::kTable);
    const uint64_t count = CountPatches(rows.Read(kHeadRow));
    for (uint64_t number = FirstKeptPatch(count); number <= count; ++number) rows.Delete(number);
  }

  ActorAccess& actor_;
};

}  // namespace

kj::Exception StateHasChanged(const std::string& actor) {
  return Failed(absl::StrCat(actor,
                             " has changed since the version for which the patch was made: "
                             "look at it again"),
                ErrorCode::kStateChanged);
}

std::unique_ptr<ActorPart> Queries::MakePart(ActorAccess& actor) const {
  return std::make_unique<PatchPart>(actor);
}

std::vector<ShownItem> Queries::ListItems(ReadRow read) const {
  const uint64_t count = CountPatches(read(kHeadRow));
  std::vector<Row> rows;  // The newest first.
  for (uint64_t number = count; number >= FirstKeptPatch(count); --number)
    rows.push_back(read(number));
  std::vector<ShownItem> items;
  for (const Row& row : rows) {
    if (row == nullptr) continue;
    const MessageIn<wire::PatchRecord> record(*row);
    std::vector<uint16_t> fields;
    for (const uint16_t field : record->getFields()) fields.push_back(field);
    const std::string at = FormatSpan(ValueForm::kTime, absl::Milliseconds(record->getAtMs()));
    items.push_back(
        {Json::Object(
             {{"at", at}, {"by", record->getBy().cStr()}, {"reason", record->getReason().cStr()}}),
         {{"before", TextOf(record->getBefore()), fields},
          {"patch", TextOf(record->getAfter()), fields}}});
  }
  return items;
}

}  // namespace troupe
