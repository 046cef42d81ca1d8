// Splits: divides the input of a MapReduce job among its map tasks, and its keys among its parts.
//
// Does no I/O. Errors: throws FAILED.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/compute/blob.h"
#include "troupe/compute/pair_tables.h"

namespace troupe::map_reduce {

// A byte range of one input file or blob, from `begin` to `end` - 1. The piece consists of the
// lines or records that start in this range.
struct Piece {
  std::string name;  // The path of the file, or a text like "blob 3".
  Blob blob = {};    // Names no blob if the input is a file.
  uint64_t input_bytes = 0;
  uint64_t begin = 0;
  uint64_t end = 0;

  bool named_as_gzip() const { return name.ends_with(".gz"); }
};
using Split = std::vector<Piece>;  // The input of one map task.

Piece PieceOf(const Piece& input, uint64_t begin, uint64_t bytes_max);
// Rounds down to whole records, but returns at least one record.
uint64_t WholeRecords(uint64_t bytes, uint32_t record_bytes);

std::string EncodePieces(const std::vector<Piece>& pieces);
std::vector<Piece> DecodePieces(std::string_view bytes);

// Names the first and the last piece of the split, for an error message.
std::string DescribeSplit(const Split& split);

struct JobSize {
  uint64_t input_bytes;
  uint64_t nodes;
};
uint64_t DefaultSplitBytes(JobSize size);
uint32_t DefaultParts(JobSize size);

// Cuts the inputs, in their order, into splits of `split_bytes`. Small inputs share a split.
// `record_bytes` is 0 for lines. Throws if an input ends within a record.
std::vector<Split> CutIntoSplits(const std::vector<Piece>& inputs, uint64_t split_bytes,
                                 uint32_t record_bytes);

// Returns small pieces from all over the inputs, enough to find the bounds of this many parts.
std::vector<Piece> SamplePieces(const std::vector<Piece>& inputs, uint32_t parts,
                                uint32_t record_bytes);
// Returns up to `parts` - 1 sorted keys that divide the sample into parts of about equal size.
std::vector<std::string> BoundsOfParts(const internal::SortedPairs& sample, uint32_t parts);

// Returns the whole lines or records of the piece. `read` returns a range of the piece's input.
using ReadRange = std::function<SharedBytes(uint64_t offset, uint64_t size)>;
SharedBytes ReadPiece(const Piece& piece, uint32_t record_bytes, uint64_t line_bytes_max,
                      const ReadRange& read);

}  // namespace troupe::map_reduce
