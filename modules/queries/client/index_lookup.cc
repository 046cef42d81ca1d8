#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/generated.h"
#include "troupe/queries/index/index_values.h"
#include "troupe/queries/indexes.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr char kCursorMark[] = "i";  // Tells a cursor from the `next` of a query.

struct RefToShard : AnyRef {
  explicit RefToShard(const AnyRef& type) : AnyRef(type) {}
  using AnyRef::ToActor;
};

// The bounds of a lookup, as places without their hash.
struct PlaceRange {
  void RaiseFirst(const std::string& place) { first = std::max(first, place); }
  void LowerEnd(const std::string& place) { end = std::min(end.value_or(place), place); }

  std::string first;
  std::optional<std::string> end;
};

// The places with the order V are those from V + 0 up to V + 1.
PlaceRange PlacesOf(const IndexRange<>& range, const std::optional<std::string>& from,
                    const std::optional<std::string>& until) {
  std::string last;
  if (!range.after.empty() && !(range.after.starts_with(kCursorMark) &&
                                absl::WebSafeBase64Unescape(range.after.substr(1), &last)))
    Throw(Failed("`after` of a lookup must be the `next` of the page before"));
  PlaceRange places;
  if (range.descending) {
    if (from) places.LowerEnd(*from + '\1');
    if (until) places.RaiseFirst(*until + '\1');
    if (!range.after.empty()) places.LowerEnd(last);
  } else {
    if (from) places.RaiseFirst(*from + '\0');
    if (until) places.LowerEnd(*until + '\0');
    if (!range.after.empty()) places.RaiseFirst(last + '\0');
  }
  return places;
}

IndexPage ReadIndexPage(capnp::AnyStruct::Reader results) {
  const auto answer = results.as<wire::LookupAnswer>();
  IndexPage page;
  page.keys.reserve(answer.getKeys().size());
  for (const auto key : answer.getKeys()) page.keys.push_back(TextOf(key));
  if (answer.hasLast())
    page.next = kCursorMark + absl::WebSafeBase64Escape(TextOf(answer.getLast()));
  return page;
}

}  // namespace

Task<IndexPage> IndexLookup::Send(const AnyRef& type, capnp::StructSchema state) {
  const auto read = [state](OutgoingMessage& message) {
    return message.root().asReader().getAs<capnp::DynamicStruct>(state);
  };
  const auto order_in = [&](std::optional<OutgoingMessage>& bound) -> std::optional<std::string> {
    if (!bound) return std::nullopt;
    return IndexValues::OrderOf(index_, read(*bound));
  };
  if (range_.limit < 1 || range_.limit > kIndexPageMax) {
    Throw(Failed(absl::StrCat("the limit of a lookup is ", range_.limit, "; expected 1 to ",
                              kIndexPageMax)));
  }
  const PlaceRange places = PlacesOf(range_, order_in(from_), order_in(until_));
  const std::string hash = IndexValues::Of(index_, read(by_)).Hash();
  const AnyRef shard = RefToShard(type).ToActor(KeyWithHash(ShardNumberOfPlace(hash)));
  OutCall call(shard, kActivationInterface, kLookupMethod, {}, /*is_read=*/true);
  auto request = call.Params<wire::LookupRequest>();
  request.setIndex(index_.id);
  request.setHash(DataOf(hash));
  request.setFirst(DataOf(places.first));
  if (places.end) request.setEnd(DataOf(*places.end));
  request.setDescending(range_.descending);
  request.setMost(static_cast<uint32_t>(range_.limit));
  return call.Send<IndexPage>(&ReadIndexPage);
}

}  // namespace troupe
