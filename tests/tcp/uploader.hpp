// SPDX-License-Identifier: BSD-3-Clause
// The manual's TCP client.
#pragma once

#include <coppice/actors/postpone.hpp>
#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <string>
#include <utility>

namespace manual_client {

namespace tcp = coppice::tcp;

struct report {
  std::string text;
};

class uploader : public coppice::actor<tcp::frame, report> {
 public:
  explicit uploader(std::string server) : address_(std::move(server)) {}

  void started() {
    coppice::postpone<report>(*this, true);
    const tcp::connect_options options{.address = address_, .delimiter = "\n"};
    tcp::connect(*this, options).then([this](const coppice::result<tcp::socket>& connected) {
      socket_ = connected.value();  // an error makes the actor fail
      socket_.write("ping");
    });
  }
  void on(const tcp::frame&) { coppice::postpone<report>(*this, false); }
  coppice::task<> on(const report& r) {
    socket_.write(r.text);
    auto sending = socket_.room(*this);
    const auto sent = co_await sending;
  }

 private:
  std::string address_;
  tcp::socket socket_;
};

inline coppice::ref<report> add_uploader(coppice::children& top, const std::string& address) {
  const auto reports = top.add<uploader>(
      {.id = "uploader", .backoff = {.max_attempts = 1'000'000}, .park = true}, address);
  return reports;
}

}  // namespace manual_client
