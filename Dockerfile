# SPDX-License-Identifier: Apache-2.0
# The node as it is deployed: the production build, and of Debian only the libraries it needs.
#
#   docker build -t nova-kms:latest .
#
# The platform builds it like this, without build arguments, so the defaults are the platform's: chain,
# contracts and app id (the trust roots, below) of its KMS. Whoever has another registry or app changes
# them here. It keeps ENV, WORKDIR and ENTRYPOINT, and ignores USER and EXPOSE: an enclave's program runs
# as root, and one port is reached, 8000. It adds a runtime of its own to the image.
#
# The node needs permission to lock its memory, which root in an enclave has. Elsewhere:
# docker run --ulimit memlock=-1:-1.
#
# tools/image runs these steps without Docker, and knows only FROM, ARG, ENV, WORKDIR, COPY, RUN,
# USER, EXPOSE and ENTRYPOINT.

# A tag can be moved. Whoever has a registry adds the digest that this tag has there:
# debian:13-slim@sha256:...
ARG BASE=debian:13-slim

# All packages of both stages, those of the base image included, come from the archive as it is today, with
# its security updates. With SNAPSHOT=20261201T000000Z they are those of that day, up or down: the same
# compiler and libraries, and with them the same node, whenever the image is built.
FROM ${BASE} AS base
ARG SNAPSHOT=
ARG DEBIAN_MIRROR=http://deb.debian.org/debian
ARG SECURITY_MIRROR=http://deb.debian.org/debian-security
RUN main="${DEBIAN_MIRROR}" security="${SECURITY_MIRROR}" options="" \
    && if [ -n "${SNAPSHOT}" ]; then \
        main="http://snapshot.debian.org/archive/debian/${SNAPSHOT}" \
        security="http://snapshot.debian.org/archive/debian-security/${SNAPSHOT}" \
        options="[check-valid-until=no] "; \
    fi \
    && rm -f /etc/apt/sources.list.d/* \
    && echo "deb ${options}${main} trixie main" > /etc/apt/sources.list \
    && echo "deb ${options}${security} trixie-security main" >> /etc/apt/sources.list \
    && printf 'Package: *\nPin: release o=Debian\nPin-Priority: 1001\n' > /etc/apt/preferences.d/one-day \
    && apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get dist-upgrade -y --allow-downgrades --no-install-recommends

FROM base AS build
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
    gcc libc6-dev cmake ninja-build pkgconf libmbedtls-dev nettle-dev libuv1-dev libnghttp2-dev libsodium-dev libssl-dev \
    libcurl4-openssl-dev libjansson-dev libprotobuf-c-dev libnanopb-dev libsecp256k1-dev libllhttp-dev uthash-dev
WORKDIR /nova-kms
COPY CMakeLists.txt ./
COPY gen gen/
COPY src src/
COPY tools tools/
ARG NOVA_KMS_CHAIN_ID=84532
ARG NOVA_KMS_APP_ID=49
ARG NOVA_KMS_APP_REGISTRY=0x0f68E6e699f2E972998a1EcC000c7ce103E64cc8
ARG NOVA_KMS_REGISTRY=0x6a28D24c9AEcdceC9B021ee6960FdDE592796af7
ARG NOVA_KMS_ODYN_URL=http://127.0.0.1:18000
# OFF leaves out the HTTP API and the takeover from Python and Rust nodes.
ARG NOVA_KMS_LEGACY=ON
RUN cmake -S . -B build -G Ninja -DNOVA_KMS_PRODUCTION=ON -DNOVA_TESTS=OFF \
    -DNOVA_KMS_CHAIN_ID="${NOVA_KMS_CHAIN_ID}" -DNOVA_KMS_APP_ID="${NOVA_KMS_APP_ID}" \
    -DNOVA_KMS_APP_REGISTRY="${NOVA_KMS_APP_REGISTRY}" -DNOVA_KMS_REGISTRY="${NOVA_KMS_REGISTRY}" \
    -DNOVA_KMS_ODYN_URL="${NOVA_KMS_ODYN_URL}" -DNOVA_KMS_LEGACY="${NOVA_KMS_LEGACY}" \
    && ninja -C build nova-kms \
    && cmake --install build --component node --prefix /image --strip

# ca-certificates is for the platform's runtime, which reads the chain for the node: it runs on these files,
# and without certificates it gets no block.
FROM base
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
    libsodium23 libssl3t64 libnettle8t64 libuv1t64 libcurl4t64 libjansson4 libprotobuf-c1 \
    libsecp256k1-2 libllhttp9.2 libnghttp2-14 ca-certificates \
    && rm -rf /var/lib/apt/lists/* /var/cache/* /var/log/* /tmp/*
COPY --from=build /image/bin/nova-kms /usr/local/bin/nova-kms
# The platform's runtime relays every connection, and has descriptors for about 500 of them. This limit applies
# twice: to HTTP connections and to TLS sessions. See docs/operators/deployment.md, "Connections".
ENV NODE_CONNECTIONS_MAX=192
WORKDIR /
USER 10001:10001
EXPOSE 8000 8443
ENTRYPOINT ["/usr/local/bin/nova-kms"]
