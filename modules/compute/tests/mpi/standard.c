// Checks what the MPI standard promises, with any number of ranks. Other MPIs pass it, too.
#include <mpi.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECK(claim) \
  if (!(claim)) fprintf(stderr, "line %d: %s\n", __LINE__, #claim), MPI_Abort(MPI_COMM_WORLD, 1)
#define EACH(i, count) for (int i = 0; i < (count); ++i)

enum { kMany = 450000 };  // Enough for several pieces of a reduction.
static int me, size, left, right, n, flag, in[kMany], out[kMany];
static MPI_Comm comm;
static MPI_Status status;
static MPI_Request requests[4];

static void MessagesMatchInOrder(void) {
  MPI_Message message;
  EACH(i, 3) MPI_Issend(in, i + 1, MPI_INT, right, 7 + i, comm, &requests[i]);
  MPI_Mprobe(MPI_ANY_SOURCE, MPI_ANY_TAG, comm, &message, &status);
  MPI_Recv(out, 9, MPI_INT, MPI_ANY_SOURCE, MPI_ANY_TAG, comm, &status);
  MPI_Get_count(&status, MPI_INT, &n);
  CHECK(n == 2 && status.MPI_SOURCE == left && status.MPI_TAG == 8);
  MPI_Mrecv(out, 9, MPI_INT, &message, &status);
  CHECK(status.MPI_TAG == 7);
  MPI_Irecv(out, 9, MPI_INT, left, 9, comm, &requests[3]);
  EACH(i, 5) MPI_Waitany(4, requests, &n, &status);
  CHECK(n == MPI_UNDEFINED);
}

static void RequestsPersistOrAreCancelled(void) {
  static char room[3 * (sizeof in + MPI_BSEND_OVERHEAD)], *detached;
  MPI_Buffer_attach(room, sizeof room);
  MPI_Recv_init(out, kMany, MPI_INT, left, 0, comm, requests);
  for (in[0] = 0; in[0] < 3; ++in[0]) MPI_Bsend(in, kMany, MPI_INT, right, 0, comm);
  EACH(i, 4) {
    MPI_Start(requests);
    if (i == 3) MPI_Cancel(requests);
    MPI_Wait(requests, &status);
    MPI_Test_cancelled(&status, &flag);
    CHECK(i == 3 ? flag : !flag && out[0] == i);
  }
  MPI_Request_free(requests);
  MPI_Buffer_detach(&detached, &n);
}

static void DatatypesSkipTheirGaps(void) {
  MPI_Datatype square, record;
  MPI_Type_create_subarray(2, (int[]){4, 4}, (int[]){2, 2}, (int[]){1, 1}, MPI_ORDER_C, MPI_INT,
                           &square);
  MPI_Type_commit(&square);
  EACH(i, 32) in[i] = i, out[i] = -1;
  MPI_Sendrecv(in, 5, MPI_INT, right, 1, out, 2, square, left, 1, comm, &status);
  MPI_Get_elements(&status, square, &n);
  CHECK(n == 5 && out[6] == 1 && out[7] == -1 && out[9] == 2 && out[21] == 4 && out[22] == -1);
  MPI_Aint at[2];
  MPI_Get_address(&in[9], &at[0]);
  MPI_Get_address(&in[16], &at[1]);
  MPI_Type_create_struct(2, (int[]){2, 1}, at, (MPI_Datatype[]){MPI_INT, square}, &record);
  MPI_Type_free(&square);
  MPI_Type_commit(&record);
  MPI_Allgather(MPI_BOTTOM, 1, record, out, 6, MPI_INT, comm);
  EACH(i, size) CHECK(out[6 * i + 1] == 10 && out[6 * i + 5] == 26);
}

// Joins ranges, each of which is a begin, a gap and an end. It is not commutative.
static void Join(void* first, void* second, int* count, MPI_Datatype* type) {
  int(*a)[3] = first, (*b)[3] = second;
  EACH(i, *count) {
    CHECK(type && a[i][2] == b[i][0]);
    b[i][0] = a[i][0];
  }
}
static void CheckRanges(int count, int begin, int length) {
  EACH(i, count) CHECK(out[3 * i] == begin + i && out[3 * i + 2] == begin + i + length);
  EACH(i, 3 * count) out[i] = -1;
}

static void ReductionsKeepTheOrderOfRanks(int count) {
  MPI_Datatype range;
  MPI_Op join;
  MPI_Type_vector(2, 1, 2, MPI_INT, &range);
  MPI_Type_commit(&range);
  MPI_Op_create(Join, 0, &join);
  EACH(i, count) in[3 * i] = i + me, in[3 * i + 2] = i + me + 1;
  EACH(root, size) MPI_Reduce(in, out, count, range, join, root, comm);
  CheckRanges(count, 0, size);
  MPI_Allreduce(in, out, count, range, join, comm);
  CheckRanges(count, 0, size);
  MPI_Scan(in, out, count, range, join, comm);
  CheckRanges(count, 0, me + 1);
  MPI_Exscan(in, out, count, range, join, comm);
  if (me > 0) CheckRanges(count, 0, me);
  MPI_Reduce_scatter_block(in, out, count / size, range, join, comm);
  CheckRanges(count / size, count / size * me, size);
}

static void CollectivesWorkInPlace(void) {
  struct {
    double value;
    int rank;
  } best[2] = {{-me, me}, {1, me}};
  MPI_Allreduce(MPI_IN_PLACE, best, 2, MPI_DOUBLE_INT, MPI_MINLOC, comm);
  CHECK(best[0].rank == size - 1 && best[1].rank == 0);
  int counts[size], at[size];
  EACH(i, size) out[i] = 100 * me + i, counts[i] = i, at[i] = (size - i) * size;
  MPI_Alltoall(MPI_IN_PLACE, 0, MPI_INT, out, 1, MPI_INT, comm);
  EACH(i, size) CHECK(out[i] == 100 * i + me);
  EACH(i, me) out[at[me] + i] = me;
  MPI_Allgatherv(MPI_IN_PLACE, 0, MPI_INT, out, counts, at, MPI_INT, comm);
  MPI_Scatterv(out, counts, at, MPI_INT, me ? in : MPI_IN_PLACE, me, MPI_INT, 0, comm);
  MPI_Gatherv(me ? in : MPI_IN_PLACE, me, MPI_INT, out, counts, at, MPI_INT, 0, comm);
  EACH(rank, size) EACH(i, rank) CHECK(out[at[rank] + i] == rank);
}

static void CollectivesGoOnWhileARankWaitsForOtherThings(void) {
  EACH(i, kMany) in[i] = i;
  n = me;
  MPI_Iallreduce(in, out, kMany, MPI_INT, MPI_SUM, comm, &requests[0]);
  MPI_Ibcast(&n, 1, MPI_INT, size - 1, comm, &requests[1]);
  if (me > 0) MPI_Barrier(comm);
  MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
  if (me == 0) MPI_Barrier(comm);
  EACH(i, kMany) CHECK(out[i] == i * size && n == size - 1);
}

static void GridsAndGroupsKnowTheirRanks(void) {
  int sizes[3] = {0, 0, 0};
  MPI_Dims_create(60, 3, sizes);
  CHECK(sizes[0] == 5 && sizes[1] == 4 && sizes[2] == 3);
  MPI_Comm grid, rest;
  MPI_Cart_create(comm, 2, (int[]){size, 1}, (int[]){1, 0}, 0, &grid);
  out[2] = -1;
  MPI_Neighbor_allgather(&me, 1, MPI_INT, out, 1, MPI_INT, grid);
  CHECK(out[0] == left && out[1] == right && out[2] == -1);
  MPI_Datatype spread;
  MPI_Type_vector(2, 1, 2, MPI_INT, &spread);
  MPI_Type_commit(&spread);
  out[6] = -7;
  MPI_Neighbor_allgather((int[]){me, me}, 2, MPI_INT, out, 1, spread, grid);
  CHECK(out[2] == left && out[6] == -7);
  MPI_Group group;
  MPI_Comm_group(grid, &group);
  MPI_Group_excl(group, 1, (int[]){0}, &group);
  MPI_Comm_create(grid, group, &rest);
  if (me > 0) MPI_Allreduce(&me, &n, 1, MPI_INT, MPI_MIN, rest);
  CHECK(me > 0 ? n == 1 : rest == MPI_COMM_NULL);
}

static void DuplicatesInheritAttributesAndHandlers(void) {
  MPI_Comm copy;
  int key, *value;
  MPI_Comm_create_keyval(MPI_COMM_DUP_FN, MPI_COMM_NULL_DELETE_FN, &key, NULL);
  MPI_Comm_set_attr(comm, key, in);
  MPI_Comm_set_errhandler(comm, MPI_ERRORS_RETURN);
  PMPI_Comm_dup(comm, &copy);
  MPI_Comm_get_attr(MPI_Comm_f2c(PMPI_Comm_c2f(copy)), key, &value, &flag);
  MPI_Error_class(MPI_Send(in, 1, MPI_INT, size, 0, copy), &n);
  CHECK(flag && value == in && n == MPI_ERR_RANK);
}

static void* ReceiveFromItself(void* result) {
  MPI_Recv(result, 1, MPI_INT, me, 5, comm, MPI_STATUS_IGNORE);
  return NULL;
}
static void AThreadThatWaitsLetsOthersIn(void) {
  pthread_t thread;
  pthread_create(&thread, NULL, ReceiveFromItself, &n);
  MPI_Ssend(&size, 1, MPI_INT, me, 5, comm);
  pthread_join(thread, NULL);
  CHECK(n == size);
}

static int WaitInCallback(MPI_Comm freed, int key, void* value, void* state) {
  MPI_Ssend(&size, 1, MPI_INT, me, 5, comm);
  return MPI_Ssend(&size, 1, MPI_INT, me, 5, comm);
}
static void* ReceiveTwice(void* result) {
  ReceiveFromItself(result);
  return ReceiveFromItself(result);
}
static void ACallbackThatWaitsLetsOthersIn(void) {
  pthread_t thread;
  int key;
  MPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, WaitInCallback, &key, NULL);
  MPI_Comm_set_attr(comm, key, in);
  pthread_create(&thread, NULL, ReceiveTwice, &n);
  MPI_Comm_delete_attr(comm, key);
  pthread_join(thread, NULL);
}

static void AReceiveFillsItsBufferOnlyOnce(void) {
  MPI_Datatype gaps;
  MPI_Type_vector(2, 1, 2, MPI_INT, &gaps);
  MPI_Type_commit(&gaps);
  MPI_Irecv(out, 1, gaps, left, 0, comm, requests);
  MPI_Send(in, 2, MPI_INT, right, 0, comm);
  for (flag = 0; !flag;) MPI_Request_get_status(*requests, &flag, &status);
  n = ++out[0];
  MPI_Wait(requests, &status);
  CHECK(out[0] == n);
}

static void CheckSize(void* first, void* second, int* count, MPI_Datatype* type) {
  MPI_Type_size(*type, &n);
  CHECK(first && second && count && n == 3 * sizeof(int));
}
static void ACollectiveOutlivesItsDatatype(void) {
  MPI_Datatype triple;
  MPI_Op op;
  MPI_Type_contiguous(3, MPI_INT, &triple);
  MPI_Type_commit(&triple);
  MPI_Op_create(CheckSize, 1, &op);
  MPI_Iallreduce(in, out, 1, triple, op, comm, requests);
  MPI_Type_free(&triple);
  MPI_Wait(requests, &status);
}

// With an argument, it also uses threads.
int main(int argc, char** argv) {
  MPI_Init_thread(&argc, &argv, argc > 1 ? MPI_THREAD_MULTIPLE : MPI_THREAD_SINGLE, &n);
  MPI_Comm_rank(MPI_COMM_WORLD, &me);
  if (me % 2) MPI_Comm_dup(MPI_COMM_SELF, &comm);  // Ranks now have different histories.
  MPI_Comm_split(MPI_COMM_WORLD, me == 5, -me, &comm);
  MPI_Comm_rank(comm, &me);
  MPI_Comm_size(comm, &size);
  left = (me + size - 1) % size, right = (me + 1) % size;
  MessagesMatchInOrder();
  RequestsPersistOrAreCancelled();
  DatatypesSkipTheirGaps();
  ReductionsKeepTheOrderOfRanks(9);
  ReductionsKeepTheOrderOfRanks(kMany / 3);
  CollectivesWorkInPlace();
  CollectivesGoOnWhileARankWaitsForOtherThings();
  AReceiveFillsItsBufferOnlyOnce();
  ACollectiveOutlivesItsDatatype();
  GridsAndGroupsKnowTheirRanks();
  if (argc > 1) AThreadThatWaitsLetsOthersIn();
  if (argc > 1) ACallbackThatWaitsLetsOthersIn();
  DuplicatesInheritAttributesAndHandlers();
  return MPI_Finalize();
}
