add_library(bench_tls STATIC endpoint.c tls_setup.c)
target_link_libraries(bench_tls PUBLIC base crypto identity MbedTLS::mbedtls nova_warnings)

nova_program(novakms-bare SOURCES bare.c bulk.c echo.c)
target_link_libraries(novakms-bare PRIVATE bench_tls)

nova_program(novakms-bench OLD_FOLDER tools/bench
  SOURCES main.c sections.c section_bulk.c section_calls.c section_memory.c section_named.c
  section_remote.c section_soak.c section_strangers.c
  contest.c etcd.c histogram.c load.c process.c talk.c workload.c)
target_link_libraries(novakms-bench PRIVATE bench_tls formats wire gen_protobuf_c Nghttp2::Nghttp2)
nova_accelerate(novakms-bench)
add_dependencies(novakms-bench novakms-bare)

# Only --only peers needs it; tools/setup --test brings the library.
find_library(grpc_LIBRARY grpc)
if(grpc_LIBRARY)
  nova_program(novakms-grpc-echo SOURCES grpc_echo.c)
  target_link_libraries(novakms-grpc-echo PRIVATE base ${grpc_LIBRARY} gpr nova_warnings)
  add_dependencies(novakms-bench novakms-grpc-echo)
endif()
