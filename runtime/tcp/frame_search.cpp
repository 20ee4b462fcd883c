// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/frame_search_private.hpp>

#include <coppice/actors/detail/posted_call.hpp>

#include <functional>
#include <string_view>
#include <tuple>
#include <utility>

namespace coppice::tcp {

/// The message that crash reports and the quarantine name for a call of `find_frame`.
struct unframed_input {
  std::string_view bytes;

  /// Hashing all bytes for each call would take quadratic time.
  friend auto identifying_fields(const unframed_input& x) {
    return std::tuple{x.bytes.size(), std::hash<std::string_view>{}(x.bytes.substr(0, 4'096))};
  }
};

namespace {

void run_search(socket_core& from, const frame_finder& original, detail::cell& actor,
                byte_queue input) {
  if (from.reason() != close_reason::none) return;
  const detail::event_node<unframed_input> envelope{{input.view()}};
  detail::running_message message{envelope.type->event, &envelope};
  if (actor.home().is_screening && detail::refusal_on_arrival(actor, message))
    return from.end(close_reason::quarantined, "see `coppice status`");
  if (detail::slice_mark* const mark = detail::this_worker.mark)
    mark->event.store(message.event, std::memory_order_relaxed);
  const result<std::size_t> length = [&] {
    const detail::message_scope blamed{message};
    frame_finder& own = from.owner_data().finder;
    if (!own) own = original;
    return own(input.view());
  }();
  if (length) from.on_searched(std::move(input), *length);
  else from.end(close_reason::invalid_frame, length.error().message());
}

}  // namespace

void search_frame(socket_ptr from, std::shared_ptr<const socket_profile> profile,
                  detail::cell& actor, byte_queue input) {
  detail::incarnation_ref{actor}.post([core = std::move(from), options = std::move(profile), &actor,
                                       bytes = std::move(input)]() mutable {
    run_search(*core, options->rules.frames.finder, actor, std::move(bytes));
  });
}

}  // namespace coppice::tcp
