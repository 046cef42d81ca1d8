// JsonOutput: a JSON text that is being written, with the means to append numbers and strings.
//
// Pure.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstring>
#include <string>
#include <string_view>

namespace troupe {

class JsonOutput {
 public:
  void Add(char byte) {
    *Room(1) = byte;
    ++size_;
  }
  void Add(std::string_view bytes) {
    std::memcpy(Room(bytes.size()), bytes.data(), bytes.size());
    size_ += bytes.size();
  }
  // A floating-point number must be finite. It gets the fewest digits that read back exactly.
  template <typename Number>
  void AddNumber(Number number) {
    constexpr size_t kDigitsMax = 32;
    char* const at = Room(kDigitsMax);
    size_ += std::to_chars(at, at + kDigitsMax, number).ptr - at;
  }
  // Appends what QuotedJson() would return. Returns whether `text` is valid UTF-8.
  bool AddQuoted(std::string_view text);

  size_t size() const { return size_; }
  std::string_view text() const { return {bytes_.data(), size_}; }
  void Truncate(size_t size) { size_ = size; }
  std::string Take() &&;

 private:
  // Returns the end of the text, behind which so many bytes may be written.
  char* Room(size_t bytes) {
    if (bytes_.size() - size_ < bytes) Grow(bytes);
    return bytes_.data() + size_;
  }
  void Grow(size_t bytes);

  std::string bytes_;  // The text, and room for more.
  size_t size_ = 0;
};

}  // namespace troupe
