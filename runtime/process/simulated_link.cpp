// SPDX-License-Identifier: BSD-3-Clause
// The link to an isolated replica in virtual time, where it has no process of its own.
#include <coppice/runtime/process/replica_guest_private.hpp>
#include <coppice/runtime/process/replica_link_private.hpp>

namespace coppice::detail {

namespace {

class simulated_link final : public replica_link {
 public:
  simulated_link(cell& host, const isolated_class& of, callbacks to)
      : host_(host), to_(std::move(to)) {
    // The guest can outlive this link, and keeps the status alive.
    const auto write = [this, self = host_, kept = status_](const frame_bytes& bytes) {
      self.post([this, bytes] {
        if (!has_exited_) to_.on_bytes(bytes);
      });
    };
    guest_ = std::make_shared<replica_guest>(host.home(), of, *status_, write, [] {});
  }
  ~simulated_link() override {
    if (guest_) guest_->close();
  }

  void send(frame_bytes bytes) override {
    if (guest_ && !guest_->receive(bytes)) kill();
  }
  void kill() override {
    if (!guest_) return;
    host_.post([this] {
      has_exited_ = true;
      to_.on_exit({false, "was killed"});
    });
    std::exchange(guest_, nullptr)->close();
  }
  const replica_status& status() const override { return *status_; }

 private:
  const incarnation_ref host_;
  const callbacks to_;
  const std::shared_ptr<replica_status> status_ = std::make_shared<replica_status>();
  std::shared_ptr<replica_guest> guest_;
  bool has_exited_ = false;
};

}  // namespace

std::unique_ptr<replica_link> simulate_replica(cell& host, const isolated_class& of,
                                               replica_link::callbacks to) {
  return std::make_unique<simulated_link>(host, of, std::move(to));
}

}  // namespace coppice::detail
