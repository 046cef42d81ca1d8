#include "troupe/runtime/log.h"

#include <limits.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/log_throttle.h"
#include "troupe/runtime/printable.h"

namespace troupe {

namespace {

const char* Mark(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return "debug  ";
    case LogLevel::kInfo:
      return "info   ";
    case LogLevel::kWarning:
      return "WARNING";
    case LogLevel::kError:
      return "ERROR  ";
  }
  return "?";
}

const char* Name(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return "debug";
    case LogLevel::kInfo:
      return "info";
    case LogLevel::kWarning:
      return "warning";
    case LogLevel::kError:
      return "error";
  }
  return "?";
}

std::string TimeOfLine() {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::Now(), absl::UTCTimeZone());
}

bool NeedsQuotes(std::string_view value) {
  if (value.empty()) return true;
  for (unsigned char c : value) {
    if (c <= ' ' || c == '"' || c == '=' || c == '\\' || c == 0x7f) return true;
  }
  return false;
}

// Quotes the value if necessary, so that a text from the network cannot forge a field.
void AppendValue(std::string& line, std::string_view value) {
  if (!NeedsQuotes(value)) {
    line += value;
    return;
  }
  line += '"';
  for (unsigned char c : value) {
    if (c == '"' || c == '\\') {
      line += '\\';
      line += static_cast<char>(c);
    } else if (c == '\n') {
      line += "\\n";
    } else {
      line += static_cast<char>(c);
    }
  }
  line += '"';
}

// Limits the warnings and errors of each event. Clients can cause many kinds of them, and must not
// be able to fill the disk.
class ThrottledSink : public LogSink {
 public:
  bool Wants(LogLevel level) const final { return level >= least_.load(std::memory_order_relaxed); }
  void SetLeast(LogLevel least) { least_.store(least, std::memory_order_relaxed); }

  void Write(LogLevel level, std::string_view node, std::string_view event,
             std::span<const LogField> fields) final {
    const std::optional<uint64_t> left_out = level < LogLevel::kWarning ? 0 : Admit(event);
    if (!left_out) return;
    std::vector<LogField> counted;
    if (*left_out > 0) {
      counted.emplace_back("lines_left_out", *left_out);
      counted.insert(counted.end(), fields.begin(), fields.end());
      fields = counted;
    }
    WriteAdmitted({level, node, event, fields});
  }

 private:
  virtual void WriteAdmitted(const LogLine& line) = 0;

  std::optional<uint64_t> Admit(std::string_view event) {
    const auto steady = absl::FromChrono(std::chrono::steady_clock::now().time_since_epoch());
    return throttles_.Admit(event, absl::UnixEpoch() + steady);
  }

  EventThrottles throttles_{100};
  std::atomic<LogLevel> least_{LogLevel::kInfo};
};

class FunctionSink final : public ThrottledSink {
 public:
  explicit FunctionSink(LogFunction function) : function_(std::move(function)) {}

 private:
  void WriteAdmitted(const LogLine& line) override {
    try {
      function_(line);
    } catch (...) {
      // There is no other log that could report this.
    }
  }

  const LogFunction function_;
};

class StandardError final : public ThrottledSink {
 public:
  LogFormat format() const { return format_.load(std::memory_order_relaxed); }
  void SetFormat(LogFormat format) { format_.store(format, std::memory_order_relaxed); }

 private:
  // If poll() reports that a pipe has room, the pipe accepts this many bytes without blocking.
  static constexpr size_t kLineMax = PIPE_BUF;

  void WriteAdmitted(const LogLine& line) override {
    Put((format() == LogFormat::kJson ? JsonLine(line.level, line.node, line.event, line.fields)
                                      : TextLine(line)) +
        '\n');
  }

  static std::string TextLine(const LogLine& in) {
    std::string line = absl::StrCat(TimeOfLine(), " ", Mark(in.level), " ", Printable(in.node), " ",
                                    in.ToString());
    if (line.size() < kLineMax) return line;
    size_t end = kLineMax - 4;
    while ((line[end] & 0xc0) == 0x80) --end;  // Keeps UTF-8 characters whole.
    return line.replace(end, line.npos, "...");
  }

  // Formats a log line as JSON. If the line would be longer than kLineMax, shortens its values,
  // because cutting off the end of the line would leave invalid JSON.
  static std::string JsonLine(LogLevel level, std::string_view node, std::string_view event,
                              std::span<const LogField> fields) {
    Json line = Json::Object({{"time", TimeOfLine()},
                              {"level", Name(level)},
                              {"logger", std::string(node)},
                              {"event", std::string(event)}});
    for (const LogField& field : fields) {
      const size_t room = kLineMax - std::min(kLineMax, line.text().size() + field.key.size() + 16);
      // A value that does not fit is cut to room / 6 bytes below, because JSON escaping can turn
      // one byte into six.
      const std::string quoted = QuotedJson(field.value);
      if (quoted.size() > room && room < 64) break;
      line.Add({{std::string(field.key),
                 quoted.size() <= room ? field.value : field.value.substr(0, room / 6) + "..."}});
    }
    return line.text();
  }

  static bool HasRoom() {
    pollfd out{STDERR_FILENO, POLLOUT, 0};
    return ::poll(&out, 1, 0) == 1 && (out.revents & POLLOUT) != 0;
  }
  // Writes the line in one call, so that lines of several threads do not mix.
  static void WriteLine(const std::string& line) {
    while (::write(STDERR_FILENO, line.data(), line.size()) < 0 && errno == EINTR) {
    }
  }
  // Writes the line, or drops it if standard error has no room. So a log collector that hangs
  // cannot stop the node.
  void Put(const std::string& line) {
    const std::lock_guard lock(mutex_);
    if (lost_ > 0 && HasRoom()) {
      WriteLine("log: " + std::to_string(std::exchange(lost_, 0)) +
                " lines were lost, as nobody read them\n");
    }
    if (!HasRoom()) {
      ++lost_;
      return;
    }
    WriteLine(line);
  }

  std::mutex mutex_;
  uint64_t lost_ = 0;
  std::atomic<LogFormat> format_{LogFormat::kText};
};

// The sink is never destroyed, because threads may log until the very end of the process.
StandardError& Sink() {
  static StandardError* sink = new StandardError;
  return *sink;
}

}  // namespace

std::string LogLine::ToString() const {
  std::string text(event);
  for (const LogField& field : fields) {
    text += ' ';
    text += field.key;
    text += '=';
    AppendValue(text, field.value);
  }
  return Printable(text);
}

std::shared_ptr<LogSink> MakeLogSink(LogFunction function, LogLevel least) {
  auto sink = std::make_shared<FunctionSink>(std::move(function));
  sink->SetLeast(least);
  return sink;
}

LogSink& StandardErrorLog() { return Sink(); }

void SetStandardErrorLogLevel(LogLevel least) { Sink().SetLeast(least); }
void SetStandardErrorLogFormat(LogFormat format) { Sink().SetFormat(format); }
LogFormat StandardErrorLogFormat() { return Sink().format(); }

}  // namespace troupe
