#include "troupe/http/json/json_lookup.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/json/json_document.h"
#include "troupe/json/json_message.h"
#include "troupe/membership/map/index_memo.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// A field that is left out would silently stand for its default value.
void RequireAllOfBy(const StateIndex& index, const std::string& json) {
  const JsonDocument by(json);
  if (!by.ok()) Throw(Failed("`by` is not valid JSON: " + by.error()));
  std::vector<std::string> wanted;
  std::vector<std::string> given;
  wanted.reserve(index.by.size());
  for (const auto& field : index.by) wanted.emplace_back(field.getProto().getName().cStr());
  for (const auto [name, value] : by.root().members()) given.emplace_back(name.text());
  if (by.root().is_object() && std::ranges::is_permutation(wanted, given)) return;
  Throw(Failed(absl::StrCat("the index ", index.name, " needs an object with ",
                            wanted.empty() ? "no member" : "the members ",
                            absl::StrJoin(wanted, ", "), given.empty() ? "" : ", got ",
                            absl::StrJoin(given, ", "))));
}

// JSON allows integers in quotes, too.
std::string JsonOfBound(const StateIndex& index, const std::string& text) {
  if (!index.order) Throw(Failed(absl::StrCat("the index ", index.name, " has no `order`")));
  capnp::Type type = index.order->getType();
  if (FormOf(type) == ValueForm::kOptional) type = InnerOf(type.asStruct()).getType();
  type = Unboxed(type);
  const JsonDocument bare(text);
  const bool is_bare = (type.isBool() || type.isFloat32() || type.isFloat64()) &&
                       (bare.root().is_bool() || bare.root().is_number());
  return Json::Object(
             {{index.order->getProto().getName().cStr(), is_bare ? Json::Raw(text) : Json(text)}})
      .text();
}

}  // namespace

std::vector<uint64_t> IndexesOfOtherPrograms(const TypeSchema& type, const ClusterState& map) {
  std::vector<uint64_t> ids = IndexMemo::IndexesOf(type.id(), map);
  if (const auto& state = type.state()) {
    for (const StateIndex& index : IndexesOf(*state)) std::erase(ids, index.id);
  }
  return ids;
}

absl::StatusOr<StateIndex> IndexNamed(const TypeSchema& type, const std::string& name,
                                      const ClusterState& map) {
  std::vector<std::string> names;
  if (const auto& state = type.state()) {
    for (StateIndex& index : IndexesOf(*state)) {
      if (index.name == name) return std::move(index);
      names.push_back(index.name);
    }
  }
  if (const auto others = IndexesOfOtherPrograms(type, map); !others.empty()) {
    Throw(Overloaded(absl::StrCat("not all programs know an index \"", name, "\" of ", type.name(),
                                  ", and one that only some declare ",
                                  IndexStanding::Of(map, type.id(), others[0]).Describe()),
                     ErrorCode::kIndexIncomplete));
  }
  return absl::NotFoundError(
      absl::StrCat("type ", type.name(), " has no index \"", name, "\"; ",
                   names.empty() ? "declare one by $Troupe.index" : "expected one of ",
                   absl::StrJoin(names, ", ")));
}

Task<IndexPage> LookUp(JsonCalls& calls, const TypeSchema& type, const StateIndex& index,
                       const JsonLookup& lookup, const SendOptions& options) {
  const SharedMap map = calls.map();
  if (map == nullptr) Throw(Disconnected("there is no cluster map yet"));
  const capnp::StructSchema state =
      index.order ? index.order->getContainingStruct() : index.by.at(0).getContainingStruct();
  const auto write = [&](const std::string& json, capnp::AnyPointer::Builder out) {
    FromJson(json, out.initAs<capnp::DynamicStruct>(state), calls.origin(), *map, calls.hides_type,
             type.plans());
  };
  RequireAllOfBy(index, lookup.by);
  IndexLookup call(index, lookup.range);
  write(lookup.by, call.by());
  if (lookup.from) write(JsonOfBound(index, *lookup.from), call.from());
  if (lookup.until) write(JsonOfBound(index, *lookup.until), call.until());
  return call.Send(AnyRef(calls.origin(), {type.id(), ""}, options), state);
}

}  // namespace troupe
