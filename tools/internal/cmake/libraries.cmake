# The libraries, as imported targets under one spelling on both Debians.
include_guard()
set(THREADS_PREFER_PTHREAD_FLAG ON)
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)

# CMake caches where it has found a library, and would keep the mbedTLS and libcurl of an earlier prefix.
if(NOT "${CMAKE_PREFIX_PATH}" STREQUAL "${NOVA_SEARCHED_PREFIX_PATH}")
  get_cmake_property(names CACHE_VARIABLES)
  list(FILTER names INCLUDE REGEX "^mbed|libcurl")
  foreach(name ${names})
    unset(${name} CACHE)
  endforeach()
  set(NOVA_SEARCHED_PREFIX_PATH "${CMAKE_PREFIX_PATH}" CACHE INTERNAL "")
endif()

# Records what --version prints for a library (nova_list_libraries in module.cmake).
function(nova_describe target name version)
  if(NOT version MATCHES "^[0-9][0-9.]*")
    message(FATAL_ERROR "cannot find the version of ${name}")
  endif()
  set_property(GLOBAL PROPERTY NOVA_LIBRARY_${target} "${name} ${CMAKE_MATCH_0}")
endfunction()

# The same for a library without a pkg-config file, whose headers define <prefix>_MAJOR, _MINOR and _PATCH.
function(nova_describe_header target name prefix)
  set(parts "")
  foreach(header ${ARGN})
    if(EXISTS ${header})
      file(STRINGS ${header} lines REGEX "^#define ${prefix}_(MAJOR|MINOR|PATCH) ")
      list(TRANSFORM lines REPLACE "^.* " "")
      list(APPEND parts ${lines})
    endif()
  endforeach()
  list(JOIN parts . version)
  nova_describe(${target} ${name} "${version}")
endfunction()

# nova_pkg(<target> <pkg-config module>)
function(nova_pkg target module)
  string(MAKE_C_IDENTIFIER ${module} id)
  pkg_check_modules(${id} REQUIRED IMPORTED_TARGET GLOBAL ${module})
  add_library(${target} ALIAS PkgConfig::${id})
  string(REGEX REPLACE "^hogweed$" nettle name ${module}) # Part of nettle.
  nova_describe(${target} ${name} "${${id}_VERSION}")
endfunction()

if(NOVA_TESTS)
  nova_pkg(Cmocka::Cmocka cmocka) # Before the switch to archives: Debian has only the shared library.
endif()
if(NOVA_STATIC)
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
  # In a group the order of the archives does not matter. libcurl, for example, needs mbedTLS.
  string(REPLACE "<LINK_LIBRARIES>" "-Wl,--start-group <LINK_LIBRARIES> -Wl,--end-group"
    CMAKE_C_LINK_EXECUTABLE "${CMAKE_C_LINK_EXECUTABLE}")
endif()

nova_pkg(Jansson::Jansson jansson)
nova_pkg(Uv::Uv libuv)
nova_pkg(Curl::Curl libcurl)
nova_pkg(Gmp::Gmp gmp)
nova_pkg(Nettle::Hogweed hogweed)
nova_pkg(Nettle::Nettle nettle)
nova_pkg(Nghttp2::Nghttp2 libnghttp2)
nova_pkg(ProtobufC::ProtobufC libprotobuf-c)
nova_pkg(Secp256k1::Secp256k1 libsecp256k1)
nova_pkg(Sodium::Sodium libsodium)

# Debian 13's libcurl lets mbedTLS accept weak certificates, and its libsecp256k1 leaves more secrets on the stack.
if(NOVA_STATIC AND (libcurl_VERSION VERSION_LESS 8.23 OR libsecp256k1_VERSION VERSION_LESS 0.7.1))
  message(FATAL_ERROR "A release needs at least libcurl 8.23 and libsecp256k1 0.7.1 from trixie-backports, but found "
    "${libcurl_VERSION} and ${libsecp256k1_VERSION}. Set the Dockerfile's SNAPSHOT to a later day.")
endif()

# Debian 12's mbedTLS 2.28 has neither pkg-config nor CMake files. Whether it is the shared or the static
# library is decided by the program that is linked (src/lib/accel).
find_path(mbedtls_INCLUDE mbedtls/version.h REQUIRED)
set(below "")
foreach(name mbedcrypto mbedx509 mbedtls)
  find_library(${name}_LIBRARY ${name} REQUIRED)
  if(NOVA_ACCELERATE)
    find_library(${name}_ARCHIVE lib${name}.a REQUIRED)
  endif()
  list(PREPEND below
    $<IF:$<BOOL:$<TARGET_PROPERTY:NOVA_STATIC_MBEDTLS>>,${${name}_ARCHIVE},${${name}_LIBRARY}>)
  add_library(MbedTLS::${name} INTERFACE IMPORTED GLOBAL)
  target_include_directories(MbedTLS::${name} INTERFACE ${mbedtls_INCLUDE})
  target_link_libraries(MbedTLS::${name} INTERFACE ${below})
  nova_describe_header(MbedTLS::${name} mbedtls MBEDTLS_VERSION
    ${mbedtls_INCLUDE}/mbedtls/version.h ${mbedtls_INCLUDE}/mbedtls/build_info.h)
endforeach()

find_package(Llhttp REQUIRED)
nova_describe_header(Llhttp::Llhttp llhttp LLHTTP_VERSION ${Llhttp_INCLUDE_DIR}/llhttp.h)

find_package(nanopb CONFIG REQUIRED)
nova_describe(nanopb::protobuf-nanopb-static nanopb "${nanopb_VERSION}")
