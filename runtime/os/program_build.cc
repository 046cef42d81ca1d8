#include "troupe/runtime/program_build.h"

#include <link.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstring>
#include <span>

namespace troupe {

namespace {

// Copies the first bytes of the build id of the first object, which is the program, to `build`.
int ReadBuildId(dl_phdr_info* program, size_t, void* build) {
  const auto padded = [](size_t size) { return (size + 3) / 4 * 4; };
  for (const auto& segment : std::span(program->dlpi_phdr, program->dlpi_phnum)) {
    if (segment.p_type != PT_NOTE) continue;
    const char* at = reinterpret_cast<const char*>(program->dlpi_addr + segment.p_vaddr);
    for (const char* end = at + segment.p_memsz; at + sizeof(ElfW(Nhdr)) <= end;) {
      const auto& note = *reinterpret_cast<const ElfW(Nhdr)*>(at);
      const char* contents = at + sizeof note + padded(note.n_namesz);
      if (note.n_type == NT_GNU_BUILD_ID) {
        std::memcpy(build, contents, std::min<size_t>(note.n_descsz, sizeof(uint64_t)));
      }
      at = contents + padded(note.n_descsz);
    }
  }
  return 1;
}

}  // namespace

uint64_t ProgramBuild() {
  uint64_t build = 0;
  ::dl_iterate_phdr(ReadBuildId, &build);
  struct stat file = {};
  if (build != 0 || ::stat("/proc/self/exe", &file) != 0) return build;
  return static_cast<uint64_t>(file.st_mtime) << 32 ^ static_cast<uint64_t>(file.st_size);
}

}  // namespace troupe
