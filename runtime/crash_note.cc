#include "troupe/runtime/crash_note.h"

#include <bit>
#include <cstring>
#include <type_traits>

namespace troupe {

static_assert(std::endian::native == std::endian::little &&
                  std::has_unique_object_representations_v<CrashNote>,
              "a CrashNote is sent as it lies in memory");

std::optional<CrashNote> CrashNote::Parse(std::span<const std::byte> bytes) {
  constexpr size_t kHead = offsetof(CrashNote, key);
  if (bytes.size() < kHead || bytes.size() > sizeof(CrashNote)) return std::nullopt;
  CrashNote note;
  if (std::memcmp(bytes.data(), note.mark, sizeof note.mark) != 0) return std::nullopt;
  std::memcpy(static_cast<void*>(&note), bytes.data(), bytes.size());
  const bool texts_end = note.cause[sizeof note.cause - 1] == 0 && note.place[kPlaceBytesMax] == 0;
  const bool whole = bytes.size() == kHead + note.key_bytes;
  if (!texts_end || !whole || note.caller > Caller::kAnonymous) return std::nullopt;
  return note;
}

void CrashNote::Blame(const UserCode& code, std::string_view by) {
  // The fields hold zeros, or the key stream that encrypts them (membership's CrashReports).
  const auto mix = [](std::string_view text, char* field, size_t room) {
    text = text.substr(0, room);
    for (const char c : text) *field++ ^= c;
    return static_cast<uint16_t>(text.size());
  };
  type ^= code.owner().type;
  call ^= code.occasion().call;
  caller = code.occasion().caller;
  by.copy(cause, sizeof cause - 1);
  mix(code.occasion().place, place, kPlaceBytesMax);
  key_bytes = mix(code.owner().key, key, sizeof key);
}

std::span<const std::byte> CrashNote::bytes() const {
  return std::as_bytes(std::span(this, 1)).first(offsetof(CrashNote, key) + key_bytes);
}

}  // namespace troupe
