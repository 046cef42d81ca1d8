// Listing: what an output directory has at one moment, and how each file has changed until then.
//
// Errors: RankError.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/compute/output/file_sums.h"

namespace troupe {

struct ListedFile {
  enum class Kind : uint8_t { kFile, kDirectory, kSymlink, kHardLink };
  // From one listing to the next. A file that was rewritten once keeps that mark.
  enum class History : uint8_t { kUnchanged, kGrows, kRewritten };

  // Reads the whole file. `before` is its entry in the previous listing, or null.
  static ListedFile Of(const OutputFile& file, const ListedFile* before);
  bool HasBytesOf(const ListedFile& other) const {
    return kind == other.kind && length == other.length && sum == other.sum;
  }

  Kind kind = Kind::kFile;
  History history = History::kUnchanged;
  uint32_t mode = 0;
  uint64_t length = 0;
  uint64_t sum = 0;
  // A file that begins with these bytes, relative to EpochDir::run_dir(). Or a symlink's target.
  // Of a file with several names, the first in the listing is a kFile. The others are kHardLink,
  // and have that name here.
  std::string source = "";
  // Set if `source` is a hard link to the file, and no copy: when that was last modified.
  int64_t linked_ns = 0;
};

using Listing = std::map<std::string, ListedFile>;  // By the path within the directory.

const ListedFile* FindListed(const Listing& listing, const std::string& name);
std::string EncodeListing(const Listing& listing);  // Never empty.
Listing DecodeListing(std::string_view text);
void WriteListing(const Listing& listing, const std::filesystem::path& path);
std::optional<Listing> ReadListing(const std::filesystem::path& path);  // Nothing if it is missing.

// Returns true if one of the shell's `patterns` matches the path or its last part.
bool MayDiffer(const std::string& name, const std::vector<std::string>& patterns);
// Returns the name of a file that differs, and must not.
std::optional<std::string> FirstDifference(const Listing& one, const Listing& other,
                                           const std::vector<std::string>& may_differ);

}  // namespace troupe
