// Preview: the module compute may change its API in a later release.
//
// FoldingJob and GroupingJob: the base classes for the functions of a MapReduce job (map_reduce.h).
//
//   struct Initials final : troupe::FoldingJob<char, uint64_t> {
//     void Map(std::string_view text, Out& out) const override {
//       for (std::string_view line : troupe::Lines(text)) out.Add(line.empty() ? ' ' : line[0], 1);
//     }
//     void Fold(uint64_t& sum, uint64_t more) const override { sum += more; }
//   };
//
// Each task makes an object of the class. If the class has a constructor that takes a
// std::string_view, the constructor gets MapReduceOptions::argument. A task may run more than once,
// so the functions must give the same pairs for the same input. pairs.h says which types keys and
// values may have. See modules/compute/docs/map-reduce.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "kj/debug.h"
#include "troupe/compute/pair_tables.h"
#include "troupe/compute/pairs.h"
#include "troupe/compute/task_function.h"

namespace troupe {

// The lines of a text, each without its "\n" or "\r\n". The last line need not have one.
class Lines {
 public:
  explicit Lines(std::string_view text) : rest_(text), line_(text.substr(0, text.find('\n'))) {}
  Lines begin() const { return *this; }
  std::default_sentinel_t end() const { return {}; }
  std::string_view operator*() const {
    return line_.substr(0, line_.size() - line_.ends_with('\r'));
  }
  void operator++() { *this = Lines(rest_.substr(std::min(line_.size() + 1, rest_.size()))); }
  bool operator==(std::default_sentinel_t) const { return rest_.empty(); }

 private:
  std::string_view rest_;
  std::string_view line_;
};

namespace internal {

// The input of a map task, in pieces of whole lines or records.
class PieceSource {
 public:
  virtual std::optional<SharedBytes> Next() = 0;
  virtual std::string_view name() const = 0;  // The origin of the newest piece.

 protected:
  ~PieceSource() = default;
};

// The input of a reduce task: its keys in sorted order, each with its values.
class KeySource {
 public:
  virtual std::optional<std::string_view> NextKey() = 0;
  // Valid until the next use of this object.
  virtual std::optional<std::string_view> TakeValue() = 0;
  virtual size_t LoadValues() = 0;  // Brings the remaining values into memory, and counts them.
  virtual std::string_view LoadedValue(size_t index) = 0;  // Valid until NextKey().

 protected:
  ~KeySource() = default;
};

// A job, as the tasks see it.
class UntypedJob {
 public:
  virtual ~UntypedJob() = default;
  virtual void MapAll(PieceSource& in, PartWriter& out) const = 0;
  virtual void ReduceAll(KeySource& in, PartWriter& out) const = 0;  // `out` has one part.
};

// Lets the tasks notice if the driver was compiled with other types than they were.
struct JobShape {
  uint32_t folds = 0;
  uint32_t out_key_bytes = 0;  // 0 for a std::string.
  uint32_t out_value_bytes = 0;
  friend bool operator==(const JobShape&, const JobShape&) = default;
};
template <typename T>
inline constexpr uint32_t kFixedBytes = std::is_same_v<T, std::string> ? 0 : sizeof(T);

using MakeJob = std::unique_ptr<UntypedJob> (*)(std::string_view argument);
TaskFunction MapReduceTasks(JobShape shape, MakeJob make);

// Returns the function that runs all tasks of a job of this class.
template <typename Job>
TaskFunction MapReduceTasks() {
  static_assert(std::is_base_of_v<UntypedJob, Job>,
                "a MapReduce job must derive from troupe::FoldingJob or troupe::GroupingJob");
  return MapReduceTasks(Job::kShape, []([[maybe_unused]] std::string_view argument) {
    if constexpr (std::is_constructible_v<Job, std::string_view>) {
      return std::unique_ptr<UntypedJob>(new Job(argument));
    } else {
      return std::unique_ptr<UntypedJob>(new Job());
    }
  });
}

}  // namespace internal

// What both kinds of job have in common.
template <typename Key>
class PartitionedJob : public internal::UntypedJob {
 public:
  // Override it to choose the part of a key, from 0 to `parts` - 1. Otherwise
  // MapReduceOptions::sorted decides how the keys are divided.
  virtual std::optional<size_t> PartOf(PassedAs<Key> /*key*/, size_t /*parts*/) const { return {}; }

 protected:
  void Route(const PassedAs<Key>& key, std::string_view value, internal::PartWriter& out) const {
    const internal::EncodedKey<Key> encoded(key);
    const std::optional<size_t> part = PartOf(key, out.parts());
    out.Add(part ? *part : out.PartOf(encoded.bytes()), encoded.bytes(), value);
  }
};

// A job that combines all values of a key into one value, such as a sum or a maximum. Each task
// folds its values at once, so it sends only one pair for each key, unless its memory fills up.
template <typename Key, typename Value>
class FoldingJob : public PartitionedJob<Key> {
 public:
  using Output = Pairs<Key, Value>;
  static constexpr internal::JobShape kShape{1, internal::kFixedBytes<Key>,
                                             internal::kFixedBytes<Value>};

  class Out {
   public:
    void Add(const PassedAs<Key>& key, const PassedAs<Value>& value) {
      const internal::EncodedKey<Key> encoded(key);
      const internal::KeyDigest digest(encoded.bytes());
      if (!kValueCanWait || !digest.exact())
        return FoldInto(keys_.NumberOf(digest, encoded.bytes()), value);
      // The table is larger than the processor's cache. So the pair waits while its slot is
      // fetched.
      keys_.Prefetch(digest);
      waiting_.emplace_back(digest, value);
      if (waiting_.size() == kWaitingMax) FoldWaiting();
    }
    // The path of the file that Map() reads now, or a text like "blob 3".
    std::string_view source() const { return in_.name(); }

   private:
    friend FoldingJob;
    static constexpr bool kValueCanWait =
        !std::is_same_v<Value, std::string> && sizeof(Value) <= 64;
    static constexpr size_t kWaitingMax = 64;
    struct Sum {  // Avoids std::vector<bool>.
      Value value;
    };
    Out(const FoldingJob& job, internal::PieceSource& in, internal::PartWriter& out)
        : job_(job), in_(in), out_(out) {}
    void FoldWaiting() {
      for (const auto& [digest, value] : waiting_) FoldInto(keys_.NumberOf(digest, {}), value);
      waiting_.clear();
    }
    void FoldInto(size_t number, const PassedAs<Value>& value) {
      if (number < sums_.size()) [[likely]] {
        const size_t before = SumBytes(number).size();
        job_.Fold(sums_[number].value, value);
        if (SumBytes(number).size() > before) Charge(SumBytes(number).size() - before);
      } else {
        sums_.push_back({Value(value)});
        Charge(sizeof(Sum) + SumBytes(number).size());
      }
    }
    void Charge(size_t bytes) {
      sum_bytes_ += bytes;
      if (keys_.bytes() + sum_bytes_ > out_.memory().Eighths(2)) Flush();
    }
    void Flush() {
      for (size_t i = 0; i < keys_.size(); ++i) {
        job_.Route(internal::EncodedKey<Key>::Decode(keys_.key(i)), SumBytes(i), out_);
      }
      keys_ = {};
      sums_.clear();
      sum_bytes_ = 0;
    }
    std::string_view SumBytes(size_t number) const {
      return internal::ValueBytes<Value>(sums_[number].value);
    }

    const FoldingJob& job_;
    internal::PieceSource& in_;
    internal::PartWriter& out_;
    internal::KeyTable keys_;
    std::vector<Sum> sums_;
    std::vector<std::pair<internal::KeyDigest, PassedAs<Value>>> waiting_;
    uint64_t sum_bytes_ = 0;
  };

  // Calls out.Add() for each pair. `input` has whole lines, or whole records, of one file or blob.
  virtual void Map(std::string_view input, Out& out) const = 0;
  // Adds `more` to `sum`. Must be associative. `sum` comes earlier in the input than `more`.
  virtual void Fold(Value& sum, PassedAs<Value> more) const = 0;

 private:
  void MapAll(internal::PieceSource& in, internal::PartWriter& out) const final {
    Out table(*this, in, out);
    while (const auto piece = in.Next()) {
      Map(piece->text(), table);
      table.FoldWaiting();
    }
    table.Flush();
  }
  void ReduceAll(internal::KeySource& in, internal::PartWriter& out) const final {
    while (const auto key = in.NextKey()) {
      Value sum(internal::DecodeValue<Value>(*in.TakeValue()));
      while (const auto more = in.TakeValue()) {
        Fold(sum, internal::DecodeValue<Value>(*more));
        out.memory().Check("one pair", internal::ValueBytes<Value>(sum).size(), 1);
      }
      out.Add(0, *key, internal::ValueBytes<Value>(sum));
    }
  }
};

// A job that brings all values of a key together, with the keys in sorted order.
template <typename Key, typename Value, typename OutKey = Key, typename OutValue = Value>
class GroupingJob : public PartitionedJob<Key> {
 public:
  using Output = Pairs<OutKey, OutValue>;
  static constexpr internal::JobShape kShape{0, internal::kFixedBytes<OutKey>,
                                             internal::kFixedBytes<OutValue>};

  class Out {
   public:
    void Add(const PassedAs<Key>& key, const PassedAs<Value>& value) {
      job_.Route(key, internal::ValueBytes<Value>(value), out_);
    }
    // The path of the file that Map() reads now, or a text like "blob 3".
    std::string_view source() const { return in_.name(); }

   private:
    friend GroupingJob;
    Out(const GroupingJob& job, internal::PieceSource& in, internal::PartWriter& out)
        : job_(job), in_(in), out_(out) {}
    const GroupingJob& job_;
    internal::PieceSource& in_;
    internal::PartWriter& out_;
  };

  // The values of one key, in the order of the input. There is at least one.
  class Values {
   public:
    // Removes and returns the next value. A std::string_view is valid until the next use of this
    // object. Works for any number of values. All other functions need them in half of
    // task_bytes_max.
    std::optional<PassedAs<Value>> Take() {
      const auto bytes = in_.TakeValue();
      if (!bytes) return std::nullopt;
      return internal::DecodeValue<Value>(*bytes);
    }
    size_t size() const { return in_.LoadValues() - begin_; }
    PassedAs<Value> operator[](size_t index) const {
      return internal::DecodeValue<Value>(in_.LoadedValue(begin_ + index));
    }
    // For loops like `for (auto value : values)`.
    Values begin() const { return *this; }
    std::default_sentinel_t end() const { return {}; }
    PassedAs<Value> operator*() const { return (*this)[0]; }
    void operator++() { ++begin_; }
    bool operator==(std::default_sentinel_t) const { return size() == 0; }

   private:
    friend GroupingJob;
    explicit Values(internal::KeySource& in) : in_(in) {}
    internal::KeySource& in_;
    size_t begin_ = 0;
  };

  class Results {
   public:
    void Add(const PassedAs<OutKey>& key, const PassedAs<OutValue>& value) {
      out_.Add(0, internal::EncodedKey<OutKey>(key).bytes(), internal::ValueBytes<OutValue>(value));
    }

   private:
    friend GroupingJob;
    explicit Results(internal::PartWriter& out) : out_(out) {}
    internal::PartWriter& out_;
  };

  // Calls out.Add() for each pair. `input` has whole lines, or whole records, of one file or blob.
  virtual void Map(std::string_view input, Out& out) const = 0;
  // Called once for each key of a part, in the order of the keys. Calls results.Add() for each pair
  // of the output. By default it keeps all pairs, so the job sorts them. A job whose output has
  // other types must override it.
  virtual void Reduce([[maybe_unused]] PassedAs<Key> key, [[maybe_unused]] Values values,
                      [[maybe_unused]] Results& results) const {
    if constexpr (std::is_same_v<Output, Pairs<Key, Value>>) {
      while (const auto value = values.Take()) results.Add(key, *value);
    } else {
      throw Error("this job must override Reduce(), because its output has other types");
    }
  }

 private:
  void MapAll(internal::PieceSource& in, internal::PartWriter& out) const final {
    Out typed(*this, in, out);
    while (const auto piece = in.Next()) Map(piece->text(), typed);
  }
  void ReduceAll(internal::KeySource& in, internal::PartWriter& out) const final {
    Results results(out);
    while (const auto key = in.NextKey()) {
      Reduce(internal::EncodedKey<Key>::Decode(*key), Values(in), results);
    }
  }
};

}  // namespace troupe
