nova_module(libnovakms
  SOURCES client.c
          api/address.c api/defaults.c api/key_ops.c api/ops.c api/result.c api/statement.c
          app/app_file.c app/app_key.c app/app_notes.c app/app_statement.c app/connect.c app/guard.c app/keeper.c
          app/imported.c app/loss.c app/users.c
          attest/attester.c attest/enclave.c attest/evidence.c
          call/call.c call/idempotency.c call/older.c call/order.c call/policy.c call/raw.c call/start.c
          connection/credential.c connection/dev.c connection/identity.c connection/members.c connection/pin.c
          connection/proxy.c connection/screen.c connection/servers.c connection/standby.c connection/trust.c
  MODULES base crypto attestation nitro formats odyn identity net registry rpc wire
  LIBRARIES gen_protobuf_c Jansson::Jansson Uv::Uv)
target_compile_definitions(libnovakms PRIVATE NOVA_KMS_VERSION="${PROJECT_VERSION}")
if(NOVA_KMS_PRODUCTION)
  set_source_files_properties(connection/screen.c PROPERTIES COMPILE_DEFINITIONS NOVA_KMS_AWS_ROOT_ONLY)
endif()

# The shared library: this module and its dependencies, exporting only the symbols in
# novakms.symbols (which include the generated stubs). The project's own programs link the module
# instead.
set(symbols ${CMAKE_CURRENT_SOURCE_DIR}/novakms.symbols)
set(map ${CMAKE_CURRENT_BINARY_DIR}/novakms.map)
file(STRINGS ${symbols} names)
# The names after the marker NOVAKMS_N are new since release 0.N.0. A program that uses them refuses
# to start with an older library.
foreach(version 5 4 3)
  list(FIND names "# NOVAKMS_${version}" marker_idx)
  list(SUBLIST names ${marker_idx} -1 added)
  list(POP_FRONT added)
  list(JOIN added ";\n    " added_${version})
  list(SUBLIST names 0 ${marker_idx} names)
endforeach()
list(JOIN names ";\n    " names)
# These requests have two layouts, and so two symbol versions (abi/stubs_former.h).
foreach(request derive rotate_key encrypt rewrap generate_data_key batch_cipher
    list_keys sign get_public_key sign_schnorr get_schnorr_key)
  set(grown descriptor init get_packed_size pack pack_to_buffer unpack free_unpacked)
  list(TRANSFORM grown PREPEND novakms__v1__${request}_request__)
  list(JOIN grown ";\n    " grown_${request})
endforeach()
file(CONFIGURE OUTPUT ${map} @ONLY CONTENT
  "NOVAKMS_0 {\n  global:\n    @names@;\n  local:\n    *;\n};\nNOVAKMS_1 {\n    @grown_derive@;\n} NOVAKMS_0;
NOVAKMS_2 {\n    @grown_rotate_key@;\n} NOVAKMS_1;
NOVAKMS_3 {\n    @grown_encrypt@;\n    @grown_rewrap@;\n    @grown_generate_data_key@;\n    @grown_batch_cipher@;
    @added_3@;\n} NOVAKMS_2;
NOVAKMS_4 {\n    @added_4@;\n} NOVAKMS_3;
NOVAKMS_5 {\n    @grown_list_keys@;\n    @grown_sign@;\n    @grown_get_public_key@;\n    @grown_sign_schnorr@;
    @grown_get_schnorr_key@;\n    @added_5@;\n} NOVAKMS_4;\n")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${symbols})

# The stubs again, this time for export.
set(gen ${CMAKE_SOURCE_DIR}/gen/novakms/v1)
set(stubs ${gen}/frame.pb-c.c ${gen}/keys.pb-c.c ${gen}/kms.pb-c.c ${gen}/node.pb-c.c)
add_library(novakms_stubs OBJECT ${stubs})
# Per-file options come last, so they override -fvisibility=hidden.
set_source_files_properties(${stubs} PROPERTIES COMPILE_OPTIONS "-w;-fvisibility=default")
target_include_directories(novakms_stubs PRIVATE ${CMAKE_SOURCE_DIR}/gen)
target_link_libraries(novakms_stubs PRIVATE ProtobufC::ProtobufC)

add_library(novakms SHARED $<TARGET_OBJECTS:libnovakms> $<TARGET_OBJECTS:novakms_stubs>
  abi/stubs_0_1.c abi/stubs_0_2.c abi/stubs_0_3.c abi/stubs_0_5.c)
target_link_libraries(novakms PRIVATE libnovakms nova_warnings)
target_link_options(novakms PRIVATE -Wl,--version-script=${map})
if(NOVA_SANITIZE STREQUAL "")
  target_link_options(novakms PRIVATE -Wl,-z,defs)
endif()
set_target_properties(novakms PROPERTIES
  LINKER_LANGUAGE C VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}
  LINK_DEPENDS ${map})

# The static library is a single object, so that its internal symbols cannot clash with a program's.
set(archive ${CMAKE_CURRENT_BINARY_DIR}/libnovakms.a)
set(modules rpc net registry ethereum odyn identity nitro attestation formats wire crypto auth_base base gen_nanopb)
set(module_files ${modules})
list(TRANSFORM module_files REPLACE "(.+)" "$<TARGET_FILE:\\1>")
# The release's mbedTLS (tools/release/mbedtls) has only archives, and its structs differ from the distribution's.
# Both libraries then contain it.
if(mbedtls_LIBRARY MATCHES "\\.a$")
  set(mbedtls_archives ${mbedtls_LIBRARY} ${mbedx509_LIBRARY} ${mbedcrypto_LIBRARY})
else()
  set(mbedtls_flags "-lmbedtls -lmbedx509 -lmbedcrypto")
endif()
add_custom_command(OUTPUT ${archive}
  COMMAND ${CMAKE_LINKER} -r -o novakms.o $<TARGET_OBJECTS:libnovakms> $<TARGET_OBJECTS:novakms_stubs>
    --start-group ${module_files} ${mbedtls_archives} $<TARGET_FILE:nanopb::protobuf-nanopb-static> --end-group
  COMMAND ${CMAKE_OBJCOPY} --wildcard --keep-global-symbols=${symbols}
    --remove-section=.gnu.lto_* --remove-section=.gnu.debuglto_* novakms.o
  COMMAND ${CMAKE_COMMAND} -E rm -f ${archive}
  COMMAND ${CMAKE_AR} rcs ${archive} novakms.o
  DEPENDS libnovakms novakms_stubs ${modules} ${mbedtls_archives} ${symbols}
  COMMENT "Linking libnovakms.a"
  COMMAND_EXPAND_LISTS VERBATIM)
add_custom_target(novakms_static ALL DEPENDS ${archive})
add_custom_target(sdk) # What its component installs.
add_dependencies(sdk novakms novakms_static)

file(RELATIVE_PATH prefix_from_pc
  /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
configure_file(novakms.pc.in novakms.pc @ONLY)

install(TARGETS novakms LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT sdk)
install(FILES ${archive} DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT sdk)
install(FILES novakms.h novakms_app.h novakms_children.h novakms_generations.h novakms_health.h
  novakms_keys.h novakms_usage.h
  DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT sdk)
install(FILES ${gen}/frame.pb-c.h ${gen}/keys.pb-c.h ${gen}/kms.pb-c.h ${gen}/node.pb-c.h ${gen}/reasons.h
  DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/novakms/v1 COMPONENT sdk)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/novakms.pc
  DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT sdk)
