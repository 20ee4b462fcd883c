// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/store_session_private.hpp>

#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>

#include <algorithm>
#include <memory>

namespace coppice::detail {

namespace {

[[noreturn]] void throw_unreadable_row(cell& here, const declared_collection& of,
                                       const std::string& key, const std::string& why) {
  const std::string actor = row_place::of(key).value_or(row_place{}).actor;
  const std::string text = "the row '" + key_text_in_row(key) + "' of the key '" + actor +
                           "' in '" + of.id + "' cannot be read: " + why;
  durable_registry::of(here.home())
      .note_unreadable(here.home(), of.group, {actor, text, here.now()});
  throw bad_result{error{errc::invalid, text, here.path()}};
}

result<preserved_fields> decode_row(const stored_record& row, std::string_view key,
                                    std::int64_t time, const row_sink& into) try {
  return decode_state(row, into(key_in_row(key), time));
} catch (const std::range_error& of_key) {
  return error{errc::invalid, of_key.what()};
}

}  // namespace

store_session::store_session(cell& here, std::chrono::milliseconds timeout)
    : store_session(here, durable_registry::of(here.home()).open_store(), timeout) {}

store_session store_session::on_shard(cell& here, std::size_t shard,
                                      std::chrono::milliseconds timeout) {
  const durable_registry& registry = durable_registry::of(here.home());
  const store::address whole = registry.open_store();
  return {here, registry.sharded ? registry.sharded->each.at(shard) : whole, timeout};
}

void store_session::throw_failure(const error& of_request) const {
  const auto& shards = durable_registry::of(here_.home()).sharded;
  throw bad_result{naming_silent_shards(of_request, shards ? shards->silent() : 0)};
}

task<store::record> store_session::read(store::look question) const {
  auto reading = send(std::move(question));
  auto found = co_await reading;
  if (!found) throw_failure(found.error());
  co_return std::move(*found);
}

task<> store_session::read_each(
    const std::vector<std::string>& keys,
    const std::function<void(std::size_t, const std::string&)>& take) const {
  std::vector<std::unique_ptr<asked<store::look>>> all;
  all.reserve(keys.size());
  for (const std::string& key : keys) all.emplace_back(new auto(send(store::look{key})));
  for (std::size_t i = 0; i < all.size(); ++i) {
    auto& reading = *all[i];
    const auto found = co_await reading;
    if (!found) throw_failure(found.error());
    take(i, found->value);
  }
}

task<std::uint64_t> store_session::write(store::change what) const {
  auto writing = send(std::move(what));
  const auto outcome = co_await writing;
  if (!outcome) throw_failure(outcome.error());
  co_return outcome->version;
}

template <class Request>
task<std::vector<typename Request::reply>> store_session::send_all(
    std::vector<Request> requests) const {
  std::vector<std::unique_ptr<asked<Request>>> all;
  all.reserve(requests.size());
  for (Request& x : requests) all.emplace_back(new auto(send(std::move(x))));
  std::vector<typename Request::reply> replies;
  for (const auto& each : all) {
    auto& asking = *each;
    auto reply = co_await asking;
    if (!reply) throw_failure(reply.error());
    replies.push_back(std::move(*reply));
  }
  co_return replies;
}

task<std::vector<store::record>> store_session::read_all(std::vector<store::look> questions) const {
  return send_all(std::move(questions));
}

task<std::vector<store::written>> store_session::write_all(
    std::vector<store::change> changes) const {
  return send_all(std::move(changes));
}

task<> store_session::complete(row_scan& scan) const {
  background_work::of(here_.home()).note_request(here_.now());
  while (auto question = scan.question()) {
    auto reading = send(std::move(*question));
    auto found = co_await reading;
    if (!found) throw_failure(found.error());
    scan.take(std::move(found->rows));
  }
}

task<std::vector<store::record>> store_session::read_shards(
    std::vector<std::optional<store::look>> questions) const {
  std::vector<std::unique_ptr<asked<store::look>>> all;
  all.reserve(questions.size());
  for (std::optional<store::look>& x : questions)
    all.emplace_back(x ? new auto(on_shard(here_, all.size(), timeout_).send(std::move(*x)))
                       : nullptr);
  std::vector<store::record> answers(all.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!all[i]) continue;
    auto& reading = *all[i];
    auto found = co_await reading;
    if (!found) throw_failure(found.error());
    answers[i] = std::move(*found);
  }
  co_return answers;
}

task<> store_session::complete_on_shards(std::vector<row_scan>& scans) const {
  background_work::of(here_.home()).note_request(here_.now());
  while (!std::ranges::all_of(scans, &row_scan::is_complete)) {
    std::vector<std::optional<store::look>> questions(scans.size());
    std::ranges::transform(scans, questions.begin(), &row_scan::question);
    auto reading = read_shards(std::move(questions));
    auto pages = co_await reading;
    for (std::size_t i = 0; i < scans.size(); ++i)
      if (!scans[i].is_complete()) scans[i].take(std::move(pages[i].rows));
  }
}

task<> store_session::decode(const declared_collection& of, std::span<const store::piece> rows,
                             const row_sink& into, newer_fields_sink keep) const {
  removed_fields removed;
  bool knows_removed = false;
  dedup_table header;
  for (const store::piece& row : rows) {
    const auto parsed = parse_record(row.value, header);
    if (!parsed || parsed->erased)
      throw_unreadable_row(here_, of, row.key,
                           parsed ? "it is damaged" : parsed.error().why()->what);
    const stored_schema as{parsed->shape, parsed->names};
    if (!knows_removed && has_renamed_fields(as, *of.type.own)) {
      auto reading = read({removed_fields_key(of.id)});
      const auto found = co_await reading;
      read_value(found.value, removed);
      knows_removed = true;
    }
    if (const std::string why = removed.reuse(as, *of.type.own); !why.empty())
      throw_unreadable_row(here_, of, row.key, why);
    const auto newer = decode_row(*parsed, row.key, header.appended_at, into);
    if (!newer) throw_unreadable_row(here_, of, row.key, newer.error().why()->what);
    if (*newer && keep) keep(row.key, *newer);
  }
}

}  // namespace coppice::detail
