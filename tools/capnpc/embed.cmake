# cmake -DIN=x -DOUT=x.inc -P embed.cmake: writes the bytes of a file as the items of a C++ array.
file(READ ${IN} bytes HEX)
string(REGEX REPLACE "(..)" "0x\\1," bytes "${bytes}")
file(WRITE ${OUT} "${bytes}\n")
