find_path(TOMLPLUSPLUS_INCLUDE_DIR toml++/toml.h REQUIRED)  # Header-only.
troupe_module(ops MODULES fetch metrics ROOMS . backup check config load spans status trace waits node
  CODECS export.capnp load.capnp trace.capnp
  HEADERS balance.h ops.h tracing.h
  MODULE_HEADERS status/cluster_log.h status/cluster_watch.h status/findings.h
  PRIVATE_INCLUDES actors/activation/framework_methods.h actors/calls/long_turn.h
    actors/activation/quarantine.h actors/activation/savepoint.h actors/activation/too_new.h
    actors/calls/call.h actors/calls/call_times.h actors/channels/channel_log.h
    actors/channels/journals.h actors/channels/letter.h actors/channels/notes.h
    actors/node/status_of_node.h actors/replication/actor_update.h
    actors/replication/replica_message.h actors/replication/stalled_shard.h
    actors/shard/serving_shard.h actors/shard/tally.h actors/state/actor_books.h
    actors/state/actor_rows.h actors/state/restored_rows.h actors/worker/local_shards.h
    actors/worker/top_entry.h actors/worker/worker.h actors/worker/worker_extension.h
    actors/worker/worker_self.h membership/cluster.codec.h membership/map/balance.h
    membership/map/limits.h membership/map/outline.h membership/map/plan.h
    membership/map/stored_types.h rpc/link_pool.h runtime/deferred.h runtime/machine_figures.h
    runtime/os/child_process.h runtime/os/crc32c.h runtime/program_build.h runtime/thread_name.h
    runtime/tls/certificate_notices.h)
target_include_directories(troupe_ops SYSTEM PRIVATE ${TOMLPLUSPLUS_INCLUDE_DIR})
