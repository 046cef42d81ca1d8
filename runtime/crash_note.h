// CrashNote: what a crashing process leaves for the other nodes and for its own next start: whose
// code has crashed it (docs/protocol.md P8.2).
//
// A signal handler completes and sends the note, so the note has a fixed size and is its own
// encoding. It fits into one datagram.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "troupe/runtime/ids.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

struct CrashNote {
  static constexpr size_t kPlaceBytesMax = 159;  // Longer names of methods are cut.
  // How often the note is sent. A datagram may be lost, and its sender cannot wait to learn that.
  static constexpr int kCopies = 3;

  // Returns nullopt if the bytes are no note.
  static std::optional<CrashNote> Parse(std::span<const std::byte> bytes);
  // Fills in who has crashed, and by what, such as "SIGFPE". Safe in a signal handler.
  void Blame(const UserCode& code, std::string_view by);
  std::span<const std::byte> bytes() const;

  char mark[8] = {'T', 'R', 'C', 'R', 'A', 'S', 'H', '1'};

  // ---- Known beforehand
  Id128 cluster;
  Id128 secret;  // Proves that the process itself has written the note.
  Boot boot = 0;
  uint64_t build = 0;

  // ---- Set by Blame(). See UserCode.
  uint64_t type = 0;
  uint64_t call = 0;
  uint16_t key_bytes = 0;
  Caller caller = Caller::kNone;
  char cause[21] = {};
  char place[kPlaceBytesMax + 1] = {};
  char key[1024] = {};
};

}  // namespace troupe
