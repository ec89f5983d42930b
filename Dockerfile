# SPDX-License-Identifier: Apache-2.0
# The node as it is deployed: one static program in an otherwise empty image.
#
#   docker build -t nova-kms:latest .
#   docker build --target programs --output DIR .    the static agent, novakmsctl and development node
#
# The platform passes no build arguments, so the defaults below are the chain, the contracts and the app id of the
# platform's KMS. Change them here for another registry or app. The platform keeps ENV, WORKDIR and ENTRYPOINT,
# ignores EXPOSE, and adds its own runtime to the image.
#
# Do not add USER. The platform's newer runtime applies it, and in an enclave only root may lock the node's memory.
# The node drops root itself. Outside an enclave: docker run --ulimit memlock=-1:-1.
#
# tools/release/image builds this file with buildah, and needs neither Docker nor a container registry.
# tools/release/enclave builds the enclave image file for plain AWS Nitro, without the platform. It passes a
# cluster's configuration folder as build arguments, so that this file needs no change.

# A tag can be moved. To pin the image, add its digest: debian:13-slim@sha256:...
ARG BASE=debian:13-slim

# By default all packages, including those of the base image, are today's, with their security updates. With
# SNAPSHOT=20270101T000000Z they are those of that day, so the image is the same whenever it is built.
FROM ${BASE} AS toolchain
ARG SNAPSHOT=
ARG DEBIAN_MIRROR=http://deb.debian.org/debian
ARG SECURITY_MIRROR=http://deb.debian.org/debian-security
ARG SNAPSHOT_MIRROR=http://snapshot.debian.org
RUN main="${DEBIAN_MIRROR}" security="${SECURITY_MIRROR}" options="" \
    && if [ -n "${SNAPSHOT}" ]; then \
        main="${SNAPSHOT_MIRROR}/archive/debian/${SNAPSHOT}" \
        security="${SNAPSHOT_MIRROR}/archive/debian-security/${SNAPSHOT}" \
        options="[check-valid-until=no] "; \
    fi \
    && rm -f /etc/apt/sources.list.d/* \
    && for type in deb deb-src; do \
        echo "${type} ${options}${main} trixie main" \
        && echo "${type} ${options}${main} trixie-backports main" \
        && echo "${type} ${options}${security} trixie-security main"; \
    done > /etc/apt/sources.list \
    && printf 'Package: *\nPin: release o=Debian\nPin-Priority: 1001\n' > /etc/apt/preferences.d/one-day \
    && apt-get update --error-on=any \
    && DEBIAN_FRONTEND=noninteractive apt-get dist-upgrade -y --allow-downgrades --no-install-recommends
# Only tools/release/image uses ccache, and only tools/release/build-and-test uses cmocka.
# apt takes a package from the backports only where they are named: here, and in tools/release/libcurl.
RUN DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
    gcc libc6-dev cmake ninja-build pkgconf dpkg-dev bzip2 ca-certificates ccache libcmocka-dev \
    nettle-dev libgmp-dev libsodium-dev libsecp256k1-dev/trixie-backports libuv1-dev libnghttp2-dev libllhttp-dev \
    libjansson-dev libprotobuf-c-dev libnanopb-dev uthash-dev
# Debian's mbedTLS is not installed, so nothing can link it by mistake.
ENV CMAKE_PREFIX_PATH=/opt/mbedtls:/opt/libcurl
COPY tools/release/library.sh /usr/local/src/
COPY tools/release/fetch /usr/local/src/
COPY tools/release/mbedtls /usr/local/src/
ARG MBEDTLS_MIRROR=https://github.com/Mbed-TLS/mbedtls/releases/download
RUN /usr/local/src/mbedtls /opt/mbedtls
COPY tools/release/libcurl /usr/local/src/
RUN /usr/local/src/libcurl /opt/libcurl
WORKDIR /nova-kms

FROM toolchain AS sources
COPY CMakeLists.txt ./
COPY LICENSE ./
COPY gen gen/
COPY src src/
COPY tools tools/

FROM sources AS build-programs
RUN cmake -S . -B build -G Ninja -DNOVA_STATIC=ON -DNOVA_TESTS=OFF \
    && tools/release/install build /programs nova-kms novakms-agent novakmsctl odyn-sim

FROM scratch AS programs
COPY --from=build-programs /programs/ /

FROM sources AS build-self-test
RUN cmake -S . -B build -G Ninja -DNOVA_STATIC=ON -DNOVA_TESTS=OFF -DNOVA_KMS_PRODUCTION=ON \
    && tools/release/install --nitro build /nitro nova-self-test

FROM scratch AS self-test
COPY --from=build-self-test /nitro/ /
ENTRYPOINT ["/usr/local/bin/nova-self-test"]

FROM sources AS build
ARG NOVA_KMS_CHAIN_ID=84532
ARG NOVA_KMS_APP_ID=49
ARG NOVA_KMS_APP_REGISTRY=0x0f68E6e699f2E972998a1EcC000c7ce103E64cc8
ARG NOVA_KMS_REGISTRY=0x6a28D24c9AEcdceC9B021ee6960FdDE592796af7
# The address of KMSGenerations. Without it, the master secret cannot be rotated.
ARG NOVA_KMS_GENERATIONS=
# The newest generation's hash, which `novakmsctl upgrade` prints. Nodes then accept no other branch.
ARG NOVA_KMS_PINNED_GENERATION=
# Three to five https:// RPC servers, separated by commas, whose majority the node believes. Their certificate
# authorities are in src/node/config/chain-sources.pem. Without them, the node reads Helios.
ARG NOVA_KMS_CHAIN_SOURCES=
ARG NOVA_KMS_ODYN_URL=http://127.0.0.1:18000
# OFF leaves out the HTTP API and the takeover from Python and Rust nodes.
ARG NOVA_KMS_LEGACY=ON
# OFF leaves out only the takeover, which a new cluster never needs. Empty follows NOVA_KMS_LEGACY.
ARG NOVA_KMS_TAKEOVER=
RUN cmake -S . -B build -G Ninja -DNOVA_STATIC=ON -DNOVA_TESTS=OFF -DNOVA_KMS_PRODUCTION=ON \
    -DNOVA_KMS_CHAIN_ID="${NOVA_KMS_CHAIN_ID}" -DNOVA_KMS_APP_ID="${NOVA_KMS_APP_ID}" \
    -DNOVA_KMS_APP_REGISTRY="${NOVA_KMS_APP_REGISTRY}" -DNOVA_KMS_REGISTRY="${NOVA_KMS_REGISTRY}" \
    -DNOVA_KMS_GENERATIONS="${NOVA_KMS_GENERATIONS}" \
    -DNOVA_KMS_PINNED_GENERATION="${NOVA_KMS_PINNED_GENERATION}" \
    -DNOVA_KMS_CHAIN_SOURCES="${NOVA_KMS_CHAIN_SOURCES}" \
    -DNOVA_KMS_ODYN_URL="${NOVA_KMS_ODYN_URL}" -DNOVA_KMS_LEGACY="${NOVA_KMS_LEGACY}" \
    -DNOVA_KMS_TAKEOVER="${NOVA_KMS_TAKEOVER}" \
    && tools/release/install --image build /image nova-kms

FROM build AS build-enclave
RUN tools/release/install --nitro build /nitro nova-kms nova-runtime

# tools/release/enclave packs /rootfs. It adds the folder's settings, or the ENV lines of a fork's last stage. Only the
# limit of connections depends on the runtime, so this stage overrides it: nova-runtime relays 2,048 for each port.
FROM scratch AS enclave
COPY --from=build-enclave /nitro/ /
ENV NODE_CONNECTIONS_MAX=1024
ENTRYPOINT ["/usr/local/bin/nova-runtime", "/usr/local/bin/nova-kms"]

FROM scratch
COPY --from=build /image/ /
# The platform's runtime relays every connection, and has descriptors for about 500 of them. This limit applies
# twice: to HTTP connections and to TLS sessions. See docs/platform/image.md, "Connections".
ENV NODE_CONNECTIONS_MAX=192
WORKDIR /
EXPOSE 8000 8443
ENTRYPOINT ["/usr/local/bin/nova-kms"]
