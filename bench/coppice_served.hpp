// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "coppice_nodes.hpp"
#include "process.hpp"

#include <coppice/runtime/http/listener.hpp>

#include <array>
#include <chrono>
#include <functional>
#include <string>

/// An HTTP server in another process, and load for it.
namespace coppice::bench {

using tell = std::function<void(const std::string& address)>;

/// Tells where the door listens.
class porter : public actor<> {
 public:
  porter(ref<http::get_listener_state> door, const tell* where)
      : door_(std::move(door)), where_(where) {}
  task<> started() {
    auto looking = ask(door_, http::get_listener_state{}, 5s);
    const auto seen = co_await looking;
    (*where_)(seen.value().address);
  }

 private:
  ref<http::get_listener_state> door_;
  const tell* where_;
};

class served {
 public:
  explicit served(const std::function<void(const tell&)>& body)
      : pipe_(make_pipe()), process_([this, &body] {
          body([this](const std::string& address) {
            check(::write(pipe_[1], address.data(), address.size()) > 0, "nobody wants to know");
          });
        }) {
    std::array<char, 64> text{};
    const auto got = ::read(pipe_[0], text.data(), text.size());
    check(got > 0, "the server has not started");
    url_ = "http://" + std::string{text.data(), static_cast<std::size_t>(got)} + "/";
  }
  ~served() {
    ::close(pipe_[0]);
    ::close(pipe_[1]);
  }
  served(const served&) = delete;
  served& operator=(const served&) = delete;

  const std::string& url() const { return url_; }

 private:
  static std::array<int, 2> make_pipe() {
    std::array<int, 2> ends{};
    check(::pipe2(ends.data(), O_CLOEXEC) == 0, "cannot create a pipe");
    return ends;
  }

  std::array<int, 2> pipe_;
  forked process_;
  std::string url_;
};

/// Requests per second. `script`: a Lua file that describes the request; empty: a GET.
inline double asked_by_wrk(const std::string& url, std::uint32_t at_a_time,
                           std::chrono::seconds measured, const std::string& script = {}) {
  strings command{"wrk", "-t1", "-c" + std::to_string(at_a_time),
                  "-d" + std::to_string(measured.count()), url};
  if (!script.empty()) command.insert(command.end() - 1, {"-s", script});
  const auto told = run(command, 30s);
  constexpr std::string_view label = "Requests/sec:";
  const auto at = told.output.find(label);
  check(told.failure.empty() && at != std::string::npos,
        "wrk (Debian: wrk) has not measured: " + told.failure + told.output);
  check(told.output.find("Non-2xx") == std::string::npos, "requests have failed: " + told.output);
  return std::stod(told.output.substr(at + label.size()));
}

}  // namespace coppice::bench
