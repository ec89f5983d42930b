# The trust roots of a production build: fixed here, whatever its environment says.
set(NOVA_KMS_CHAIN_ID 84532 CACHE STRING "Chain id of a production build")
set(NOVA_KMS_APP_ID 49 CACHE STRING "KMS app id of a production build")
set(NOVA_KMS_APP_REGISTRY 0x0f68E6e699f2E972998a1EcC000c7ce103E64cc8 CACHE STRING
  "NovaAppRegistry of a production build")
set(NOVA_KMS_REGISTRY 0x6a28D24c9AEcdceC9B021ee6960FdDE592796af7 CACHE STRING
  "KMSRegistry of a production build")
set(NOVA_KMS_ODYN_URL http://127.0.0.1:18000 CACHE STRING "The enclave's Odyn, on loopback")

# A wrong one would be found out only when the node starts.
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
nova_require(NOVA_KMS_ODYN_URL "http://(127\\.0\\.0\\.1|\\[::1\\]|localhost):[0-9]+"
  "http:// and 127.0.0.1, [::1] or localhost, with a port")

if(NOVA_KMS_PRODUCTION)
  set(build_sources config_production.c start_production.c)
else()
  set(build_sources config_development.c dev.c dev_data.c start_development.c)
endif()
nova_room(node
  SOURCES args.c authority.c config.c driver.c hash_tx.c node.c on_chain.c post.c signals.c tasks.c tls.c
    watch.c web.c ${build_sources}
  ROOMS takeover nova http recovery cluster service rpc net registry identity backup keys auth bootstrap agree replica store
    crypto base
  LIBRARIES Uv::Uv Threads::Threads)
if(NOVA_KMS_PRODUCTION)
  target_compile_definitions(node PUBLIC
    NOVA_KMS_CHAIN_ID=${NOVA_KMS_CHAIN_ID} NOVA_KMS_APP_ID=${NOVA_KMS_APP_ID}
    NOVA_KMS_APP_REGISTRY="${NOVA_KMS_APP_REGISTRY}" NOVA_KMS_REGISTRY="${NOVA_KMS_REGISTRY}"
    NOVA_KMS_ODYN_URL="${NOVA_KMS_ODYN_URL}")
endif()
