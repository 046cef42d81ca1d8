#include "troupe/compute/mpi/datatype.h"

#include <cstring>

namespace troupe::mpi {
namespace {

constexpr size_t kRunsMax = 1 << 26;  // They take 2 GiB.

// Returns `count` copies of `run` as one run, if that is possible.
std::optional<Datatype::Run> Repeated(Datatype::Run run, MPI_Aint count, MPI_Aint stride) {
  if (run.count == 1 && run.bytes == stride) return {{run.offset, run.bytes * count}};
  if (run.count == 1) return {{run.offset, run.bytes, count, stride}};
  if (run.count * run.stride != stride) return std::nullopt;
  return {{run.offset, run.bytes, run.count * count, run.stride}};
}

// Calls `copy(memory, packed, bytes)` for each block, until `packed` is used up.
void ForEachBlock(const Datatype& type, const void* memory, auto packed, auto copy) {
  auto* next = packed.data();
  auto* const end = next + packed.size();
  const auto copy_run = [&](const Datatype::Run run) {
    const MPI_Aint count =
        run.count * run.bytes <= end - next ? run.count : (end - next) / run.bytes;
    std::byte* block = Shifted(memory, run.offset);
    const auto copy_blocks = [&](auto bytes) {
      auto* const first = next;
      std::byte* const base = block;
      for (MPI_Aint i = 0; i < count; ++i) copy(base + i * run.stride, first + i * bytes, bytes);
    };
    if (run.bytes == 8) {  // With a constant size, a copy is one instruction.
      copy_blocks(std::integral_constant<MPI_Aint, 8>());
    } else if (run.bytes == 4) {
      copy_blocks(std::integral_constant<MPI_Aint, 4>());
    } else {
      copy_blocks(run.bytes);
    }
    next += count * run.bytes;
    if (count == run.count) return;
    copy(block + count * run.stride, next, end - next);
    next = end;
  };
  if (type.runs.size() == 1 && next != end) {
    const auto all = Repeated(type.runs[0], (end - next - 1) / type.size + 1, type.extent());
    if (all) return copy_run(*all);
  }
  while (next != end) {
    for (const Datatype::Run& run : type.runs) copy_run(run);
    memory = Shifted(memory, type.extent());
  }
}

}  // namespace

void Datatype::Append(const Shared& type, MPI_Aint offset, MPI_Aint count, MPI_Aint stride) {
  if (count == 0 || (type->size == 0 && !type->is_resized)) return;
  const auto widen = [&](Bounds& ours, Bounds its, bool is_first) {
    its.low += offset + std::min<MPI_Aint>(0, (count - 1) * stride);
    its.high += offset + std::max<MPI_Aint>(0, (count - 1) * stride);
    ours = is_first ? its : Bounds{std::min(ours.low, its.low), std::max(ours.high, its.high)};
  };
  // Bounds that the program has set override those that follow from the data.
  if (type->is_resized) widen(bounds, type->bounds, !std::exchange(is_resized, true));
  if (!is_resized) widen(bounds, type->bounds, size == 0);
  if (type->size == 0) return;
  widen(true_bounds, type->true_bounds, size == 0);
  kernel_of = size == 0 || kernel_of == type->kernel_of ? type->kernel_of : nullptr;
  size += count * type->size;
  basic_elements += count * type->basic_elements;
  alignment = std::max(alignment, type->alignment);
  if (fields.empty() || fields.back().first != type) fields.emplace_back(type, 0);
  fields.back().second += count;

  const auto all = type->runs.size() == 1 ? Repeated(type->runs[0], count, stride) : std::nullopt;
  if (all) return Append({all->offset + offset, all->bytes, all->count, all->stride});
  for (MPI_Aint i = 0; i < count; ++i, offset += stride) {
    for (Run run : type->runs) Append({run.offset + offset, run.bytes, run.count, run.stride});
  }
}

void Datatype::Append(Run run) {
  if (!runs.empty() && run.count == 1) {
    Run& last = runs.back();
    const MPI_Aint distance = run.offset - last.offset;
    if (last.count == 1 && distance == last.bytes) return void(last.bytes += run.bytes);
    if (last.count == 1) last.stride = distance;
    if (last.bytes == run.bytes && distance == last.count * last.stride) return void(++last.count);
  }
  if (runs.size() == kRunsMax) Refuse(MPI_ERR_TYPE, "allows only ", kRunsMax, " irregular blocks");
  runs.push_back(run);
}

void Datatype::Pack(const void* memory, MutableBytes packed) const {
  ForEachBlock(*this, memory, packed, [](auto* from, auto* to, size_t n) { memcpy(to, from, n); });
}

void Datatype::Unpack(ConstBytes packed, void* memory) const {
  ForEachBlock(*this, memory, packed, [](auto* to, auto* from, size_t n) { memcpy(to, from, n); });
}

MPI_Count Datatype::BasicElementsIn(MPI_Count bytes) const {
  if (size == 0) return 0;
  MPI_Count elements = bytes / size * basic_elements;
  bytes %= size;
  for (const auto& [type, count] : fields) {
    const MPI_Count taken = std::min<MPI_Count>(bytes, count * type->size);
    const MPI_Count more = type->BasicElementsIn(taken);
    if (more == MPI_UNDEFINED) break;
    elements += more;
    bytes -= taken;
  }
  return bytes == 0 ? elements : MPI_Count{MPI_UNDEFINED};
}

size_t CheckData(const void* memory, int count, const Datatype& type) {
  if (!type.is_committed) Refuse(MPI_ERR_TYPE, "got a datatype that needs MPI_Type_commit() first");
  const size_t size = Count(count) * type.size;
  if (size == 0) return 0;
  if (memory == MPI_IN_PLACE) Refuse(MPI_ERR_BUFFER, "got MPI_IN_PLACE where it needs a buffer");
  if (memory == nullptr && type.true_bounds.low == 0) {
    Refuse(MPI_ERR_BUFFER, "got a null pointer where it needs a buffer of ", size, " bytes");
  }
  return size;
}

Buffer::Buffer(const void* memory, int count, MPI_Datatype handle) {
  if (count == 0 && handle == MPI_DATATYPE_NULL) return;
  const Datatype::Shared& type = types[handle];
  bytes_ = {Shifted(memory, type->true_bounds.low), CheckData(memory, count, *type)};
  if (bytes_.empty() || !type->HasGaps(count)) return;
  memory_ = const_cast<void*>(memory);
  type_ = type;
  Allocate(bytes_.size());
}

Buffer Buffer::Snapshot() const {
  Buffer snapshot;
  snapshot.Allocate(bytes_.size());
  std::ranges::copy(Pack(), snapshot.copy_.get());
  return snapshot;
}

void Buffer::Allocate(size_t size) {
  copy_ = std::make_unique_for_overwrite<std::byte[]>(size);
  bytes_ = {copy_.get(), size};
}

}  // namespace troupe::mpi
