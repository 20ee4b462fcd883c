// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/coppice.hpp>

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace travel {

namespace http = coppice::http;
using namespace std::chrono_literals;

/// The body of the provider's `POST /charges`.
struct payment {
  std::string customer;
  std::string id;
  std::string card;
  int cents = 0;
};

/// The provider's response.
struct receipt {
  std::optional<std::string> charge{};  ///< its id; none: the card was declined
};

struct charge {
  static constexpr std::string_view name = "travel.charge";
  payment what;
  std::string request{};  ///< filled in by `start_activity`
  static constexpr auto idempotency_key = &charge::request;
  using reply = receipt;
};

/// The compensation for a charge, even for one whose outcome is unknown.
struct refund {
  static constexpr std::string_view name = "travel.refund";
  charge original;
  std::string request{};
  static constexpr auto idempotency_key = &refund::request;
  using reply = coppice::done;
};

/// Calls the payment provider. It has no state, and leaves retries to its activities.
class cashier : public coppice::reentrant_actor<charge, refund> {
 public:
  cashier(coppice::ref<http::fetch> web, std::string provider)
      : web_(std::move(web)), provider_(std::move(provider)) {}

  coppice::task<coppice::result<receipt>> on(const charge& job) {
    auto posting = ask(web_, post("/charges", job.request, http::to_json(job.what)), 2s);
    const auto response = co_await posting;
    if (!response) {
      co_return response.error();  // uses an attempt
    }
    if (response->status == 402) {
      co_return receipt{};  // a declined card is a reply, because a retry would not help
    }
    if (response->status != 200) {
      co_return unexpected(*response);
    }
    auto parsed = http::from_json<receipt>(response->body);
    if (parsed && !parsed->charge) {
      co_return coppice::fail("the provider's response names no charge");
    }
    co_return parsed;
  }

  coppice::task<coppice::result<coppice::done>> on(const refund& job) {
    // The provider answers a repeated idempotency key with its first response. This call therefore
    // finds the charge, or makes it before a delayed attempt can.
    auto charging = on(job.original);
    const auto charged = co_await charging;
    if (!charged) {
      co_return charged.error();
    }
    if (!charged->charge) {
      co_return coppice::done{};
    }
    const std::string path = "/charges/" + http::encoded(*charged->charge) + "/refund";
    auto posting = ask(web_, post(path, job.request, "{}"), 2s);
    const auto response = co_await posting;
    if (!response) {
      co_return response.error();
    }
    if (response->status != 200) {
      co_return unexpected(*response);
    }
    co_return coppice::done{};
  }

 private:
  http::fetch post(const std::string& path, const std::string& key, std::string body) const {
    return {.method = "POST",
            .url = provider_ + path,
            .headers = {{"Idempotency-Key", key}, {"Content-Type", "application/json"}},
            .body = std::move(body)};
  }

  static coppice::error unexpected(const http::response& response) {
    return coppice::fail("the provider responds with " + std::to_string(response.status));
  }

  const coppice::ref<http::fetch> web_;
  const std::string provider_;
};

}  // namespace travel
