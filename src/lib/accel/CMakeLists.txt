# nova_accelerate(<program>...): links the programs with a static mbedTLS whose slowest primitives
# this module replaces (accel.h). Everything else, including libnovakms, uses mbedTLS alone.
function(nova_accelerate)
  if(NOT NOVA_ACCELERATE)
    return()
  endif()
  foreach(program ${ARGN})
    set_target_properties(${program} PROPERTIES NOVA_STATIC_MBEDTLS ON)
    # As objects, not as an archive: mbedTLS references them and is linked after every module.
    target_sources(${program} PRIVATE $<TARGET_OBJECTS:accel>)
    target_link_libraries(${program} PRIVATE accel)
  endforeach()
endfunction()

if(NOVA_ACCELERATE)
  nova_pkg(Nettle::Hogweed hogweed)
  nova_pkg(Gmp::Gmp gmp)
  nova_module(accel
    SOURCES curves.c ecp.c gcm.c scratch.c
    MODULES base crypto
    LIBRARIES MbedTLS::mbedcrypto Nettle::Hogweed Nettle::Nettle Gmp::Gmp Sodium::Sodium)
  file(STRINGS accel.h lines REGEX "^ACCEL_WRAP")
  string(REGEX MATCHALL "[a-z][a-z0-9_]+" names "${lines}")
  list(TRANSFORM names PREPEND LINKER:--wrap=mbedtls_)
  target_link_options(accel INTERFACE ${names})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS accel.h)
endif()
