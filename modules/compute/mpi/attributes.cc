// The functions of mpi.h for the attributes of communicators, and for hints, which troupe ignores.
#include <map>

#include "troupe/compute/mpi/communicator.h"

namespace troupe::mpi {
namespace {

// A key stays for ever, because attributes may outlive MPI_Comm_free_keyval().
struct Key {
  MPI_Comm_copy_attr_function* copy;
  MPI_Comm_delete_attr_function* erase;
  void* state;
};
auto& keys = *new Handles<int, Key>(MPI_KEYVAL_INVALID, MPI_ERR_KEYVAL, "key");

using Info = std::map<std::string, std::string>;
auto& infos = *new Handles<MPI_Info, Info>(MPI_INFO_NULL, MPI_ERR_INFO, "info object");

Info& InfoOf(MPI_Info info) {
  if (!infos.Has(MPI_INFO_ENV)) infos.Predefine(MPI_INFO_ENV, std::make_shared<Info>());
  return *infos[info];
}

void CheckCallback(int code) {
  if (code != MPI_SUCCESS) Refuse(code, "got the error ", code, " from an attribute's function");
}

std::optional<void*> FindAttribute(const Communicator& comm, int key) {
  // From MPI_TAG_UB on.
  static int predefined[] = {INT32_MAX, MPI_ANY_SOURCE,   MPI_PROC_NULL,    0,
                             0,         MPI_ERR_LASTCODE, messenger->size()};
  if (key >= MPI_TAG_UB && key <= MPI_UNIVERSE_SIZE) return &predefined[key - MPI_TAG_UB];
  const auto found = std::ranges::find(comm.attributes, key, &Attribute::key);
  return keys[key] && found != comm.attributes.end() ? std::optional(found->value) : std::nullopt;
}

void DeleteAttribute(Communicator& comm, int key) {
  const Key& it = *keys[key];
  const auto value = FindAttribute(comm, key);
  if (value && it.erase) CheckCallback(it.erase(comm.handle, key, *value, it.state));
  std::erase_if(comm.attributes, [key](Attribute attribute) { return attribute.key == key; });
}

}  // namespace

void CopyAttributes(const Communicator& from, Communicator& to) {
  for (auto [key, value] : std::vector(from.attributes)) {
    const Key& it = *keys[key];
    int keeps = it.copy == MPI_COMM_DUP_FN;
    if (it.copy && !keeps)
      CheckCallback(it.copy(from.handle, key, it.state, value, &value, &keeps));
    if (keeps) to.attributes.push_back({key, value});
  }
}

void DeleteAttributes(Communicator& comm) {
  while (!comm.attributes.empty()) DeleteAttribute(comm, comm.attributes.back().key);
}

extern "C" {

int MPI_Comm_create_keyval(MPI_Comm_copy_attr_function* copy, MPI_Comm_delete_attr_function* erase,
                           int* key, void* state) {
  return Call([&] { At(key) = keys.Add(Key{copy, erase, state}); });
}
int MPI_Comm_free_keyval(int* key) {
  return Call([&] { keys[std::exchange(At(key), MPI_KEYVAL_INVALID)]; });
}
int MPI_Comm_set_attr(MPI_Comm comm, int key, void* value) {
  return Call(comm, [&] {
    DeleteAttribute(*comms[comm], key);
    comms[comm]->attributes.push_back({key, value});
  });
}
int MPI_Comm_get_attr(MPI_Comm comm, int key, void* result, int* found) {
  return Call(comm, [&] {
    const auto value = FindAttribute(*comms[comm], key);
    if ((At(found) = value.has_value())) At(static_cast<void**>(result)) = *value;
  });
}
int MPI_Comm_delete_attr(MPI_Comm comm, int key) {
  return Call(comm, [&] { DeleteAttribute(*comms[comm], key); });
}

int MPI_Comm_set_info(MPI_Comm, MPI_Info) { return MPI_SUCCESS; }
int MPI_Comm_get_info(MPI_Comm, MPI_Info* info) { return MPI_Info_create(info); }
int MPI_Info_create(MPI_Info* info) {
  return Call([&] { At(info) = infos.Add(Info()); });
}
int MPI_Info_dup(MPI_Info info, MPI_Info* result) {
  return Call([&] { At(result) = infos.Add(InfoOf(info)); });
}
int MPI_Info_free(MPI_Info* info) {
  return Call([&] { infos.Remove(At(info)); });
}
int MPI_Info_set(MPI_Info info, const char* key, const char* value) {
  return Call([&] { InfoOf(info)[&At(key)] = &At(value); });
}
int MPI_Info_delete(MPI_Info info, const char* key) {
  return Call([&] {
    if (!InfoOf(info).erase(&At(key))) Refuse(MPI_ERR_INFO_NOKEY, "found no key ", key);
  });
}
int MPI_Info_get(MPI_Info info, const char* key, int length, char* value, int* found) {
  return Call([&] {
    At(found) = InfoOf(info).contains(&At(key));
    if (*found) CopyText(InfoOf(info)[key], &At(value), Count(length) + 1u);
  });
}
int MPI_Info_get_valuelen(MPI_Info info, const char* key, int* length, int* found) {
  return Call([&] {
    if ((At(found) = InfoOf(info).contains(&At(key)))) At(length) = InfoOf(info)[key].size();
  });
}
int MPI_Info_get_nkeys(MPI_Info info, int* count) {
  return Call([&] { At(count) = InfoOf(info).size(); });
}
int MPI_Info_get_nthkey(MPI_Info info, int n, char* key) {
  return Call([&] {
    Index(n, InfoOf(info).size(), MPI_ERR_ARG, "index");
    CopyText(std::next(InfoOf(info).begin(), n)->first, &At(key), MPI_MAX_INFO_KEY);
  });
}

}  // extern "C"
}  // namespace troupe::mpi
