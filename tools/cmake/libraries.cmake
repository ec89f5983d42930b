# The libraries, as imported targets under one spelling on both Debians.
include_guard()
set(THREADS_PREFER_PTHREAD_FLAG ON)
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)

# nova_pkg(<target> <pkg-config module>)
function(nova_pkg target module)
  string(MAKE_C_IDENTIFIER ${module} id)
  pkg_check_modules(${id} REQUIRED IMPORTED_TARGET GLOBAL ${module})
  add_library(${target} ALIAS PkgConfig::${id})
endfunction()

nova_pkg(Jansson::Jansson jansson)
nova_pkg(Uv::Uv libuv)
nova_pkg(Curl::Curl libcurl)
nova_pkg(Nettle::Nettle nettle)
nova_pkg(Nghttp2::Nghttp2 libnghttp2)
nova_pkg(ProtobufC::ProtobufC libprotobuf-c)
nova_pkg(Secp256k1::Secp256k1 libsecp256k1)
nova_pkg(Sodium::Sodium libsodium)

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
endforeach()
find_package(Llhttp REQUIRED)

find_package(nanopb CONFIG REQUIRED)
if(NOVA_TESTS)
  nova_pkg(Cmocka::Cmocka cmocka)
endif()
