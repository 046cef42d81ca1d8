troupe_layer(sim DEPENDS troupe::actors HEADERS cluster.h sim_bugs.h)
