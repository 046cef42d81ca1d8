# troupe_link_statically(TARGET): links TARGET with static libraries only, also the C library, and
# without debug information. The program then needs no other file, and runs in an empty container.
#
# Needs the static libraries of all that TARGET links, and stops the configuration with a list of
# those that are missing. Debian has them all, except for what its libcurl needs. Works with the
# generators Ninja and Makefile.
function(troupe_link_statically target)
  set(script ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/link_static.sh)
  set_property(TARGET ${target} PROPERTY RULE_LAUNCH_LINK "\"${script}\"")
  # The target may get further libraries after this call.
  cmake_language(EVAL CODE "cmake_language(DEFER CALL troupe_check_static ${target} [[${script}]])")
endfunction()

function(troupe_check_static target script)
  set(open ${target})
  set(seen "")
  while(open)
    list(POP_FRONT open item)
    string(REGEX REPLACE "^\\$<LINK_ONLY:(.*)>$" "\\1" item "${item}")
    if(item IN_LIST seen)
      continue()
    endif()
    list(APPEND seen ${item})
    if(TARGET ${item})
      get_property(own TARGET ${item} PROPERTY LINK_LIBRARIES)
      get_property(passed_on TARGET ${item} PROPERTY INTERFACE_LINK_LIBRARIES)
      get_property(file TARGET ${item} PROPERTY IMPORTED_LOCATION)
      get_property(configurations TARGET ${item} PROPERTY IMPORTED_CONFIGURATIONS)
      foreach(configuration ${configurations})
        get_property(file TARGET ${item} PROPERTY IMPORTED_LOCATION_${configuration})
      endforeach()
      list(APPEND open ${own} ${passed_on} ${file})
    endif()
  endwhile()
  list(FILTER seen INCLUDE REGEX "^/.*\\.so(\\.|$)")
  execute_process(COMMAND ${script} --missing ${CMAKE_CXX_COMPILER} ${seen}
    OUTPUT_VARIABLE missing OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  if(missing)
    message(FATAL_ERROR "${target} cannot be linked statically, because these libraries are missing: "
      "${missing}. Debian's libcurl, which the module fetch uses, needs some that Debian does not "
      "have. Use another libcurl, or leave out troupe_link_statically(): troupe_image() also takes "
      "a program with shared libraries.")
  endif()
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
