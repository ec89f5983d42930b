nova_module(rpc
  SOURCES call.c caller.c channel.c channel_calls.c channel_link.c channel_screen.c deadline.c
    detect.c flow.c frames.c grpc.c h2.c link.c placement.c plain.c pool.c server.c session.c
    shared.c stats.c stream.c visitors.c worker.c
  MODULES base crypto wire net
  LIBRARIES Nghttp2::Nghttp2 ProtobufC::ProtobufC Threads::Threads Uv::Uv)
if(NOVA_ANALYZE)
  # gcc 12 loses sight of what is stored in a stream of a list; LeakSanitizer does not.
  set_source_files_properties(grpc.c PROPERTIES COMPILE_OPTIONS -Wno-analyzer-malloc-leak)
endif()
