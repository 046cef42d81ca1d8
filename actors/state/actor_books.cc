#include "troupe/actors/state/actor_books.h"

#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The bytes are these flags, and the parts that they name. Most actors need none.
enum BooksFlags : uint8_t { kHasAgenda = 1, kHasBegun = 2, kHasUse = 4, kHasLabels = 8 };

struct FlatAgenda {
  uint64_t tables;
  int64_t at_nanos;  // Saturates for infinite times.
  int64_t reckoned_nanos;
};

absl::Time TimeOfNanos(int64_t nanos) {
  return nanos == INT64_MAX   ? absl::InfiniteFuture()
         : nanos == INT64_MIN ? absl::InfinitePast()
                              : absl::FromUnixNanos(nanos);
}

bool TakeSummary(std::string_view& in, BooksSummary& out) {
  if (in.empty()) return true;
  uint8_t flags;
  if (!TakeFlat(in, flags) || flags >= 2 * kHasLabels) return false;
  out.has_begun = (flags & kHasBegun) != 0;
  if (int64_t nanos, life_ms; (flags & kHasUse) != 0) {
    if (!TakeFlat(in, nanos) || !TakeFlat(in, life_ms)) return false;
    out.life = absl::Milliseconds(life_ms);
    out.used = TimeOfNanos(nanos);
  }
  if ((flags & kHasAgenda) == 0) return true;
  FlatAgenda agenda;
  if (!TakeFlat(in, agenda)) return false;
  out.agenda = {static_cast<TableSet>(agenda.tables),
                {TimeOfNanos(agenda.at_nanos), TimeOfNanos(agenda.reckoned_nanos)}};
  return (flags & kHasLabels) == 0 || TakeFlat(in, out.agenda.labels);
}

}  // namespace

BooksSummary BooksSummary::Of(std::string_view books) {
  BooksSummary out;
  return TakeSummary(books, out) ? out : BooksSummary();
}

ActorBooks ActorBooks::Read(std::string_view in, absl::Time written) {
  ActorBooks out;
  uint32_t size;
  std::string_view begun;
  if (!TakeSummary(in, out.summary) ||
      (out.summary.has_begun && !(TakeFlat(in, size) && TakeBytes(in, size, begun))))
    Throw(Failed("its books are malformed"));
  if (out.summary.has_begun) out.begun = DecodeBegun(begun, written);
  return out;
}

RecycledString ActorBooks::Encode(absl::Time now) const {
  const auto& [tables, wake, labels] = summary.agenda;
  const bool has_agenda = summary.agenda != Agenda();
  const bool has_use = summary.used != absl::InfinitePast();
  if (!has_agenda && !has_use && begun == nullptr) return {};
  RecycledString out(1, static_cast<char>(has_agenda * kHasAgenda | (begun != nullptr) * kHasBegun |
                                          has_use * kHasUse | (labels != 0) * kHasLabels));
  if (has_use) {
    AppendFlat(absl::ToUnixNanos(summary.used), out);
    AppendFlat(absl::ToInt64Milliseconds(summary.life), out);
  }
  if (has_agenda)
    AppendFlat(FlatAgenda{tables, absl::ToUnixNanos(wake.at), absl::ToUnixNanos(wake.reckoned)},
               out);
  if (labels != 0) AppendFlat(labels, out);
  if (begun != nullptr) {
    const Payload message = EncodeBegun(*begun, now);
    AppendFlat(static_cast<uint32_t>(message.size_bytes()), out);
    out += message.bytes();
  }
  return out;
}

}  // namespace troupe
