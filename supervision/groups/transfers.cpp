// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/transfers_private.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/one_way_request.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/groups/memory_states_private.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace coppice::detail {

namespace {

bool is_request(const moving_item& x) noexcept {
  return x.message && x.message->type->kind == node_kind::request;
}

/// The next node has the item. A request still returns to its sender, which sends it again.
void confirm(moving_item& x) noexcept {
  if (!x.message) return;
  if (!is_request(x)) destroy(std::exchange(x.message, nullptr));
  else if (is_one_way_request(*x.message))
    static_cast<one_way_request*>(x.message)->is_passed_on = true;
}

/// Gives a `one_way_request` the id that it had on its previous node. Nothing waits for its answer.
class moved_sender final : public answer_sink {
 public:
  moved_sender(std::string node, std::uint64_t number, cell& group)
      : node_(std::move(node)),
        mark_{.from = node_, .number = number, .repeated = true},
        group_(&group) {}

  void answered(request* x) noexcept override {
    if (static_cast<one_way_request*>(x)->needs_sender())
      group_->home().dead(dead_letter_reason::unconfirmed, x->type->event, group_.get());
    destroy(x);
    delete this;
  }
  const call_mark* mark() const noexcept override { return &mark_; }

 private:
  const std::string node_;
  const call_mark mark_;
  const cell_ptr group_;
};

}  // namespace

void ref_table::write(writer& to, cell* target) {
  to.unsigned_integer(refs.size());
  refs.push_back(detail_ref::make<ref<>>(target));
}

cell_ptr ref_table::read(reader& from) {
  std::uint64_t index = 0;
  if (from.unsigned_integer(index) && index < refs.size())
    return cell_ptr{detail_ref::get(refs[index])};
  from.fail("a ref is not in the page's list");
  return {};
}

moving_codec codec_of(const event_type& event) noexcept {
  if (!event.wire) return {};
  return {&event, event.wire->fields, event.wire->encode, event.wire->decode_event};
}

moving_codec find_codec(std::span<const moving_codec> all, std::string_view event) noexcept {
  const auto found = std::ranges::find_if(all, [event](const moving_codec& each) {
    return each.event && name_of_event(*each.event) == event;
  });
  return found == all.end() ? moving_codec{} : *found;
}

void drop_items(const moving_items& all, const cell& group, dead_letter_reason why) noexcept {
  for (const moving_item& x : all) {
    if (is_request(x))
      answer_failed(static_cast<request*>(x.message), errc::moved,
                    make_cause("the key has moved to another node", group.path()));
    else if (x.message) discard(x.message, why, group);
  }
}

node* decode_moved(const moving_codec& codec, stored_schema as, std::span<const std::byte> fields,
                   ref_port* refs, const cell& group) {
  if (codec.event && !cannot_read(codec.fields().shape, as.shape, true) &&
      explain_moved_field(as, codec.fields()).empty()) {
    reader from = bounded_reader(fields, refs);
    if (node* const x = codec.decode(from)) return x;
  }
  group.home().dead(
      dead_letter_reason::unknown_event, codec.event, &group,
      "the build of its previous node has written it in a form that this one cannot read");
  return nullptr;
}

std::optional<moving_item> unpack(const transfer_item& x, ref_port& refs, const moving_codec& codec,
                                  cell& group) {
  const tick ms = std::clamp<tick>(x.ms, -longest_wait.count(), longest_wait.count());
  moving_item made{x.kind, nullptr, x.name, group.now() + ms, x.number};
  if (x.kind != moved_kind::message && x.kind != moved_kind::timer) return made;
  {
    const trace_scope scope{
        group.home().traces->resume(unpack_context(x.trace), span_kind::server)};
    made.message = decode_moved(codec, {x.shape, x.names}, x.fields, &refs, group);
  }
  if (!made.message) return std::nullopt;
  if (x.kind != moved_kind::message || x.number == 0) return made;
  request* const carrier = new one_way_request{made.message, group.now()};
  carrier->from(new moved_sender{x.name, x.number, group});
  return moving_item{.message = carrier};
}

transfers::~transfers() {
  std::size_t lost = 0;
  const auto drop = [this, &lost](const moving_items& all, dead_letter_reason why) {
    for (const moving_item& x : all) lost += x.message && !is_request(x) ? 1 : 0;
    drop_items(all, group_, why);
  };
  for (auto& [node, to] : routes_)
    for (auto& [key, items] : to.sent) drop(items, dead_letter_reason::unconfirmed);
  for (auto& [key, items] : all_) drop(items, dead_letter_reason::stopped);
  if (lost == 0 || !listens(group_, log_level::warning)) return;
  const std::array fields{log_field{"messages", lost}};
  log(group_, log_level::warning,
      "the group has ended before another node had confirmed the backlog of its actors; if its "
      "node was stopping, raise `cluster.stop_deadline_ms`",
      fields);
}

void transfers::add(const std::string& key, moving_items all) {
  require(all_.emplace(key, std::move(all)).second, "a key has two transfers");
  unrouted_.push_back(key);
}

void transfers::give_up(const std::string& key) {
  if (const auto found = all_.find(key); found != all_.end())
    drop_items(std::exchange(found->second, {}), group_, dead_letter_reason::stopped);
}

void transfers::advance() {
  for (std::string& key : std::exchange(unrouted_, {})) assign(std::move(key));
  for (auto& [node, to] : routes_) send_page(to);
}

void transfers::assign(std::string key) {
  const auto found = all_.find(key);
  const std::optional<std::uint32_t> to =
      found->second.empty() ? placement::here : owner_.destination_of(key);
  if (!to) return unrouted_.push_back(std::move(key));
  if (*to != placement::here) {
    route& there = routes_[*to];
    there.of = this;
    there.node = *to;
    return there.keys.push_back(std::move(key));
  }
  moving_items rest = std::move(all_.extract(found).mapped());
  if (!rest.empty()) owner_.take_back(key, std::move(rest));
  owner_.on_transferred(key);
}

void transfers::send_page(route& to) {
  if (!to.sent.empty()) return;
  transfer_page page;
  for (std::size_t bytes = 0; !to.keys.empty() && bytes < page_bytes_;) {
    moving_items& items = all_.at(to.keys.front());
    if (items.empty() || owner_.destination_of(to.keys.front()) != to.node) {
      unrouted_.push_back(std::move(to.keys.front()));
    } else {
      auto& [key, sent] = to.sent.emplace_back(std::move(to.keys.front()), moving_items{});
      bytes += pack(key, items, sent, page, page_bytes_ - bytes);
    }
    to.keys.pop_front();
  }
  if (to.sent.empty()) return;
  to.complete = false;
  to.resume = [](waiting& w) { static_cast<route&>(w).of->on_answer(static_cast<route&>(w)); };
  placed_.ask(to.node, new request_node<transfer_page>(std::move(page)), to);
}

/// Moves items to `sent` until they take `room` bytes, and returns how many they take.
std::size_t transfers::pack(const std::string& key, moving_items& from, moving_items& sent,
                            transfer_page& page, std::size_t room) {
  constexpr std::size_t bytes_per_item = 32;
  ref_table table{std::move(page.refs)};
  std::size_t bytes = 0;
  while (!from.empty() && bytes < room) {
    const moving_item& x = from.front();
    transfer_item item{x.kind, key, x.name, x.at - group_.now(), x.number};
    if (x.kind == moved_kind::start && states_) {
      states_->pack(item, table);
    } else if (x.message && has_caller(*x.message)) {
      const auto& asked = *static_cast<const request*>(x.message);
      const call_mark* const mark = asked.mark();
      item = {moved_kind::placeholder, key, std::string{mark->from}, asked.until - group_.now(),
              mark->number};
    } else if (x.message) {
      const moving_codec codec = owner_.codec_for(*x.message->type->event);
      writer to{item.fields, &table};
      codec.encode(&carried_event(*x.message), to);
      // Its sender may have ended. Otherwise that sends it again, which the id makes harmless.
      if (is_request(x)) {
        const call_mark& mark = *static_cast<const request*>(x.message)->mark();
        item.name = mark.from;
        item.number = mark.number;
      }
      item.event = name_of_event(*codec.event);
      item.shape = codec.fields().shape;
      item.names = codec.fields().names;
      if (const trace_span* const span = span_of(*x.message); span && span->has_context()) {
        trace_context context = span->context();
        context.deferral = span->origin.deferral;
        item.trace = pack_context(context);
      }
    }
    bytes += bytes_per_item + key.size() + item.name.size() + item.event.size() +
             item.shape.size() + item.names.size() + item.trace.size() + item.fields.size();
    page.items.push_back(std::move(item));
    sent.splice(sent.end(), from, from.begin());
  }
  page.refs = std::move(table.refs);
  return bytes;
}

/// Of a page that may have arrived, only the starts are sent again. Its messages would run twice.
void transfers::on_answer(route& from) {
  const bool has_arrived = from.answer && !from.answer->failed();
  const bool is_refused = from.answer && !has_arrived && !from.answer->may_have_run();
  const bool is_too_large = from.answer && from.answer->status == errc::limit;
  const transfer_receipt receipt =
      has_arrived ? std::move(static_cast<request_node<transfer_page>*>(from.answer)->reply)
                  : transfer_receipt{};
  drop_answer(from);
  const bool is_one_item = from.sent.size() == 1 && from.sent.front().second.size() == 1;
  if (is_too_large)
    page_bytes_ = is_one_item ? max_page_bytes : std::max<std::size_t>(page_bytes_ / 2, 1);
  auto refusal = receipt.refused.begin();  // they are in the page's order
  for (auto& [key, sent] : std::exchange(from.sent, {})) {
    moving_items& unsent = all_.at(key);
    const bool has_start = sent.front().kind == moved_kind::start;
    const bool is_state_refused = refusal != receipt.refused.end() && refusal->key == key;
    const bool is_culprit = is_too_large && is_one_item;
    if (is_state_refused || (is_refused && (!is_culprit || (has_start && states_)))) {
      unsent.splice(unsent.begin(), sent);
      if (has_start && states_) states_->on_unsent(key, is_culprit);
      if (is_state_refused) owner_.on_refused(*refusal++);
      unrouted_.push_back(std::move(key));
      continue;
    }
    const bool repeats_start = has_start && !has_arrived && !is_refused;
    if (repeats_start) unsent.splice(unsent.begin(), sent, sent.begin());
    if (has_arrived) std::ranges::for_each(sent, confirm);
    drop_items(sent, group_,
               is_refused ? dead_letter_reason::overflow : dead_letter_reason::unconfirmed);
    if (repeats_start) unrouted_.push_back(std::move(key));
    else assign(std::move(key));
  }
  if (!is_refused)
    for (auto& [node, to] : routes_) send_page(to);
  placed_.publish();
}

}  // namespace coppice::detail
