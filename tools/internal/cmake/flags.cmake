# How everything is compiled: nova_flags for all code, nova_warnings for ours (not for gen/).
include_guard()

add_library(nova_flags INTERFACE)
add_library(nova_warnings INTERFACE)

target_compile_options(nova_warnings INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wformat=2 -Wundef -Wvla
  -Walloca -Wcast-qual -Wcast-align -Wstrict-prototypes -Wmissing-prototypes
  -Wold-style-definition -Wpointer-arith -Wwrite-strings -Wswitch-enum -Wimplicit-fallthrough
  -Wnull-dereference -Wdouble-promotion -Wdate-time -Werror)
if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
  target_compile_options(nova_warnings INTERFACE
    -Wformat-signedness -Wformat-overflow=2 -Wformat-truncation=2 -Wduplicated-cond
    -Wduplicated-branches -Wlogical-op -Wjump-misses-init -Wstringop-overflow=4 -Warray-bounds=2
    -Warith-conversion -Wtrampolines -Wbidi-chars=any)
else()
  target_compile_options(nova_warnings INTERFACE
    -Wmissing-variable-declarations -Wcomma -Wassign-enum -Wconditional-uninitialized
    -Wunreachable-code-aggressive -Wextra-semi-stmt -Wloop-analysis
    # ERR() and TRY() are used before a blank argument list in places gcc accepts.
    -Wno-gnu-zero-variadic-macro-arguments
    # protobuf-c's __INIT macros cast const away in our files; gcc tells them apart, and gates.
    -Wno-cast-qual)
endif()

set(NOVA_SANITIZE "" CACHE STRING "Sanitizers: empty, address (with undefined), thread or memory")
set_property(CACHE NOVA_SANITIZE PROPERTY STRINGS "" address thread memory)

option(NOVA_ANALYZE "gcc's static analyzer instead of a usable build" OFF)
option(NOVA_COVERAGE "Count executed lines, for tools/internal/coverage (gcc)" OFF)
option(NOVA_LINES_ONLY "Debug information for stack traces only, which compiles sooner" OFF)
option(NOVA_LTO "Link-time optimization of the node, in gcc's release build" ON)
option(NOVA_SIMULATE "As fast as this machine can, without hardening, for tools/stress/sim" OFF)

# Warnings that depend on what the optimizer finds out: with sanitizers or the analyzer gcc finds out
# other things and reports what is not there. They gate in the release build.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND (NOVA_ANALYZE OR NOVA_COVERAGE OR NOVA_SIMULATE OR
                                           NOT NOVA_SANITIZE STREQUAL ""))
  target_compile_options(nova_warnings INTERFACE
    -Wno-format-truncation -Wno-format-overflow -Wno-stringop-overflow -Wno-stringop-overread
    -Wno-stringop-truncation -Wno-array-bounds -Wno-null-dereference -Wno-maybe-uninitialized
    -Wno-restrict)
endif()

# Sanitizers pad every variable on the stack.
if(NOVA_SANITIZE STREQUAL "")
  target_compile_options(nova_warnings INTERFACE -Wframe-larger-than=16384)
else()
  target_compile_options(nova_warnings INTERFACE -Wframe-larger-than=65536)
endif()

if(NOVA_ANALYZE)
  # Without the hardening, whose initialization of every local hides and invents findings.
  # gcc 12 loses the fields of a struct that a function returns in registers, so that every rc is
  # "uninitialized"; clang's -Wconditional-uninitialized and analyzer look for the real ones.
  target_compile_options(nova_flags INTERFACE
    -O2 -fPIC -fanalyzer -Wno-analyzer-use-of-uninitialized-value)
elseif(NOVA_COVERAGE)
  target_compile_options(nova_flags INTERFACE -O1 -fPIC --coverage)
  target_link_options(nova_flags INTERFACE --coverage)
elseif(NOVA_SIMULATE)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
  target_compile_options(nova_flags INTERFACE
    -O3 -g -march=native -fPIC -fno-semantic-interposition -fno-strict-overflow -fno-strict-aliasing
    -fno-delete-null-pointer-checks)
elseif(NOVA_SANITIZE STREQUAL "")
  target_compile_options(nova_flags INTERFACE
    -O2 $<IF:$<BOOL:${NOVA_LINES_ONLY}>,-g1,-g>
    -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection
    -fno-strict-overflow -fno-strict-aliasing -fno-delete-null-pointer-checks -fno-common -fPIC
    -fvisibility=hidden -fno-plt)
  if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
    target_compile_options(nova_flags INTERFACE -fcf-protection=full)
  elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
    # char is signed on x86-64, where the fuzzers and sanitizers run.
    target_compile_options(nova_flags INTERFACE -mbranch-protection=standard -fsigned-char)
  endif()
  if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
    target_compile_options(nova_flags INTERFACE -fzero-call-used-regs=used-gpr)
    # -ftrivial-auto-var-init also clears the padding of initialized locals. Debian 12's gcc gets the
    # offsets wrong behind a large array of structs, and zeroes live data instead.
    include(CheckCSourceRuns)
    check_c_source_runs([[
      struct seat { unsigned char bytes[36]; };
      struct set { char a; long b; int c; struct seat seats[32]; struct seat d; long e; char f; };
      int main(void) {
        static struct set set, full;
        __builtin_memset(&set, 1, sizeof(set));
        __builtin_memset(&full, 1, sizeof(full));
        __builtin_clear_padding(&set);
        return __builtin_memcmp(set.seats, full.seats, sizeof(set.seats)) != 0;
      }]] NOVA_CLEARS_ONLY_PADDING)
    if(NOVA_CLEARS_ONLY_PADDING)
      target_compile_options(nova_flags INTERFACE -ftrivial-auto-var-init=zero)
    endif()
    if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
      # gcc would zero locals with `rep stos`, which takes longer to start than memset to finish.
      target_compile_options(nova_flags INTERFACE -mstringop-strategy=libcall)
    endif()
    set(NOVA_CAN_LTO ON)
    target_link_options(nova_flags INTERFACE
      $<IF:$<BOOL:$<TARGET_PROPERTY:NOVA_LTO>>,-flto=auto,-fno-lto>)
  else()
    target_compile_options(nova_flags INTERFACE -ftrivial-auto-var-init=pattern)
  endif()
  target_link_options(nova_flags INTERFACE
    -Wl,-z,relro,-z,now,-z,noexecstack,--as-needed,--build-id=sha1
    $<$<NOT:$<BOOL:$<TARGET_PROPERTY:NOVA_GOLD>>>:-Wl,-z,separate-code>)
else()
  set(sanitizers ${NOVA_SANITIZE})
  if(NOVA_SANITIZE STREQUAL "address")
    set(sanitizers address,undefined)
    if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
      set(sanitizers ${sanitizers},bounds-strict)
    endif()
  endif()
  # Reports need only the lines, which are compiled sooner than all of -g.
  target_compile_options(nova_flags INTERFACE
    -O1 -g1 -fno-omit-frame-pointer -fPIC -fno-common -fsanitize=${sanitizers}
    -fno-sanitize-recover=all)
  target_link_options(nova_flags INTERFACE -fsanitize=${sanitizers})
endif()

# No path of this machine in an object: a build is reproducible (tools/release/build-and-test), and ccache serves every
# checkout. ccache names the sources relative to the build tree. gcov needs the real paths.
if(NOT NOVA_COVERAGE)
  target_compile_options(nova_flags INTERFACE
    -ffile-prefix-map=../= -ffile-prefix-map=${CMAKE_SOURCE_DIR}/= -ffile-prefix-map=${CMAKE_BINARY_DIR}=build)
endif()

if(NOVA_FUZZ)
  if(NOT CMAKE_C_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "NOVA_FUZZ needs clang: -DCMAKE_C_COMPILER=clang")
  endif()
  # Coverage for libFuzzer in every module; only the fuzz targets link its driver.
  target_compile_options(nova_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

# nova_link_quickly(<folder>): links the folder's programs with gold, if it is installed. gold takes a third of
# the time, and implements --wrap as ld does. Only for programs that do not ship.
function(nova_link_quickly folder)
  find_program(NOVA_GOLD_PROGRAM ld.gold)
  if(NOT NOVA_GOLD_PROGRAM OR NOVA_STATIC OR NOVA_SIMULATE OR NOT CMAKE_C_COMPILER_ID STREQUAL "GNU")
    return()
  endif()
  get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
  foreach(target ${targets})
    get_target_property(type ${target} TYPE)
    if(type STREQUAL "EXECUTABLE")
      set_target_properties(${target} PROPERTIES NOVA_GOLD ON)
      target_link_options(${target} PRIVATE -fuse-ld=gold)
    endif()
  endforeach()
endfunction()

# nova_optimize_together(<program> <library>...): link-time optimization, in gcc's release build. The
# libraries keep their ordinary code too, which the other programs link: that is much sooner done.
function(nova_optimize_together program)
  if(NOT NOVA_CAN_LTO)
    return()
  endif()
  foreach(library ${ARGN})
    target_compile_options(${library} PRIVATE -flto -ffat-lto-objects
      --param=max-inline-insns-auto=100 --param=inline-unit-growth=100)
  endforeach()
  # Only the link depends on the option, so that both kinds of tree share ccache's objects.
  set_target_properties(${program} PROPERTIES NOVA_LTO ${NOVA_LTO})
  # The code is made at the link, which so needs the hardening too.
  target_link_options(${program} PRIVATE $<TARGET_PROPERTY:nova_flags,INTERFACE_COMPILE_OPTIONS>)
endfunction()

# nova_omit_build_id(<program>): for a measured program without link-time optimization. A build id is a hash over the
# debug information too, where gcc's fat objects name the build folder, whatever -ffile-prefix-map says. Removing the
# id afterwards does not work, because strip then also drops the RELRO header.
function(nova_omit_build_id program)
  if(NOVA_STATIC)
    target_link_libraries(${program} PRIVATE -Wl,--build-id=none) # Libraries follow the options, so this one wins.
  endif()
endfunction()
