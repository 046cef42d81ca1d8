# CPack runs this script after it has copied the files of each package into a folder, and before it
# makes the packages.
cmake_policy(VERSION 3.24)
set(staged ${CPACK_TEMPORARY_DIRECTORY})

# `cmake --install` puts the commands into the component `troupe`. Their package is troupe-tools.
file(REMOVE ${staged}/troupe/usr/bin/troupe ${staged}/troupe/usr/bin/troupe-postgres)

file(MAKE_DIRECTORY ${staged}/node/etc/troupe)  # For the settings of users' nodes.

# CPack strips only programs.
file(GLOB_RECURSE archives ${staged}/troupe/usr/lib/*.a)
execute_process(COMMAND strip --strip-debug --remove-section=.comment --enable-deterministic-archives
  ${archives} COMMAND_ERROR_IS_FATAL ANY)

string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
foreach(component tools troupe node)
  string(TOUPPER ${component} upper)
  set(name ${CPACK_DEBIAN_${upper}_PACKAGE_NAME})
  set(doc ${staged}/${component}/usr/share/doc/${name})
  file(COPY ${CMAKE_CURRENT_LIST_DIR}/copyright DESTINATION ${doc})
  file(WRITE ${doc}/changelog.Debian "${name} (${CPACK_PACKAGE_VERSION}-${CPACK_DEBIAN_PACKAGE_RELEASE}) \
stable; urgency=medium

  * Version ${CPACK_PACKAGE_VERSION}.

 -- ${CPACK_PACKAGE_CONTACT}  ${date}
")
  execute_process(COMMAND gzip -9n ${doc}/changelog.Debian COMMAND_ERROR_IS_FATAL ANY)
endforeach()
execute_process(COMMAND gzip -9n ${staged}/tools/usr/share/man/man1/troupe.1 COMMAND_ERROR_IS_FATAL ANY)
