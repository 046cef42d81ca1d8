#include "troupe/runtime/thread_owner.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constinit thread_local const ThreadOwner::Shared* owner_of_thread = nullptr;

}  // namespace

ThreadOwner::Scope::Scope(Shared owner) : owner_(std::move(owner)), before_(owner_of_thread) {
  if (owner_ != nullptr) owner_of_thread = &owner_;
}

ThreadOwner::Scope::~Scope() noexcept(false) { owner_of_thread = before_; }

void ThreadOwner::Scope::logMessage(kj::LogSeverity severity, const char* file, int line, int depth,
                                    kj::String&& text) {
  if (owner_ == nullptr) return next.logMessage(severity, file, line, depth, kj::mv(text));
  const Log log(owner_->log(), owner_->name);
  const LogField said("text", absl::StripTrailingAsciiWhitespace(text.cStr()));
  const LogField at("at", absl::StrCat(file, ":", line));
  if (severity == kj::LogSeverity::ERROR || severity == kj::LogSeverity::FATAL) {
    log.Error("an error has reached no caller", {said, at});
  } else {
    log.Warning("a library has a warning", {said, at});
  }
}

ThreadOwner::Shared ThreadOwner::Current() {
  return owner_of_thread != nullptr ? *owner_of_thread : nullptr;
}

Log ThreadOwner::CurrentLog() {
  if (owner_of_thread == nullptr) return Log(StandardErrorLog(), "troupe");
  return Log((*owner_of_thread)->log(), (*owner_of_thread)->name);
}

}  // namespace troupe
