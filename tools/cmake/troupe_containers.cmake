# troupe_link_statically(TARGET): links TARGET with static libraries only, also the C library, and
# without debug information. The program then needs no other file, and runs in an empty container.
#
# Needs the static libraries of all that TARGET links. Debian's -dev packages contain them. Works
# with the generators Ninja and Makefile.
function(troupe_link_statically target)
  set_property(TARGET ${target} PROPERTY
    RULE_LAUNCH_LINK "\"${CMAKE_CURRENT_FUNCTION_LIST_DIR}/link_static.sh\"")
endfunction()

# troupe_image(TARGET): adds the target `image`, which fills the folder `image` of the current build
# directory with the node TARGET, the command troupe, all that both need, and a Dockerfile:
#
#   cmake --build build --target image
#   docker build --tag shop build/image
#
# Call it once in a project. It needs an installed troupe, and no container engine.
function(troupe_image target)
  if(NOT EXISTS "${troupe_COMMAND}")
    message(FATAL_ERROR "troupe_image() needs an installed troupe with the command `troupe`")
  endif()
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/image)
  add_custom_target(image
    COMMAND ${troupe_DATA_DIR}/image/image_context.sh ${folder} $<TARGET_FILE:${target}> ${troupe_COMMAND}
    DEPENDS ${target} COMMENT "Gathering the image in ${folder}" VERBATIM)
endfunction()
