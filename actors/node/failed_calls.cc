#include "troupe/actors/node/failed_calls.h"

#include <algorithm>
#include <map>
#include <utility>

#include "troupe/rpc/wire_id.h"
#include "troupe/runtime/printable.h"

namespace troupe {

void FailedCalls::Add(FailedCall call) {
  if (std::ranges::any_of(list_, [&](const auto& known) { return known.id == call.id; })) return;
  std::ranges::replace_if(
      call.text, [](unsigned char c) { return c < ' '; }, ' ');
  call.text = Printable(call.text);
  if (call.text.size() > kTextBytesMax) {
    size_t end = kTextBytesMax - 3;
    while (end > 0 && (call.text[end] & 0xc0) == 0x80) --end;  // Keeps UTF-8 characters whole.
    call.text.replace(end, call.text.npos, "...");
  }
  const auto place = std::ranges::upper_bound(list_, call.at, {}, &FailedCall::at);
  list_.insert(place, std::move(call));
  if (list_.size() <= kMax) return;
  // A flood of one method must not push out the others.
  std::map<std::string_view, size_t> counts;
  const auto count_of = [&counts](const FailedCall& known) -> size_t& {
    return counts[std::string_view(known.text).substr(0, known.text.find(' '))];
  };
  for (const FailedCall& known : list_) ++count_of(known);
  list_.erase(std::ranges::max_element(list_, {}, count_of));
}

void FailedCalls::Add(const FailedCalls& more) {
  for (const FailedCall& call : more.list_) Add(call);
}

void FailedCalls::Read(capnp::List<wire::FailedCall>::Reader in) {
  for (auto call : in) {
    Add({ReadId(call.getId()), absl::FromUnixNanos(call.getAt()), call.getText().cStr()});
  }
}

void FailedCalls::Write(capnp::List<wire::FailedCall>::Builder out) const {
  for (unsigned i = 0; i < size(); ++i) {
    WriteId(list_[i].id, out[i].initId());
    out[i].setAt(absl::ToUnixNanos(list_[i].at));
    out[i].setText(list_[i].text.c_str());
  }
}

}  // namespace troupe
