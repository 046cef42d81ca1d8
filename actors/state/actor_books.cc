#include "troupe/actors/state/actor_books.h"

#include <algorithm>
#include <concepts>
#include <utility>

#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// A piece has the changes of the records, a BegunChange, the summary, and one
// byte with the summary's size. Numbers are varints, as in Protocol Buffers.
enum class BegunChange : uint8_t { kSame, kEnded, kFollows };

constexpr size_t kAlwaysWholeBytes = 128;
constexpr uint64_t kFarMs = uint64_t{1} << 44;  // Times beyond it count as infinite.

template <typename T, typename Plain>
concept IsA = std::same_as<std::remove_const_t<T>, Plain>;

// The members of each struct, in their order in the bytes. `io` is a BooksOut or a BooksIn.
void Members(IsA<RecordChanges> auto& x, auto& io) { io(x.clients, x.callers, x.finished); }
void Members(IsA<RecordChanges::Client> auto& x, auto& io) {
  io(x.client, x.floor, x.moved, x.dropped, x.records);
}
void Members(IsA<RecordChanges::Caller> auto& x, auto& io) {
  io(x.caller, x.lineage, x.epoch, x.mark, x.moved, x.dropped, x.records, x.until);
}
void Members(IsA<FinishedCallers::Entry> auto& x, auto& io) {
  io.Fixed(x.key);
  io(x.lineage, x.number, x.until);
}
void Members(IsA<CallRecord> auto& x, auto& io) {
  io.Fixed(x.argument_hash);
  io(x.status, x.result, x.answered, x.turn);
  io.Expect(x.status <= RecordStatus::kBegun && x.result->size() <= kRecordResultBytesMax);
}
void Members(IsA<Id128> auto& x, auto& io) { io.Fixed(x); }
void Members(IsA<ActorId> auto& x, auto& io) {
  io.Fixed(x.type);
  io(x.key);
}
void Members(IsA<BooksSummary> auto& x, auto& io) {
  bool has_agenda = x.agenda != Agenda();
  io(x.turn, x.oldest_repeatable, x.resume, x.called, x.has_begun, has_agenda);
  if (!has_agenda) return;
  io(x.agenda.tables);
  io.Wall(x.agenda.wake.at);
  io.Wall(x.agenda.wake.reckoned);
}

class BooksOut {
 public:
  BooksOut(std::string& out, absl::Time origin) : out_(out), origin_(origin) {}

  void operator()(const auto&... values) { (Put(values), ...); }
  void Fixed(const auto& value) { AppendFlat(value, out_); }
  void Wall(absl::Time time) { Fixed(absl::ToUnixNanos(time)); }  // Saturates for infinite times.
  void Expect(bool) {}

 private:
  template <typename T>
  void Put(const T& value) {
    if constexpr (std::is_scalar_v<T>) {
      auto rest = static_cast<uint64_t>(value);
      for (; rest >= 128; rest >>= 7) out_.push_back(static_cast<char>(rest | 128));
      out_.push_back(static_cast<char>(rest));
    } else {
      Members(value, *this);
    }
  }
  // Rounds up, so that nothing is forgotten early. The lowest bit is the sign.
  void Put(absl::Time time) {
    const int64_t far = kFarMs;
    const int64_t ms = std::clamp(absl::ToInt64Milliseconds(time - origin_), -far - 1, far - 1) + 1;
    Put(ms < 0 ? -2 * ms + 1 : 2 * ms);
  }
  void Put(std::string_view text) {
    Put(text.size());
    out_ += text;
  }
  void Put(const std::string& text) { Put(std::string_view(text)); }
  template <typename A, typename B>
  void Put(const std::pair<A, B>& pair) {
    (*this)(pair.first, pair.second);
  }
  template <typename T>
  void Put(const std::shared_ptr<const T>& value) {
    Put(*value);
  }
  template <typename T>
  void Put(const std::vector<T>& list) {
    Put(list.size());
    for (const T& item : list) Put(item);
  }

  std::string& out_;
  const absl::Time origin_;
};

class BooksIn {
 public:
  BooksIn(std::string_view in, absl::Time origin) : in_(in), origin_(origin) {}

  bool done() const { return in_.empty(); }
  void operator()(auto&... values) { (Get(values), ...); }
  void Fixed(auto& value) { Expect(TakeFlat(in_, value)); }
  void Wall(absl::Time& time) {
    int64_t nanos = 0;
    Fixed(nanos);
    time = nanos == INT64_MAX   ? absl::InfiniteFuture()
           : nanos == INT64_MIN ? absl::InfinitePast()
                                : absl::FromUnixNanos(nanos);
  }
  static void Expect(bool holds) {
    if (!holds) kj::throwFatalException(Failed("its call records are malformed"));
  }

 private:
  uint64_t Number() {
    uint64_t number = 0;
    for (uint8_t shift = 0, byte = 128; byte >= 128; shift += 7) {
      Expect(shift < 64 && TakeFlat(in_, byte));
      number |= uint64_t{byte & 127u} << shift;
    }
    return number;
  }
  std::string_view Bytes() {
    std::string_view bytes;
    Expect(TakeBytes(in_, Number(), bytes));
    return bytes;
  }
  template <typename T>
  void Get(T& value) {
    if constexpr (std::is_scalar_v<T>) {
      value = static_cast<T>(Number());
    } else {
      Members(value, *this);
    }
  }
  void Get(absl::Time& time) {
    const uint64_t number = Number();
    const auto span =
        number / 2 >= kFarMs ? absl::InfiniteDuration() : absl::Milliseconds(number / 2);
    time = number % 2 == 1 ? origin_ - span : origin_ + span;
  }
  void Get(std::string& text) { text = Bytes(); }
  template <typename A, typename B>
  void Get(std::pair<A, B>& pair) {
    (*this)(pair.first, pair.second);
  }
  template <typename T>
  void Get(std::shared_ptr<const T>& value) {
    auto read = std::make_shared<T>();
    Get(*read);
    value = std::move(read);
  }
  template <typename T>
  void Get(std::vector<T>& list) {
    for (uint64_t left = Number(); left > 0; --left) Get(list.emplace_back());
  }

  std::string_view in_;
  const absl::Time origin_;
};

// Also returns the time from the first piece to the last.
std::pair<BooksSummary, absl::Duration> ReadLastSummary(std::string_view books) {
  if (books.empty()) return {};
  const size_t size = static_cast<uint8_t>(books.back());
  BooksIn::Expect(size < books.size());
  BooksSummary summary;
  uint64_t ms = 0;
  BooksIn(books.substr(books.size() - 1 - size, size), {})(summary, ms);
  return {summary, absl::Milliseconds(std::min(ms, kFarMs))};
}

}  // namespace

BooksSummary BooksSummary::Of(std::string_view books) {
  try {
    return ReadLastSummary(books).first;
  } catch (const kj::Exception&) {
    return {};  // ActorBooks::Read() says so when the actor is activated.
  }
}

ActorBooks ActorBooks::Read(std::string_view bytes, absl::Time written) {
  const auto [summary, span] = ReadLastSummary(bytes);
  ActorBooks books{summary};
  for (BooksIn in(bytes, written - span); !in.done();) {
    RecordChanges records;
    BegunChange change;
    in(records, change);
    in.Expect(change <= BegunChange::kFollows);
    books.records.Replay(records);
    if (change == BegunChange::kEnded) books.begun = nullptr;
    if (change == BegunChange::kFollows) {
      absl::Time then;
      std::string begun;
      in(then, begun);
      books.begun = DecodeBegun(begun, then);
    }
    BooksSummary earlier;
    uint64_t ms, size;
    in(earlier, ms, size);
  }
  return books;
}

std::string ActorBooks::Encode(absl::Time now) && {
  return BooksWriter().Write(now, summary, records, begun).bytes;
}

BooksWriter::Piece BooksWriter::Write(absl::Time now, BooksSummary summary, RecordTable& records,
                                      SharedBegun begun) {
  summary.has_begun = begun != nullptr;
  const size_t whole_bytes_max = records.encoded_bytes() + (begun ? begun->bytes() : 0);
  Piece piece{{},
              first_bytes_ <= kAlwaysWholeBytes ||
                  all_bytes_ >= 2 * std::min<size_t>(first_bytes_, whole_bytes_max)};
  if (piece.whole) {
    *this = BooksWriter();
    first_written_ = now;
  }
  piece.bytes.reserve(kAlwaysWholeBytes);
  BooksOut out(piece.bytes, first_written_);
  out(piece.whole ? records.TakeWhole() : records.TakeChanges());
  if (begun == begun_ || begun == nullptr) {
    out(begun == begun_ ? BegunChange::kSame : BegunChange::kEnded);
  } else {
    out(BegunChange::kFollows, now, EncodeBegun(*begun, now));
  }
  const size_t summary_at = piece.bytes.size();
  out(summary, absl::ToInt64Milliseconds(now - first_written_));
  out(piece.bytes.size() - summary_at);
  begun_ = std::move(begun);
  all_bytes_ += piece.bytes.size();
  if (piece.whole) first_bytes_ = all_bytes_;
  if (piece.whole || all_bytes_ <= kBooksBytesMax) return piece;
  StartOver();
  return Write(now, summary, records, begun_);
}

}  // namespace troupe
