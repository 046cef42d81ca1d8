// RescueRecords(): reads what is left of a damaged RocksDB database, and says where records may be
// missing. It changes none of its files.
//
// Blocks. Nobody else may have the database open.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "absl/functional/function_ref.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

// What rocksdb::DB::Open() fills. Either way, the caller owns the database.
using OpenedDb =
    std::conditional_t<ROCKSDB_MAJOR >= 10, std::unique_ptr<rocksdb::DB>, rocksdb::DB*>;

inline constexpr char kEndOfKeys[] = "\xff";

// Missing or mismatched files count as damage, because nobody but RocksDB changes the files.
inline bool IsRocksDamage(const rocksdb::Status& status) {
  return status.IsCorruption() || status.IsPathNotFound() || status.IsNotFound();
}
// For the outcome of a read, where a bad sector is damage, too.
bool IsUnreadable(const rocksdb::Status& status);

// Passes records to `put` until it returns false. Those in `gaps` may be missing or outdated.
// Returns only errors that are no damage.
using PutRescued = absl::FunctionRef<bool(std::string_view key, std::string_view value)>;
rocksdb::Status RescueRecords(rocksdb::Options options, const std::string& path, PutRescued put,
                              std::vector<EraseRecords>& gaps);

}  // namespace troupe
