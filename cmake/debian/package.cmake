# SPDX-License-Identifier: BSD-3-Clause
# CPack settings for the Debian packages, which `./dev package` builds. As with Debian's own tools,
# DEBFULLNAME and DEBEMAIL set the maintainer.
#
# coppice-dev has the whole installation, which is CMake's component "Unspecified". coppice-runtime
# has a subset. They replace each other, so that either file can be installed without the other.

set(maintainer "The Coppice authors <coppice@authors.invalid>")
if(DEFINED ENV{DEBEMAIL})
  set(maintainer "$ENV{DEBFULLNAME} <$ENV{DEBEMAIL}>")
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL Unspecified runtime)
set(CPACK_PACKAGE_VENDOR "The Coppice authors")
set(CPACK_PACKAGE_CONTACT "${maintainer}")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# Debian 13 has moved zone names such as US/Eastern, which stored reminders may use, out of tzdata.
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS tzdata-legacy)
set(description "Coppice is a C++23 actor runtime for services that must stay up.
Events are messages between actors; supervisors restart what fails, as in
Erlang/OTP; one file spreads the tree of actors over nodes.
.")

set(CPACK_DEBIAN_UNSPECIFIED_PACKAGE_NAME coppice-dev)
set(CPACK_DEBIAN_UNSPECIFIED_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_UNSPECIFIED_PACKAGE_DEPENDS "libcaf-dev (>= 0.17), libcaf-dev (<< 0.18), \
libboost1.81-dev | libboost-dev (>= 1.81), libspdlog-dev, libcurl4-openssl-dev, libpq-dev, \
librabbitmq-dev, librdkafka-dev (>= 2.0), libsqlite3-dev, libcctz-dev, tzdata, libssl-dev, \
libnghttp2-dev, prometheus-cpp-dev")
set(CPACK_DEBIAN_UNSPECIFIED_PACKAGE_PROVIDES "coppice-runtime (= ${PROJECT_VERSION})")
set(CPACK_DEBIAN_UNSPECIFIED_PACKAGE_CONFLICTS coppice-runtime)
set(CPACK_DEBIAN_UNSPECIFIED_PACKAGE_REPLACES coppice-runtime)
set(CPACK_DEBIAN_UNSPECIFIED_DESCRIPTION "${description}
This package contains the libraries, their headers and the coppice command.")

set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME coppice-runtime)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_DEPENDS tzdata)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_CONFLICTS coppice-dev)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_REPLACES coppice-dev)
set(CPACK_DEBIAN_RUNTIME_DESCRIPTION "${description}
This package contains the coppice command and Coppice's shared libraries, and
depends on the other libraries that a service needs. To build a service,
install coppice-dev instead.")

# The files that Debian policy requires in every package. gzip is used because CMake cannot compress
# without a timestamp.
set(CPACK_COPPICE_DOCS ${PROJECT_BINARY_DIR}/debian/doc)
string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC)
foreach(package coppice-dev coppice-runtime)
  set(docs ${CPACK_COPPICE_DOCS}/${package})
  configure_file(${CMAKE_CURRENT_LIST_DIR}/changelog.in ${docs}/changelog @ONLY)
  configure_file(${PROJECT_SOURCE_DIR}/LICENSE ${docs}/copyright COPYONLY)
  execute_process(COMMAND gzip -9nf ${docs}/changelog)
endforeach()
set(shlibs ${PROJECT_BINARY_DIR}/debian/shlibs)
file(CONFIGURE OUTPUT ${shlibs} CONTENT
"libcoppice_shared ${PROJECT_VERSION} coppice-runtime (= ${PROJECT_VERSION})
libcoppice_shared_testing ${PROJECT_VERSION} coppice-runtime (= ${PROJECT_VERSION})
")
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${shlibs} ${CMAKE_CURRENT_LIST_DIR}/triggers)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
install(DIRECTORY ${CPACK_COPPICE_DOCS}/coppice-runtime DESTINATION share/doc
        COMPONENT runtime EXCLUDE_FROM_ALL)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/stage.cmake)
set(CPACK_POST_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/repack.cmake)
include(CPack)
