# The simulator: the pure modules of a whole cluster in one process.
set(sources authority.c authority_admission.c authority_attack.c authority_check.c authority_custodians.c
  authority_data.c authority_node.c authority_peer.c authority_people.c authority_shares.c authority_start.c
  chain.c check.c client.c conditional.c converge.c disaster.c driver.c fault.c hostile.c linear.c net.c
  node.c peer.c queue.c reading.c restore.c rotate.c rotate_attack.c rotate_check.c rotate_node.c rotate_people.c survivor.c
  tally.c vote.c world.c)

# Three pieces of later modules that nodes' decisions need; they are as pure.
add_library(sim_parts STATIC ${sources} ${CMAKE_SOURCE_DIR}/src/node/state/clock.c
  ${CMAKE_SOURCE_DIR}/src/node/features/recovery/choose.c ${CMAKE_SOURCE_DIR}/src/node/cluster/shelf.c)
target_include_directories(sim_parts PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}
  ${CMAKE_BINARY_DIR}/modules/state ${CMAKE_BINARY_DIR}/modules/feature_recovery ${CMAKE_BINARY_DIR}/modules/cluster)
target_link_libraries(sim_parts PUBLIC approval custody rotation crypto consensus auth feature_backup bootstrap replica store base PRIVATE nova_warnings)
# vote.c observes every commit of a conditional write.
target_link_options(sim_parts INTERFACE -Wl,--wrap=store_commit -Wl,--undefined=__wrap_store_commit)
if(NOVA_SIMULATE)
  # Link-time optimization could inline the function past its wrapper.
  set_source_files_properties(${CMAKE_SOURCE_DIR}/src/core/store/merge.c TARGET_DIRECTORY store
    PROPERTIES COMPILE_OPTIONS -fno-lto)
endif()

add_library(sim_main OBJECT main.c)
target_link_libraries(sim_main PRIVATE sim_parts nova_warnings)
add_executable(sim $<TARGET_OBJECTS:sim_main>)
target_link_libraries(sim PRIVATE sim_parts)

# A sanitizer is ten times slower.
set(seeds 2000)
if(NOT NOVA_SANITIZE STREQUAL "" OR NOVA_COVERAGE)
  set(seeds 200)
endif()
add_test(NAME sim/seeds COMMAND sim --seeds ${seeds} --jobs 2 --quiet)
math(EXPR half_seeds "${seeds} / 2")
add_test(NAME sim/rotation COMMAND sim --rotation --seeds ${half_seeds} --jobs 1 --quiet)
add_test(NAME sim/authority COMMAND sim --authority --seeds ${half_seeds} --jobs 2 --quiet)
add_test(NAME sim/strict COMMAND sim --strict --seeds ${half_seeds} --jobs 2 --quiet)
set_tests_properties(sim/seeds PROPERTIES TIMEOUT 600)

# Each bugs/*.patch plants one bug in one file of the production code (or of what stands for the node
# here). The changed file is compiled into a program of its own, where it takes the place of the
# library's; the simulator must find every one of them. Not part of the default build.
file(GLOB patches CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/bugs/*.patch)
set(programs)
foreach(patch ${patches})
  get_filename_component(name ${patch} NAME_WE)
  file(STRINGS ${patch} target REGEX "^\\+\\+\\+ b/")
  string(REGEX REPLACE "^\\+\\+\\+ b/([^\t ]*).*" "\\1" target "${target}")
  get_filename_component(file ${target} NAME)
  set(changed ${CMAKE_CURRENT_BINARY_DIR}/bugs/${name}/${file})
  add_custom_command(OUTPUT ${changed}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_CURRENT_BINARY_DIR}/bugs/${name}
    COMMAND patch --quiet -p1 -o ${changed} -i ${patch}
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
    DEPENDS ${patch} ${CMAKE_SOURCE_DIR}/${target}
    COMMENT "Planting ${name}")
  add_executable(sim-bug-${name} EXCLUDE_FROM_ALL $<TARGET_OBJECTS:sim_main> ${changed})
  set_target_properties(sim-bug-${name} PROPERTIES EXPORT_COMPILE_COMMANDS OFF)
  target_link_libraries(sim-bug-${name} PRIVATE sim_parts)
  list(APPEND programs sim-bug-${name})
endforeach()
add_custom_target(sim_bugs DEPENDS ${programs})

if(NOVA_SANITIZE STREQUAL "" AND NOT NOVA_COVERAGE)
  add_test(NAME sim/bugs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/find-bugs
    ${CMAKE_COMMAND} ${CMAKE_BINARY_DIR} ${programs})
  set_tests_properties(sim/bugs PROPERTIES TIMEOUT 600)
endif()
