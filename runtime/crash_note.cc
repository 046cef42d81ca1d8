#include "troupe/runtime/crash_note.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <type_traits>

namespace troupe {

static_assert(std::endian::native == std::endian::little &&
                  std::has_unique_object_representations_v<CrashNote>,
              "a CrashNote is sent as it lies in memory");
static_assert(sizeof(CrashNote) <= 1400, "a CrashNote must fit into one packet");

namespace {

// Fills `room` with the newest runs of the loops, and returns the part that it has used. Each
// thread has its own cache of free blocks, so damage mostly shows on the thread that has done it.
// Therefore the first loop may take half of the room before the others get their turn.
std::span<uint32_t> NewestRuns(std::span<const RecentRuns* const> loops, std::span<uint32_t> room) {
  size_t count = 0;
  const auto take = [&](const RecentRuns* loop, uint64_t back) {
    const auto run = loop == nullptr || count == room.size() ? std::nullopt : loop->Get(back);
    if (run && std::ranges::count(room.first(count), *run) == 0) room[count++] = *run;
    return run.has_value();
  };
  for (uint64_t back = 0; !loops.empty() && count < room.size() / 2; ++back) {
    if (!take(loops.front(), back)) break;
  }
  bool more = true;
  for (uint64_t back = 0; std::exchange(more, false); ++back) {
    for (const RecentRuns* loop : loops) more |= take(loop, back);
  }
  return room.first(count);
}

}  // namespace

CrashFacts CrashFacts::OfUnknownCode(std::string_view cause, const UserCode& running,
                                     std::span<const RecentRuns* const> loops) {
  for (const RecentRuns* loop : loops) {
    if (loop != nullptr && running && loop->IsOnTrial(running))
      return {cause, CrashBlame::kWasOnTrial, running, loops};
  }
  for (const RecentRuns* loop : loops) {
    if (const UserCode* code = loop == nullptr ? nullptr : loop->LastOnTrial())
      return {cause, CrashBlame::kWasOnTrial, *code, loops};
  }
  return {cause, running ? CrashBlame::kWasRunning : CrashBlame::kNobody, running, loops};
}

std::optional<CrashNote> CrashNote::Parse(std::span<const std::byte> bytes) {
  constexpr size_t kHead = offsetof(CrashNote, tail);
  if (bytes.size() < kHead || bytes.size() > sizeof(CrashNote)) return std::nullopt;
  CrashNote note;
  if (std::memcmp(bytes.data(), note.mark, sizeof note.mark) != 0) return std::nullopt;
  std::memcpy(static_cast<void*>(&note), bytes.data(), bytes.size());
  const bool texts_end = note.cause[sizeof note.cause - 1] == 0 && note.place[kPlaceBytesMax] == 0;
  const bool whole = bytes.size() == kHead + note.key_bytes + note.suspect_count * sizeof(uint32_t);
  const bool in_range = note.key_bytes <= kKeyBytesMax && note.caller <= Caller::kAnonymous &&
                        note.blame <= CrashBlame::kWasOnTrial;
  if (!texts_end || !whole || !in_range) return std::nullopt;
  return note;
}

void CrashNote::Complete(const CrashFacts& facts, absl::Time wall_now) {
  // The fields hold zeros, or the key stream that encrypts them (membership's CrashReports).
  const auto mix = [](std::string_view text, char* field, size_t room) {
    text = text.substr(0, room);
    for (const char c : text) *field++ ^= c;
    return static_cast<uint16_t>(text.size());
  };
  unix_seconds = absl::ToUnixSeconds(wall_now);
  blame = facts.blame;
  facts.cause.copy(cause, sizeof cause - 1);
  if (const UserCode& code = facts.code) {
    type ^= code.owner().type;
    call ^= code.occasion().call;
    caller = code.occasion().caller;
    mix(code.occasion().place, place, kPlaceBytesMax);
    key_bytes = mix(code.owner().key, tail, kKeyBytesMax);
  }
  const size_t room = kTailBytes - key_bytes;
  std::array<uint32_t, kSuspectsMax> buffer;
  const auto runs = NewestRuns(facts.loops, std::span(buffer).first(room / sizeof(uint32_t)));
  mix({reinterpret_cast<const char*>(runs.data()), runs.size_bytes()}, tail + key_bytes, room);
  suspect_count = static_cast<uint16_t>(runs.size());
}

std::span<const std::byte> CrashNote::bytes() const {
  return std::as_bytes(std::span(this, 1))
      .first(offsetof(CrashNote, tail) + key_bytes + suspect_count * sizeof(uint32_t));
}

std::vector<uint32_t> CrashNote::suspects() const {
  std::vector<uint32_t> out(suspect_count);
  std::copy_n(tail + key_bytes, out.size() * sizeof(uint32_t), reinterpret_cast<char*>(out.data()));
  return out;
}

}  // namespace troupe
