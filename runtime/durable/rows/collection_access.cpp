// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/collection_access.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/rows/actor_rows_private.hpp>
#include <coppice/runtime/durable/rows/journal_feed_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/rows/store_session_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

constexpr std::size_t max_turn_rows = 10'000, max_turn_row_bytes = std::size_t{8} << 20;
constexpr std::size_t max_table_key_bytes = 512;

}  // namespace

collection_access::collection_access(persister& actor, const collection_spec& wanted)
    : actor_(actor), declared_(actor.rows().declared.require(wanted)) {
  if (!actor.in_turn())
    throw std::logic_error{
        "a journal or table can be used only in a handler, and not in a stale read"};
  if (const collection_head* const stored = head(); stored && stored->kind != wanted.kind)
    actor_.refuse_for_build(
        {errc::invalid, '\'' + declared_.id + "': " + kind_conflict(stored->kind, wanted.kind)});
}

const collection_head* collection_access::head() const {
  const collection_ledger& all = actor_.rows().heads;
  const auto found = std::ranges::find(all, declared_.name, &collection_head::name);
  return found == all.end() ? nullptr : &*found;
}

std::string collection_access::prefix_of(const collection_head& of) const {
  return generation_prefix(declared_.prefix, actor_.key(), of.generation);
}

std::uint64_t collection_access::last() const { return head() ? head()->last : 0; }

void collection_access::refuse(const error& why) {
  const std::string text = '\'' + declared_.id + "': " + why.why()->what;
  actor_.refuse_turn(
      error_access::declined(error{why.code(), cause_of_kind(why.why()->kind, text)}));
}

bool collection_access::accepts_key(const std::string& key) {
  if (key.size() <= max_table_key_bytes + 1) return true;
  refuse(
      invalid_request("a key may have 512 bytes; this one has " + std::to_string(key.size() - 1)));
  return false;
}

// ---- writing ------------------------------------------------------------------------------------

/// An actor with rows has a state, so its record never expires.
collection_head& collection_access::head_for_write() {
  actor_.will_change();
  collection_ledger& all = actor_.rows().heads;
  const auto found = std::ranges::find(all, declared_.name, &collection_head::name);
  if (found != all.end()) return *found;
  return all.emplace_back(collection_head{std::string{declared_.name}, declared_.kind,
                                          durable_registry::of(actor_.here().home()).unique_id()});
}

void collection_access::write(std::string key, const state_codec* value, std::int64_t time) {
  if (actor_.is_turn_refused()) return;
  actor_rows& own = actor_.rows();
  store::piece row{std::move(key), {}};
  const unknown_fields* newer = nullptr;
  for (auto* const known : {&own.earlier_newer_fields, &own.newer_fields}) {
    if (!value) known->erase(row.key);
    else if (const auto found = known->find(row.key); found != known->end())
      newer = found->second.get();
  }
  if (value) {
    auto encoded = encode_row(*value, time, newer);
    if (!encoded) return refuse(encoded.error());
    row.value = std::move(*encoded);
    actor_.will_store(declared_.id, use_of(declared_));
  }
  own.written_bytes += row.key.size() + row.value.size();
  if (++own.written_rows > max_turn_rows || own.written_bytes > max_turn_row_bytes)
    return refuse(
        exceeded(lasting_limit::request,
                 "a turn may write 10000 rows and 8 MiB; use several turns, or await `commit` in "
                 "between"));
  if (declared_.kind != collection_kind::journal) own.cache.put(row, actor_.here().home().memory);
  if (row.key < own.read_to && row.key >= own.read_from) own.is_read_outdated = true;
  actor_.add_row(std::move(row));
}

std::uint64_t collection_access::append(const state_codec& entry) {
  collection_head& of = head_for_write();
  if (actor_.is_turn_refused()) return ++of.last;  // trims and hints would use unbounded memory
  const std::int64_t lag = declared_.max_age.count() > 0 ? clock_lag_ms(actor_.here().home()) : 0;
  write(prefix_of(of) + ordered_integer(of.last + 1), &entry, actor_.wall_now() + lag);
  declared_.feed->announce(actor_);
  ++of.last;  // only now, because the caller may catch a refusal

  // Appends also trim, so that no rate of them outruns the sweeper. Neighbouring rows share a page
  // of the store. Of a larger excess, after the limit was lowered, the sweeper deletes the rest.
  const std::uint64_t kept = declared_.max_entries, held = of.last + 1 - of.first;
  const std::uint64_t batch = std::clamp<std::uint64_t>(kept / 8, 1, 64);
  if (kept == 0 || held <= kept || held - kept < batch) return of.last;
  const bool is_exact = context_of(actor_.here()).rules.trim_only_excess;
  for (std::uint64_t number = of.first; number < of.first + batch + (is_exact ? 0 : 1); ++number)
    actor_.add_row({prefix_of(of) + ordered_integer(number), {}});
  of.first = of.last + 1 - kept;
  return of.last;
}

void collection_access::put(const std::string& key, const state_codec* value) {
  if (accepts_key(key) && (value || head())) write(prefix_of(head_for_write()) + key, value, 0);
}

// ---- reading ------------------------------------------------------------------------------------

/// Reads again if a continuation has written to the range while the turn was suspended. If that
/// keeps happening, the result is that of the moment when the last attempt began.
task<row_scan> collection_access::fetch(std::function<row_scan(const collection_head&)> plan) {
  const store_session session{actor_.here(), actor_.store_address(), longest_wait};
  actor_rows& own = actor_.rows();
  for (int attempts_left = 3;; --attempts_left) {
    row_scan pages = plan(head() ? *head() : collection_head{});
    if (actor_.is_turn_refused() || !head() || !pages.question()) co_return pages;
    own.read_from = pages.from();
    own.read_to = pages.to();
    own.is_read_outdated = false;
    pages.overlay(actor_.uncommitted_rows(pages.overlay_query()));
    auto reading = session.complete(pages);
    co_await reading;
    auto checked = actor_.check_version();
    co_await checked;
    if (!own.is_read_outdated || attempts_left == 0) co_return pages;
  }
}

task<> collection_access::decode(std::span<const store::piece> rows, const row_sink& into) {
  const store_session::newer_fields_sink keep = [this](const std::string& key,
                                                       preserved_fields fields) {
    actor_rows& own = actor_.rows();
    if (declared_.kind == collection_kind::journal) return;
    if (own.newer_fields.size() == max_turn_rows)
      own.earlier_newer_fields = std::exchange(own.newer_fields, {});
    own.newer_fields[key] = std::move(fields);
  };
  try {
    const store_session session{actor_.here(), actor_.store_address(), longest_wait};
    auto decoding = session.decode(declared_, rows, into, keep);
    co_await decoding;
  } catch (const bad_result& failure) {
    if (failure.error().code() != errc::invalid) throw;
    actor_.refuse_for_build(failure.error());
  }
  auto ending = actor_.end_if_refused();
  co_await ending;
}

task<page_summary> collection_access::read(entry_range range, const row_sink& into) {
  if (const auto valid = check_page_limit(range.limit); !valid) refuse(valid.error());
  collection_head planned;
  auto fetching = fetch([&](const collection_head& of) {
    planned = of;
    return row_scan::of_journal(prefix_of(of), of, range);
  });
  row_scan pages = co_await fetching;
  page_summary summary = pages.finish_journal(planned, range);
  auto decoding = decode(pages.rows(), into);
  co_await decoding;
  co_return summary;
}

task<> collection_access::get(std::string key, const row_sink& into) {
  store::piece row;
  if (accepts_key(key) && head()) {
    actor_rows& own = actor_.rows();
    row.key = prefix_of(*head()) + key;
    if (const std::string* const cached = own.cache.find(row.key)) {
      row.value = *cached;
    } else {
      auto fetching = fetch([&](const collection_head& of) {
        row.key = prefix_of(of) + key;
        return row_scan{row.key, row.key + '\0', 1};
      });
      row_scan pages = co_await fetching;
      if (!pages.rows().empty()) row = std::move(pages.rows().front());
      if (!own.is_read_outdated) own.cache.put(row, actor_.here().home().memory);
    }
  }
  auto decoding = decode(std::span{&row, row.value.empty() ? 0U : 1U}, into);
  co_await decoding;
}

task<bool> collection_access::scan(row_range range, const row_sink& into) {
  if (const auto valid = check_page_limit(range.limit); !valid) refuse(valid.error());
  for (const std::string* const key : {&range.prefix, &range.after, &range.before})
    accepts_key(*key);
  auto fetching =
      fetch([&](const collection_head& of) { return row_scan::of_table(prefix_of(of), range); });
  row_scan pages = co_await fetching;
  auto decoding = decode(pages.rows(), into);
  co_await decoding;
  co_return pages.has_more();
}

}  // namespace coppice::detail
