// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/collection_access.hpp>

#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/rows/journal_feed_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/rows/store_session_private.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/detail/event_key.hpp>
#include <coppice/supervision/detail/owned_subtree.hpp>

namespace coppice::detail {

namespace {

task<collection_head> read_journal_head(const store_session& session, const declared_collection& of,
                                        const std::string& key) {
  auto reading = session.read({actor_record_key(of.group, key)});
  const auto record = co_await reading;
  const auto head = head_in_record(record.value, of.name);
  const std::string why = head ? kind_conflict(head->kind, of.kind) : head.error().why()->what;
  if (why.empty()) co_return *head;
  throw bad_result{
      error{errc::invalid, '\'' + of.id + "' of '" + key + "' cannot be read: " + why}};
}

/// Appends can replace all entries of a short journal between two reads, so this takes one.
/// Nothing: the journal is not short.
task<std::optional<page_summary>> read_short_journal(const store_session& session,
                                                     std::string prefix, collection_head head,
                                                     entry_range range, row_scan& into) {
  const bool wants_newest = range.newest_first && range.before == 0 && head.last > range.limit;
  const std::uint64_t first = std::max(head.first, wants_newest ? head.last - range.limit : 0);
  auto reading = session.read(
      {{}, 2 * row_scan::max_limit, prefix + ordered_integer(first), end_of_prefix(prefix)});
  const auto found = co_await reading;
  if (found.rows.empty() || ordered_bits(found.rows.back().key) < head.last) co_return std::nullopt;
  head.last = ordered_bits(found.rows.back().key);
  into = row_scan::of_journal(prefix, head, range);
  for (const store::piece& row : found.rows) into.overlay({&row});
  while (into.question()) into.take({});
  co_return into.finish_journal(head, range);
}

}  // namespace

journal_source::journal_source(children& to, std::string_view id, const ref<>& group,
                               const collection_spec& wanted) {
  refuse_in_subtree(*detail_ref::get(to.self()), "journal reader", id);
  const durable_registry& registry = durable_registry::of(detail_ref::get(to.self())->home());
  const auto rows = registry.rows_at(group).value();
  declared_ = {rows, &rows->require(wanted)};
  is_singleton_ = registry.receiver_named(rows->group)->what == receiver::kind::singleton;
  declared_->feed->add_actor(to, derived_id(std::string{id}, ".feed"));
}

std::shared_ptr<journal_feed> journal_source::feed() const { return declared_->feed; }

task<result<page_summary>> journal_source::read(cell& here, std::string key, entry_range range,
                                                const row_sink& into) const {
  if (key.empty() || key.size() > max_actor_key_bytes)
    co_return invalid_request("`id` must have 1 to 256 bytes");
  if (const auto valid = check_page_limit(range.limit); !valid) co_return valid.error();
  const auto& shards = durable_registry::of(here.home()).sharded;
  const std::size_t shard = shards ? shards->index_of(actor_record_key(declared_->group, key)) : 0;
  // Readers and routers limit their concurrent reads, so waiting would block other shards' keys.
  if (shards && shards->is_silent(shard)) co_return retry_later(silent_shards_text(1U << shard));
  try {
    const store_session session =
        store_session::on_shard(here, shard, store_session::request_timeout);
    auto opening = read_journal_head(session, *declared_, key);
    const auto head = co_await opening;
    row_scan pages = row_scan::of_journal(
        generation_prefix(declared_->prefix, key, head.generation), head, range);
    auto reading = session.complete(pages);
    co_await reading;
    page_summary summary = pages.finish_journal(head, range);
    if (summary.is_trimmed) {
      auto checking = read_journal_head(session, *declared_, key);
      const auto now = co_await checking;
      if (now.generation != head.generation) co_return page_summary{};  // erased meanwhile
      if (pages.rows().empty() && now.last > head.last) {
        auto retrying = read_short_journal(
            session, generation_prefix(declared_->prefix, key, now.generation), now, range, pages);
        const auto whole = co_await retrying;
        summary = whole.value_or(summary);
      }
    }
    auto decoding = session.decode(*declared_, pages.rows(), into);
    co_await decoding;
    co_return summary;
  } catch (const bad_result& failure) {
    co_return failure.error();
  }
}

}  // namespace coppice::detail
