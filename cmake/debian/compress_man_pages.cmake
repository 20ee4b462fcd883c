# SPDX-License-Identifier: BSD-3-Clause
# CPack runs this on the staged files. Debian policy requires compressed man pages.

file(GLOB pages "${CPACK_TEMPORARY_DIRECTORY}/usr/share/man/man1/*.1")
if(pages)
  execute_process(COMMAND gzip -9nf ${pages} COMMAND_ERROR_IS_FATAL ANY)
endif()
