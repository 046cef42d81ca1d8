#include "troupe/compute/teams/saved_pieces.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"

namespace troupe {

SharedBytes JoinPieces(std::initializer_list<Input> data) {
  std::vector<uint64_t> sizes = {data.size()};
  size_t total = (data.size() + 1) * sizeof(uint64_t);
  for (const Input& piece : data) total += sizes.emplace_back(piece.bytes.size());
  std::shared_ptr<std::byte[]> bytes(new std::byte[total]);
  std::byte* next = std::ranges::copy(std::as_bytes(std::span(sizes)), bytes.get()).out;
  for (const Input& piece : data) next = std::ranges::copy(piece.bytes, next).out;
  return {{bytes.get(), total}, bytes};
}

absl::Status SplitPieces(const SharedBytes& saved, std::initializer_list<RestoreTarget> data) {
  constexpr char kWrongPart[] = "the data of the saved step was not written by Save()";
  const auto sizes = saved.As<uint64_t>();
  if (sizes.empty() || sizes[0] >= sizes.size()) return absl::DataLossError(kWrongPart);
  if (sizes[0] != data.size()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "Restore() has ", data.size(), " arguments for data, but Save() had ", sizes[0]));
  }
  const std::byte* next = saved.bytes().data() + (data.size() + 1) * sizeof(uint64_t);
  const std::byte* const end = saved.bytes().data() + saved.size();
  for (size_t i = 1; const RestoreTarget& target : data) {
    if (sizes[i] > static_cast<size_t>(end - next)) return absl::DataLossError(kWrongPart);
    const std::span<std::byte> memory = target.fit(sizes[i]);
    if (memory.size() != sizes[i]) {
      return absl::InvalidArgumentError(absl::StrCat("argument ", i, " of Restore() has ",
                                                     memory.size(), " bytes, but Save() had ",
                                                     sizes[i]));
    }
    std::copy_n(next, memory.size(), memory.data());
    next += sizes[i++];
  }
  return absl::OkStatus();
}

}  // namespace troupe
