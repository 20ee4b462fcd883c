// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/store_session_private.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>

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

task<store::record> store_session::read(store::look question) const {
  auto reading = send(std::move(question));
  auto found = co_await reading;
  co_return std::move(found.value());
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
    take(i, found.value().value);
  }
}

task<std::uint64_t> store_session::write(store::change what) const {
  auto writing = send(std::move(what));
  const auto outcome = co_await writing;
  co_return outcome.value().version;
}

task<> store_session::complete(row_scan& scan) const {
  while (auto question = scan.question()) {
    auto reading = send(std::move(*question));
    auto found = co_await reading;
    scan.take(std::move(found.value().rows));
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
