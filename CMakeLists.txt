cmake_minimum_required(VERSION 3.25)
project(nova-kms VERSION 0.6.0 LANGUAGES C)

set(CMAKE_C_STANDARD 17)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON) # gnu17: the cleanup attribute, statement expressions in macros.
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE None) # The flags are in tools/internal/cmake/flags.cmake, and nowhere else.
endif()

option(NOVA_KMS_PRODUCTION "Leave out all development code; what the Dockerfile builds" OFF)
option(NOVA_ACCELERATE "Faster libraries compute for the mbedTLS of the node" ON)
option(NOVA_STATIC "Link the programs statically; needs the Dockerfile's toolchain stage" OFF)
option(NOVA_TESTS "Build the tests" ON)
option(NOVA_FUZZ "Build the libFuzzer targets (clang)" OFF)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/tools/internal/cmake)
include(GNUInstallDirs)
include(legacy)
include(flags)
include(libraries)
include(module)

link_libraries(nova_flags)
if(NOVA_TESTS)
  enable_testing()
endif()

add_subdirectory(gen)
add_subdirectory(src)
if(NOT NOVA_KMS_PRODUCTION)
  add_subdirectory(tools/simulators/odyn-sim) # Holds keys in the clear: development only.
  if(NOT NOVA_STATIC AND NOVA_SANITIZE STREQUAL "" AND CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
    add_subdirectory(tools/simulators/enclave-guest)
  endif()
endif()
add_subdirectory(tools/bench/programs)
if(NOVA_TESTS)
  add_subdirectory(tests)
endif()
