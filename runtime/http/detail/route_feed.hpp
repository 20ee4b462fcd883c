// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/detail/route.hpp>

/// Routes whose source is a topic or a journal.
namespace coppice::detail {

template <class Request, class Event>
struct journal_address;

template <class E>
route_feed feed_of(const ref<E>& topic) {
  return {topic, route_key_of<E>(), &json_type_of<E, false>,
          [](const void* x) { return detail::key_parts_of(*static_cast<const E*>(x)); },
          &json_text_of<E>};
}

template <class Request, class Event>
route_key key_of_reader(const journal_address<Request, Event>& reader) {
  return reader.is_singleton ? route_key{} : route_key_of<Event>();
}

template <class Request>
void read_json_page(cell& asker, const ref<>& reader, const page_request& x, std::int64_t ms,
                    std::function<void(result<json_page>)> then) {
  detail_asked::make<Request>(asker, detail_ref::get(reader),
                              {x.key, x.after, 0, x.limit, x.newest_first}, ms)
      .then([then = std::move(then)](const result<typename Request::reply>& found) {
        if (!found) return then(found.error());
        json_page page{{}, found->last, found->has_more, found->generation};
        for (const auto& each : found->entries) {
          page.entries.push_back({each.sequence, each.time.time_since_epoch().count()});
          write_json(page.entries.back().json, each.value);
        }
        then(std::move(page));
      });
}

template <class Request, class Event>
route_feed feed_of(const journal_address<Request, Event>& reader) {
  using journal_value = decltype(typename Request::reply{}.entries.front().value);
  return {.source = reader,
          .key = key_of_reader(reader),
          .type = &json_type_of<journal_value, false>,
          .hints = reader.feed,
          .read = &read_json_page<Request>};
}

template <class Request>
void forward_to_reader(const route& self, cell& asker, const json_value& input, route_call& call) {
  input.allow_only(self.fields);
  Request wanted{key_in_input(self.key, input)};
  const read_json_members members{input, {}, true};
  members.read("after", wanted.after);
  members.read("before", wanted.before);
  members.read("limit", wanted.limit);
  members.read("newest_first", wanted.newest_first);
  ask_for_route(self, asker, std::move(wanted), call);
}

template <class Request, class Event>
void describe_reader(route& into, const journal_address<Request, Event>& reader) {
  into.key = key_of_reader(reader);
  into.further_inputs = json_type_of<Request, true>().parts;
  into.further_inputs.erase(into.further_inputs.begin());  // its `id`
  into.fields = into.key.names;
  for (const json_member& x : into.further_inputs) into.fields.push_back(x.name);
  into.output = &json_type_of<typename Request::reply, false>;
  into.forward = &forward_to_reader<Request>;
}

}  // namespace coppice::detail
