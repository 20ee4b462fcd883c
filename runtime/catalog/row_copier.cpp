// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/row_copier_private.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/durable/detail/catalog_entry.hpp>

namespace coppice::detail {

void row_copier::on(const copy_rows& request) {
  for (std::size_t shard = 1; shard < shards_.size(); ++shard)
    for (const std::string& key : request.keys)
      if (running_.emplace(shard, key).second) copy_unless_equal({shard, key}, {});
}

void row_copier::copy_unless_equal(const row_copy_due& which, std::string written) {
  static constexpr milliseconds retry_delay{1'000};
  ask(shards_.front(), store::look{which.key}, longest_wait)
      .then([this, which, written = std::move(written)](const result<store::record>& found) {
        if (!found) return void(send_after(retry_delay, which));
        if (found->value == written) return void(running_.erase({which.shard, which.key}));
        ask(shards_[which.shard], catalog_change({store::piece{which.key, found->value}}),
            longest_wait)
            .then([this, which, value = found->value](const result<store::written>& outcome) {
              if (outcome) copy_unless_equal(which, value);
              else send_after(retry_delay, which);
            });
      });
}

}  // namespace coppice::detail
