# Builds the node of the same project with make and pkg-config, without CMake.
MAKEFLAGS += --no-builtin-rules
CXXFLAGS = -std=c++20 -O2 $(shell pkg-config --cflags troupe-actors)
INCLUDES = $(shell pkg-config --variable=includedir troupe-actors)

shop: main.o ticket.capnp.o
	$(CXX) -o $@ $^ $(shell pkg-config --libs troupe-actors)
main.o: main.cc counter_actor.h ticket.capnp.c++
	$(CXX) $(CXXFLAGS) -c -o $@ main.cc
ticket.capnp.o: ticket.capnp.c++
	$(CXX) $(CXXFLAGS) -c -o $@ ticket.capnp.c++
# Runs capnpc-troupe, which must be in PATH. It writes ticket.capnp.c++, ticket.capnp.h,
# ticket.troupe.h and ticket.troupe-inl.h.
ticket.capnp.c++: ticket.capnp
	capnp compile -I$(INCLUDES) -otroupe ticket.capnp
