if(NOVA_KMS_PRODUCTION)
  set(build_sources start_production.c)
else()
  set(build_sources start_development.c)
  set(build_modules dev)
endif()
if(NOVA_KMS_LEGACY)
  list(APPEND build_sources legacy.c)
  set(legacy_modules http_api)
else()
  list(APPEND build_sources legacy_none.c)
endif()
if(NOVA_HAS_TAKEOVER)
  list(APPEND build_sources legacy_takeover.c)
  list(PREPEND legacy_modules takeover)
else()
  list(APPEND build_sources legacy_takeover_none.c)
endif()
nova_module(app
  SOURCES args.c data.c features.c methods.c node.c on_chain.c privileges.c signals.c tls.c
    watch.c condition.c ${build_sources}
  MODULES ${build_modules} ${legacy_modules} pages startup feature_audit feature_secrets feature_named_keys
    feature_chain_sources platform
  LIBRARIES Uv::Uv Threads::Threads)

# Leaves skips, changes of branch and vouching out of a program whose custodians' file has "strict on". The node's
# own parser decides which rules apply, and the node does not start without them.
function(nova_omit_branches program custodians)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${custodians})
  file(READ ${custodians} text)
  string(TOLOWER "\n${text}\n" text)
  string(ASCII 32 9 194 160 239 187 191 blank) # The bytes that text_trim removes.
  if(text MATCHES "[\r\n][${blank}]*strict[${blank}]+on[${blank}]*[\r\n]")
    target_sources(${program} PRIVATE ${CMAKE_SOURCE_DIR}/src/node/features/rotation/strict_only.c)
  endif()
endfunction()

nova_program(nova-kms SOURCES main.c OLD_FOLDER src)
if(NOVA_KMS_PRODUCTION)
  nova_omit_branches(nova-kms ${CMAKE_SOURCE_DIR}/src/node/keys/custodians.txt)
endif()
target_compile_definitions(nova-kms PRIVATE NOVA_KMS_VERSION="${PROJECT_VERSION}")
target_link_libraries(nova-kms PRIVATE app nova_warnings)
nova_accelerate(nova-kms)
# Link-time optimization for the modules that every call goes through. None of them may contain development
# code: tools/release/build-and-test detects such code by its function names, which inlining would hide.
nova_optimize_together(nova-kms base auth_base crypto wire store auth keys net rpc audit state dispatch
  feature_kv feature_named_keys)
nova_list_libraries(app nova-kms)
install(TARGETS nova-kms DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT node)
install(FILES nova-kms.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT node)
