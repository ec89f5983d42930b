# nova_accelerate(<program>...): links the programs with a static mbedTLS whose slowest primitives
# this module replaces (accel.h). In everything else, including libnovakms, mbedTLS keeps its own.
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
  nova_module(accel
    SOURCES ecp.c gcm.c
    MODULES base crypto
    LIBRARIES MbedTLS::mbedcrypto)
  file(STRINGS accel.h lines REGEX "^ACCEL_WRAP")
  string(REGEX MATCHALL "[a-z][a-z0-9_]+" names "${lines}")
  get_property(version GLOBAL PROPERTY NOVA_LIBRARY_MbedTLS::mbedcrypto)
  if(version MATCHES "^mbedtls [23]\\.") # As the last #if in accel.h.
    list(REMOVE_ITEM names ecdsa_sign_det_ext ecdsa_verify)
  else()
    list(REMOVE_ITEM names ecdsa_write_signature ecdsa_read_signature)
  endif()
  list(TRANSFORM names PREPEND LINKER:--wrap=mbedtls_)
  target_link_options(accel INTERFACE ${names})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS accel.h)
endif()
