/* The functions of MPI 3.1 that troupe lacks. A program may mention them in code that is never
 * linked. Otherwise the linker names the function and the reason. With -DTROUPE_MPI_FAIL_LATE, the
 * program builds, and fails when it calls one. */
#pragma GCC system_header
/* clang-format off */

#if defined __cplusplus || __STDC_VERSION__ >= 202311L || \
    (__STDC_VERSION__ > 201710L && (__GNUC__ >= 13 || __clang_major__ >= 16))
#define TROUPE_MPI_ANY ...
#else
#define TROUPE_MPI_ANY
#endif
int MPIX_Missing(const char* why);
#pragma push_macro("NO")
#undef NO
#ifdef TROUPE_MPI_FAIL_LATE
#define TROUPE_MPI_NO(Result, name) static __inline__ Result name(TROUPE_MPI_ANY) { \
  return (Result)(intptr_t)MPIX_Missing(#name "__troupe_has_no_" TROUPE_MPI_AREA); }
#else
#define TROUPE_MPI_NO(Result, name) \
  Result name(TROUPE_MPI_ANY) __asm__(#name "__troupe_has_no_" TROUPE_MPI_AREA);
#endif
#define NO(name) TROUPE_MPI_NO(int, MPI_##name)

#define TROUPE_MPI_AREA "one_sided_calls"
NO(Accumulate) NO(Compare_and_swap) NO(Fetch_and_op) NO(Get) NO(Get_accumulate) NO(Put)
NO(Raccumulate) NO(Rget) NO(Rget_accumulate) NO(Rput) NO(Win_allocate) NO(Win_allocate_shared)
NO(Win_attach) NO(Win_call_errhandler) NO(Win_complete) NO(Win_create) NO(Win_create_dynamic)
NO(Win_create_errhandler) NO(Win_create_keyval) NO(Win_delete_attr) NO(Win_detach) NO(Win_fence)
NO(Win_flush) NO(Win_flush_all) NO(Win_flush_local) NO(Win_flush_local_all) NO(Win_free)
NO(Win_free_keyval) NO(Win_get_attr) NO(Win_get_errhandler) NO(Win_get_group) NO(Win_get_info)
NO(Win_get_name) NO(Win_lock) NO(Win_lock_all) NO(Win_post) NO(Win_set_attr) NO(Win_set_errhandler)
NO(Win_set_info) NO(Win_set_name) NO(Win_shared_query) NO(Win_start) NO(Win_sync) NO(Win_test)
NO(Win_unlock) NO(Win_unlock_all) NO(Win_wait) NO(Win_c2f) TROUPE_MPI_NO(MPI_Win, MPI_Win_f2c)
#undef TROUPE_MPI_AREA

#define TROUPE_MPI_AREA "MPI_IO"
NO(File_call_errhandler) NO(File_close) NO(File_create_errhandler) NO(File_delete)
NO(File_get_amode) NO(File_get_atomicity) NO(File_get_byte_offset) NO(File_get_errhandler)
NO(File_get_group) NO(File_get_info) NO(File_get_position) NO(File_get_position_shared)
NO(File_get_size) NO(File_get_type_extent) NO(File_get_view) NO(File_iread) NO(File_iread_all)
NO(File_iread_at) NO(File_iread_at_all) NO(File_iread_shared) NO(File_iwrite) NO(File_iwrite_all)
NO(File_iwrite_at) NO(File_iwrite_at_all) NO(File_iwrite_shared) NO(File_open) NO(File_preallocate)
NO(File_read) NO(File_read_all) NO(File_read_all_begin) NO(File_read_all_end) NO(File_read_at)
NO(File_read_at_all) NO(File_read_at_all_begin) NO(File_read_at_all_end) NO(File_read_ordered)
NO(File_read_ordered_begin) NO(File_read_ordered_end) NO(File_read_shared) NO(File_seek)
NO(File_seek_shared) NO(File_set_atomicity) NO(File_set_errhandler) NO(File_set_info)
NO(File_set_size) NO(File_set_view) NO(File_sync) NO(File_write) NO(File_write_all)
NO(File_write_all_begin) NO(File_write_all_end) NO(File_write_at) NO(File_write_at_all)
NO(File_write_at_all_begin) NO(File_write_at_all_end) NO(File_write_ordered)
NO(File_write_ordered_begin) NO(File_write_ordered_end) NO(File_write_shared) NO(File_c2f)
TROUPE_MPI_NO(MPI_File, MPI_File_f2c) NO(Register_datarep)
#undef TROUPE_MPI_AREA

#define TROUPE_MPI_AREA "spawning_or_intercommunicators"
NO(Close_port) NO(Comm_accept) NO(Comm_connect) NO(Comm_disconnect) NO(Comm_join)
NO(Comm_remote_group) NO(Comm_spawn) NO(Comm_spawn_multiple) NO(Intercomm_create)
NO(Intercomm_merge) NO(Lookup_name) NO(Open_port) NO(Publish_name) NO(Unpublish_name)
#undef TROUPE_MPI_AREA

#define TROUPE_MPI_AREA "such_function"
NO(Add_error_class) NO(Add_error_code) NO(Add_error_string) NO(Dist_graph_create) NO(Graph_create)
NO(Graph_get) NO(Graph_map) NO(Graph_neighbors) NO(Graph_neighbors_count) NO(Graphdims_get)
NO(Grequest_complete) NO(Grequest_start) NO(Pack_external) NO(Pack_external_size)
NO(Status_set_cancelled) NO(Status_set_elements) NO(Status_set_elements_x) NO(Type_create_darray)
NO(Type_create_keyval) NO(Type_delete_attr) NO(Type_free_keyval) NO(Type_get_attr)
NO(Type_match_size) NO(Type_set_attr) NO(Unpack_external) NO(Type_lb) NO(Type_ub) NO(Status_c2f)
NO(Status_f2c) NO(Type_create_f90_complex) NO(Type_create_f90_integer) NO(Type_create_f90_real)
NO(T_init_thread) NO(T_finalize)
#undef TROUPE_MPI_AREA

/* Only the functions above take these. */
#define MPI_ARGVS_NULL ((char***)0)
#define MPI_MAX_DATAREP_STRING 128
enum { MPI_DISPLACEMENT_CURRENT = -1, MPI_TYPE_NULL_COPY_FN, MPI_TYPE_NULL_DELETE_FN,
       MPI_TYPE_DUP_FN, MPI_WIN_NULL_COPY_FN, MPI_WIN_NULL_DELETE_FN, MPI_WIN_DUP_FN };

#undef NO
#pragma pop_macro("NO")
