/* Preview: the MPIX_ functions and the format of saved steps may change within 1.x. */
/* MPI for programs that `troupe run` starts: see docs/guide/mpi.md. Valid from C89 and C++98 on.
 *
 * Source: "MPI: A Message-Passing Interface Standard", which describes each function. */
#ifndef MPI_INCLUDED
#define MPI_INCLUDED
/* clang-format off */

#include <stddef.h>

#include "mpi_constants.h"

#define TROUPE_MPI 1
/* With a higher version, programs would use sessions and large counts, which troupe lacks. */
#define MPI_VERSION 3
#define MPI_SUBVERSION 1

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)

/* ---- Going on after a failure */

/* Makes the memory a part of each saved step. The same `id` again replaces it. */
int MPIX_Protect(int id, void* memory, size_t bytes);
/* Makes an output file a part of each saved step, so that a restart sets it back to its length at
 * that step. Each rank that writes the file names it, after MPI_Init() and before its first write.
 * The file may only grow: after MPIX_Restore(), it must not be opened with "w". All machines must
 * share it. If it cannot be set back, the run fails. */
int MPIX_Protect_file(const char* path);
/* Copies the protected memory, which nodes then store in the background, and writes the named files
 * to their disks. Collective: all ranks must save the same steps, with rising numbers, while no
 * message is on its way and no request is active. */
int MPIX_Save(int64_t step);
/* Fills the protected memory and `step` from the last saved step, and sets the named files back.
 * Without a step, changes nothing. Collective. From then on, SIGTERM only asks the rank to save. */
int MPIX_Restore(int64_t* step);
/* Sets `flag` to 1 at all ranks if a machine or the whole run will end soon, as after SIGTERM, and
 * otherwise to 0. Collective, and as cheap as an MPI_Allreduce() of one number. */
int MPIX_Should_save(int* flag);
/* Tells the size that MPIX_Restore() needs for `id`. Without a saved step, changes nothing. */
int MPIX_Saved_size(int id, size_t* bytes);

/* ---- The process */

int MPI_Init_thread(int*, char***, int, int*);
int MPI_Init(int*, char***);
int MPI_Finalize(void);
int MPI_Initialized(int*);
int MPI_Finalized(int*);
int MPI_Query_thread(int*);
int MPI_Is_thread_main(int*);
int MPI_Get_version(int*, int*);
int MPI_Get_library_version(char*, int*);
int MPI_Get_processor_name(char*, int*);
double MPI_Wtime(void);
double MPI_Wtick(void);
int MPI_Pcontrol(int, ...);
int MPI_Alloc_mem(MPI_Aint, MPI_Info, void*);
int MPI_Free_mem(void*);
int MPI_Abort(MPI_Comm, int);
int MPI_Error_class(int, int*);
int MPI_Error_string(int, char*, int*);
int MPI_Comm_create_errhandler(MPI_Comm_errhandler_function*, MPI_Errhandler*);
int MPI_Comm_set_errhandler(MPI_Comm, MPI_Errhandler);
int MPI_Comm_get_errhandler(MPI_Comm, MPI_Errhandler*);
int MPI_Comm_call_errhandler(MPI_Comm, int);
int MPI_Errhandler_free(MPI_Errhandler*);

/* ---- Messages and requests */

int MPI_Send(const void*, int, MPI_Datatype, int, int, MPI_Comm);
int MPI_Isend(const void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Send_init(const void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Rsend(const void*, int, MPI_Datatype, int, int, MPI_Comm);
int MPI_Irsend(const void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Rsend_init(const void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Ssend(const void*, int, MPI_Datatype, int, int, MPI_Comm);
int MPI_Issend(const void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Ssend_init(const void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Bsend(const void*, int, MPI_Datatype, int, int, MPI_Comm);
int MPI_Ibsend(const void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Bsend_init(const void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Irecv(void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Recv_init(void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Request*);
int MPI_Recv(void*, int, MPI_Datatype, int, int, MPI_Comm, MPI_Status*);
int MPI_Sendrecv(const void*, int, MPI_Datatype, int, int, void*, int, MPI_Datatype, int, int,
    MPI_Comm, MPI_Status*);
int MPI_Sendrecv_replace(void*, int, MPI_Datatype, int, int, int, int, MPI_Comm, MPI_Status*);
int MPI_Start(MPI_Request*);
int MPI_Startall(int, MPI_Request*);
int MPI_Probe(int, int, MPI_Comm, MPI_Status*);
int MPI_Iprobe(int, int, MPI_Comm, int*, MPI_Status*);
int MPI_Mprobe(int, int, MPI_Comm, MPI_Message*, MPI_Status*);
int MPI_Improbe(int, int, MPI_Comm, int*, MPI_Message*, MPI_Status*);
int MPI_Mrecv(void*, int, MPI_Datatype, MPI_Message*, MPI_Status*);
int MPI_Imrecv(void*, int, MPI_Datatype, MPI_Message*, MPI_Request*);
int MPI_Buffer_attach(void*, int);
int MPI_Buffer_detach(void*, int*);
int MPI_Wait(MPI_Request*, MPI_Status*);
int MPI_Waitall(int, MPI_Request*, MPI_Status*);
int MPI_Waitany(int, MPI_Request*, int*, MPI_Status*);
int MPI_Waitsome(int, MPI_Request*, int*, int*, MPI_Status*);
int MPI_Test(MPI_Request*, int*, MPI_Status*);
int MPI_Testall(int, MPI_Request*, int*, MPI_Status*);
int MPI_Testany(int, MPI_Request*, int*, int*, MPI_Status*);
int MPI_Testsome(int, MPI_Request*, int*, int*, MPI_Status*);
int MPI_Request_get_status(MPI_Request, int*, MPI_Status*);
int MPI_Request_free(MPI_Request*);
int MPI_Cancel(MPI_Request*);
int MPI_Test_cancelled(const MPI_Status*, int*);
int MPI_Get_count(const MPI_Status*, MPI_Datatype, int*);
int MPI_Get_elements(const MPI_Status*, MPI_Datatype, int*);
int MPI_Get_elements_x(const MPI_Status*, MPI_Datatype, MPI_Count*);

/* ---- Collectives */

int MPI_Barrier(MPI_Comm);
int MPI_Ibarrier(MPI_Comm, MPI_Request*);
int MPI_Bcast(void*, int, MPI_Datatype, int, MPI_Comm);
int MPI_Ibcast(void*, int, MPI_Datatype, int, MPI_Comm, MPI_Request*);
int MPI_Scatter(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, int, MPI_Comm);
int MPI_Iscatter(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, int, MPI_Comm,
    MPI_Request*);
int MPI_Scatterv(const void*, const int*, const int*, MPI_Datatype, void*, int, MPI_Datatype, int,
    MPI_Comm);
int MPI_Iscatterv(const void*, const int*, const int*, MPI_Datatype, void*, int, MPI_Datatype, int,
    MPI_Comm, MPI_Request*);
int MPI_Gather(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, int, MPI_Comm);
int MPI_Igather(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, int, MPI_Comm,
    MPI_Request*);
int MPI_Gatherv(const void*, int, MPI_Datatype, void*, const int*, const int*, MPI_Datatype, int,
    MPI_Comm);
int MPI_Igatherv(const void*, int, MPI_Datatype, void*, const int*, const int*, MPI_Datatype, int,
    MPI_Comm, MPI_Request*);
int MPI_Allgather(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, MPI_Comm);
int MPI_Iallgather(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, MPI_Comm,
    MPI_Request*);
int MPI_Allgatherv(const void*, int, MPI_Datatype, void*, const int*, const int*, MPI_Datatype,
    MPI_Comm);
int MPI_Iallgatherv(const void*, int, MPI_Datatype, void*, const int*, const int*, MPI_Datatype,
    MPI_Comm, MPI_Request*);
int MPI_Alltoall(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, MPI_Comm);
int MPI_Ialltoall(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, MPI_Comm, MPI_Request*);
int MPI_Alltoallv(const void*, const int*, const int*, MPI_Datatype, void*, const int*, const int*,
    MPI_Datatype, MPI_Comm);
int MPI_Ialltoallv(const void*, const int*, const int*, MPI_Datatype, void*, const int*, const int*,
    MPI_Datatype, MPI_Comm, MPI_Request*);
int MPI_Alltoallw(const void*, const int*, const int*, const MPI_Datatype*, void*, const int*,
    const int*, const MPI_Datatype*, MPI_Comm);
int MPI_Ialltoallw(const void*, const int*, const int*, const MPI_Datatype*, void*, const int*,
    const int*, const MPI_Datatype*, MPI_Comm, MPI_Request*);
int MPI_Reduce(const void*, void*, int, MPI_Datatype, MPI_Op, int, MPI_Comm);
int MPI_Ireduce(const void*, void*, int, MPI_Datatype, MPI_Op, int, MPI_Comm, MPI_Request*);
int MPI_Allreduce(const void*, void*, int, MPI_Datatype, MPI_Op, MPI_Comm);
int MPI_Iallreduce(const void*, void*, int, MPI_Datatype, MPI_Op, MPI_Comm, MPI_Request*);
int MPI_Scan(const void*, void*, int, MPI_Datatype, MPI_Op, MPI_Comm);
int MPI_Iscan(const void*, void*, int, MPI_Datatype, MPI_Op, MPI_Comm, MPI_Request*);
int MPI_Exscan(const void*, void*, int, MPI_Datatype, MPI_Op, MPI_Comm);
int MPI_Iexscan(const void*, void*, int, MPI_Datatype, MPI_Op, MPI_Comm, MPI_Request*);
int MPI_Reduce_scatter_block(const void*, void*, int, MPI_Datatype, MPI_Op, MPI_Comm);
int MPI_Ireduce_scatter_block(const void*, void*, int, MPI_Datatype, MPI_Op, MPI_Comm,
    MPI_Request*);
int MPI_Reduce_scatter(const void*, void*, const int*, MPI_Datatype, MPI_Op, MPI_Comm);
int MPI_Ireduce_scatter(const void*, void*, const int*, MPI_Datatype, MPI_Op, MPI_Comm,
    MPI_Request*);
int MPI_Neighbor_allgather(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, MPI_Comm);
int MPI_Ineighbor_allgather(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, MPI_Comm,
    MPI_Request*);
int MPI_Neighbor_allgatherv(const void*, int, MPI_Datatype, void*, const int*, const int*,
    MPI_Datatype, MPI_Comm);
int MPI_Ineighbor_allgatherv(const void*, int, MPI_Datatype, void*, const int*, const int*,
    MPI_Datatype, MPI_Comm, MPI_Request*);
int MPI_Neighbor_alltoall(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, MPI_Comm);
int MPI_Ineighbor_alltoall(const void*, int, MPI_Datatype, void*, int, MPI_Datatype, MPI_Comm,
    MPI_Request*);
int MPI_Neighbor_alltoallv(const void*, const int*, const int*, MPI_Datatype, void*, const int*,
    const int*, MPI_Datatype, MPI_Comm);
int MPI_Ineighbor_alltoallv(const void*, const int*, const int*, MPI_Datatype, void*, const int*,
    const int*, MPI_Datatype, MPI_Comm, MPI_Request*);
int MPI_Neighbor_alltoallw(const void*, const int*, const MPI_Aint*, const MPI_Datatype*, void*,
    const int*, const MPI_Aint*, const MPI_Datatype*, MPI_Comm);
int MPI_Ineighbor_alltoallw(const void*, const int*, const MPI_Aint*, const MPI_Datatype*, void*,
    const int*, const MPI_Aint*, const MPI_Datatype*, MPI_Comm, MPI_Request*);
int MPI_Op_create(MPI_User_function*, int, MPI_Op*);
int MPI_Op_free(MPI_Op*);
int MPI_Op_commutative(MPI_Op, int*);
int MPI_Reduce_local(const void*, void*, int, MPI_Datatype, MPI_Op);

/* ---- Datatypes */

int MPI_Type_contiguous(int, MPI_Datatype, MPI_Datatype*);
int MPI_Type_vector(int, int, int, MPI_Datatype, MPI_Datatype*);
int MPI_Type_create_hvector(int, int, MPI_Aint, MPI_Datatype, MPI_Datatype*);
int MPI_Type_indexed(int, const int*, const int*, MPI_Datatype, MPI_Datatype*);
int MPI_Type_create_hindexed(int, const int*, const MPI_Aint*, MPI_Datatype, MPI_Datatype*);
int MPI_Type_create_indexed_block(int, int, const int*, MPI_Datatype, MPI_Datatype*);
int MPI_Type_create_hindexed_block(int, int, const MPI_Aint*, MPI_Datatype, MPI_Datatype*);
int MPI_Type_create_struct(int, const int*, const MPI_Aint*, const MPI_Datatype*, MPI_Datatype*);
int MPI_Type_create_subarray(int, const int*, const int*, const int*, int, MPI_Datatype,
    MPI_Datatype*);
int MPI_Type_create_resized(MPI_Datatype, MPI_Aint, MPI_Aint, MPI_Datatype*);
int MPI_Type_dup(MPI_Datatype, MPI_Datatype*);
int MPI_Type_commit(MPI_Datatype*);
int MPI_Type_free(MPI_Datatype*);
int MPI_Type_size(MPI_Datatype, int*);
int MPI_Type_size_x(MPI_Datatype, MPI_Count*);
int MPI_Type_get_extent(MPI_Datatype, MPI_Aint*, MPI_Aint*);
int MPI_Type_get_extent_x(MPI_Datatype, MPI_Count*, MPI_Count*);
int MPI_Type_get_true_extent(MPI_Datatype, MPI_Aint*, MPI_Aint*);
int MPI_Type_get_true_extent_x(MPI_Datatype, MPI_Count*, MPI_Count*);
int MPI_Type_extent(MPI_Datatype, MPI_Aint*);
int MPI_Type_set_name(MPI_Datatype, const char*);
int MPI_Type_get_name(MPI_Datatype, char*, int*);
int MPI_Type_get_envelope(MPI_Datatype, int*, int*, int*, int*);
int MPI_Type_get_contents(MPI_Datatype, int, int, int, int*, MPI_Aint*, MPI_Datatype*);
int MPI_Get_address(const void*, MPI_Aint*);
MPI_Aint MPI_Aint_add(MPI_Aint, MPI_Aint);
MPI_Aint MPI_Aint_diff(MPI_Aint, MPI_Aint);
int MPI_Pack(const void*, int, MPI_Datatype, void*, int, int*, MPI_Comm);
int MPI_Unpack(const void*, int, int*, void*, int, MPI_Datatype, MPI_Comm);
int MPI_Pack_size(int, MPI_Datatype, MPI_Comm, int*);

/* ---- Communicators, groups and topologies */

int MPI_Comm_rank(MPI_Comm, int*);
int MPI_Comm_size(MPI_Comm, int*);
int MPI_Comm_group(MPI_Comm, MPI_Group*);
int MPI_Comm_compare(MPI_Comm, MPI_Comm, int*);
int MPI_Comm_set_name(MPI_Comm, const char*);
int MPI_Comm_get_name(MPI_Comm, char*, int*);
int MPI_Comm_test_inter(MPI_Comm, int*);
int MPI_Comm_remote_size(MPI_Comm, int*);
int MPI_Comm_get_parent(MPI_Comm*);
int MPI_Comm_dup(MPI_Comm, MPI_Comm*);
int MPI_Comm_dup_with_info(MPI_Comm, MPI_Info, MPI_Comm*);
int MPI_Comm_idup(MPI_Comm, MPI_Comm*, MPI_Request*);
int MPI_Comm_split(MPI_Comm, int, int, MPI_Comm*);
int MPI_Comm_split_type(MPI_Comm, int, int, MPI_Info, MPI_Comm*);
int MPI_Comm_create(MPI_Comm, MPI_Group, MPI_Comm*);
int MPI_Comm_create_group(MPI_Comm, MPI_Group, int, MPI_Comm*);
int MPI_Comm_free(MPI_Comm*);
int MPI_Group_size(MPI_Group, int*);
int MPI_Group_rank(MPI_Group, int*);
int MPI_Group_compare(MPI_Group, MPI_Group, int*);
int MPI_Group_translate_ranks(MPI_Group, int, const int*, MPI_Group, int*);
int MPI_Group_incl(MPI_Group, int, const int*, MPI_Group*);
int MPI_Group_excl(MPI_Group, int, const int*, MPI_Group*);
int MPI_Group_range_incl(MPI_Group, int, int[][3], MPI_Group*);
int MPI_Group_range_excl(MPI_Group, int, int[][3], MPI_Group*);
int MPI_Group_difference(MPI_Group, MPI_Group, MPI_Group*);
int MPI_Group_intersection(MPI_Group, MPI_Group, MPI_Group*);
int MPI_Group_union(MPI_Group, MPI_Group, MPI_Group*);
int MPI_Group_free(MPI_Group*);
int MPI_Topo_test(MPI_Comm, int*);
int MPI_Dims_create(int, int, int*);
int MPI_Cart_create(MPI_Comm, int, const int*, const int*, int, MPI_Comm*);
int MPI_Cart_sub(MPI_Comm, const int*, MPI_Comm*);
int MPI_Cart_map(MPI_Comm, int, const int*, const int*, int*);
int MPI_Cartdim_get(MPI_Comm, int*);
int MPI_Cart_get(MPI_Comm, int, int*, int*, int*);
int MPI_Cart_coords(MPI_Comm, int, int, int*);
int MPI_Cart_rank(MPI_Comm, const int*, int*);
int MPI_Cart_shift(MPI_Comm, int, int, int*, int*);
int MPI_Dist_graph_create_adjacent(MPI_Comm, int, const int*, const int*, int, const int*,
    const int*, MPI_Info, int, MPI_Comm*);
int MPI_Dist_graph_neighbors_count(MPI_Comm, int*, int*, int*);
int MPI_Dist_graph_neighbors(MPI_Comm, int, int*, int*, int, int*, int*);
int MPI_Comm_create_keyval(MPI_Comm_copy_attr_function*, MPI_Comm_delete_attr_function*, int*,
    void*);
int MPI_Comm_free_keyval(int*);
int MPI_Comm_set_attr(MPI_Comm, int, void*);
int MPI_Comm_get_attr(MPI_Comm, int, void*, int*);
int MPI_Comm_delete_attr(MPI_Comm, int);
int MPI_Comm_set_info(MPI_Comm, MPI_Info);
int MPI_Comm_get_info(MPI_Comm, MPI_Info*);
int MPI_Info_create(MPI_Info*);
int MPI_Info_dup(MPI_Info, MPI_Info*);
int MPI_Info_free(MPI_Info*);
int MPI_Info_set(MPI_Info, const char*, const char*);
int MPI_Info_delete(MPI_Info, const char*);
int MPI_Info_get(MPI_Info, const char*, int, char*, int*);
int MPI_Info_get_valuelen(MPI_Info, const char*, int*, int*);
int MPI_Info_get_nkeys(MPI_Info, int*);
int MPI_Info_get_nthkey(MPI_Info, int, char*);

/* ---- Handles as numbers, such as MPI_Comm_c2f() */

#define TROUPE_MPI_HANDLES(X, P) \
  X(P##_Comm, MPI_Comm) X(P##_Group, MPI_Group) X(P##_Type, MPI_Datatype) \
  X(P##_Request, MPI_Request) X(P##_Message, MPI_Message) X(P##_Info, MPI_Info) \
  X(P##_Errhandler, MPI_Errhandler) X(P##_Op, MPI_Op)
#define TROUPE_MPI_CONVERSIONS(prefix, Handle) \
  int prefix##_toint(Handle), prefix##_c2f(Handle); \
  Handle prefix##_fromint(int), prefix##_f2c(int);
TROUPE_MPI_HANDLES(TROUPE_MPI_CONVERSIONS, MPI)
TROUPE_MPI_HANDLES(TROUPE_MPI_CONVERSIONS, PMPI)

/* ---- The names of MPI 1 */

#define MPI_Address MPI_Get_address
#define MPI_Type_struct MPI_Type_create_struct
#define MPI_Type_hvector MPI_Type_create_hvector
#define MPI_Type_hindexed MPI_Type_create_hindexed
#define MPI_Errhandler_create MPI_Comm_create_errhandler
#define MPI_Errhandler_set MPI_Comm_set_errhandler
#define MPI_Errhandler_get MPI_Comm_get_errhandler
#define MPI_Keyval_create MPI_Comm_create_keyval
#define MPI_Keyval_free MPI_Comm_free_keyval
#define MPI_Attr_put MPI_Comm_set_attr
#define MPI_Attr_get MPI_Comm_get_attr
#define MPI_Attr_delete MPI_Comm_delete_attr
#define MPI_NULL_COPY_FN MPI_COMM_NULL_COPY_FN
#define MPI_NULL_DELETE_FN MPI_COMM_NULL_DELETE_FN
#define MPI_DUP_FN MPI_COMM_DUP_FN
typedef MPI_Comm_errhandler_function MPI_Handler_function, MPI_Comm_errhandler_fn;
typedef MPI_Comm_copy_attr_function MPI_Copy_function;
typedef MPI_Comm_delete_attr_function MPI_Delete_function;

#include "mpi_missing.h"
#include "mpi_profiling.h" /* Generated: PMPI_X for each MPI_X. */

#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif
#endif
