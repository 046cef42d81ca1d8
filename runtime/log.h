// Log: writes one line per event, with key=value fields, the node's name and the time.
//
// A Log is cheap to copy. It refers to a thread-safe sink, which must outlive the Log. The event of
// a line is a short constant text, such as "member suspected". Everything that varies is in the
// fields.
#pragma once

#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace troupe {

enum class LogLevel { kDebug, kInfo, kWarning, kError };

struct LogField {
  template <typename T>
  LogField(std::string_view k, const T& v) : key(k), value(absl::StrCat(v)) {}
  LogField(std::string_view k, std::string v) : key(k), value(std::move(v)) {}
  LogField(std::string_view k, std::string_view v) : key(k), value(v) {}
  std::string_view key;
  std::string value;
};

// One line of a log. It is valid only during the call of the LogFunction that gets it.
struct LogLine {
  // Returns "event key=value ...", with quotes where needed, and without control characters. The
  // time, the level and the node are left to your log.
  std::string ToString() const;

  LogLevel level;
  std::string_view node;  // The name of the node or client.
  std::string_view event;
  std::span<const LogField> fields;
};

// A program's own log, for Main::LogTo() and ClientOptions::log_to. Several threads call it at
// once. They are event loops, so it must not block for long, nor call into troupe. If it throws,
// the line is lost.
using LogFunction = std::function<void(const LogLine&)>;

// The destination of log lines. Implementations are thread-safe and never throw.
class LogSink {
 public:
  virtual ~LogSink() = default;
  virtual bool Wants(LogLevel level) const = 0;
  virtual void Write(LogLevel level, std::string_view node, std::string_view event,
                     std::span<const LogField> fields) = 0;
};

// Returns a sink that passes the lines from the level `least` on to `function`.
std::shared_ptr<LogSink> MakeLogSink(LogFunction function, LogLevel least);

// Writes to standard error. As text, a line has the form "time level node event key=value ...". The
// time is in UTC (RFC 3339), and values with blanks are quoted. As JSON, each
// line is an object with the keys `time`, `level`, `logger` (the node) and `event`, and
// one more key for each field.
LogSink& StandardErrorLog();
void SetStandardErrorLogLevel(LogLevel least);
enum class LogFormat { kText, kJson };
void SetStandardErrorLogFormat(LogFormat format);
LogFormat StandardErrorLogFormat();

class Log {
 public:
  Log(LogSink& sink, std::string node) : sink_(&sink), node_(std::move(node)) {}

  [[gnu::cold]] void Debug(std::string_view event,
                           std::initializer_list<LogField> fields = {}) const {
    Write(LogLevel::kDebug, event, fields);
  }
  [[gnu::cold]] void Info(std::string_view event,
                          std::initializer_list<LogField> fields = {}) const {
    Write(LogLevel::kInfo, event, fields);
  }
  [[gnu::cold]] void Warning(std::string_view event,
                             std::initializer_list<LogField> fields = {}) const {
    Write(LogLevel::kWarning, event, fields);
  }
  [[gnu::cold]] void Error(std::string_view event,
                           std::initializer_list<LogField> fields = {}) const {
    Write(LogLevel::kError, event, fields);
  }

  // Returns a Log that adds these fields to each line.
  Log With(std::vector<LogField> fields) const {
    Log out = *this;
    out.added_ = std::make_shared<const std::vector<LogField>>(std::move(fields));
    return out;
  }

 private:
  void Write(LogLevel level, std::string_view event, std::initializer_list<LogField> fields) const {
    if (!sink_->Wants(level)) return;
    if (added_ == nullptr) {
      return sink_->Write(level, node_, event, std::span(fields.begin(), fields.size()));
    }
    std::vector<LogField> all(fields);
    all.insert(all.end(), added_->begin(), added_->end());
    sink_->Write(level, node_, event, all);
  }
  LogSink* sink_;
  std::string node_;
  std::shared_ptr<const std::vector<LogField>> added_;  // Null if there are none.
};

}  // namespace troupe
