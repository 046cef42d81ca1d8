// Tracing: an interceptor that writes a span (one record of a distributed trace) for each sampled
// call. The format of trace ids is W3C Trace Context.
//
// To trace a call, the caller adds a `traceparent` with the sampled flag to the call's metadata
// (NewTraceparent() makes one). Each call of the trace then gets its own span id. If the callee
// calls other actors meanwhile, these calls get this id as their parent span. Nothing is written
// for calls without a `traceparent`, or with one that is malformed or not sampled.
//
// Each span is passed to a SpanSink as one line of JSON, with the field names of OTLP. FileSpans is
// a SpanSink that writes to a file on its own thread, so it never blocks an event loop. If
// FileSpans cannot keep up, it drops spans, and writes how many it has dropped.
//
// Thread-safe.
// Sources: W3C Recommendation "Trace Context", 23 November 2021, www.w3.org/TR/trace-context/;
// OpenTelemetry protocol (OTLP) 1.3, opentelemetry/proto/trace/v1/trace.proto.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "troupe/actors/interceptor.h"

namespace troupe {

// How many lines may wait in FileSpans to be written. Further lines are dropped.
inline constexpr size_t kSpansWaitingMax = 8192;

// The content of a `traceparent` of version 00. If the version is later, only the fields that
// version 00 has are read.
struct TraceContext {
  Id128 trace;
  uint64_t parent = 0;  // Id of the parent span.
  bool sampled = false;

  static std::optional<TraceContext> Parse(std::string_view traceparent);
  std::string ToString() const;
  friend bool operator==(const TraceContext&, const TraceContext&) = default;
};

// Begins a new trace: returns a `traceparent` with the sampled flag. Use it if the caller itself is
// not part of a trace.
std::string NewTraceparent(Random& random);

class SpanSink {
 public:
  virtual ~SpanSink() = default;
  virtual void Write(std::string line) = 0;  // `line` has no line break.
};

class FileSpans final : public SpanSink {
 public:
  // Opens the file for appending, and creates it if it does not exist. Throws an Error if it
  // cannot.
  explicit FileSpans(const std::string& path);
  ~FileSpans() override;  // Writes the waiting lines first.
  void Write(std::string line) override;
  uint64_t dropped() const { return dropped_; }

 private:
  void Run();
  uint64_t WriteLines(std::string lines);

  const int fd_;
  std::mutex mutex_;
  std::condition_variable some_;
  std::deque<std::string> waiting_;  // Guarded by mutex_, as is `ended_`.
  bool ended_ = false;
  std::atomic<uint64_t> dropped_ = 0;
  // True if the last line of the file is incomplete. Used by `thread_` only.
  bool cut_off_ = false;
  std::thread thread_;
};

class Tracing final : public Interceptor {
 public:
  explicit Tracing(std::shared_ptr<SpanSink> sink) : sink_(std::move(sink)) {}
  void Before(CallInfo& call) override;
  void After(const CallInfo& call, const CallResult& result) override;

 private:
  const std::shared_ptr<SpanSink> sink_;
};

}  // namespace troupe
