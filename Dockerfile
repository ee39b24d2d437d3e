# The image of one Ottla node: the binary and the C library, run as nobody in particular.
#
# Both base images can be replaced, for machines that reach no image registry:
# ./scripts/docker-base-images.sh makes them from Debian's packages and the installed Rust toolchain.
# The build image has the version that rust-toolchain.toml pins. That file stays outside (.dockerignore): with it, rustup
# would download clippy and rustfmt, which a build does not need.
ARG BUILD_IMAGE=rust:1.95-slim-bookworm
ARG RUN_IMAGE=debian:bookworm-slim
# `dist` is for images that are published: it optimises the whole program at once, on one core. `release` is built much
# sooner, and docker-compose.yml asks for it.
ARG PROFILE=dist

# The dependencies are a stage of their own, so that a change of the source builds only the source.
FROM ${BUILD_IMAGE} AS dependencies
ARG PROFILE
WORKDIR /src
COPY Cargo.toml Cargo.lock ./
RUN sed -i '/^\[\[bench\]\]/,/^$/d' Cargo.toml \
    && mkdir src && echo 'fn main() {}' > src/main.rs && touch src/lib.rs \
    && cargo build --profile "$PROFILE" --locked --bin ottla && rm -rf src "target/$PROFILE/ottla"

FROM dependencies AS build
ARG PROFILE
COPY src src
RUN touch src/lib.rs src/main.rs \
    && cargo build --profile "$PROFILE" --locked --bin ottla && mv "target/$PROFILE/ottla" /ottla

FROM ${RUN_IMAGE}
COPY --from=build /ottla /usr/local/bin/ottla
COPY cluster-configs/compose.properties /etc/ottla/server.properties
# A new volume takes the owner of what it covers.
RUN mkdir -p /var/lib/ottla && chown 65532:65532 /var/lib/ottla
USER 65532:65532
VOLUME /var/lib/ottla
EXPOSE 9092 8080
STOPSIGNAL SIGTERM
ENTRYPOINT ["ottla"]
CMD ["broker", "--config", "/etc/ottla/server.properties"]
