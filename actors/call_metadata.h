// CallMetadata: keys with values that are sent with a call beside its parameters, such as an
// authorization token or the id of a trace. If an actor calls other actors while it runs a call,
// these calls get the metadata of that call, too.
//
// A CallMetadata is immutable, and its copies share their storage. Empty metadata needs no storage.
// Metadata is not part of a call's id or checksum. So a retried call counts as the same call
// even if its metadata differs. Errors: FAILED, naming the limit that was exceeded.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {

inline constexpr char kAuthorization[] = "authorization";  // Metadata key of a client's token.
inline constexpr char kTraceparent[] = "traceparent";      // Metadata key of the trace context.
inline constexpr char kTracestate[] = "tracestate";        // Of what tracers add to that context.
inline constexpr size_t kMetadataMax = 16;                 // Entries per call.
inline constexpr size_t kMetadataKeyBytesMax = 64;         // Bytes per key.
inline constexpr size_t kCallMetadataBytesMax = 4 << 10;   // Bytes of a call's keys and values.

class CallMetadata {
 public:
  using Entry = std::pair<std::string, std::string>;

  CallMetadata() = default;  // Empty.
  CallMetadata(std::initializer_list<std::pair<std::string_view, std::string_view>> entries);

  bool empty() const { return entries_ == nullptr; }
  std::string_view Find(std::string_view key) const;  // Empty if there is no such key.
  const std::vector<Entry>& entries() const&;         // Sorted by key.
  // Not for temporary objects: `for (auto& e : F().entries())` would read destroyed entries.
  const std::vector<Entry>& entries() const&& = delete;
  size_t bytes() const;

  // Returns a copy with this entry added or replaced. An empty value removes the key.
  CallMetadata With(std::string_view key, std::string_view value) const;
  // Returns the entries of this object and those of `own`. If both have the same key, the result
  // has the value of `own`.
  CallMetadata And(const CallMetadata& own) const;

  friend bool operator==(const CallMetadata& a, const CallMetadata& b) {
    return a.entries() == b.entries();
  }

 private:
  std::shared_ptr<const std::vector<Entry>> entries_;  // Null if there are no entries.
};

// Write metadata to a Cap'n Proto list of structs with a key and a value, and read metadata from
// such a list. DecodeMetadata() throws if a limit is exceeded.
template <typename List>
void EncodeMetadata(const CallMetadata& from, List out) {
  for (unsigned i = 0; i < out.size(); ++i) {
    const auto& [key, value] = from.entries()[i];
    out[i].setKey({key.c_str(), key.size()});
    out[i].setValue({value.c_str(), value.size()});
  }
}
template <typename List>
CallMetadata DecodeMetadata(List in) {
  CallMetadata out;
  for (auto entry : in) {
    const auto key = entry.getKey(), value = entry.getValue();
    out = out.With({key.begin(), key.size()}, {value.begin(), value.size()});
  }
  return out;
}

}  // namespace troupe
