#include "troupe/compute/map_reduce/splits.h"

#include <algorithm>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "troupe/compute/map_reduce.h"
#include "troupe/rpc/status.h"

namespace troupe::map_reduce {
namespace {

// Limits for the input of one map task (a split). Splits should be large: each task costs about a
// millisecond, and each task of a FoldingJob sends the common keys once more. But each node should
// get several splits, so that all nodes finish at the same time.
constexpr uint64_t kSplitBytesMin = 1 << 20;
constexpr uint64_t kSplitBytesMax = 32 << 20;
constexpr uint64_t kSplitsPerNode = 8;
constexpr uint64_t kPartsPerNode = 2;
// A large input gets more parts, to use all cores. Their number is limited, because each reduce
// task reads from each map task.
constexpr uint64_t kPartInputBytes = 64 << 20;
constexpr uint64_t kPartsForSizeMax = 256;

// A sorted job takes this many input samples per reduce task to choose the key ranges. The sizes of
// the resulting ranges then differ by about 6 %.
constexpr uint64_t kSamplesPerPart = 16;
constexpr uint64_t kSampleBytes = 8 << 10;
constexpr uint64_t kAllSamplesBytesMax = 64 << 20;
constexpr size_t kBoundBytesMax = 256;  // Each map task reads all bounds.

struct PieceNumbers {
  Blob blob;
  uint64_t input_bytes, begin, end;
};

uint64_t DivideUp(uint64_t a, uint64_t b) { return a / b + (a % b != 0); }

// Returns `records`, copied if they are not aligned in memory. Map() may cast the bytes to a
// struct, so the alignment must suit any type of size `record_bytes`.
SharedBytes AlignedRecords(SharedBytes records, uint32_t record_bytes) {
  const size_t alignment = std::gcd<size_t>(record_bytes, alignof(std::max_align_t));
  if (reinterpret_cast<uintptr_t>(records.bytes().data()) % alignment == 0) return records;
  return std::vector(records.bytes().begin(), records.bytes().end());
}

}  // namespace

uint64_t WholeRecords(uint64_t bytes, uint32_t record_bytes) {
  const uint64_t unit = std::max(record_bytes, 1u);
  return std::max(bytes / unit, uint64_t{1}) * unit;
}

Piece PieceOf(const Piece& input, uint64_t begin, uint64_t bytes_max) {
  return {input.name, input.blob, input.input_bytes, begin,
          begin + std::min(bytes_max, input.input_bytes - begin)};
}

std::string EncodePieces(const std::vector<Piece>& pieces) {
  std::string bytes;
  for (const Piece& piece : pieces) {
    const PieceNumbers numbers{piece.blob, piece.input_bytes, piece.begin, piece.end};
    internal::AppendPair(bytes, piece.name, internal::ValueBytes<PieceNumbers>(numbers));
  }
  return bytes;
}

std::vector<Piece> DecodePieces(std::string_view bytes) {
  std::vector<Piece> pieces;
  for (const auto& [name, n] : Pairs<std::string, PieceNumbers>(std::string(bytes))) {
    if (n.begin > n.end || n.end > n.input_bytes) internal::ThrowBadPairs();
    pieces.push_back({std::string(name), n.blob, n.input_bytes, n.begin, n.end});
  }
  return pieces;
}

std::string DescribeSplit(const Split& split) {
  const auto describe = [](const Piece& piece) {
    return absl::StrCat(piece.name, " from offset ", piece.begin, " to ", piece.end);
  };
  if (split.empty()) return "nothing";
  if (split.size() == 1) return describe(split.front());
  return absl::StrCat(split.size(), " pieces, first ", describe(split.front()), ", last ",
                      describe(split.back()));
}

uint64_t DefaultSplitBytes(JobSize size) {
  const uint64_t per_round = kSplitsPerNode * size.nodes;
  const uint64_t rounds =
      std::max(DivideUp(size.input_bytes, per_round * kSplitBytesMax), uint64_t{1});
  return std::max(DivideUp(size.input_bytes, per_round * rounds), kSplitBytesMin);
}

uint32_t DefaultParts(JobSize size) {
  const uint64_t for_speed =
      std::min(kPartsPerNode * size.nodes, DivideUp(size.input_bytes, kSplitBytesMin));
  const uint64_t for_size = std::min(DivideUp(size.input_bytes, kPartInputBytes), kPartsForSizeMax);
  return std::clamp<uint64_t>(std::max(for_speed, for_size), 1, kPartsMax);
}

std::vector<Split> CutIntoSplits(const std::vector<Piece>& inputs, uint64_t split_bytes,
                                 uint32_t record_bytes) {
  std::vector<Split> splits;
  uint64_t room = 0;  // In the last split.
  for (const Piece& input : inputs) {
    if (record_bytes > 0 && input.input_bytes % record_bytes != 0 && !input.named_as_gzip()) {
      Throw(Failed(absl::StrCat(input.name, " has ", input.input_bytes,
                                " bytes, which is no multiple of record_bytes = ", record_bytes)));
    }
    for (uint64_t at = 0; at < input.input_bytes;) {
      if (room == 0) {
        splits.emplace_back();
        room = WholeRecords(split_bytes, record_bytes);
      }
      const Piece& piece = splits.back().emplace_back(PieceOf(input, at, room));
      room -= piece.end - piece.begin;
      room -= room % std::max(record_bytes, 1u);  // Packed records have any size.
      at = piece.end;
    }
  }
  return splits;
}

std::vector<Piece> SamplePieces(const std::vector<Piece>& inputs, uint32_t parts,
                                uint32_t record_bytes) {
  uint64_t total = 0;
  for (const Piece& input : inputs) total += input.input_bytes;
  const uint64_t wanted = kSamplesPerPart * parts;
  const uint64_t bytes = WholeRecords(
      std::min({kSampleBytes, kAllSamplesBytesMax / wanted, total / wanted}), record_bytes);
  const uint64_t count = std::min(wanted, kAllSamplesBytesMax / bytes);
  const uint64_t stride = WholeRecords(total / count, record_bytes);
  std::vector<Piece> samples;
  uint64_t at = 0;  // From the start of the current input.
  for (const Piece& input : inputs) {
    for (; at < input.input_bytes; at += stride) samples.push_back(PieceOf(input, at, bytes));
    at -= input.input_bytes;
    at -= at % std::max(record_bytes, 1u);
  }
  return samples;
}

std::vector<std::string> BoundsOfParts(const internal::SortedPairs& sample, uint32_t parts) {
  const auto weight = [](internal::RawPair pair) {
    return pair.key.size() + pair.value.size() + 1;
  };
  uint64_t total = 0;
  for (size_t i = 0; i < sample.size(); ++i) total += weight(sample[i]);
  std::vector<std::string> bounds;
  for (uint64_t i = 0, below = 0; i < sample.size(); below += weight(sample[i++])) {
    while (below * parts >= total * (bounds.size() + 1)) {
      bounds.emplace_back(sample[i].key.substr(0, kBoundBytesMax));
    }
  }
  return bounds;
}

SharedBytes ReadPiece(const Piece& piece, uint32_t record_bytes, uint64_t line_bytes_max,
                      const ReadRange& read) {
  const uint64_t bytes = piece.end - piece.begin;
  if (bytes == 0) return {};
  if (record_bytes > 0) return AlignedRecords(read(piece.begin, bytes), record_bytes);
  // Also read the byte before the piece. Only if that byte is a newline does a line begin at the
  // piece's first byte.
  const uint64_t from = piece.begin - (piece.begin > 0);
  const uint64_t last = piece.end - 1 - from;
  for (uint64_t beyond = bytes / 64 + 1024;; beyond *= 16) {
    const uint64_t to = std::min(piece.end + std::min(beyond, line_bytes_max), piece.input_bytes);
    const SharedBytes all = read(from, to - from);
    const size_t begin = piece.begin == 0 ? 0 : all.text().substr(0, last).find('\n') + 1;
    if (begin == 0 && piece.begin > 0) return {};  // No line begins in the piece.
    const size_t newline = all.text().find('\n', last);
    if (newline != std::string_view::npos) return all.Slice(begin, newline + 1 - begin);
    if (to == piece.input_bytes) return all.Slice(begin, all.size() - begin);
    if (beyond >= line_bytes_max) break;
  }
  Throw(Failed(absl::StrCat(
      "the line at offset ", piece.end - 1, " has more than ", line_bytes_max,
      " bytes. If the input has no lines, set record_bytes, else raise task_bytes_max")));
}

}  // namespace troupe::map_reduce
