# The trust roots of a production build: fixed here; the environment cannot change them.
set(NOVA_KMS_CHAIN_ID 84532 CACHE STRING "Chain id of a production build")
set(NOVA_KMS_APP_ID 49 CACHE STRING "KMS app id of a production build")
set(NOVA_KMS_APP_REGISTRY 0x0f68E6e699f2E972998a1EcC000c7ce103E64cc8 CACHE STRING
  "NovaAppRegistry of a production build")
set(NOVA_KMS_REGISTRY 0x6a28D24c9AEcdceC9B021ee6960FdDE592796af7 CACHE STRING
  "KMSRegistry of a production build")
set(NOVA_KMS_GENERATIONS "" CACHE STRING "KMSGenerations of a production build; empty for none")
set(NOVA_KMS_PINNED_GENERATION "" CACHE STRING
  "Hash of the generation that a production build pins; empty for none")
set(NOVA_KMS_ODYN_URL http://127.0.0.1:18000 CACHE STRING "The enclave's Odyn, on loopback")

# Checks an option now. An invalid value would otherwise show only when the node starts.
function(nova_require option pattern allowed)
  if(NOT "${${option}}" MATCHES "^${pattern}$")
    message(FATAL_ERROR "${option}=${${option}}: not allowed; it must be ${allowed}")
  endif()
endfunction()
string(REPEAT "[0-9]?" 17 digits)
foreach(option NOVA_KMS_CHAIN_ID NOVA_KMS_APP_ID)
  nova_require(${option} "[1-9]${digits}" "a whole number from 1, at most 18 digits")
endforeach()
string(REPEAT "[0-9a-fA-F]" 40 address)
nova_require(NOVA_KMS_APP_REGISTRY "0x${address}" "0x and 40 hex digits")
nova_require(NOVA_KMS_REGISTRY "0x${address}" "0x and 40 hex digits")
if("${NOVA_KMS_GENERATIONS}" STREQUAL "")
  set(NOVA_KMS_GENERATIONS 0x0000000000000000000000000000000000000000)
endif()
nova_require(NOVA_KMS_GENERATIONS "0x${address}" "0x and 40 hex digits, or empty")
if("${NOVA_KMS_PINNED_GENERATION}" STREQUAL "")
  string(REPEAT 0 64 NOVA_KMS_PINNED_GENERATION)
elseif(NOVA_KMS_GENERATIONS MATCHES "^0x0+$")
  message(FATAL_ERROR "NOVA_KMS_PINNED_GENERATION needs NOVA_KMS_GENERATIONS")
endif()
string(REPEAT "[0-9a-fA-F]" 64 hash)
nova_require(NOVA_KMS_PINNED_GENERATION "(0x)?${hash}" "64 hex digits, or empty")
string(REPLACE 0x "" NOVA_KMS_PINNED_GENERATION ${NOVA_KMS_PINNED_GENERATION})
nova_require(NOVA_KMS_ODYN_URL "http://(127\\.0\\.0\\.1|\\[::1\\]|localhost):[0-9]+"
  "http:// and 127.0.0.1, [::1] or localhost, with a port")

if(NOVA_KMS_PRODUCTION)
  set(build_sources config_production.c start_production.c)
else()
  set(build_sources config_development.c dev.c dev_data.c dev_generations.c start_development.c)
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
  SOURCES approvals.c args.c attestation.c audit.c authority.c config.c data.c driver.c hash_tx.c node.c on_chain.c owners.c post.c privileges.c signals.c tasks.c tls.c
    rotation.c watch.c condition.c ${build_sources}
  MODULES admission approval ${legacy_modules} pages platform http rotator recovery cluster service attest rpc net registry odyn identity backup keys audit auth rotation bootstrap consensus replica store
    crypto base
  LIBRARIES Uv::Uv Threads::Threads)
if(NOVA_KMS_PRODUCTION)
  target_compile_definitions(app PUBLIC
    NOVA_KMS_CHAIN_ID=${NOVA_KMS_CHAIN_ID} NOVA_KMS_APP_ID=${NOVA_KMS_APP_ID}
    NOVA_KMS_APP_REGISTRY="${NOVA_KMS_APP_REGISTRY}" NOVA_KMS_REGISTRY="${NOVA_KMS_REGISTRY}"
    NOVA_KMS_PINNED_GENERATION="${NOVA_KMS_PINNED_GENERATION}"
    NOVA_KMS_GENERATIONS="${NOVA_KMS_GENERATIONS}" NOVA_KMS_ODYN_URL="${NOVA_KMS_ODYN_URL}")
endif()

nova_program(nova-kms SOURCES main.c OLD_FOLDER src)
target_compile_definitions(nova-kms PRIVATE NOVA_KMS_VERSION="${PROJECT_VERSION}")
target_link_libraries(nova-kms PRIVATE app nova_warnings)
nova_accelerate(nova-kms)
# Link-time optimization for the modules that every call goes through. None of them may contain development
# code: tools/release/build-and-test detects such code by its function names, which inlining would hide.
nova_optimize_together(nova-kms base crypto wire store auth audit keys net rpc service)
nova_list_libraries(app nova-kms)
install(TARGETS nova-kms DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT node)
install(FILES nova-kms.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT node)
