#include "troupe/disk/store/record_rescue.h"

#include <cerrno>
#include <filesystem>
#include <utility>

#include "troupe/runtime/os/posix.h"

namespace troupe {
namespace {

constexpr int kHighestByte = 255;
// A gap's end is searched to this many bytes. One that is less exact is only a little wider.
constexpr size_t kGapKeyBytesMax = 2048;

class Rescue {
 public:
  Rescue(const rocksdb::Options& options, const std::string& path) {
    OpenedDb db = nullptr;
    const rocksdb::Status opened = rocksdb::DB::OpenForReadOnly(options, path, &db);
    db_ = std::unique_ptr<rocksdb::DB>(std::exchange(db, nullptr));
    // A garbled manifest can also seem to ask for other options.
    if (!opened.ok() && !IsUnreadable(opened) && !opened.IsInvalidArgument()) error_ = opened;
  }

  const rocksdb::Status& error() const { return error_; }

  // Copies the readable records of `range`, and returns the gaps in it.
  std::vector<EraseRecords> Copy(const EraseRecords& range, PutRescued put) {
    if (db_ == nullptr) return {range};
    std::vector<EraseRecords> gaps;
    for (std::string next = range.begin; next < range.end && error_.ok();) {
      const auto records = Seek(next);
      for (; records->Valid() && records->key().ToStringView() < range.end; records->Next()) {
        if (!put(records->key().ToStringView(), records->value().ToStringView())) return gaps;
        next = records->key().ToString() + '\0';
      }
      if (IsSound(*records)) break;
      gaps.push_back({next, FindEndOfGap(next)});
      next = gaps.back().end;
    }
    return gaps;
  }

 private:
  std::unique_ptr<rocksdb::Iterator> Seek(const std::string& key) {
    std::unique_ptr<rocksdb::Iterator> records(db_->NewIterator({}));
    records->Seek(key);
    return records;
  }
  bool IsSound(const rocksdb::Iterator& records) {
    if (!records.status().ok() && !IsUnreadable(records.status())) error_ = records.status();
    return records.status().ok();
  }
  bool IsReadable(const std::string& key) { return IsSound(*Seek(key)); }

  // Returns a later key from which reading works again. Tries ever shorter beginnings of `key` with
  // each higher last byte, and then moves back as far as it can, byte by byte.
  std::string FindEndOfGap(std::string key) {
    for (; error_.ok(); key.pop_back()) {
      if (key.empty()) key = std::string(1, '\0');
      while (static_cast<uint8_t>(key.back()) < kHighestByte) {
        const std::string bad = key;
        ++key.back();
        if (IsReadable(key)) return Narrow(bad, key);
      }
      if (key.size() == 1) break;
    }
    return kEndOfKeys;
  }
  // The gap ends between `bad` and `good`, which differ only in their last byte.
  std::string Narrow(std::string bad, std::string good) {
    while (bad.size() < kGapKeyBytesMax) {
      int low = -1, high = kHighestByte + 1;
      while (high - low > 1) {
        const int middle = (low + high) / 2;
        (IsReadable(bad + static_cast<char>(middle)) ? high : low) = middle;
      }
      if (high <= kHighestByte) good = bad + static_cast<char>(high);
      if (low < 0) break;
      bad += static_cast<char>(low);
    }
    return good;
  }

  std::unique_ptr<rocksdb::DB> db_;
  rocksdb::Status error_;
};

// Makes a database of those tables in `path` that are whole, without its manifest.
void LinkWholeTables(const rocksdb::Options& options, const std::string& path,
                     const std::string& to) {
  std::error_code error;
  std::filesystem::create_directory(to, error);
  for (const auto& file : std::filesystem::directory_iterator(path, error)) {
    if (file.path().extension() == ".sst")
      std::filesystem::create_hard_link(file.path(), to / file.path().filename(), error);
  }
  rocksdb::RepairDB(to, options).PermitUncheckedError();
}

}  // namespace

bool IsUnreadable(const rocksdb::Status& status) {
  if (!status.IsIOError()) return IsRocksDamage(status);
  const std::string text = status.ToString();
  return IsRocksDamage(status) || text.find(ErrnoText(EIO)) != std::string::npos ||
         text.find(ErrnoText(ENOENT)) != std::string::npos;
}

rocksdb::Status RescueRecords(rocksdb::Options options, const std::string& path, PutRescued put,
                              std::vector<EraseRecords>& gaps) {
  options.paranoid_checks = false;  // A missing table then fails only the reads of its keys.
  bool goes_on = true;
  const auto take = [&](std::string_view key, std::string_view value) {
    return goes_on = goes_on && put(key, value);
  };
  {
    Rescue store(options, path);
    gaps = store.Copy({"", kEndOfKeys}, take);
    if (!store.error().ok() || gaps.empty() || !goes_on) return store.error();
  }
  // In a gap, one table hides all others. Their records are better than none, if no other replica
  // has the newest.
  const std::string tables = path + ".tables";
  std::error_code ignored;
  std::filesystem::remove_all(tables, ignored);
  LinkWholeTables(options, path, tables);
  {
    Rescue rest(options, tables);
    for (const EraseRecords& gap : gaps) rest.Copy(gap, take);
  }
  std::filesystem::remove_all(tables, ignored);
  return rocksdb::Status::OK();
}

}  // namespace troupe
