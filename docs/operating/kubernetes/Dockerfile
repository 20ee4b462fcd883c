FROM debian:12-slim AS build
COPY coppice-dev_*.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/coppice-dev_*.deb g++ ninja-build ca-certificates
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
RUN /usr/share/coppice/install_toolchain.sh
COPY . /src
RUN cmake -S /src -B /build -G Ninja -DCMAKE_BUILD_TYPE=Release && cmake --build /build --target shop

FROM debian:12-slim
COPY coppice-runtime_*.deb /tmp/
RUN apt-get update && apt-get install -y --no-install-recommends /tmp/coppice-runtime_*.deb ca-certificates \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/coppice/gcc/lib/libstdc++.so.6 /opt/coppice/gcc/lib/libgcc_s.so.1 /opt/coppice/gcc/lib/
COPY --from=build /etc/ld.so.conf.d/00-coppice-gcc.conf /etc/ld.so.conf.d/
RUN ldconfig
COPY --from=build /build/shop /usr/local/bin/shop
USER 10000:10000
WORKDIR /var/lib/coppice
