FROM debian:12-slim AS base
COPY coppice-dev_*.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/coppice-dev_*.deb ca-certificates tini

FROM base AS build
RUN apt-get install -y --no-install-recommends g++ cmake ninja-build
COPY . /src
RUN cmake -S /src -B /build -G Ninja -DCMAKE_BUILD_TYPE=Release && cmake --build /build --target shop

FROM base
COPY --from=build /build/shop /usr/local/bin/shop
USER 10000:10000
WORKDIR /var/lib/coppice
