FROM debian:forky-slim AS build
COPY coppice-dev_*.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/coppice-dev_*.deb g++ ninja-build ca-certificates
# Debian has no CMake 4.4 yet.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
RUN micromamba create --yes --quiet --prefix /opt/cmake --override-channels -c conda-forge cmake=4.4
RUN ln -s /opt/cmake/bin/cmake /usr/local/bin/
COPY . /src
RUN cmake -S /src -B /build -G Ninja -DCMAKE_BUILD_TYPE=Release && cmake --build /build --target shop

FROM debian:forky-slim
COPY coppice-runtime_*.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/coppice-runtime_*.deb ca-certificates \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /build/shop /usr/local/bin/shop
USER 10000:10000
WORKDIR /var/lib/coppice
