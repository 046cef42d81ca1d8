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
#define NO(name) static __inline__ int MPI_##name(TROUPE_MPI_ANY) { \
  return MPIX_Missing("MPI_" #name "__troupe_has_no_" TROUPE_MPI_AREA); }
#else
#define NO(name) \
  int MPI_##name(TROUPE_MPI_ANY) __asm__("MPI_" #name "__troupe_has_no_" TROUPE_MPI_AREA);
#endif

#define TROUPE_MPI_AREA "one_sided_calls"
NO(Accumulate) NO(Compare_and_swap) NO(Fetch_and_op) NO(Get) NO(Get_accumulate) NO(Put)
NO(Raccumulate) NO(Rget) NO(Rget_accumulate) NO(Rput) NO(Win_allocate) NO(Win_allocate_shared)
NO(Win_attach) NO(Win_call_errhandler) NO(Win_complete) NO(Win_create) NO(Win_create_dynamic)
NO(Win_create_errhandler) NO(Win_create_keyval) NO(Win_delete_attr) NO(Win_detach) NO(Win_fence)
NO(Win_flush) NO(Win_flush_all) NO(Win_flush_local) NO(Win_flush_local_all) NO(Win_free)
NO(Win_free_keyval) NO(Win_get_attr) NO(Win_get_errhandler) NO(Win_get_group) NO(Win_get_info)
NO(Win_get_name) NO(Win_lock) NO(Win_lock_all) NO(Win_post) NO(Win_set_attr) NO(Win_set_errhandler)
NO(Win_set_info) NO(Win_set_name) NO(Win_shared_query) NO(Win_start) NO(Win_sync) NO(Win_test)
NO(Win_unlock) NO(Win_unlock_all) NO(Win_wait)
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
NO(File_write_ordered_begin) NO(File_write_ordered_end) NO(File_write_shared)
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
NO(Type_match_size) NO(Type_set_attr) NO(Unpack_external)
#undef TROUPE_MPI_AREA

#undef NO
#pragma pop_macro("NO")
