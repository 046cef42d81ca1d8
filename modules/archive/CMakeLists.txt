troupe_module(archive MODULES http ops state_map
  MODULE_HEADERS archive_index.h archive_name.h retention.h)
