# All that the core and its tests need, for any Linux and without root:
#
#   micromamba create --yes --name troupe --file tools/environment.yml
#   micromamba run --name troupe ./dev test conda
channels: [conda-forge]
dependencies: [gxx, cmake, ninja, pkg-config, capnproto, libuv, libabseil, openssl, zlib, gtest, gmock]
