# SPDX-License-Identifier: BSD-3-Clause
# The development container of docs/platforms.md. Its build context is the folder cmake/.
FROM debian:forky
COPY packages.sh packages.txt /opt/coppice/
# apt's lists stay, because tests unpack servers from their packages without root.
RUN /opt/coppice/packages.sh build test lint container
# Debian has no CMake 4.4 yet.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
RUN micromamba create --yes --quiet --prefix /opt/cmake --override-channels -c conda-forge cmake=4.4
RUN ln -s /opt/cmake/bin/cmake /opt/cmake/bin/ctest /opt/cmake/bin/cpack /usr/local/bin/
ARG USER_ID=1000
RUN id developer 2>/dev/null || useradd --create-home --shell /bin/bash --uid "$USER_ID" developer
# A new volume gets the owner of the folder on which it is mounted.
RUN install -d -o developer -g developer /coppice/build
ENV CCACHE_DIR=/coppice/build/ccache
USER developer
WORKDIR /coppice
# The demo and the tests kill processes, whose children need an init process that reaps them.
ENTRYPOINT ["tini", "-s", "--"]
CMD ["bash"]
