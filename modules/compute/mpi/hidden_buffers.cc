#include "troupe/compute/mpi/hidden_buffers.h"

#include <link.h>
#include <stdio_ext.h>

#include <cstdlib>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "troupe/compute/ranks/file_streams.h"
#include "troupe/compute/ranks/rank_host.h"

namespace troupe::mpi {
namespace {

constexpr char kFlushesItselfVariable[] = "TROUPE_FLUSHES_ITSELF";

// Which kinds of C++ file streams the program has that troupe cannot flush.
struct HiddenStreams {
  bool of_libstdcxx = false;
  bool of_libcxx = false;
};

// Searches the read-only segments, whose names of types and imported symbols survive `strip`.
bool Mentions(const dl_phdr_info& object, std::string_view text) {
  for (const auto& segment : std::span(object.dlpi_phdr, object.dlpi_phnum)) {
    if (segment.p_type != PT_LOAD || (segment.p_flags & (PF_R | PF_W)) != PF_R) continue;
    const auto* bytes = reinterpret_cast<const void*>(object.dlpi_addr + segment.p_vaddr);
    if (::memmem(bytes, segment.p_filesz, text.data(), text.size()) != nullptr) return true;
  }
  return false;
}

HiddenStreams FindHiddenStreams() {
  HiddenStreams found;
  const auto look = [](dl_phdr_info* object, size_t, void* result) {
    for (const char* library : {"/libstdc++.so", "/libc++.so", "/libtroupe_mpi.so"}) {
      if (std::strstr(object->dlpi_name, library) != nullptr) return 0;
    }
    auto& hidden = *static_cast<HiddenStreams*>(result);
    for (const std::string type : {"14basic_ofstreamI", "13basic_fstreamI"}) {
      if (!Mentions(*object, type)) continue;
      hidden.of_libcxx |= Mentions(*object, "NSt3__1" + type);
      // An object that has this error message has its own copy of libstdc++.
      hidden.of_libstdcxx |= !SeesFileStreams() || Mentions(*object, "basic_filebuf::underflow");
    }
    return 0;
  };
  ::dl_iterate_phdr(look, &found);
  return found;
}

}  // namespace

void RequireNoHiddenBuffer(const std::filesystem::path& path, std::FILE* stream) {
  if (std::getenv(kFlushesItselfVariable) != nullptr) return;
  for (const char* extension : {".gz", ".bz2", ".xz", ".zst"}) {
    if (path.extension() != extension) continue;
    throw RankError(absl::StrCat("the named file ", path.string(),
                                 " is open at MPIX_Save(), but a restart would lose the state of "
                                 "its compressor: close it first, and open it again to append"));
  }
  if (stream == nullptr) return;
  static const HiddenStreams hidden = FindHiddenStreams();
  // Both libraries open files with fopen(), but libstdc++ never writes through that FILE.
  if (!hidden.of_libcxx && !(hidden.of_libstdcxx && ::__fbufsize(stream) == 0)) return;
  throw RankError(absl::StrCat(
      "the named file ", path.string(),
      " may be open in a C++ stream that MPIX_Save() cannot flush: link the shared libstdc++, and "
      "after troupe_mpi; or flush the stream yourself, and pass --env ",
      kFlushesItselfVariable, "=1"));
}

}  // namespace troupe::mpi
