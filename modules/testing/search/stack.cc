#include "troupe/testing/search/stack.h"

#include <execinfo.h>
#include <link.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <vector>

#include "absl/debugging/symbolize.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"

namespace troupe::testing {
namespace {

constexpr size_t kFunctionBytesMax = 160;  // Names of templates can fill a page.

struct Frame {
  std::string function;
  std::string line = {};  // Such as "counter.cc:12", or empty.
  friend bool operator==(const Frame&, const Frame&) = default;
};

// Finds the file of code that contains `address`, and the address within that file.
struct CodePlace {
  explicit CodePlace(uintptr_t address) : offset(address) { dl_iterate_phdr(&Visit, this); }

  static int Visit(dl_phdr_info* object, size_t, void* argument) {
    CodePlace& self = *static_cast<CodePlace*>(argument);
    for (int i = 0; i < object->dlpi_phnum; ++i) {
      const auto& segment = object->dlpi_phdr[i];
      const uintptr_t start = object->dlpi_addr + segment.p_vaddr;
      if (segment.p_type != PT_LOAD || self.offset - start >= segment.p_memsz) continue;
      self.offset -= object->dlpi_addr;
      self.file = *object->dlpi_name ? object->dlpi_name : absl::StrCat("/proc/", getpid(), "/exe");
      return 1;
    }
    return 0;
  }

  uintptr_t offset;
  std::string file;
};

std::string OutputOf(const std::string& command) {
  FILE* pipe = popen(command.c_str(), "r");
  if (pipe == nullptr) return "";
  std::string output;
  for (int c = std::fgetc(pipe); c != EOF; c = std::fgetc(pipe)) output += static_cast<char>(c);
  pclose(pipe);
  return output;
}

// Returns the functions at each address whose line is known: several if some were inlined. One run
// of addr2line serves all addresses of a file, because it takes long to read debug information.
std::map<uintptr_t, std::vector<Frame>> LookUpLines(const std::vector<uintptr_t>& addresses) {
  std::map<std::string, std::map<uintptr_t, uintptr_t>> by_file;  // Addresses by their offsets.
  for (const uintptr_t address : addresses) {
    const CodePlace place(address);
    if (!place.file.empty()) by_file[place.file][place.offset] = address;
  }
  std::map<uintptr_t, std::vector<Frame>> found;
  for (auto& [file, by_offset] : by_file) {
    std::string command = absl::StrCat("exec 2>/dev/null; addr2line -a -f -i -C -e '",
                                       absl::StrReplaceAll(file, {{"'", "'\\''"}}), "'");
    for (const auto& [offset, address] : by_offset)
      absl::StrAppend(&command, " 0x", absl::Hex(offset));
    // It prints each address, and then two lines for each function.
    const std::vector<std::string> lines = absl::StrSplit(OutputOf(command), '\n');
    for (size_t i = 0, offset = 0; i + 1 < lines.size(); ++i) {
      if (lines[i].starts_with("0x")) {
        offset = std::strtoull(lines[i].c_str(), nullptr, 16);
        continue;
      }
      const std::string& function = lines[i];
      const std::string& line = lines[++i];
      if (line.starts_with("??") || line.ends_with(":?")) continue;
      found[by_offset[offset]].push_back({function, line.substr(0, line.find(" (discriminator"))});
    }
  }
  return found;
}

std::string NameAt(uintptr_t address) {
  char name[1024];
  if (absl::Symbolize(reinterpret_cast<void*>(address), name, sizeof name)) return name;
  return absl::StrCat("0x", absl::Hex(address));
}

// The frames from such a function on only show how the simulation has come to run the actor.
bool RunsActors(const Frame& frame) {
  return std::ranges::any_of(
      std::array{"kj::EventLoop::", "troupe::testing::WatchedActor::", "troupe::TypedActor<"},
      [&](const char* start) { return frame.function.starts_with(start); });
}

}  // namespace

// The first backtrace() loads a library, which a signal handler must not do.
void Stack::Prepare() {
  void* frame = nullptr;
  backtrace(&frame, 1);
}

void Stack::Capture(void* handler_return) {
  handler_return_ = handler_return;
  backtrace(frames_.data(), static_cast<int>(frames_.size()));
}

std::string Stack::Describe() const {
  const auto end = std::ranges::find(frames_, nullptr);
  const auto handler = std::find(frames_.begin(), end, handler_return_);
  std::vector<uintptr_t> addresses;
  for (auto at = handler == end ? frames_.begin() : handler + 1; at != end; ++at) {
    // All frames but the first have the address after a call, which may be in the next line.
    addresses.push_back(reinterpret_cast<uintptr_t>(*at) - (addresses.empty() ? 0 : 1));
  }
  auto with_lines = LookUpLines(addresses);
  std::vector<Frame> frames;
  for (const uintptr_t address : addresses) {
    std::vector<Frame>& functions = with_lines[address];
    if (functions.empty()) functions.push_back({NameAt(address)});
    frames.insert(frames.end(), functions.begin(), functions.end());
  }
  if (frames.empty()) return "";
  frames.erase(std::find_if(frames.begin() + 1, frames.end(), RunsActors), frames.end());
  frames.erase(std::unique(frames.begin(), frames.end()), frames.end());  // Of a recursion.
  std::string text;
  for (const auto& [function, line] : frames) {
    absl::StrAppend(&text, "\n  in ", function.substr(0, kFunctionBytesMax),
                    function.size() > kFunctionBytesMax ? "..." : "", line.empty() ? "" : " at ",
                    line);
  }
  if (frames.back().line.empty())
    text += "\nTo see all files and lines, compile the test with -g1, and install addr2line.";
  return text;
}

}  // namespace troupe::testing
