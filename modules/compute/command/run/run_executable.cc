#include "run_executable.h"

#include <elf.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <string_view>

#include "kj/io.h"

namespace troupe {
namespace {

constexpr uint64_t kElfTableBytesMax = 65536;  // Real tables are a hundred times smaller.
constexpr uint64_t kLibraryNameBytesMax = 256;
constexpr std::string_view kNodeNote = "troupe::Program";  // See program/program.cc.

// Returns fewer entries if the file ends before.
template <typename Entry>
std::vector<Entry> ReadElfTable(int file, uint64_t offset, uint64_t bytes) {
  std::vector<Entry> table(std::min(bytes, kElfTableBytesMax) / sizeof(Entry));
  const ssize_t count =
      ::pread(file, table.data(), table.size() * sizeof(Entry), static_cast<off_t>(offset));
  table.resize(count < 0 ? 0 : static_cast<size_t>(count) / sizeof(Entry));
  return table;
}

std::vector<std::string> NeededLibraries(int file, const Elf64_Phdr& dynamic,
                                         const std::vector<Elf64_Phdr>& segments) {
  const auto entries = ReadElfTable<Elf64_Dyn>(file, dynamic.p_offset, dynamic.p_filesz);
  const auto names = std::ranges::find(entries, DT_STRTAB, &Elf64_Dyn::d_tag);
  if (names == entries.end()) return {};
  const uint64_t address = names->d_un.d_ptr;
  const auto holder = std::ranges::find_if(segments, [address](const Elf64_Phdr& segment) {
    return segment.p_type == PT_LOAD && address - segment.p_vaddr < segment.p_filesz;
  });
  if (holder == segments.end()) return {};
  std::vector<std::string> libraries;
  for (const Elf64_Dyn& entry : entries) {
    if (entry.d_tag != DT_NEEDED) continue;
    const uint64_t offset = holder->p_offset + (address - holder->p_vaddr) + entry.d_un.d_val;
    const auto name = ReadElfTable<char>(file, offset, kLibraryNameBytesMax);
    libraries.emplace_back(name.begin(), std::ranges::find(name, '\0'));
  }
  return libraries;
}

}  // namespace

std::optional<Executable> ReadExecutable(const std::string& path) {
  std::error_code unknown;
  if (!std::filesystem::is_regular_file(path, unknown) || ::access(path.c_str(), X_OK) != 0) {
    return std::nullopt;
  }
  const kj::AutoCloseFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const auto header = ReadElfTable<Elf64_Ehdr>(file, 0, sizeof(Elf64_Ehdr));
  Executable found{.path = path};
  if (header.empty() || std::memcmp(header[0].e_ident, ELFMAG, SELFMAG) != 0) return found;
  const auto segments =
      ReadElfTable<Elf64_Phdr>(file, header[0].e_phoff, header[0].e_phnum * sizeof(Elf64_Phdr));
  for (const Elf64_Phdr& segment : segments) {
    if (segment.p_type == PT_DYNAMIC) found.libraries = NeededLibraries(file, segment, segments);
    if (segment.p_type != PT_NOTE) continue;
    const auto notes = ReadElfTable<char>(file, segment.p_offset, segment.p_filesz);
    if (!std::ranges::search(notes, kNodeNote).empty()) found.is_node = true;
  }
  return found;
}

}  // namespace troupe
