# docs/virtual-time.md has the commands for the target `toolbox`, and .ci/container runs them.
# The toolbox has a build with glibc, as the tests do. Both of its stages need the same release of Debian.
FROM rust:1-slim-trixie AS build
WORKDIR /build
COPY . .
RUN cargo build --release --locked && strip target/release/messenger

# A shell with messenger, Python, Go and Node.js. Mount the folder that contains your projects, and not a single project:
# `messenger new ../4-counter` writes beside the current one, and only a mounted folder outlasts the container.
FROM debian:trixie-slim AS toolbox
# `go build -race` needs the C compiler, and Go's modules need the certificates.
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates gcc git golang-go libc6-dev nodejs python3 \
 && rm -rf /var/lib/apt/lists/*
# `docker run --user` can select any id, and Go needs a home for its cache.
RUN useradd --create-home --shell /bin/bash user \
 && chmod 1777 /home/user \
 && printf '%s\n' 'PS1="container:\W\$ "' > /home/user/.bashrc
# Docker Desktop can show another owner for a project, and `go build` fails if git refuses its folder.
RUN git config --system safe.directory '*'
ENV HOME=/home/user LANG=C.UTF-8
COPY --from=build /build/target/release/messenger /usr/local/bin/messenger
COPY --from=build /build/LICENSE /usr/local/share/doc/messenger/LICENSE
LABEL org.opencontainers.image.description="Messenger (MIT) includes inferno (CDDL-1.0): https://github.com/jonhoo/inferno"
USER user
CMD ["bash"]

FROM rust:1-alpine AS build-static
RUN apk add --no-cache musl-dev
WORKDIR /build
COPY . .
RUN cargo build --release --locked && strip target/release/messenger

# The default target has only the static binary. To add it to the image of your node:
#   COPY --from=messenger /messenger /usr/local/bin/
FROM scratch
COPY --from=build-static /build/target/release/messenger /messenger
COPY --from=build-static /build/LICENSE /LICENSE
LABEL org.opencontainers.image.licenses="MIT AND CDDL-1.0" \
      org.opencontainers.image.description="Includes inferno (CDDL-1.0): https://github.com/jonhoo/inferno"
ENTRYPOINT ["/messenger"]
