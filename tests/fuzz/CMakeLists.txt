# Each parser of hostile bytes has fuzz_<name>.c, which defines LLVMFuzzerTestOneInput, and
# corpus/<name>/ with small inputs; a crash that was found becomes one of them.
#
# In every build replay_<name> runs the corpus, as the test fuzz/<name>, with any compiler and
# sanitizer. With -DNOVA_FUZZ=ON (clang) fuzz_<name> is the libFuzzer program too:
#
#   cmake -S . -B build-fuzz -G Ninja -DCMAKE_C_COMPILER=clang -DNOVA_FUZZ=ON -DNOVA_SANITIZE=address
#   ninja -C build-fuzz fuzzers && build-fuzz/tests/fuzz/fuzz_<name> tests/fuzz/corpus/<name>
add_library(fuzz_replay OBJECT replay.c)
target_link_libraries(fuzz_replay PRIVATE nova_warnings)

if(NOVA_FUZZ)
  add_custom_target(fuzzers)
endif()

# nova_fuzz(<name> MODULES <module>... [LIBRARIES <target>...])
function(nova_fuzz name)
  cmake_parse_arguments(FUZZ "" "" "MODULES;LIBRARIES" ${ARGN})
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  if(NOT IS_DIRECTORY ${corpus})
    message(FATAL_ERROR "fuzz_${name} has no corpus: add small inputs to ${corpus}")
  endif()
  add_executable(replay_${name} fuzz_${name}.c $<TARGET_OBJECTS:fuzz_replay>)
  target_include_directories(replay_${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests/unit/fixtures)
  target_link_libraries(replay_${name} PRIVATE ${FUZZ_MODULES} ${FUZZ_LIBRARIES} nova_warnings)
  add_test(NAME fuzz/${name} COMMAND replay_${name} ${corpus})
  set_tests_properties(fuzz/${name} PROPERTIES TIMEOUT 300)
  if(NOVA_FUZZ)
    add_executable(fuzz_${name} fuzz_${name}.c)
    add_dependencies(fuzzers fuzz_${name})
    target_include_directories(fuzz_${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests/unit/fixtures)
    target_link_libraries(fuzz_${name} PRIVATE ${FUZZ_MODULES} ${FUZZ_LIBRARIES} nova_warnings)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  endif()
endfunction()

nova_fuzz(abi MODULES registry)
nova_fuzz(attestation MODULES attestation LIBRARIES ctl)
nova_fuzz(json MODULES base)
nova_fuzz(rpc MODULES ethereum)
nova_fuzz(frame MODULES wire)
nova_fuzz(http MODULES http)
nova_fuzz(binding MODULES identity)
nova_fuzz(registry_file MODULES registry)
nova_fuzz(eip1559 MODULES agent crypto)
nova_fuzz(odyn_answer MODULES odyn)
nova_fuzz(proxy_answer MODULES net)
nova_fuzz(peer_message MODULES feature_rotation cluster LIBRARIES gen_protobuf_c)
if(NOVA_KMS_LEGACY)
  nova_fuzz(http_api MODULES http_api)
endif()
if(NOVA_HAS_TAKEOVER)
  nova_fuzz(takeover MODULES takeover)
endif()
nova_fuzz(custody MODULES keys)
nova_fuzz(share_text MODULES formats)
nova_fuzz(audit MODULES formats)
nova_fuzz(named_key MODULES formats crypto)
nova_fuzz(grpc MODULES wire rpc LIBRARIES gen_protobuf_c)
