// Reads the input of a MapReduce job: unpacks gzip, drops a byte order mark, and refuses formats
// that would give wrong lines or records.
#pragma once

#include "troupe/compute/map_reduce/job_task.h"

namespace troupe::map_reduce {

// gzip can only be read from its start. So in splits, the first piece of such an input stands for
// all of it. Samples of it follow each other without gaps.
enum class PiecesAre : uint8_t { kSplit, kSamples };

// Calls the job's Map() for the pieces, and flushes `out`. An error names the input.
void MapPieces(const JobTask& task, const std::vector<Piece>& pieces, PiecesAre kind,
               internal::PartWriter& out);

}  // namespace troupe::map_reduce
