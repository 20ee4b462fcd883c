# SPDX-License-Identifier: BSD-3-Clause
# CPack runs this on the staged installation, to complete the files of both packages.

set(dev ${CPACK_TEMPORARY_DIRECTORY}/Unspecified/usr)
set(runtime ${CPACK_TEMPORARY_DIRECTORY}/runtime/usr)

# Debian policy requires compressed man pages.
file(GLOB pages "${dev}/share/man/man1/*.1")
if(pages)
  execute_process(COMMAND gzip -9nf ${pages} COMMAND_ERROR_IS_FATAL ANY)
endif()

file(COPY ${dev}/bin ${dev}/share DESTINATION ${runtime})
file(COPY ${dev}/lib/systemd DESTINATION ${runtime}/lib)
file(COPY ${CPACK_COPPICE_DOCS}/coppice-dev DESTINATION ${dev}/share/doc)

file(GLOB_RECURSE shared_libraries RELATIVE ${dev} "${dev}/lib/libcoppice_*.so.*")
foreach(library IN LISTS shared_libraries)
  cmake_path(GET library PARENT_PATH folder)
  file(COPY ${dev}/${library} DESTINATION ${runtime}/${folder})
endforeach()
set(override "# Each package can be installed alone, so the shared libraries have none of their own.
package-name-doesnt-match-sonames\n")
file(WRITE ${runtime}/share/lintian/overrides/coppice-runtime "${override}")
file(WRITE ${dev}/share/lintian/overrides/coppice-dev
     "${override}link-to-shared-library-in-wrong-package\n")
