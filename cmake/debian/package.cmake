# SPDX-License-Identifier: BSD-3-Clause
# CPack settings for the Debian package, which `./dev package` builds. As with Debian's own tools,
# DEBFULLNAME and DEBEMAIL set the maintainer.

set(maintainer "The Coppice authors <coppice@authors.invalid>")
if(DEFINED ENV{DEBEMAIL})
  set(maintainer "$ENV{DEBFULLNAME} <$ENV{DEBEMAIL}>")
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME coppice-dev)
set(CPACK_PACKAGE_VENDOR "The Coppice authors")
set(CPACK_PACKAGE_CONTACT "${maintainer}")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "libcaf-dev (>= 0.17), libcaf-dev (<< 0.18), \
libboost1.81-dev | libboost-dev (>= 1.81), libspdlog-dev, libcurl4-openssl-dev, libpq-dev, librabbitmq-dev, librdkafka-dev (>= 2.0), libsqlite3-dev, libcctz-dev, tzdata, libssl-dev, prometheus-cpp-dev")
# Debian 13 has moved zone names such as US/Eastern, which stored reminders may use, out of tzdata.
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS tzdata-legacy)
set(CPACK_PACKAGE_DESCRIPTION "Coppice is a C++20 actor runtime for services that must stay up.
Events are messages between actors; supervisors restart what fails, as in
Erlang/OTP; one file spreads the tree of actors over nodes.
.
This package contains the libraries, their headers and the coppice command.")

# The files that Debian policy requires in every package. gzip is used because CMake cannot compress
# without a timestamp.
set(extras ${PROJECT_BINARY_DIR}/debian)
string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
configure_file(${CMAKE_CURRENT_LIST_DIR}/changelog.in ${extras}/doc/coppice-dev/changelog @ONLY)
configure_file(${PROJECT_SOURCE_DIR}/LICENSE ${extras}/doc/coppice-dev/copyright COPYONLY)
execute_process(COMMAND gzip -9nf doc/coppice-dev/changelog WORKING_DIRECTORY ${extras})
set(CPACK_INSTALLED_DIRECTORIES "${extras}/doc;usr/share/doc")
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/compress_man_pages.cmake)
include(CPack)
