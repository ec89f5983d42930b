# The options for what the node keeps of the Python and Rust nodes. Sets NOVA_HAS_TAKEOVER.
option(NOVA_KMS_LEGACY "Build the HTTP API and the takeover into the node" ON)
# Not an option(): its cached default would ignore a later change of NOVA_KMS_LEGACY.
set(NOVA_KMS_TAKEOVER "" CACHE STRING "Build the takeover into the node: ON, OFF, or empty to follow NOVA_KMS_LEGACY")

string(TOUPPER "${NOVA_KMS_TAKEOVER}" NOVA_HAS_TAKEOVER)
if(NOVA_HAS_TAKEOVER STREQUAL "")
  set(NOVA_HAS_TAKEOVER ${NOVA_KMS_LEGACY})
elseif(NOT NOVA_HAS_TAKEOVER MATCHES "^(ON|OFF|TRUE|FALSE|YES|NO|1|0)$")
  message(FATAL_ERROR "NOVA_KMS_TAKEOVER=${NOVA_KMS_TAKEOVER}: not allowed; it must be ON, OFF or empty")
elseif(NOVA_HAS_TAKEOVER AND NOT NOVA_KMS_LEGACY)
  message(FATAL_ERROR "NOVA_KMS_TAKEOVER=${NOVA_KMS_TAKEOVER}: not allowed; it needs NOVA_KMS_LEGACY=ON")
endif()
