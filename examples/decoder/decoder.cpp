// SPDX-License-Identifier: BSD-3-Clause
// Serves an unsafe C library over HTTP. Its segfaults and endless loops fail only their requests.
//
//     decoder --listen 127.0.0.1:8080 &
//     curl 127.0.0.1:8080/decode/3a2b          # {"text":"aaabb"}
//     curl 127.0.0.1:8080/decode/900000000a    # 500, and a stack trace in the log
//     curl 127.0.0.1:8080/decode/a             # the same after two seconds
#include <coppice/coppice.hpp>

#include "rle.h"

using namespace coppice;
using namespace std::chrono_literals;

struct decoded {
  std::string text;
};
struct decode {
  std::string input;
  using reply = decoded;
};

class decoder : public actor<decode> {
 public:
  decoded on(const decode& d) {
    std::vector<char> output(256);
    rle_decode(d.input.c_str(), output.data());
    return {output.data()};
  }
};

int main(int argc, char** argv) {
  program service{"decoder", "Decodes run-length text."};
  http::listener_options listener;
  service.option("--listen", listener.address, "where the API listens");
  return service.run(argc, argv, [&listener](children& top) {
    const ref<decode> decoders =
        top.isolated<decoder>({.id = "decoders", .replicas = 4, .max_in_flight = 1},
                              {.handler_limit = 2s, .memory_bytes = 512 << 20});
    http::routes api;
    api.get<decode>("/decode/{input}", decoders);
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
