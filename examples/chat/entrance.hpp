// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "validation.hpp"
#include "visitor.hpp"

#include <coppice/actors/reentrant.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <utility>

namespace chat {

/// Passes each request on to the router, and starts a `visitor` for each WebSocket that the router
/// has accepted.
class entrance : public coppice::reentrant_actor<coppice::http::request> {
 public:
  entrance(rooms all, coppice::ref<coppice::http::request> router)
      : rooms_(std::move(all)), router_(std::move(router)) {}

  coppice::task<coppice::result<coppice::http::response>> on(coppice::http::request request) {
    auto routing = ask(router_, request, 10s);
    auto response = co_await routing;
    if (response && response->status == 101) {
      // The router has checked the origin and the caller. Each record becomes a text frame.
      const auto socket = response->records;
      if (!coppice::spawn_child<visitor>(*this, {}, rooms_, check_caller(request).value(),
                                         socket)) {
        socket->end();
      }
    }
    co_return response;
  }

 private:
  const rooms rooms_;
  const coppice::ref<coppice::http::request> router_;
};

}  // namespace chat
