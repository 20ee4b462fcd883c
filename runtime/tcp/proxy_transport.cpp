// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/proxy_transport_private.hpp>

#include <coppice/runtime/tcp/proxy_header_private.hpp>

#include <string>
#include <utility>

namespace coppice::tcp {

namespace {

class proxy_transport final : public transport {
 public:
  explicit proxy_transport(std::unique_ptr<transport> link) : link_(std::move(link)) {}

  status read(std::string& to) override {
    if (header_.is_complete()) return link_->read(to);
    if (!failure_.empty()) return status::failed;
    std::string received;
    const status got = link_->read(received);
    std::string_view rest = received;
    if (const auto valid = header_.consume(rest); !valid) return fail(valid.error().why()->what);
    to += rest;
    if (got == status::open || header_.is_complete()) return got;
    if (!header_.has_begun()) return status::ended;  // a health check, which may end with a reset
    return fail("the connection has ended within its PROXY protocol header");
  }
  status write(std::string_view& bytes) override { return link_->write(bytes); }
  void wait(direction of, std::shared_ptr<waiter> who) override { link_->wait(of, std::move(who)); }
  void wait_for_handler(std::shared_ptr<waiter> who) override {
    link_->wait_for_handler(std::move(who));
  }
  void finish() override { link_->finish(); }
  void reset_on_close() override { link_->reset_on_close(); }
  bool is_delivered() override { return link_->is_delivered(); }
  std::string peer_address() const override {
    const bool has_client = header_.is_complete() && !header_.client_address().empty();
    return has_client ? header_.client_address() : link_->peer_address();
  }
  std::string failure() const override { return failure_.empty() ? link_->failure() : failure_; }
  bool uses_reserved_descriptor() override { return link_->uses_reserved_descriptor(); }
  bool is_established() const override { return header_.is_complete(); }
  void set_costly(bool is_costly) override { link_->set_costly(is_costly); }
  std::string peer_name() const override { return link_->peer_name(); }
  transport& innermost() noexcept override { return link_->innermost(); }

 private:
  status fail(std::string why) {
    failure_ = std::move(why);
    return status::failed;
  }

  const std::unique_ptr<transport> link_;
  proxy_header_parser header_;
  std::string failure_;
};

}  // namespace

std::unique_ptr<transport> expect_proxy_header(std::unique_ptr<transport> from_proxy) {
  return std::make_unique<proxy_transport>(std::move(from_proxy));
}

}  // namespace coppice::tcp
