# SPDX-License-Identifier: Apache-2.0
# The static agent and novakmsctl for 64-bit ARM, cross-compiled on x86-64. At the top of the repository:
#
#   docker build --target toolchain -t nova-toolchain .
#   docker build -f tools/release/arm64/Dockerfile --output DIR .
#
# `tools/release/image --target programs-arm64` does both with buildah. These stages are not in the node's Dockerfile,
# because some builders run every stage of a file, and the node's image must not depend on ARM's packages.
ARG TOOLCHAIN=nova-toolchain

FROM ${TOOLCHAIN} AS build
# glibc is libc6-dev:arm64, because the copy that the cross compiler recommends gets no security updates.
RUN dpkg --add-architecture arm64 && apt-get update --error-on=any \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends gcc-aarch64-linux-gnu qemu-user \
    libc6-dev:arm64 pkgconf:arm64 nettle-dev:arm64 libgmp-dev:arm64 libsodium-dev:arm64 \
    libsecp256k1-dev:arm64/trixie-backports libuv1-dev:arm64 libnghttp2-dev:arm64 libllhttp-dev:arm64 \
    libjansson-dev:arm64 libprotobuf-c-dev:arm64 libnanopb-dev:arm64
COPY tools/release/arm64/toolchain.cmake /usr/local/src/
ENV CMAKE_TOOLCHAIN_FILE=/usr/local/src/toolchain.cmake PKG_CONFIG=aarch64-linux-gnu-pkg-config
ARG DEBIAN_MIRROR
ARG SNAPSHOT_MIRROR
ARG MBEDTLS_MIRROR
RUN rm -r /opt/mbedtls && /usr/local/src/mbedtls /opt/mbedtls
RUN rm -r /opt/libcurl && /usr/local/src/libcurl /opt/libcurl
COPY . ./
RUN cmake -S . -B build -G Ninja -DNOVA_STATIC=ON -DNOVA_TESTS=OFF -DNOVA_LINES_ONLY=ON \
    && tools/release/install build /programs novakms-agent novakmsctl && ninja -C build novakms-agent-development

FROM scratch
COPY --from=build /programs/ /
# Only for tools/release/arm64/test. This QEMU is static, and Debian 12's lacks system calls that the agent needs.
COPY --from=build /usr/bin/qemu-aarch64 /nova-kms/build/bin/novakms-agent-development /testing/
