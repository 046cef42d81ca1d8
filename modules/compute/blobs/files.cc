// The coroutines take a copy of the Blobs, so that a Files object may end before its tasks.
#include "troupe/compute/files.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "blobs/files.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/blob_files.h"
#include "troupe/compute/blobs/files_actor.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kFilesConnectLimit = absl::Seconds(10);

// Returns the actor that maps file names to their blobs. If `name` is given, first checks that it
// is a valid file name.
Task<compute::StoredFiles::Ref> ReachStoredFiles(Client& client, std::optional<std::string> name) {
  if (const auto valid = name ? CheckFileName(*name) : absl::OkStatus(); !valid.ok()) {
    co_await Fail(Failed(std::string(valid.message())));
  }
  auto connecting = client.Connected(kFilesConnectLimit);
  co_await connecting;
  if (ClientAccess(client).map()->FindType(capnp::typeId<compute::StoredFiles>()) == nullptr) {
    co_await Fail(
        Failed("this cluster stores no files: its nodes must run a troupe::Program with Files()"));
  }
  co_return client.Get<compute::StoredFiles>(kStoredFilesKey);
}

FileInfo ReadFileInfo(const compute::StoredFile::Value& file) {
  return {file.name, file.size, absl::FromUnixMillis(file.stored_at)};
}

// Stores the bytes of `source` as blobs, and adds them as parts to the new file version with the id
// `content`. Returns the number of parts.
Task<uint32_t> AddFileParts(const compute::StoredFiles::Ref& names, const Blobs& blobs,
                            uint64_t content, const Files::Source& source, FileOptions options) {
  uint32_t count = 0;
  for (SharedBytes bytes = source(); bytes.size() > 0; bytes = source()) {
    for (uint64_t at = 0; at < bytes.size(); at += kFilePartBytesMax) {
      auto putting = blobs.Put(bytes.Slice(at, std::min(kFilePartBytesMax, bytes.size() - at)),
                               {.replicas = options.replicas, .durable = true});
      const Blob part = co_await putting;
      auto adding = names.Add(content, count++, part);
      auto added = co_await Settled(adding);
      if (added.ok()) continue;
      auto erasing = blobs.Erase(part);
      co_await Settled(erasing);
      co_await Fail(kj::mv(added.error()));
    }
  }
  co_return count;
}

Task<void> PutStoredFile(Client& client, Blobs blobs, std::string name, Files::Source source,
                         FileOptions options) {
  auto reaching = ReachStoredFiles(client, name);
  const auto names = co_await reaching;
  const uint64_t content = ClientAccess(client).host().RandomId().lo | 1;  // Must not be 0.
  auto adding = AddFileParts(names, blobs, content, source, options);
  auto count = co_await Settled(adding);
  if (!count.ok()) {
    auto discarding = names.Discard(content);
    co_await Settled(discarding);
    co_await Fail(kj::mv(count.error()));
  }
  auto committing = names.Commit(name, content, count.value());
  co_await committing;
}

Task<std::optional<FileInfo>> FindStoredFile(Client& client, std::string name) {
  auto reaching = ReachStoredFiles(client, name);
  const auto names = co_await reaching;
  auto finding = names.Find(name);
  auto found = co_await finding;
  if (!found.file) co_return std::nullopt;
  FileInfo file = ReadFileInfo(*found.file);
  file.parts = std::move(found.parts);
  co_return file;
}

bool PartsFitFile(const FileInfo& file) {
  uint64_t total = 0;
  for (const Blob& part : file.parts) {
    if (part.size > kFilePartBytesMax) return false;
    total += part.size;
  }
  return total == file.size;
}

Task<FileInfo> OpenStoredFile(Client& client, std::string name) {
  auto finding = FindStoredFile(client, name);
  auto file = co_await finding;
  if (!file) co_await Fail(Failed(absl::StrCat("there is no file \"", name, "\"")));
  if (!PartsFitFile(*file)) {
    co_await Fail(Failed(absl::StrCat("the parts of the file \"", name, "\" do not fit its size")));
  }
  co_return std::move(*file);
}

// Passes the file's parts to `sink`, in order. Does not read ahead: `sink` may block the event
// loop, and a download that was already running would stall for that time.
Task<void> ReadFileParts(Client& client, const Blobs& blobs, const FileInfo& file,
                         Files::Sink sink) {
  for (const Blob& blob : file.parts) {
    auto getting = blobs.Get(blob);
    auto part = co_await Settled(getting);
    if (!part.ok() && IsBlobLost(part.error())) {
      auto finding = FindStoredFile(client, file.name);
      if (const auto now = co_await finding; !now || now->parts != file.parts) {
        co_await Fail(Failed(absl::StrCat("the file \"", file.name,
                                          "\" was replaced or removed while it was read")));
      }
    }
    if (!part.ok()) co_await Fail(kj::mv(part.error()));
    sink(part.value());
  }
}

Task<void> GetStoredFileInto(Client& client, Blobs blobs, std::string name, Files::Sink sink) {
  auto opening = OpenStoredFile(client, name);
  const FileInfo file = co_await opening;
  auto reading = ReadFileParts(client, blobs, file, std::move(sink));
  co_await reading;
}

Task<SharedBytes> GetStoredFile(Client& client, Blobs blobs, std::string name) {
  auto opening = OpenStoredFile(client, name);
  const FileInfo file = co_await opening;
  SharedBytes all;
  std::byte* next = nullptr;
  if (file.parts.size() > 1) {
    const auto buffer = NewByteBuffer(file.size);
    if (buffer == nullptr) {
      co_await Fail(Failed(absl::StrCat("no memory for the ", file.size, " bytes of the file \"",
                                        name, "\"; use Files::GetInto()")));
    }
    all = {{buffer.get(), file.size}, buffer};
    next = buffer.get();
  }
  auto reading = ReadFileParts(client, blobs, file, [&](const SharedBytes& part) {
    if (next == nullptr) {
      all = part;
    } else {
      next = std::ranges::copy(part.bytes(), next).out;
    }
  });
  co_await reading;
  co_return all;
}

Task<std::vector<FileInfo>> ListStoredFiles(Client& client, std::string prefix) {
  auto reaching = ReachStoredFiles(client, std::nullopt);
  const auto names = co_await reaching;
  std::vector<FileInfo> files;
  if (prefix.size() > kFileNameBytesMax) co_return files;
  while (true) {
    auto listing = names.List(prefix, files.empty() ? "" : files.back().name);
    auto page = co_await listing;
    for (const auto& file : page.files) files.push_back(ReadFileInfo(file));
    if (!page.more) co_return files;
  }
}

Task<bool> RemoveStoredFile(Client& client, std::string name) {
  auto reaching = ReachStoredFiles(client, name);
  const auto names = co_await reaching;
  auto removing = names.Remove(name);
  co_return co_await removing;
}

}  // namespace

Task<void> Files::Put(std::string name, SharedBytes bytes, FileOptions options) const {
  const Source once = [bytes = std::move(bytes)]() mutable { return std::exchange(bytes, {}); };
  return PutStoredFile(*client_, blobs_, std::move(name), once, options);
}

Task<void> Files::PutFrom(std::string name, Source source, FileOptions options) const {
  return PutStoredFile(*client_, blobs_, std::move(name), std::move(source), options);
}

Task<SharedBytes> Files::Get(std::string name) const {
  return GetStoredFile(*client_, blobs_, std::move(name));
}

Task<void> Files::GetInto(std::string name, Sink sink) const {
  return GetStoredFileInto(*client_, blobs_, std::move(name), std::move(sink));
}

Task<std::optional<FileInfo>> Files::Find(std::string name) const {
  return FindStoredFile(*client_, std::move(name));
}

Task<std::vector<FileInfo>> Files::List(std::string prefix) const {
  return ListStoredFiles(*client_, std::move(prefix));
}

Task<bool> Files::Remove(std::string name) const {
  return RemoveStoredFile(*client_, std::move(name));
}

}  // namespace troupe
