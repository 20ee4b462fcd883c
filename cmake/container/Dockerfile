# SPDX-License-Identifier: BSD-3-Clause
# The development container of docs/platforms.md. Its build context is the folder cmake/.
FROM debian:13
COPY packages.sh packages.txt install_toolchain.sh /opt/coppice/
# apt's lists stay, because tests unpack servers from their packages without root.
RUN /opt/coppice/packages.sh build test lint container
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
RUN /opt/coppice/install_toolchain.sh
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
