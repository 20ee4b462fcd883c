// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/client_socket_private.hpp>

#include <coppice/runtime/http/server_clock_private.hpp>

#include <algorithm>
#include <optional>
#include <utility>

namespace coppice::http {

using transport_status = tcp::transport::status;

client_socket::client_socket(unique_fd socket, std::string peer, detail::io_poller& poller,
                             std::shared_ptr<const wire::tls_context> tls)
    : expected_tls_(std::move(tls)) {
  auto opened = std::make_unique<tcp::socket_transport>(std::move(socket), std::move(peer), &poller,
                                                        read_bytes);
  plain_ = opened.get();
  link_ = std::move(opened);
  plain_->set_costly(expected_tls_ != nullptr);
}

void client_socket::on_ready(detail::io_event what) noexcept {
  if (what == detail::io_event::input) {
    is_readable_ = true;
    awaits_input_ = false;
  } else if (what == detail::io_event::output) {
    is_writable_ = true;
    awaits_output_ = false;
  }
}

// ---- input --------------------------------------------------------------------------------------

/// False: there is no handshake, or not yet.
bool client_socket::begin_tls() {
  constexpr char handshake_record = 22;
  std::optional<char> first;
  if (plain_->peek(first) != transport_status::open) state_ = input_state::ended;
  if (!first) return false;
  auto context = std::exchange(expected_tls_, nullptr);
  if (*first != handshake_record) {
    plain_->set_costly(false);
    state_ = input_state::not_tls;
    return false;
  }
  auto secured = std::make_unique<tcp::tls_transport>(std::move(link_), std::move(context),
                                                      tcp::tls_transport::role{});
  tls_ = secured.get();
  link_ = std::move(secured);
  return true;
}

bool client_socket::receive() {
  if (state_ != input_state::open || !std::exchange(is_readable_, false)) return false;
  if (expected_tls_ && !begin_tls()) return true;
  const std::uint64_t before = plain_->received_bytes();
  const transport_status got = link_->read(input_.back());
  if (plain_->received_bytes() != before) last_received_ = server_clock::now();
  if (got == transport_status::open) return true;
  const bool is_refused = tls_ && !tls_->is_established() && !tls_->why().empty();
  state_ = is_refused ? input_state::tls_refused : input_state::ended;
  return true;
}

bool client_socket::peek() {
  std::optional<char> first;
  plain_->peek(first);
  return first.has_value();
}

bool client_socket::discard() {
  input_.consume(input_.size());
  if (is_drained_ || !std::exchange(is_readable_, false)) return false;
  std::string unwanted;
  is_drained_ = plain_->read(unwanted) != transport_status::open;
  return is_drained_ || !unwanted.empty();
}

// ---- output -------------------------------------------------------------------------------------

void client_socket::add_body(std::string body) {
  if (body.size() <= read_bytes) head_ += body;
  else body_ = std::move(body);
}

void client_socket::clear_output() noexcept {
  constexpr std::size_t kept_bytes = 1'024;
  if (head_.capacity() > kept_bytes) std::string{}.swap(head_);
  head_.clear();
  if (!body_.empty()) std::string{}.swap(body_);  // an assignment would keep its memory
  sent_ = 0;
}

void client_socket::send() {
  if (is_broken_) clear_output();
  if (!is_writable_ || is_sent()) return;
  const auto write = [&](std::string_view part) {
    part = part.substr(0, write_bytes);
    const std::size_t size = part.size();
    is_broken_ = link_->write(part) != transport_status::open;
    sent_ += size - part.size();
  };
  if (sent_ < head_.size() || body_.empty()) write(std::string_view{head_}.substr(sent_));
  if (sent_ >= head_.size() && !body_.empty() && !is_broken_)
    write(std::string_view{body_}.substr(sent_ - head_.size()));
  if (is_broken_ || sent_ == head_.size() + body_.size()) clear_output();
  is_writable_ = is_sent();
}

void client_socket::finish() {
  clear_output();
  link_->finish();
}

std::size_t client_socket::buffered_bytes() const noexcept {
  return input_.allocated() - std::min(input_.allocated(), read_bytes) + head_.capacity() +
         body_.size();
}

}  // namespace coppice::http
