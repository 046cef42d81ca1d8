// The functions of mpi.h that build, describe and pack datatypes.
#include <array>

#include "troupe/compute/mpi/datatype.h"

namespace troupe::mpi {
namespace {

using Numbers = std::span<const int>;
using Addresses = std::span<const MPI_Aint>;

// Gives a new type its handle. The other arguments are its recipe.
MPI_Datatype Publish(Datatype type, int combiner, std::initializer_list<Numbers> numbers,
                     Addresses addresses, std::span<const MPI_Datatype> old) {
  auto& recipe = type.recipe = {combiner, {}, {addresses.begin(), addresses.end()}, {}};
  for (const Numbers some : numbers) std::ranges::copy(some, std::back_inserter(recipe.numbers));
  for (const MPI_Datatype handle : old) recipe.types.push_back(types[handle]);
  return types.Add(std::move(type));
}

Datatype Repeat(Datatype block, MPI_Aint offset, int count, MPI_Aint stride) {
  Datatype type;
  type.Append(std::make_shared<Datatype>(std::move(block)), offset, Count(count), stride);
  return type;
}

// Has a block at each offset, which counts in `unit` bytes. A single length or type is that of all.
Datatype Blocks(Numbers lengths, auto offsets, MPI_Aint unit, std::span<const MPI_Datatype> old) {
  Datatype type;
  for (size_t i = 0; i < offsets.size(); ++i) {
    const Datatype::Shared& element = types[old[i % old.size()]];
    type.Append(element, offsets[i] * unit, Count(lengths[i % lengths.size()]), element->extent());
  }
  return type;
}

Datatype Row(int count, MPI_Datatype old) {
  return Blocks({&count, 1}, std::array{0}, 0, {&old, 1});
}

Datatype Resized(Datatype type, MPI_Aint low, MPI_Aint extent) {
  type.bounds = {low, low + extent};
  type.is_resized = true;
  return type;
}

// Returns the next `bytes` of a buffer for packed data, and moves `position` beyond them.
MutableBytes TakePacked(const void* packed, int size, int& position, size_t bytes) {
  if (Count(position) + bytes > static_cast<size_t>(Count(size))) {
    Refuse(MPI_ERR_TRUNCATE, "needs ", bytes, " bytes from ", position, " on, but got only ", size);
  }
  return {Shifted(packed, std::exchange(position, position + bytes)), bytes};
}

void GetBounds(Datatype::Bounds bounds, auto* low, auto* extent) {
  At(low) = bounds.low;
  At(extent) = bounds.high - bounds.low;
}

}  // namespace

extern "C" {

int MPI_Type_contiguous(int count, MPI_Datatype old, MPI_Datatype* result) {
  return Call([&] {
    At(result) = Publish(Row(count, old), MPI_COMBINER_CONTIGUOUS, {{&count, 1}}, {}, {&old, 1});
  });
}
int MPI_Type_vector(int count, int length, int stride, MPI_Datatype old, MPI_Datatype* result) {
  return Call([&] {
    At(result) = Publish(Repeat(Row(length, old), 0, count, stride * types[old]->extent()),
                         MPI_COMBINER_VECTOR, {std::array{count, length, stride}}, {}, {&old, 1});
  });
}
int MPI_Type_create_hvector(int count, int length, MPI_Aint stride, MPI_Datatype old,
                            MPI_Datatype* result) {
  return Call([&] {
    At(result) = Publish(Repeat(Row(length, old), 0, count, stride), MPI_COMBINER_HVECTOR,
                         {std::array{count, length}}, {&stride, 1}, {&old, 1});
  });
}
int MPI_Type_indexed(int count, const int* lengths, const int* offsets, MPI_Datatype old,
                     MPI_Datatype* result) {
  return Call([&] {
    const Numbers each = Array(lengths, count), at = Array(offsets, count);
    At(result) = Publish(Blocks(each, at, types[old]->extent(), {&old, 1}), MPI_COMBINER_INDEXED,
                         {{&count, 1}, each, at}, {}, {&old, 1});
  });
}
int MPI_Type_create_hindexed(int count, const int* lengths, const MPI_Aint* offsets,
                             MPI_Datatype old, MPI_Datatype* result) {
  return Call([&] {
    const Addresses at = Array(offsets, count);
    At(result) = Publish(Blocks(Array(lengths, count), at, 1, {&old, 1}), MPI_COMBINER_HINDEXED,
                         {{&count, 1}, Array(lengths, count)}, at, {&old, 1});
  });
}
int MPI_Type_create_indexed_block(int count, int length, const int* offsets, MPI_Datatype old,
                                  MPI_Datatype* result) {
  return Call([&] {
    const Numbers each(&length, 1), at = Array(offsets, count);
    At(result) = Publish(Blocks(each, at, types[old]->extent(), {&old, 1}),
                         MPI_COMBINER_INDEXED_BLOCK, {{&count, 1}, each, at}, {}, {&old, 1});
  });
}
int MPI_Type_create_hindexed_block(int count, int length, const MPI_Aint* offsets, MPI_Datatype old,
                                   MPI_Datatype* result) {
  return Call([&] {
    const Addresses at = Array(offsets, count);
    At(result) = Publish(Blocks({&length, 1}, at, 1, {&old, 1}), MPI_COMBINER_HINDEXED_BLOCK,
                         {std::array{count, length}}, at, {&old, 1});
  });
}
int MPI_Type_create_struct(int count, const int* lengths, const MPI_Aint* offsets,
                           const MPI_Datatype* old, MPI_Datatype* result) {
  return Call([&] {
    Datatype type = Blocks(Array(lengths, count), Array(offsets, count), 1, Array(old, count));
    if (!type.is_resized) type.bounds.high += -type.extent() & (type.alignment - 1);  // As in C.
    At(result) = Publish(std::move(type), MPI_COMBINER_STRUCT, {{&count, 1}, Array(lengths, count)},
                         Array(offsets, count), Array(old, count));
  });
}
int MPI_Type_create_subarray(int count, const int* sizes, const int* subsizes, const int* starts,
                             int order, MPI_Datatype old, MPI_Datatype* result) {
  return Call([&] {
    if (order != MPI_ORDER_C && order != MPI_ORDER_FORTRAN) {
      Refuse(MPI_ERR_ARG, "got the order ", order, ", but needs MPI_ORDER_C or MPI_ORDER_FORTRAN");
    }
    const Numbers all = Array(sizes, count), part = Array(subsizes, count),
                  at = Array(starts, count);
    Datatype type = Row(1, old);
    MPI_Aint stride = type.extent();
    for (int step = 0; step < count; ++step) {
      const int i = order == MPI_ORDER_C ? count - 1 - step : step;
      Index(part[i], Count(all[i]) + 1u, MPI_ERR_ARG, "subsize");
      Index(at[i], all[i] - part[i] + 1u, MPI_ERR_ARG, "start");
      type = Repeat(std::move(type), at[i] * stride, part[i], stride);
      stride *= all[i];
    }
    At(result) = Publish(Resized(std::move(type), 0, stride), MPI_COMBINER_SUBARRAY,
                         {{&count, 1}, all, part, at, {&order, 1}}, {}, {&old, 1});
  });
}
int MPI_Type_create_resized(MPI_Datatype old, MPI_Aint low, MPI_Aint extent, MPI_Datatype* result) {
  return Call([&] {
    At(result) = Publish(Resized(Row(1, old), low, extent), MPI_COMBINER_RESIZED, {},
                         std::array{low, extent}, {&old, 1});
  });
}
int MPI_Type_dup(MPI_Datatype old, MPI_Datatype* result) {
  return Call([&] {
    At(result) = Publish(Row(1, old), MPI_COMBINER_DUP, {}, {}, {&old, 1});
    types[*result]->is_committed = types[old]->is_committed;
  });
}
int MPI_Type_commit(MPI_Datatype* type) {
  return Call([&] { types[At(type)]->is_committed = true; });
}
int MPI_Type_free(MPI_Datatype* type) {
  return Call([&] { types.Remove(At(type)); });
}

int MPI_Type_size(MPI_Datatype type, int* size) {
  return Call([&] { At(size) = Narrow(types[type]->size); });
}
int MPI_Type_size_x(MPI_Datatype type, MPI_Count* size) {
  return Call([&] { At(size) = types[type]->size; });
}
int MPI_Type_get_extent(MPI_Datatype type, MPI_Aint* low, MPI_Aint* extent) {
  return Call([&] { GetBounds(types[type]->bounds, low, extent); });
}
int MPI_Type_get_extent_x(MPI_Datatype type, MPI_Count* low, MPI_Count* extent) {
  return Call([&] { GetBounds(types[type]->bounds, low, extent); });
}
int MPI_Type_get_true_extent(MPI_Datatype type, MPI_Aint* low, MPI_Aint* extent) {
  return Call([&] { GetBounds(types[type]->true_bounds, low, extent); });
}
int MPI_Type_get_true_extent_x(MPI_Datatype type, MPI_Count* low, MPI_Count* extent) {
  return Call([&] { GetBounds(types[type]->true_bounds, low, extent); });
}
int MPI_Type_extent(MPI_Datatype type, MPI_Aint* extent) {
  return Call([&] { At(extent) = types[type]->extent(); });
}
int MPI_Type_set_name(MPI_Datatype type, const char* name) {
  return Call([&] { types[type]->name = &At(name); });
}
int MPI_Type_get_name(MPI_Datatype type, char* name, int* length) {
  return Call([&] { At(length) = CopyText(types[type]->name, &At(name), MPI_MAX_OBJECT_NAME); });
}
int MPI_Type_get_envelope(MPI_Datatype type, int* numbers, int* addresses, int* old,
                          int* combiner) {
  return Call([&] {
    const Datatype::Recipe& recipe = types[type]->recipe;
    At(numbers) = recipe.numbers.size();
    At(addresses) = recipe.addresses.size();
    At(old) = recipe.types.size();
    At(combiner) = recipe.combiner;
  });
}
int MPI_Type_get_contents(MPI_Datatype type, int numbers_max, int addresses_max, int old_max,
                          int* numbers, MPI_Aint* addresses, MPI_Datatype* old) {
  return Call([&] {
    const Datatype::Recipe& recipe = types[type]->recipe;
    CopyArray(recipe.numbers, numbers, numbers_max);
    CopyArray(recipe.addresses, addresses, addresses_max);
    for (const auto& part :
         std::span(recipe.types).first(std::min<size_t>(recipe.types.size(), Count(old_max)))) {
      At(old++) = part->predefined == MPI_DATATYPE_NULL ? types.Add(part) : part->predefined;
    }
  });
}

int MPI_Get_address(const void* memory, MPI_Aint* address) {
  return Call([&] { At(address) = reinterpret_cast<MPI_Aint>(memory); });
}
MPI_Aint MPI_Aint_add(MPI_Aint a, MPI_Aint b) { return a + b; }
MPI_Aint MPI_Aint_diff(MPI_Aint a, MPI_Aint b) { return a - b; }

int MPI_Pack(const void* data, int count, MPI_Datatype type, void* packed, int size, int* position,
             MPI_Comm comm) {
  return Call(comm, [&] {
    const size_t bytes = CheckData(data, count, *types[type]);
    types[type]->Pack(data, TakePacked(packed, size, At(position), bytes));
  });
}
int MPI_Unpack(const void* packed, int size, int* position, void* data, int count,
               MPI_Datatype type, MPI_Comm comm) {
  return Call(comm, [&] {
    const size_t bytes = CheckData(data, count, *types[type]);
    types[type]->Unpack(TakePacked(packed, size, At(position), bytes), data);
  });
}
int MPI_Pack_size(int count, MPI_Datatype type, MPI_Comm comm, int* size) {
  return Call(comm, [&] { At(size) = Narrow(Count(count) * types[type]->size); });
}

}  // extern "C"
}  // namespace troupe::mpi
