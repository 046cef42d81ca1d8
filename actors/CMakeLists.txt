# Generated code includes calls/generated.h and calls/values.h, so they are not private.
troupe_layer(actors DEPENDS troupe::membership
  ROOMS names schemas . calls state replication channels activation stateless client shard worker node program
  COLD schemas program
  HEADERS actor.h actor_options.h actor_timer.h any_ref.h async.h call_all.h call_metadata.h
    call_options.h client.h containers.h declarations.h declared_error.h embedded_node.h
    interceptor.h main.h observer.h program_flags.h registry.h stream.h webhook_request.h
    who_calls.h gateway.capnp.h troupe.capnp.h names/actor_id.h
  MODULE_HEADERS actor_factory.h actor_hooks.h actor_part.h authorizer.h call_origin.h call_scope.h
    checks_rows.h client_access.h credentials.h module.h module_context.h node.h node_extension.h
    observer_place.h provided.h provided_type.h ref.h replica_options.h rows.h send_options.h
    shows_rows.h stored_form.h stored_structs.h type_table.h wake_time.h call.capnp.h inspect.capnp.h
    activation/offline_run.h
    calls/any_capability.h calls/call_fingerprint.h calls/generated.h calls/known_fields.h
    calls/ref_message.h names/actor_name.h names/big_endian.h names/child_key.h names/long_poll_ids.h
    names/observer_key.h names/pool_key.h names/renamed.h names/row_id.h names/shard_of.h names/varint.h
    calls/plain_client.h calls/session_call.h program/program_command.h program/settings.h
    calls/limits.h calls/values.h schemas/secrets.h schemas/state_index.h
    schemas/unknown_fields.h schemas/value_form.h)

# For programs that call actors but are no nodes: leaves out the libraries that only nodes need.
add_library(troupe_client INTERFACE)
add_library(troupe::client ALIAS troupe_client)
target_link_libraries(troupe_client INTERFACE troupe_actors)
target_link_options(troupe_client INTERFACE -Wl,--as-needed)
set_target_properties(troupe_client PROPERTIES EXPORT_NAME client)
