#include "run_program.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/compute/blobs/blob_sums.h"

namespace troupe {
namespace {

std::optional<Executable> FindExecutable(const std::string& name, const RunOptions& options,
                                         const RunSurroundings& here) {
  const std::filesystem::path directory = here.directory;
  if (name.find('/') != name.npos) return here.read_executable(directory / name);
  std::string path = here.environment.contains("PATH") ? here.environment.at("PATH") : "/usr/bin";
  for (const std::string& variable : options.variables) {
    if (variable.starts_with("PATH=")) path = variable.substr(5);
  }
  for (const std::string& entry : std::vector<std::string>(absl::StrSplit(path, ':'))) {
    if (auto found = here.read_executable(directory / entry / name)) return found;
  }
  return std::nullopt;
}

bool LinksLibrary(const Executable& executable, std::initializer_list<const char*> prefixes) {
  return std::ranges::any_of(executable.libraries, [&](const std::string& library) {
    return std::ranges::any_of(prefixes, [&](const char* one) { return library.starts_with(one); });
  });
}

bool LinksAnMpi(const Executable& executable) {
  return LinksLibrary(executable, {"libmpi.so", "libmpi_", "libmpich", "libmpifort"});
}

bool IsCode(const std::filesystem::path& path) {
  std::error_code unknown;
  if (!std::filesystem::is_regular_file(path, unknown)) return false;
  for (const char* extension : {".py", ".sh", ".R", ".jl"}) {
    if (path.extension() == extension) return true;
  }
  std::string start(4, ' ');
  std::ifstream(path).read(start.data(), std::ssize(start));
  return start == "\177ELF" || start.starts_with("#!");
}

std::string ReadCode(const std::vector<std::string>& files) {
  std::ostringstream code;
  for (const std::string& path : files) {
    code << std::ifstream(path).rdbuf();
    code.clear();  // An empty file counts as a failure.
  }
  return std::move(code).str();
}

uint64_t HashOfCode(const std::string& code) {
  return HashBlobBytes(std::as_bytes(std::span(code)));
}

}  // namespace

void InspectProgram(RunOptions& options, const RunSurroundings& here) {
  if (const auto program = FindExecutable(options.program, options, here)) {
    options.code_files.push_back(program->path);
  }
  for (const std::string& word : options.team.arguments) {
    const auto path = std::filesystem::path(here.directory) / word;
    if (options.role == ProgramRole::kRank && IsCode(path)) options.code_files.push_back(path);
  }
  const std::string code = ReadCode(options.code_files);
  options.team.build = HashOfCode(code);
  const auto names = [&code](const char* word) { return code.find(word) != code.npos; };
  // The functions of a troupe::Program are written for restarts.
  TeamOptions& team = options.team;
  team.restart_without_checkpoints |=
      options.role == ProgramRole::kNode || names("MPIX_Restore") || names("troupe_checkpoints");
  bool links_checkpoints = false;
  for (const std::string& path : options.code_files) {
    const Executable executable = here.read_executable(path).value_or(Executable());
    options.links_mpi |= LinksAnMpi(executable);
    links_checkpoints |= LinksLibrary(executable, {"libtroupe_mpi"});
  }
  options.needs_mpi = options.links_mpi || names("mpi4py") ||
                      std::ranges::any_of(team.arguments, [](const std::string& word) {
                        return word.find("mpi4py") != word.npos;
                      });
  // A script may have its checkpoints in a module that is not known here.
  team.fixed_sums = !options.links_mpi || links_checkpoints || team.restart_without_checkpoints ||
                    !team.save_dir.empty() || !team.output_dir.empty();
}

bool HasCodeChanged(const RunOptions& options) {
  return HashOfCode(ReadCode(options.code_files)) != options.team.build;
}

absl::StatusOr<RunOptions> ResolveProgram(RunOptions options, const RunSurroundings& here) {
  if (options.role) return options;
  const std::string name = options.program;
  auto program = FindExecutable(name, options, here);
  const bool bare = name.find('/') == name.npos;
  if (!program && bare) {  // mpirun also looks into the working directory.
    options.program = "./" + name;
    program = FindExecutable(options.program, options, here);
  }
  if (!program) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot start ", name, ": there is no such executable file",
                     bare ? " in PATH or in the working directory" : ""));
  }
  options.role = program->is_node ? ProgramRole::kNode : ProgramRole::kRank;
  if (program->is_node) return options;
  if (std::ranges::count(options.team.arguments, ":") > 0) {
    return absl::InvalidArgumentError(
        "all ranks run the same command: if \":\" is an argument of it, insist with --as rank");
  }
  if (LinksLibrary(*program, {"libtroupe_mpi"}) && !LinksAnMpi(*program)) {
    return absl::InvalidArgumentError(
        absl::StrCat(name,
                     " is linked with troupe's library, but with no MPI: troupe no longer has its "
                     "own, so build it again with troupe-mpicc, or insist with --as rank"));
  }
  return options;
}

}  // namespace troupe
