// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/admin.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

namespace coppice {

namespace {

using detail::queue_lanes;

/// Accumulates the partitions' reports. The destructor sends the reply.
struct collected {
  explicit collected(reply_slot<detail::queue_report> to) : slot(std::move(to)) {}
  collected(const collected&) = delete;
  collected& operator=(const collected&) = delete;
  ~collected() {
    std::sort(all.letters.begin(), all.letters.end(),
              [](const auto& a, const auto& b) { return a.died < b.died; });
    std::ranges::sort(all.located, {}, &detail::message_location::at);
    if (denial) slot.answer(*denial);
    else slot.answer(std::move(all));
  }

  void add(detail::queue_report&& one, std::uint32_t lane) {
    all.waiting += one.waiting;
    all.aside += one.aside;
    all.in_hand += one.in_hand;
    all.dead += one.dead;
    all.handled += one.handled;
    all.lately += one.lately;
    all.changed += one.changed;
    all.paused = all.paused || one.paused;
    if (one.oldest != 0) all.oldest = all.oldest ? std::min(all.oldest, one.oldest) : one.oldest;
    ++all.lanes;
    all.overtaken += one.overtaken;
    all.refusal += one.refusal;
    std::ranges::move(one.located, std::back_inserter(all.located));
    for (detail::queue_letter& l : one.letters) {
      l.number = detail::letter_number(l.number, lane);
      all.letters.push_back(std::move(l));
    }
  }

  reply_slot<detail::queue_report> slot;
  detail::queue_report all;
  std::optional<error> denial;
};

}  // namespace

void queue_office::on(const queue_question& q, reply_slot<detail::queue_report> slot) {
  const detail::queue_registry& registry = detail::queue_registry::of(cell_->home());
  const detail::cell_ptr queue = registry.find(q.queue);
  if (!queue)
    return slot.answer(error{errc::not_found, "there is no queue '" + q.queue + "' on this node"});
  if (q.number != 0 && q.number < queue_lanes) return slot.answer(detail::queue_report{.lanes = 1});
  const auto to = detail_ref::make<ref<detail::queue_call>>(queue.get());
  const auto sum = std::make_shared<collected>(std::move(slot));
  const std::uint32_t partitions = registry.partition_count(q.queue);
  for (std::uint32_t lane = 0; lane < queue_lanes; ++lane) {
    if (q.number != 0 && q.number % queue_lanes != lane) continue;
    if (lane >= partitions) {  // an inbox has fewer, and the others count as empty
      sum->add({}, lane);
      continue;
    }
    ask(to, detail::queue_call{lane, q.what, q.number / queue_lanes, q.filter}, q.timeout)
        .then([sum, lane, what = q.what, queue](result<detail::queue_report> one) {
          if (one) sum->add(std::move(*one), lane);
          else if (one.error().code() == errc::denied && what != detail::queue_call::verb::look)
            sum->denial =
                error{errc::denied,
                      "the partitions on other nodes have refused the request, and only the others "
                      "have executed it; "
                      "add an [[allow]] rule for a role of this node with the path \"" +
                          queue->path() +
                          "\" and the event \"coppice.queue\", or repeat it on an admin node"};
        });
  }
}

std::vector<std::string> queues_of(coppice::system& home) {
  return detail::queue_registry::of(detail::core_of(home)).ids();
}

}  // namespace coppice
