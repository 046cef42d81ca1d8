#include "files_command.h"

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "connection.h"
#include "troupe/compute/blob_files.h"
#include "troupe/compute/files.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

struct FilesCommand {
  ClusterAccess cluster;
  FileOptions options;
  std::string verb;
  std::vector<std::string> words;
};

struct CloseLocalFile {
  void operator()(FILE* file) const {
    if (file != stdin && file != stdout) std::fclose(file);
  }
};
using LocalFile = std::unique_ptr<FILE, CloseLocalFile>;

[[noreturn]] void ThrowLocalFileError(const char* doing, const std::string& path) {
  Throw(Failed(absl::StrCat("cannot ", doing, " ", path, ": ", std::strerror(errno))));
}

std::string LastPartOf(const std::string& path) { return std::filesystem::path(path).filename(); }

absl::Status CheckFilesWords(const FilesCommand& command) {
  const size_t count = command.words.size();
  const auto expect = [&](bool fits, const char* words) {
    return fits ? absl::OkStatus()
                : absl::InvalidArgumentError(
                      absl::StrCat("files ", command.verb, ": expected ", words));
  };
  if (command.verb == "put") {
    return expect(count == 2 || (count == 1 && command.words[0] != "-"), "PATH [NAME], or - NAME");
  }
  if (command.verb == "get") return expect(count == 1 || count == 2, "NAME [PATH]");
  if (command.verb == "ls") return expect(count <= 1, "at most one PREFIX");
  if (command.verb == "rm") return expect(count >= 1, "NAME...");
  return absl::InvalidArgumentError(
      absl::StrCat("files: expected put, get, ls or rm, got \"", command.verb, "\""));
}

void PutLocalFile(Connection& connection, const FilesCommand& command) {
  const std::string& path = command.words[0];
  const LocalFile in(path == "-" ? stdin : std::fopen(path.c_str(), "rbe"));
  if (in == nullptr) ThrowLocalFileError("read", path);
  const auto next_part = [&]() -> SharedBytes {
    const auto buffer = NewByteBuffer(kFilePartBytesMax);
    if (buffer == nullptr) throw std::bad_alloc();
    const size_t size = std::fread(buffer.get(), 1, kFilePartBytesMax, in.get());
    if (std::ferror(in.get()) != 0) ThrowLocalFileError("read", path);
    return {{buffer.get(), size}, buffer};
  };
  const std::string name = command.words.size() == 2 ? command.words[1] : LastPartOf(path);
  Files(connection.client).PutFrom(name, next_part, command.options).Wait(connection.wait_scope());
}

// Downloads a file from the cluster. Writes to a temporary file, and renames it when it is
// complete. If the target is not a regular file, such as a pipe, writes to the target directly.
void GetLocalFile(Connection& connection, const FilesCommand& command) {
  namespace fs = std::filesystem;
  const std::string& name = command.words[0];
  std::string path = command.words.size() == 2 ? command.words[1] : LastPartOf(name);
  std::error_code error;
  if (path != "-" && fs::is_directory(path, error)) path = fs::path(path) / LastPartOf(name);
  if (path != "-" && fs::is_regular_file(path, error)) path = fs::canonical(path);
  const auto old = fs::symlink_status(path, error);
  const bool direct = path == "-" || (fs::exists(old) && !fs::is_regular_file(old));
  const std::string draft = direct ? path : absl::StrCat(path, ".", ::getpid(), ".part");
  const LocalFile out(path == "-" ? stdout : std::fopen(draft.c_str(), "wbe"));
  if (out == nullptr) ThrowLocalFileError("write", path);
  KJ_DEFER(if (!direct)::unlink(draft.c_str()));
  const auto write = [&](const SharedBytes& part) {
    if (std::fwrite(part.bytes().data(), 1, part.size(), out.get()) == part.size()) return;
    ThrowLocalFileError("write", path);
  };
  Files(connection.client).GetInto(name, write).Wait(connection.wait_scope());
  if (std::fflush(out.get()) != 0 || (!direct && std::rename(draft.c_str(), path.c_str()) != 0)) {
    ThrowLocalFileError("write", path);
  }
}

void PrintFiles(Connection& connection, const FilesCommand& command) {
  const std::string prefix = command.words.empty() ? "" : command.words[0];
  std::vector<Json> rows;
  for (const auto& file : Files(connection.client).List(prefix).Wait(connection.wait_scope())) {
    const auto time = absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", file.stored_at, absl::UTCTimeZone());
    if (command.cluster.json) {
      rows.push_back(
          Json::Object({{"name", file.name}, {"bytes", file.size}, {"stored_at", time}}));
    } else {
      std::cout << absl::StrFormat("%14d  %s  %s\n", file.size, time, Printable(file.name));
    }
  }
  if (command.cluster.json) std::cout << Json::Object({{"files", rows}}).text() << "\n";
}

int RemoveFiles(Connection& connection, const FilesCommand& command) {
  int code = 0;
  for (const std::string& name : command.words) {
    if (Files(connection.client).Remove(name).Wait(connection.wait_scope())) continue;
    std::cerr << "troupe: there is no file \"" << name << "\"\n";
    code = 1;
  }
  return code;
}

void AddFilesOnlyFlags(Flags& flags, int& replicas) {
  flags.Number("replicas", replicas, {1, 3}, "With files put: how many nodes store the file.");
}

}  // namespace

int RunFilesCommand(const std::vector<std::string>& arguments) {
  FilesCommand command;
  Flags flags;
  AddClusterFlags(flags, command.cluster);
  AddFilesOnlyFlags(flags, command.options.replicas);
  flags.Words("", [&command](const std::string& word) {
    (command.verb.empty() ? command.verb : command.words.emplace_back()) = word;
    return true;
  });
  absl::Status read = flags.Read(arguments);
  if (read.ok()) read = CheckFilesWords(command);
  if (!read.ok()) return RefuseArguments(read);
  Connection connection(command.cluster);
  if (command.verb == "rm") return RemoveFiles(connection, command);
  if (command.verb == "put") PutLocalFile(connection, command);
  if (command.verb == "get") GetLocalFile(connection, command);
  if (command.verb == "ls") PrintFiles(connection, command);
  return 0;
}

}  // namespace troupe
