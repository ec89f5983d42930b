# SPDX-License-Identifier: Apache-2.0
# A node's enclave, if you package the image with Enclaver yourself. The platform generates its own file and
# ignores this one. It is untested on Nitro hardware. See docs/platform/image.md, "Running the
# image yourself".
version: v1
name: nova-kms
target: nova-kms-enclave:latest

sources:
  app: nova-kms:latest # The Dockerfile's image.

defaults:
  cpu_count: 2
  memory_mb: 4096 # Enough for the default MAX_STORE_BYTES (1 GiB). With less, the node lowers that limit.

# Odyn: wallet, randomness, encryption. The node is built for this port (NOVA_KMS_ODYN_URL).
api:
  listen_port: 18000

# Odyn's public API: the platform fetches from it the attestation that makes the instance verified.
aux_api:
  listen_port: 18001

# Passed through as TCP.
ingress:
  - listen_port: 8443 # The node terminates TLS (NODE_RPC_LISTEN).
  - listen_port: 8000 # For a TLS-terminating reverse proxy (NODE_HTTP_LISTEN).
  - listen_port: 18001 # aux_api.

# The chain that the light client reads, and the other nodes, whose hosts only the registry knows: names,
# which the first matches, or addresses.
egress:
  allow:
    - "**"
    - "0.0.0.0/0"
    - "::/0"

# The node trusts this light client, and accepts only one on loopback (HELIOS_RPC_URL).
helios_rpc:
  enabled: true
  chains:
    - name: "L2-base-sepolia"
      network_id: "84532"
      kind: opstack
      network: base-sepolia
      execution_rpc: "https://sepolia.base.org"
      local_rpc_port: 18545

# No storage: the service keeps nothing.
