#include "troupe/compute/program/file_streams.h"

#include <fstream>
#include <mutex>
#include <set>

#include "troupe/compute/program/original_function.h"

namespace troupe {
namespace {

// Gives access to the file within a std::filebuf. A std::wfilebuf has the same layout up to there.
struct FileBuffer : std::filebuf {
  using File = __file_type;
  static File& FileOf(std::filebuf& buffer) { return buffer.*&FileBuffer::_M_file; }
};
using StreamFile = FileBuffer::File;

// Other libraries may construct streams before this one is initialized, and destroy them after.
struct StreamFiles {
  static StreamFiles& Get() {
    static auto& files = *new StreamFiles;
    return files;
  }
  std::recursive_mutex mutex;
  std::set<StreamFile*> all;
};

}  // namespace

// These are the names of std::__basic_file<char>'s constructor and destructor, and of the move
// constructor of std::filebuf. The library's list of exports has them, too. They are weak, so
// that a program can still link libstdc++ statically.
#define TROUPE_FILE_CONSTRUCTOR "_ZNSt12__basic_fileIcEC1EP15pthread_mutex_t"
#define TROUPE_FILE_DESTRUCTOR "_ZNSt12__basic_fileIcED1Ev"
#define TROUPE_BUFFER_MOVE "_ZNSt13basic_filebufIcSt11char_traitsIcEEC1EOS2_"
[[gnu::weak, gnu::visibility("default")]] void ConstructFile(StreamFile* file, void* lock) __asm__(
    TROUPE_FILE_CONSTRUCTOR);
[[gnu::weak, gnu::visibility("default")]] void DestroyFile(StreamFile* file) __asm__(
    TROUPE_FILE_DESTRUCTOR);
[[gnu::weak, gnu::visibility("default")]] void MoveBuffer(
    std::filebuf* to, std::filebuf* from) __asm__(TROUPE_BUFFER_MOVE);

void ConstructFile(StreamFile* file, void* lock) {
  static const auto original = OriginalFunction<void(StreamFile*, void*)>(TROUPE_FILE_CONSTRUCTOR);
  original(file, lock);
  const std::lock_guard guard(StreamFiles::Get().mutex);
  StreamFiles::Get().all.insert(file);
}

void DestroyFile(StreamFile* file) {
  static const auto original = OriginalFunction<void(StreamFile*)>(TROUPE_FILE_DESTRUCTOR);
  {
    const std::lock_guard guard(StreamFiles::Get().mutex);
    StreamFiles::Get().all.erase(file);
  }
  original(file);
}

void MoveBuffer(std::filebuf* to, std::filebuf* from) {
  static const auto original =
      OriginalFunction<void(std::filebuf*, std::filebuf*)>(TROUPE_BUFFER_MOVE);
  original(to, from);
  const std::lock_guard guard(StreamFiles::Get().mutex);
  auto& all = StreamFiles::Get().all;
  // If the list lacks `from`, libstdc++ bypasses these functions, and would not report the end.
  if (all.contains(&FileBuffer::FileOf(*from))) all.insert(&FileBuffer::FileOf(*to));
}

bool FlushFileStreams(const std::function<bool(int)>& wanted) {
  std::filebuf model;
  const auto offset =
      reinterpret_cast<char*>(&FileBuffer::FileOf(model)) - reinterpret_cast<char*>(&model);
  const std::lock_guard guard(StreamFiles::Get().mutex);
  bool written = true;
  for (StreamFile* file : StreamFiles::Get().all) {
    if (!file->is_open() || !wanted(file->fd())) continue;
    written &=
        reinterpret_cast<std::filebuf*>(reinterpret_cast<char*>(file) - offset)->pubsync() == 0;
  }
  return written;
}

}  // namespace troupe
