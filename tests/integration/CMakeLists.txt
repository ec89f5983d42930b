# Without nova_flags: a sanitizer is not up yet when it asks for the time first.
foreach(name wallclock mutenames dumpable smallwrites)
  add_library(${name} MODULE ${name}.c)
  set_target_properties(${name} PROPERTIES PREFIX "" LINK_LIBRARIES nova_warnings POSITION_INDEPENDENT_CODE ON)
endforeach()

# The node as -DNOVA_KMS_LEGACY=OFF and -DNOVA_KMS_TAKEOVER=OFF build it, for the price of one more link each: the
# *_none.c files define the hooks first, so the linker takes neither the real hooks nor their modules.
set(app ${CMAKE_SOURCE_DIR}/src/node/app)
foreach(name nova-kms-no-legacy nova-kms-no-takeover)
  add_executable(${name} ${app}/main.c ${app}/legacy_takeover_none.c)
  target_compile_definitions(${name} PRIVATE NOVA_KMS_VERSION="${PROJECT_VERSION}")
  target_link_libraries(${name} PRIVATE app nova_warnings)
endforeach()
target_sources(nova-kms-no-legacy PRIVATE ${app}/legacy_none.c)

# In the same way, the settings of two production builds for an AppRegistry: with all protections, and with none.
string(REPEAT 0 64 no_hash)
foreach(name nova-kms-protected nova-kms-unprotected)
  add_executable(${name} ${app}/main.c ${CMAKE_SOURCE_DIR}/src/node/config/production.c)
  target_compile_definitions(${name} PRIVATE NOVA_KMS_VERSION="${PROJECT_VERSION}" NOVA_KMS_CHAIN_ID=8453
    NOVA_KMS_APP_REGISTRY="0x6ac7ea33f8831ea9dcc53393aaa88b25a785dbf0" NOVA_KMS_REGISTRY="0x343c43a37d37dff08ae8c4a11544c718abb4fcf8"
    NOVA_KMS_PINNED_GENERATION="${no_hash}" NOVA_KMS_ODYN_URL="http://127.0.0.1:18000")
  target_link_libraries(${name} PRIVATE app nova_warnings)
endforeach()
target_compile_definitions(nova-kms-unprotected PRIVATE NOVA_KMS_APP_ID=2 NOVA_KMS_CHAIN_SOURCES=""
  NOVA_KMS_GENERATIONS="0x0000000000000000000000000000000000000000")
target_compile_definitions(nova-kms-protected PRIVATE NOVA_KMS_APP_ID=1
  NOVA_KMS_CHAIN_SOURCES="https://a.example,https://b.example,https://c.example"
  NOVA_KMS_GENERATIONS="0xf778b86fa74e846c4f0a1fbd1335fe81c00a0c91")
nova_embed(custodians_build_text keys/custodians.h ${CMAKE_CURRENT_SOURCE_DIR}/custodians.txt)
target_sources(nova-kms-protected PRIVATE ${app}/legacy_none.c ${app}/legacy_takeover_none.c custodians_build_text.c)
nova_omit_branches(nova-kms-protected ${CMAKE_CURRENT_SOURCE_DIR}/custodians.txt)

add_executable(connect_attested connect_attested.c)
target_link_libraries(connect_attested PRIVATE libnovakms nova_warnings)

# What `tools/test FILE` builds: every program and library that an integration test may use.
add_custom_target(integration)
add_dependencies(integration nova-kms nova-runtime novakmsctl novakms-agent novakms-bench odyn-sim sdk
  connect_attested nova-self-test wallclock mutenames dumpable smallwrites nova-kms-no-legacy nova-kms-no-takeover nova-kms-protected nova-kms-unprotected)
