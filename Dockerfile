# The image of one Ottla node: the binary, a shell, and the paths and commands of Kafka's images (docs/containers.md).
#
#   docker build --tag ottla:8.0.0 .        (Testcontainers read the tag as a version of Confluent's image)
#
# Both base images can be replaced, for machines that reach no image registry:
# ./scripts/docker-base-images.sh makes them from Debian's packages and the installed Rust toolchain.
# The build image has the version that rust-toolchain.toml pins. That file stays outside (.dockerignore): with it, rustup
# would download clippy and rustfmt, which a build does not need.
ARG BUILD_IMAGE=rust:1.100-slim-bookworm
ARG RUN_IMAGE=debian:bookworm-slim
# `dist` is for images that are published: it optimises the whole program at once, on one core. `release` is built much
# sooner, and docker-compose.yml asks for it.
ARG PROFILE=dist

# The workspace without its code.
FROM ${BUILD_IMAGE} AS manifests
WORKDIR /src
COPY Cargo.toml Cargo.lock ./
COPY benches/micro/Cargo.toml benches/micro/
COPY tests/features/Cargo.toml tests/features/
COPY tests/sim/Cargo.toml tests/sim/
COPY tests/tidy/Cargo.toml tests/tidy/
COPY src src
RUN find src -mindepth 2 -maxdepth 2 ! -name Cargo.toml -exec rm -r {} + \
    && for crate in src/ src/*/; do : > "${crate}lib.rs"; done && echo 'fn main() {}' > src/main.rs

# The dependencies are a stage of their own, so that a change of the source builds only the source.
FROM ${BUILD_IMAGE} AS dependencies
ARG PROFILE
WORKDIR /src
COPY --from=manifests /src ./
RUN cargo build --profile "$PROFILE" --locked --bin ottla && rm -rf src "target/$PROFILE/ottla"

FROM dependencies AS build
ARG PROFILE
COPY src src
# Packed relocations save 2.5 MB. They need glibc 2.36, which the image has and other machines may lack.
RUN touch src/*.rs src/*/lib.rs \
    && cargo rustc --profile "$PROFILE" --locked --bin ottla -- -C link-arg=-Wl,-z,pack-relative-relocs \
    && mv "target/$PROFILE/ottla" /ottla

FROM ${RUN_IMAGE} AS assembly
COPY deploy/image/packages.txt /src/deploy/image/
# A base image that has the packages needs no network.
RUN packages=$(cat /src/deploy/image/packages.txt) && { dpkg-query --status $packages >/dev/null 2>&1 \
    || { apt-get update && apt-get install --yes --no-install-recommends $packages; }; }
COPY LICENSE /src/
COPY cluster-configs /src/cluster-configs
COPY scripts/kafka /src/scripts/kafka
COPY deploy/image /src/deploy/image
COPY --from=build /ottla /ottla
RUN /src/deploy/image/assemble.sh /ottla /image

# tests/containers/folder_engine.py reads this stage, too.
FROM scratch
COPY --from=assembly /image /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/kafka/bin
ENV KAFKA_HOME=/opt/kafka
USER 65532:65532
WORKDIR /home/appuser
VOLUME /var/lib/ottla
EXPOSE 9092 8080
STOPSIGNAL SIGTERM
# No HEALTHCHECK: the image also runs tools, and Testcontainers for Node would wait for it instead of the ports.
ENTRYPOINT ["/usr/local/bin/docker-entrypoint.sh"]
