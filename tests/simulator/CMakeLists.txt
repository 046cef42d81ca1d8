troupe_layer(sim DEPENDS troupe::actors)
