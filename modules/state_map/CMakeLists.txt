troupe_module(state_map ROOMS . tree
  HEADERS disk_map.h state_map.h)
