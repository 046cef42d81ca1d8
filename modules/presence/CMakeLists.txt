troupe_module(presence MODULES watches CODECS presence.capnp ROOMS . protocol)
