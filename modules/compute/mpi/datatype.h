// Datatype: where the bytes of an element lie in memory. Messages carry them without the gaps.
#pragma once

#include "troupe/compute/mpi/call.h"
#include "troupe/compute/ranks/collective.h"

namespace troupe::mpi {

using Kernel = void (*)(const std::byte* first, const std::byte* second, MutableBytes out);

struct Datatype {
  using Shared = std::shared_ptr<Datatype>;
  // `count` blocks of `bytes`, which begin `stride` apart.
  struct Run {
    MPI_Aint offset, bytes, count = 1, stride = 0;
  };
  struct Bounds {
    MPI_Aint low = 0, high = 0;
  };
  // The arguments of the constructor, for MPI_Type_get_contents().
  struct Recipe {
    int combiner = MPI_COMBINER_NAMED;
    std::vector<int> numbers;
    std::vector<MPI_Aint> addresses;
    std::vector<Shared> types;
  };

  MPI_Aint extent() const { return bounds.high - bounds.low; }
  bool HasGaps(MPI_Aint count) const {
    return runs.size() != 1 || runs[0].count > 1 || (count > 1 && extent() != size);
  }
  // Adds `count` elements, which begin `stride` apart.
  void Append(const Shared& type, MPI_Aint offset, MPI_Aint count, MPI_Aint stride);
  void Append(Run run);
  // These copy as many elements as `packed` has. The last may be incomplete.
  void Pack(const void* memory, MutableBytes packed) const;
  void Unpack(ConstBytes packed, void* memory) const;
  MPI_Count BasicElementsIn(MPI_Count bytes) const;  // MPI_UNDEFINED if the bytes end within one.

  MPI_Aint size = 0, alignment = 1, basic_elements = 0;
  Bounds bounds, true_bounds;
  bool is_resized = false, is_committed = false;
  std::vector<Run> runs;
  std::vector<std::pair<Shared, MPI_Aint>> fields;  // With their counts. A basic type has none.
  Kernel (*kernel_of)(MPI_Op) = nullptr;            // Set if all fields have the same.
  MPI_Datatype predefined = MPI_DATATYPE_NULL;
  std::string name;
  Recipe recipe;
};

inline auto& types =
    *new Handles<MPI_Datatype, Datatype>(MPI_DATATYPE_NULL, MPI_ERR_TYPE, "datatype");
void PredefineTypes();
Reduction ReductionOf(MPI_Op op, MPI_Datatype type);  // It combines packed elements.

// `memory` may be MPI_BOTTOM, which is null.
inline std::byte* Shifted(const void* memory, MPI_Aint offset) {
  return reinterpret_cast<std::byte*>(reinterpret_cast<uintptr_t>(memory) + offset);
}

// The bytes of a message: the program's own memory, or a copy if that has gaps.
class Buffer {
 public:
  Buffer() = default;
  Buffer(const void* memory, int count, MPI_Datatype type);

  MutableBytes bytes() const { return bytes_; }
  bool is_copy() const { return copy_ != nullptr; }
  MutableBytes Pack() const {
    if (type_) type_->Pack(memory_, bytes_);
    return bytes_;
  }
  void Unpack(size_t size) const {
    if (type_) type_->Unpack(bytes_.first(size), memory_);
  }
  Buffer Snapshot() const;  // Returns a packed copy, which no longer depends on the memory.

 private:
  void Allocate(size_t size);

  MutableBytes bytes_;
  std::unique_ptr<std::byte[]> copy_;
  void* memory_ = nullptr;
  Datatype::Shared type_;  // Only if the memory has gaps.
};

// Checks the three arguments that describe data, and returns the number of bytes.
size_t CheckData(const void* memory, int count, const Datatype& type);

}  // namespace troupe::mpi
