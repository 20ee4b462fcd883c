// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/dedup_table.hpp>
#include <coppice/runtime/durable/detail/output_gate.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t most_answer_bytes = std::size_t{128} << 10, short_answer_bytes = 256;
constexpr std::size_t answer_overhead = 16;
/// Beyond `shared_cache_bytes` a node may use `reserved_cache_bytes` only, so that a silent node
/// blocks no other. Beyond `most_cache_bytes` long replies are no longer kept.
constexpr std::size_t shared_cache_bytes = std::size_t{256} << 10;
constexpr std::size_t reserved_cache_bytes = std::size_t{4} << 10;
constexpr std::size_t most_cache_bytes = std::size_t{416} << 10;

const delivery_progress& progress_in(const call_mark& mark) {
  static constinit const delivery_progress unknown{};
  return mark.delivery ? mark.delivery->progress : unknown;
}

}  // namespace

dedup_table::caller& dedup_table::of(std::string_view node) {
  for (caller& c : all_)
    if (c.node == node) return c;
  return all_.emplace_back(caller{{std::string{node}}});
}

bool dedup_table::is_in_sequence(const call_mark& which) {
  caller& c = of(which.from);
  if (which.follows_one_way && which.after > c.last) {
    c.in_sequence = false;  // its successors may follow no such message, and must not overtake it
    return false;
  }
  // Storing a reply also stores those of the reads before it.
  const auto is_predecessor = [&which](const outcome& o) { return o.number == which.after; };
  c.in_sequence = c.in_sequence || which.after == 0 ||
                  std::any_of(c.answers.begin(), c.answers.end(), is_predecessor);
  return c.in_sequence;
}

dedup_table::known dedup_table::look_up(const call_mark& which) {
  caller& c = of(which.from);
  if (which.oldest > c.oldest) {
    c.oldest = which.oldest;
    std::erase_if(c.reads, [&](const outcome& o) { return o.number < c.oldest; });
    std::erase_if(c.answers, [&](const outcome& o) {
      if (o.number >= c.oldest) return false;
      bytes_ -= o.bytes.size() + answer_overhead;
      c.bytes -= o.bytes.size() + answer_overhead;
      return true;
    });
  }
  if (which.number > c.last) return known::nothing;
  bool overtaken = false;
  for (const outcome& o : c.answers) {
    overtaken = overtaken || o.number > which.number;
    if (o.number != which.number) continue;
    answer_ = &o.bytes;
    return known::answered;
  }
  return which.number < c.oldest ? known::over : overtaken ? known::overtaken : known::no_change;
}

bool dedup_table::admits(const call_mark& which) {
  caller& c = of(which.from);
  if (c.refused != 0 && which.number > c.refused && c.refused >= c.oldest) return false;
  const bool room = bytes_ <= shared_cache_bytes || c.bytes <= reserved_cache_bytes;
  c.refused = room ? 0 : which.number;
  return room;
}

void dedup_table::keep(caller& c, outcome reply) {
  const std::size_t size = reply.bytes.size();
  if (size > most_answer_bytes || (size > short_answer_bytes && bytes_ + size > most_cache_bytes))
    reply.bytes = failed_outcome(error{errc::unanswered,
                                       "the request was executed, but its reply was lost in a "
                                       "failover and was too large to be kept"});
  bytes_ += reply.bytes.size() + answer_overhead;
  c.bytes += reply.bytes.size() + answer_overhead;
  c.answers.push_back(std::move(reply));
}

void dedup_table::executed(const call_mark& which, std::vector<std::byte> answer, bool changed) {
  caller& c = of(which.from);
  c.last = std::max(c.last, which.number);
  std::erase_if(c.reads, [&](const outcome& o) { return o.number == which.number; });
  if (!changed && (answer.size() > short_answer_bytes || !c.reads.empty())) {
    std::size_t held = answer.size();
    for (const outcome& o : c.reads) held += o.bytes.size();
    // One placeholder is enough to keep the short reads that follow out of the record.
    if (held <= most_answer_bytes) c.reads.push_back({which.number, std::move(answer)});
    else if (c.reads.empty()) c.reads.push_back({which.number, {}});
    return;
  }
  keep(c, {which.number, std::move(answer)});
  // A replay of these would now see the effects of a later request.
  for (outcome& read : std::exchange(c.reads, {}))
    if (!read.bytes.empty()) keep(c, std::move(read));
}

delivery_verdict dedup_table::judge(const call_mark& delivery, consumer_scope scope) {
  caller& c = of(delivery.lane);
  if (!c.log) {
    c.log.emplace();
    if (c.last != 0) c.log->applied.add(c.last);
  }
  return scope == consumer_scope::one_key
             ? c.log->judge_in_order(delivery.event, c.last, progress_in(delivery))
             : c.log->judge(delivery.event, progress_in(delivery));
}

bool dedup_table::has_applied(std::string_view partition, std::uint64_t number) {
  const caller& c = of(partition);
  return c.log && c.log->applied.has(number);
}

void dedup_table::delivered(const call_mark& delivery, bool overran) {
  caller& c = of(delivery.lane);
  c.last = std::max(c.last, delivery.event);
  if (!c.log) return;
  c.log->record(delivery.event, progress_in(delivery));
  c.log->overran = overran || (c.log->floor != 0 && c.log->overran);
}

bool dedup_table::has_unacknowledged() const noexcept {
  return std::any_of(all_.begin(), all_.end(), [](const caller& c) {
    if (!c.log || c.log->applied.ranges.empty()) return false;
    // An inbox reports a floor, and its last messages always remain in the log.
    return c.log->floor != 0 ? c.log->overran : !c.log->is_only(c.last);
  });
}

bool dedup_table::has_deliveries() const noexcept {
  return std::any_of(all_.begin(), all_.end(), [](const caller& c) {
    return c.last != 0 && c.node.find('/') != std::string::npos;
  });
}

// Encoded manually, to omit the trailing fields that an entry does not need.
void dedup_table::write(writer& to, std::string_view names) const {
  const auto write_entry = [&to](const entry& e, std::string_view with_names) {
    const bool with_log = e.log && !e.log->is_only(e.last);
    const std::size_t appended = with_log ? 2 : with_names.empty() ? 0 : 1;
    std::byte* at = to.text(to.array(to.open(), 5 + appended), e.node);
    for (const std::uint64_t n : {e.last, e.oldest, e.commit}) at = to.unsigned_integer(at, n);
    at = put_nested(to, at, e.answers, 0);
    if (appended > 0) at = to.text(at, with_names);
    to.close(with_log ? put_nested(to, at, *e.log, 0) : at);
  };
  const bool has_nameless = !names.empty() || appended_at != 0;
  to.array(all_.size() + commits.size() + has_nameless + (outbox.counter != 0) +
           outbox.reminders.size() + collections.size() + requests.size() + !checkpoint.empty());
  for (const caller& c : all_) write_entry(c, {});
  commits.for_each([&](const commit_id& x) { write_entry({"@", x.writer, 0, x.number}, {}); });
  if (outbox.counter != 0) write_entry({"#", outbox.counter}, {});
  for (const auto& [name, r] : outbox.reminders)
    write_entry(
        {'#' + key_segment(name), r.nonce, static_cast<std::uint64_t>(r.due), r.fingerprint},
        r.schema);
  for (const collection_head& x : collections)
    write_entry({'#' + std::string{collection_head_prefix} + static_cast<char>(x.kind) + x.name,
                 x.generation, x.first, x.last},
                {});
  for (const auto& [origin, saved] : requests)
    write_entry({'?' + origin, static_cast<std::uint64_t>(saved.expiry)}, row_value(saved.counts));
  if (!checkpoint.empty()) write_entry({"!"}, checkpoint);
  entry nameless{{}, static_cast<std::uint64_t>(appended_at)};
  if (has_nameless) write_entry(nameless, names);
}

bool dedup_table::read(reader& from, std::string& names, std::vector<std::byte>* attachment) {
  std::vector<entry> stored;
  if (!decode(from, stored)) return false;
  all_.clear();
  bytes_ = 0;
  outbox = {};
  commits = {};
  collections.clear();
  requests.clear();
  checkpoint.clear();
  appended_at = 0;
  for (entry& e : stored) {
    if (e.node.empty()) {
      names = std::move(e.names);
      appended_at = static_cast<std::int64_t>(e.last);
      if (attachment && !e.answers.empty()) *attachment = std::move(e.answers.front().bytes);
    } else if (e.node == "!") {
      checkpoint = std::move(e.names);
    } else if (e.node == "@") {
      commits.add({e.last, e.commit});
    } else if (e.node.starts_with('?')) {
      saved_counts& saved = requests[e.node.substr(1)] = {static_cast<std::int64_t>(e.last)};
      if (!read_value(e.names, saved.counts)) return from.fail("its request counts are damaged");
    } else if (e.node == "#") {
      outbox.counter = e.last;
    } else if (constexpr std::size_t kind_at = 1 + collection_head_prefix.size();
               e.node.size() > kind_at &&
               e.node.compare(1, kind_at - 1, collection_head_prefix) == 0) {
      collections.push_back({e.node.substr(kind_at + 1), collection_kind{e.node[kind_at]}, e.last,
                             e.oldest, e.commit});
    } else if (e.node.starts_with('#') && e.node.find('/') == std::string::npos) {
      outbox.reminders[from_key_segment(std::string_view{e.node}.substr(1))] = {
          static_cast<std::int64_t>(e.oldest), e.last, e.commit, std::move(e.names)};
    } else {
      caller& c = all_.emplace_back(caller{std::move(e)});
      for (const outcome& o : c.answers) c.bytes += o.bytes.size() + answer_overhead;
      bytes_ += c.bytes;
    }
  }
  return true;
}

void dedup_table::forget_answers() {
  for (caller& c : all_) {
    for (const outcome& o : c.answers)
      if (o.bytes.empty()) c.oldest = std::max(c.oldest, o.number + 1);
    c.answers.clear();
    c.bytes = 0;
  }
  bytes_ = 0;
}

}  // namespace coppice::detail
