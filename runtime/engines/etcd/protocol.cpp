// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

#include <charconv>

namespace coppice::store {

std::uint64_t from_decimal(std::string_view text) {
  std::uint64_t n = 0;
  std::from_chars(text.data(), text.data() + text.size(), n);
  return n;
}

std::uint64_t revision_in(const etcd_message& response) {
  return response.part(etcd_field::header).number(etcd_field::in_header::revision);
}

std::string cluster_id_in(const etcd_message& response) {
  return std::to_string(
      response.part(etcd_field::header).number(etcd_field::in_header::cluster_id));
}

bool has_succeeded(const etcd_message& response) {
  return response.flag(etcd_field::txn_response::succeeded);
}

std::vector<etcd_message> results_in(const etcd_message& response, etcd_message::field kind) {
  std::vector<etcd_message> all = response.parts(etcd_field::txn_response::responses);
  for (etcd_message& each : all) each = each.part(kind);
  return all;
}

etcd_message range_in(const etcd_message& response, std::size_t index) {
  const std::vector<etcd_message> all = results_in(response, etcd_field::operation::range);
  return index < all.size() ? all[index] : etcd_message{};
}

etcd_entry entry_of(const etcd_message& key_value) {
  namespace field = etcd_field::key_value;
  return {std::string{key_value.text(field::key)}, std::string{key_value.text(field::value)},
          key_value.number(field::mod_revision)};
}

std::vector<etcd_entry> entries_in(const etcd_message& range) {
  std::vector<etcd_entry> all;
  for (const etcd_message& each : range.parts(etcd_field::range_response::kvs))
    all.push_back(entry_of(each));
  return all;
}

etcd_entry first_entry(const etcd_message& range) {
  const std::vector<etcd_message> all = range.parts(etcd_field::range_response::kvs);
  return all.empty() ? etcd_entry{} : entry_of(all.front());
}

std::vector<etcd_entry> take_page(const etcd_message& range, etcd_pager& pager) {
  std::vector<etcd_entry> page = entries_in(range);
  if (page.empty() || !range.flag(etcd_field::range_response::more)) pager.on_last_page();
  else
    pager.on_page(page.front().key, page.back().key,
                  range.number(etcd_field::range_response::count));
  return page;
}

std::string etcd_range::text() const {
  namespace field = etcd_field::range_request;
  etcd_request out;
  out.text(field::key, key);
  if (!end.empty()) out.text(field::range_end, end);
  if (limit) out.number(field::limit, limit);
  if (revision) out.number(field::revision, revision);
  if (keys_only) out.number(field::keys_only, 1);
  if (count_only) out.number(field::count_only, 1);
  return std::move(out.bytes);
}

void transaction::compare(std::string_view key, std::uint64_t revision, std::string_view end) {
  namespace field = etcd_field::compare;
  etcd_request test;
  test.number(field::target, field::target_mod).text(field::key, key);
  test.number(field::mod_revision, revision);
  if (!end.empty()) test.text(field::range_end, end);
  request_.text(etcd_field::txn_request::compare, test.bytes);
}

void transaction::guard(std::string_view key, std::string_view value) {
  namespace field = etcd_field::compare;
  etcd_request test;
  test.number(field::target, field::target_value).text(field::key, key).text(field::value, value);
  request_.text(etcd_field::txn_request::compare, test.bytes);
  add(etcd_field::operation::range, etcd_range{std::string{key}}.text(),
      etcd_field::txn_request::failure);
}

void transaction::guard_absent(std::string_view key) {
  compare(key, 0);
  add(etcd_field::operation::range, etcd_range{std::string{key}}.text(),
      etcd_field::txn_request::failure);
}

void transaction::put(std::string_view key, std::string_view value, std::uint64_t lease) {
  namespace field = etcd_field::put_request;
  etcd_request write;
  write.text(field::key, key).text(field::value, value);
  if (lease) write.number(field::lease, lease);
  add(etcd_field::operation::put, write.bytes);
}

void transaction::drop(std::string_view key, std::string_view end) {
  add(etcd_field::operation::delete_range, etcd_range{std::string{key}, std::string{end}}.text());
}

void transaction::get(const etcd_range& range) { add(etcd_field::operation::range, range.text()); }

void transaction::add(const transaction& nested) { add(etcd_field::operation::txn, nested.text()); }

void transaction::add(etcd_message::field kind, std::string_view operation,
                      etcd_message::field list) {
  request_.text(list, etcd_request{}.text(kind, operation).bytes);
}

}  // namespace coppice::store
