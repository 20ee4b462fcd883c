// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/commit_state.hpp>

namespace coppice::detail {

void commit_state::on_loaded(std::uint64_t version) noexcept {
  loaded_ = true;
  version_ = version;
}

void commit_state::on_released() noexcept {
  waiting_turns_ = 0;
  replies_to_drain_ = 0;
  congested_ = false;
}

void commit_state::begin(phase what) noexcept {
  phase_ = what;
  dirty_ = false;
  waiting_turns_ = 0;
}

commit_state::outcome commit_state::on_reply(std::uint64_t version) noexcept {
  if (version == 0 && !cleaning_up_) return outcome::conflict;
  const outcome result = is_writing() ? outcome::written : outcome::checked;
  if (is_writing()) version_ = phase_ == phase::deleting ? 0 : version;
  phase_ = phase::idle;
  congested_ = false;
  if (replies_to_drain_ > 0) --replies_to_drain_;
  return result;
}

void commit_state::on_equal_record(std::uint64_t version) noexcept {
  dirty_ = dirty_ || is_writing();
  phase_ = phase::idle;
  version_ = version;
}

void commit_state::on_disk_full() noexcept {
  dirty_ = dirty_ || is_writing();
  phase_ = phase::backing_off;
  congested_ = true;
}

}  // namespace coppice::detail
