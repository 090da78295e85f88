# An image with only the static binary: docker build -f packaging/Dockerfile -t messenger .
#   docker run --rm -v "$PWD:/work" -w /work messenger test -w echo --bin ./my-node
# For nodes that need an interpreter, copy the binary into an image that has it:
#   COPY --from=messenger /messenger /usr/local/bin/
FROM rust:1-alpine AS build
RUN apk add --no-cache musl-dev
WORKDIR /build
COPY . .
RUN cargo build --release --locked && strip target/release/messenger

FROM scratch
COPY --from=build /build/target/release/messenger /messenger
COPY --from=build /build/LICENSE /LICENSE
LABEL org.opencontainers.image.licenses="MIT AND CDDL-1.0" \
      org.opencontainers.image.description="Includes inferno (CDDL-1.0): https://github.com/jonhoo/inferno"
ENTRYPOINT ["/messenger"]
