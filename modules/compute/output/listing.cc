#include "troupe/compute/output/listing.h"

#include <fcntl.h>
#include <fnmatch.h>

#include <algorithm>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "troupe/compute/rank_data.h"

namespace troupe {
namespace {

// After this line, each entry has its name, its source and its numbers, each ended by a zero byte.
constexpr std::string_view kListingHead = "troupe listing 2\n";

}  // namespace

ListedFile ListedFile::Of(const OutputFile& file, const ListedFile* before) {
  const OutputFile::Sums sums = file.Sum(before == nullptr ? 0 : before->length);
  ListedFile listed{
      .mode = file.status().st_mode & 07777, .length = file.length(), .sum = sums.whole};
  if (before == nullptr || before->kind != Kind::kFile) return listed;
  listed.history = before->history;
  if (listed.length < before->length || sums.prefix != before->sum) {
    listed.history = History::kRewritten;
  } else if (listed.history == History::kUnchanged && listed.length > before->length &&
             before->length > 0) {
    listed.history = History::kGrows;
  }
  return listed;
}

const ListedFile* FindListed(const Listing& listing, const std::string& name) {
  const auto found = listing.find(name);
  return found == listing.end() ? nullptr : &found->second;
}

std::string EncodeListing(const Listing& listing) {
  std::string text(kListingHead);
  for (const auto& [name, file] : listing) {
    const std::string numbers =
        absl::StrCat(static_cast<int>(file.kind), " ", static_cast<int>(file.history), " ",
                     file.mode, " ", file.length, " ", file.sum, " ", file.linked_ns);
    for (const std::string* field : {&name, &file.source, &numbers}) text += *field + '\0';
  }
  return text;
}

Listing DecodeListing(std::string_view text) {
  if (!text.starts_with(kListingHead)) throw RankError("a listing of output files is damaged");
  std::istringstream in{std::string(text.substr(kListingHead.size()))};
  in.imbue(std::locale::classic());
  Listing listing;
  for (std::string name; std::getline(in, name, '\0');) {
    ListedFile& file = listing[name];
    int kind = 0;
    int history = 0;
    std::getline(in, file.source, '\0');
    in >> kind >> history >> file.mode >> file.length >> file.sum >> file.linked_ns;
    if (in.get() != 0) throw RankError("a listing of output files is damaged");
    file.kind = static_cast<ListedFile::Kind>(kind);
    file.history = static_cast<ListedFile::History>(history);
  }
  return listing;
}

void WriteListing(const Listing& listing, const std::filesystem::path& path) {
  const std::filesystem::path draft = path.string() + ".draft";
  OutputFile(draft, O_WRONLY | O_CREAT | O_TRUNC).Write(0, EncodeListing(listing));
  std::filesystem::rename(draft, path);
}

std::optional<Listing> ReadListing(const std::filesystem::path& path) {
  if (!std::filesystem::exists(path)) return std::nullopt;
  const OutputFile file(path, O_RDONLY);
  std::string text(file.length(), ' ');
  text.resize(file.Read(0, text).size());
  return DecodeListing(text);
}

bool MayDiffer(const std::string& name, const std::vector<std::string>& patterns) {
  const std::string last = name.substr(name.rfind('/') + 1);
  return std::ranges::any_of(patterns, [&](const std::string& pattern) {
    return ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0 ||
           ::fnmatch(pattern.c_str(), last.c_str(), 0) == 0;
  });
}

std::optional<std::string> FirstDifference(const Listing& one, const Listing& other,
                                           const std::vector<std::string>& may_differ) {
  for (const auto& [these, those] : {std::pair(&one, &other), std::pair(&other, &one)}) {
    for (const auto& [name, file] : *these) {
      const ListedFile* const twin = FindListed(*those, name);
      const bool is_same = twin != nullptr && twin->HasBytesOf(file);
      if (!is_same && !MayDiffer(name, may_differ)) return name;
    }
  }
  return std::nullopt;
}

}  // namespace troupe
