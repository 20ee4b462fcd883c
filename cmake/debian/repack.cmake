# SPDX-License-Identifier: BSD-3-Clause
# Corrects two breaches of Debian policy by CPack: it adds scripts that call ldconfig, where the trigger
# is enough, and it makes the file of triggers executable.

foreach(package IN LISTS CPACK_PACKAGE_FILES)
  set(content ${package}.content)
  execute_process(COMMAND dpkg-deb --raw-extract ${package} ${content} COMMAND_ERROR_IS_FATAL ANY)
  file(REMOVE ${content}/DEBIAN/postinst ${content}/DEBIAN/postrm)
  file(CHMOD ${content}/DEBIAN/triggers PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
  execute_process(COMMAND dpkg-deb -Zgzip --root-owner-group --build ${content} ${package}
                  COMMAND_ERROR_IS_FATAL ANY)
  file(REMOVE_RECURSE ${content})
endforeach()
