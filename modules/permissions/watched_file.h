// WatchedFile: reads a small file of settings again and again, and hands over each new text.
//
// Lives on a node's control loop, and reads on the threads for files. It compares contents, so it
// also notices a swapped symbolic link. A text counts once two reads in a row have found it, which
// skips a file that is being written. While the file is bad, the log and `troupe status` say so.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/actors/node_extension.h"
#include "troupe/runtime/host.h"

namespace troupe {

inline constexpr absl::Duration kFileWatchPeriod = absl::Milliseconds(500);

class WatchedFile final : public NodeExtension {
 public:
  // Puts a text to use, or changes nothing and returns what is wrong with it.
  using Take = std::function<absl::Status(const std::string& text)>;
  // `what` is a plural, such as "permissions". `in_use` is the text that was read at the start.
  WatchedFile(Host& host, std::string what, std::string path, std::string in_use, Take take);

  void AddStatus(StatusOfNode& status) const override;
  const std::string& trouble() const { return trouble_; }  // Empty while the file is in use.

 private:
  using Text = absl::StatusOr<std::string>;
  kj::Promise<void> Watch();
  void OnRead(const Text& text);

  Host& host_;
  const std::string what_, path_;
  const Take take_;
  Text seen_, judged_;
  std::string trouble_;
  kj::Promise<void> watching_;
};

// Adds a message for the operator, unless it is empty.
void AppendNotice(StatusOfNode& status, const std::string& notice);

// The newest version of an immutable value. Thread-safe.
template <typename T>
class Newest {
 public:
  std::shared_ptr<const T> Get() const {  // Null before the first Set().
    const std::lock_guard lock(mutex_);
    return value_;
  }
  void Set(T value) {
    auto shared = std::make_shared<const T>(std::move(value));
    const std::lock_guard lock(mutex_);
    value_.swap(shared);
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const T> value_;
};

}  // namespace troupe
