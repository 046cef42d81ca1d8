// capnpc-troupe: a plugin of the Cap'n Proto compiler. See docs/decisions.md.
//
//   capnp compile -o/path/to/capnpc-troupe:DIRECTORY bank.capnp
//
// Reads the compiler's request on standard input. Runs capnpc-c++ with the same request, which
// writes bank.capnp.h and bank.capnp.c++. Adds its own declarations to bank.capnp.h, and writes
// bank.troupe.h and bank.troupe-inl.h beside it. If the schema has errors, prints one line for each
// error on standard error, writes no files, and exits with code 1.
//
// Environment: TROUPE_CAPNPC_CXX is the capnpc-c++ to run; by default it is found in PATH.
// TROUPE_SCHEMA_ROOT is the directory that --src-prefix names. There, capnpc-troupe finds the
// schema's text, which it needs for the line numbers in error messages. If TROUPE_CODECS is set,
// the program writes only bank.codec.h and bank.codec.c++ (rpc/codec.capnp).
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <fstream>
#include <iterator>
#include <stdexcept>

#include "analysis.h"
#include "capnp/message.h"
#include "capnp/serialize.h"
#include "codec_text.h"
#include "kj/exception.h"
#include "kj/io.h"
#include "order.h"
#include "renames.h"
#include "schema.h"
#include "text.h"
#include "workflow_schema.h"

extern char** environ;

namespace troupe::capnpc {
namespace {

std::optional<std::string> ReadFile(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  if (!in) return std::nullopt;
  return std::string(std::istreambuf_iterator<char>(in), {});
}

void WriteFile(const std::string& path, const std::string& text) {
  std::ofstream out(path, std::ios::binary | std::ios::trunc);
  out << text;
  out.close();
  if (!out) throw std::runtime_error("cannot write " + path);
}

// Finds the text of a schema file. The compiler runs this program in the output directory, so the
// paths in the request are not relative to the current directory.
std::optional<Schema::Source> FindSource(const std::string& file) {
  for (const char* variable : {"TROUPE_SCHEMA_ROOT", "PWD"}) {
    const char* root = std::getenv(variable);
    if (root == nullptr) continue;
    const std::string path = std::string(root) + "/" + file;
    if (auto text = ReadFile(path)) {
      return Schema::Source{variable == std::string("PWD") ? file : path, *std::move(text)};
    }
  }
  return std::nullopt;
}

void RunCapnpcCxx(kj::ArrayPtr<const kj::byte> request) {
  const char* named = std::getenv("TROUPE_CAPNPC_CXX");
  std::string program = named != nullptr ? named : "capnpc-c++";
  int ends[2];
  if (pipe(ends) != 0) throw std::runtime_error("cannot make a pipe");
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, ends[0], STDIN_FILENO);
  posix_spawn_file_actions_addclose(&actions, ends[0]);
  posix_spawn_file_actions_addclose(&actions, ends[1]);
  char* arguments[] = {program.data(), nullptr};
  pid_t child = 0;
  const int error = posix_spawnp(&child, program.c_str(), &actions, nullptr, arguments, environ);
  posix_spawn_file_actions_destroy(&actions);
  close(ends[0]);
  if (error != 0) {
    close(ends[1]);
    throw std::runtime_error("cannot run " + program + ": " + std::strerror(error));
  }
  signal(SIGPIPE, SIG_IGN);  // If capnpc-c++ ends early, write() fails below.
  for (size_t at = 0; at < request.size();) {
    const ssize_t n = write(ends[1], request.begin() + at, request.size() - at);
    if (n <= 0) break;
    at += static_cast<size_t>(n);
  }
  close(ends[1]);
  int status = 0;
  waitpid(child, &status, 0);
  if (status != 0) throw std::runtime_error(program + " failed");
}

// Returns true if there are any.
bool PrintErrors(const Schema& schema) {
  for (const auto& error : schema.errors()) std::fprintf(stderr, "%s\n", error.c_str());
  return !schema.errors().empty();
}

int WriteCodecs(capnp::schema::CodeGeneratorRequest::Reader request) {
  Schema schema(request, FindSource);
  for (auto file : request.getRequestedFiles()) {
    const std::string name = file.getFilename().cStr();
    const auto base = name.substr(0, name.rfind(".capnp"));
    const CodecText text = CodecsOf(schema, schema.Get(file.getId()), base);
    if (PrintErrors(schema)) return 1;
    WriteFile(base + ".codec.h", text.header);
    WriteFile(base + ".codec.c++", text.source);
  }
  return 0;
}

int Run() {
  kj::FdInputStream in(STDIN_FILENO);
  const auto bytes = in.readAllBytes();
  auto words = kj::heapArray<capnp::word>(bytes.size() / sizeof(capnp::word));
  std::memcpy(words.asBytes().begin(), bytes.begin(), words.asBytes().size());
  capnp::FlatArrayMessageReader message(words, {.traversalLimitInWords = uint64_t{1} << 40});
  auto request = message.getRoot<capnp::schema::CodeGeneratorRequest>();
  if (std::getenv("TROUPE_CODECS") != nullptr) return WriteCodecs(request);
  capnp::MallocMessageBuilder completed;
  auto with_workflows = completed.getRoot<capnp::schema::CodeGeneratorRequest>();
  const bool has_workflows = AddWorkflowMethods(request, with_workflows);
  if (has_workflows) request = with_workflows.asReader();
  // Changes names and the order of declarations in those cases in which capnpc-c++ would otherwise
  // write C++ code that does not compile.
  capnp::MallocMessageBuilder changed;
  changed.setRoot(request);
  auto copy = changed.getRoot<capnp::schema::CodeGeneratorRequest>();
  const bool renamed = Rename(request, copy);
  const bool moved = PutInOrder(request, copy);
  kj::Array<capnp::word> changed_words;
  kj::ArrayPtr<const kj::byte> for_capnpc = bytes;
  if (has_workflows || renamed || moved) {
    request = copy.asReader();
    changed_words = capnp::messageToFlatArray(changed);
    for_capnpc = changed_words.asBytes();
  }

  Schema schema(request, FindSource);
  std::vector<File> files;
  for (auto file : request.getRequestedFiles()) files.push_back(Analysis(schema, file).Run());
  if (PrintErrors(schema)) return 1;

  RunCapnpcCxx(for_capnpc);
  for (const auto& file : files) {
    std::string missing;
    const auto plain = ReadFile(file.schema + ".h");
    if (!plain) throw std::runtime_error("capnpc-c++ wrote no " + file.schema + ".h");
    const auto declared = Declare(file, *plain, missing);
    if (!declared) {
      throw std::runtime_error("capnpc-c++ wrote " + file.schema +
                               ".h in a form that is not known: "
                               "no definition of " +
                               missing + " is found in it");
    }
    const auto base = file.schema.substr(0, file.schema.rfind(".capnp"));
    WriteFile(file.schema + ".h", *declared);
    WriteFile(base + ".troupe.h", HeaderText(file));
    WriteFile(base + ".troupe-inl.h", InlineText(file));
  }
  return 0;
}

}  // namespace
}  // namespace troupe::capnpc

int main() {
  try {
    return troupe::capnpc::Run();
  } catch (const kj::Exception& e) {
    std::fprintf(stderr, "capnpc-troupe: %s\n", e.getDescription().cStr());
  } catch (const std::exception& e) {
    std::fprintf(stderr, "capnpc-troupe: %s\n", e.what());
  }
  return 1;
}
