#include "troupe/ops/tracing.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/thread_name.h"

namespace troupe {
namespace {

// Length of a `traceparent`: "00-", 32 hex digits, "-", 16 hex digits, "-", 2 hex digits.
constexpr size_t kLength = 55;

// Accepts only lower-case hex digits, as the specification demands.
std::optional<uint64_t> ParseHex(std::string_view digits) {
  uint64_t out = 0;
  for (const char c : digits) {
    if (c >= '0' && c <= '9') {
      out = out << 4 | static_cast<uint64_t>(c - '0');
    } else if (c >= 'a' && c <= 'f') {
      out = out << 4 | static_cast<uint64_t>(c - 'a' + 10);
    } else {
      return std::nullopt;
    }
  }
  return out;
}

uint64_t NewSpan(Random& random) {
  for (;;) {
    if (const uint64_t id = random.Next(); id != 0) return id;
  }
}

std::string TraceId(const Id128& id) { return absl::StrFormat("%016x%016x", id.hi, id.lo); }
std::string SpanId(uint64_t id) { return absl::StrFormat("%016x", id); }

// These two functions make a span attribute in OTLP's JSON, which writes 64-bit integers as
// strings.
Json Attribute(const char* key, const std::string& value) {
  return Json::Object({{"key", key}, {"value", Json::Object({{"stringValue", value}})}});
}
Json Attribute(const char* key, int64_t value) {
  return Json::Object({{"key", key}, {"value", Json::Object({{"intValue", absl::StrCat(value)}})}});
}

int64_t Microseconds(absl::Duration duration) { return absl::ToInt64Microseconds(duration); }

}  // namespace

std::optional<TraceContext> TraceContext::Parse(std::string_view text) {
  if (text.size() < kLength || text[2] != '-' || text[35] != '-' || text[52] != '-') {
    return std::nullopt;
  }
  const auto version = ParseHex(text.substr(0, 2));
  if (!version || *version == 0xff) return std::nullopt;
  if (*version == 0 ? text.size() != kLength : text.size() > kLength && text[kLength] != '-') {
    return std::nullopt;
  }
  const auto hi = ParseHex(text.substr(3, 16)), lo = ParseHex(text.substr(19, 16));
  const auto parent = ParseHex(text.substr(36, 16)), flags = ParseHex(text.substr(53, 2));
  if (!hi || !lo || !parent || !flags) return std::nullopt;
  if ((*hi == 0 && *lo == 0) || *parent == 0) return std::nullopt;
  return TraceContext{{*hi, *lo}, *parent, (*flags & 1) != 0};
}

std::string TraceContext::ToString() const {
  return absl::StrCat("00-", TraceId(trace), "-", SpanId(parent), sampled ? "-01" : "-00");
}

std::string NewTraceparent(Random& random) {
  return TraceContext{{NewSpan(random), NewSpan(random)}, NewSpan(random), true}.ToString();
}

// ---- The interceptor

void Tracing::Before(CallInfo& call) {
  auto context = TraceContext::Parse(call.received.Find(kTraceparent));
  if (!context || !context->sampled) return;
  context->parent = NewSpan(*call.random);
  call.metadata = call.metadata.With(kTraceparent, context->ToString());
}

void Tracing::After(const CallInfo& call, const CallResult& result) {
  const auto caller = TraceContext::Parse(call.received.Find(kTraceparent));
  const auto own = TraceContext::Parse(call.metadata.Find(kTraceparent));
  if (!caller || !caller->sampled || !own || result.moved) return;
  const absl::Time end = call.arrived + result.queued + result.ran + result.held;
  const std::vector<Json> attributes = {Attribute("troupe.actor", call.actor.ToString(call.type)),
                                        Attribute("troupe.node", call.node),
                                        Attribute("troupe.queued_us", Microseconds(result.queued)),
                                        Attribute("troupe.ran_us", Microseconds(result.ran)),
                                        Attribute("troupe.held_us", Microseconds(result.held))};
  Json span = Json::Object({{"traceId", TraceId(own->trace)},
                            {"spanId", SpanId(own->parent)},
                            {"parentSpanId", SpanId(caller->parent)},
                            {"name", call.method},
                            {"kind", 2},  // SPAN_KIND_SERVER
                            {"startTimeUnixNano", absl::StrCat(absl::ToUnixNanos(call.arrived))},
                            {"endTimeUnixNano", absl::StrCat(absl::ToUnixNanos(end))},
                            {"attributes", attributes}});
  if (const std::string state(call.received.Find(kTracestate)); !state.empty())
    span.Add({{"traceState", state}});
  if (result.error != nullptr) {
    // Code 2 is STATUS_CODE_ERROR.
    span.Add({{"status", Json::Object({{"code", 2}, {"message", Words(*result.error)}})}});
  }
  sink_->Write(span.text());
}

// ---- The file

FileSpans::FileSpans(const std::string& path)
    : fd_(open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644)) {
  if (fd_ < 0)
    Throw(Failed(absl::StrCat("cannot write spans to ", path, ": ", std::strerror(errno))));
  thread_ = std::thread([this] { Run(); });
}

FileSpans::~FileSpans() {
  {
    std::lock_guard lock(mutex_);
    ended_ = true;
  }
  some_.notify_one();
  thread_.join();
  close(fd_);
}

void FileSpans::Write(std::string line) {
  {
    std::lock_guard lock(mutex_);
    if (waiting_.size() >= kSpansWaitingMax) {
      ++dropped_;
      return;
    }
    waiting_.push_back(std::move(line));
  }
  some_.notify_one();
}

void FileSpans::Run() {
  SetThreadName("trace");
  uint64_t told = 0;  // Number of dropped spans that were reported.
  for (bool last = false; !last;) {
    std::deque<std::string> lines;
    {
      std::unique_lock lock(mutex_);
      some_.wait(lock, [this] { return ended_ || !waiting_.empty(); });
      lines.swap(waiting_);
      last = ended_;
    }
    std::string text;
    for (const auto& line : lines) absl::StrAppend(&text, line, "\n");
    const uint64_t lost = WriteLines(std::move(text));
    const uint64_t dropped = dropped_ += lost;
    if (dropped == told || lost > 0) continue;
    const Json note = Json::Object({{"droppedSpansCount", dropped - told}});
    if (WriteLines(note.text() + "\n") == 0) told = dropped;
  }
}

// Writes the lines to the file. Returns how many lines were not written completely, for example
// because the disk is full.
uint64_t FileSpans::WriteLines(std::string lines) {
  // If the previous WriteLines() has written only a part of its last line, begin a new line first.
  // Otherwise, the first of the new lines would be unreadable, too.
  const size_t begin = cut_off_ ? 1 : 0;
  lines.insert(0, begin, '\n');
  size_t done = 0;
  while (done < lines.size()) {
    const ssize_t written = write(fd_, lines.data() + done, lines.size() - done);
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) break;
    done += static_cast<size_t>(written);
  }
  if (done > 0) cut_off_ = lines[done - 1] != '\n';
  const auto rest = static_cast<ptrdiff_t>(std::max(done, begin));
  return static_cast<uint64_t>(std::count(lines.begin() + rest, lines.end(), '\n'));
}

}  // namespace troupe
