troupe_module(state_map ROOMS . tree
  HEADERS disk_map.h state_map.h
  MODULE_HEADERS tree/stored_maps.h)
