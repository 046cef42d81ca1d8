# troupe_link_statically(TARGET): links TARGET with static libraries only, also the C library, and
# without debug information. The program then needs no other file, and runs in an empty container.
#
# Needs the static libraries of all that TARGET links. Debian's -dev packages contain them. Works
# with the generators Ninja and Makefile.
function(troupe_link_statically target)
  set_property(TARGET ${target} PROPERTY
    RULE_LAUNCH_LINK "\"${CMAKE_CURRENT_FUNCTION_LIST_DIR}/link_static.sh\"")
endfunction()
