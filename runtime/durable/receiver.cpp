// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/receiver.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

namespace coppice::detail {

void receiver_backlog::count_sent(std::uint64_t messages) {
  if (!sent_)
    sent_ = &home_.metrics.own(metric_kind::counter, "coppice_outbox_sent_total",
                               "Outbox messages that actors on this node have added to a commit.",
                               {{"receiver", id}});
  sent_.load()->add(static_cast<double>(messages));
}

void receiver_backlog::count_refused() {
  home_.metrics
      .own(metric_kind::counter, "coppice_outbox_refused_total",
           "Outbox messages refused on this node because the receiver's backlog was full.",
           {{"receiver", id}})
      .add(1);
}

void receiver_backlog::show_waiting(std::uint64_t messages) {
  home_.metrics
      .own(metric_kind::gauge, "coppice_outbox_waiting",
           "Outbox messages in the store that the receiver's queue has not taken yet.",
           {{"receiver", id}})
      .value = static_cast<double>(messages);
}

void declare_subscription(core& home, const std::string& queue, const std::string& topic) {
  durable_registry& registry = durable_registry::of(home);
  registry.backlog_of(home, queue)->topic = registry.backlog_of(home, topic).get();
}

std::string derived_id(const std::string& id, std::string_view suffix) {
  constexpr std::size_t longest_id = 64, hash_digits = 16;
  std::string joined = id;
  if (id.size() + suffix.size() > longest_id) {
    std::size_t kept = longest_id - suffix.size() - hash_digits;
    while (kept > 0 && (static_cast<unsigned char>(id[kept]) & 0xc0) == 0x80) --kept;  // UTF-8
    joined.resize(kept);
    append_hex(joined, route_hash(id), hash_digits);
  }
  return joined += suffix;
}

}  // namespace coppice::detail
