// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

#include <openssl/evp.h>

#include <charconv>

namespace coppice::store {

namespace json = boost::json;

std::string base64(std::string_view text) {
  std::string out((text.size() + 2) / 3 * 4, '\0');
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                  reinterpret_cast<const unsigned char*>(text.data()),
                  static_cast<int>(text.size()));
  return out;
}

std::string from_base64(std::string_view text) {
  std::string out(text.size() / 4 * 3, '\0');
  const int size = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                                   reinterpret_cast<const unsigned char*>(text.data()),
                                   static_cast<int>(text.size()));
  std::size_t left = size < 0 ? 0 : static_cast<std::size_t>(size);
  for (; left > 0 && text.ends_with('='); text.remove_suffix(1)) --left;
  out.resize(left);
  return out;
}

std::uint64_t from_decimal(std::string_view text) {
  std::uint64_t n = 0;
  std::from_chars(text.data(), text.data() + text.size(), n);
  return n;
}

namespace {

std::string& next_element(std::string& list) { return list.empty() ? list : list += ','; }

std::string key_fields(std::string_view key, std::string_view end = {}) {
  std::string text = R"("key":")" + base64(key) + '"';
  if (!end.empty()) text += R"(,"range_end":")" + base64(end) + '"';
  return text;
}

const json::value* find(const json::value& in, std::string_view name) {
  const json::object* const object = in.if_object();
  return object ? object->if_contains(name) : nullptr;
}

}  // namespace

std::string_view text_of(const json::value& in, std::string_view name) {
  const json::value* const found = find(in, name);
  const json::string* const text = found ? found->if_string() : nullptr;
  return text ? std::string_view{text->data(), text->size()} : std::string_view{};
}
std::uint64_t number_of(const json::value& in, std::string_view name) {
  return from_decimal(text_of(in, name));
}
bool is_true(const json::value& in, std::string_view name) {
  const json::value* const found = find(in, name);
  return found && found->is_bool() && found->get_bool();
}
const json::array& list_of(const json::value& in, std::string_view name) {
  static const json::array none;
  const json::value* const found = find(in, name);
  return found && found->is_array() ? found->get_array() : none;
}
const json::value& part_of(const json::value& in, std::string_view name) {
  static const json::value none;
  const json::value* const found = find(in, name);
  return found ? *found : none;
}

std::uint64_t revision_in(const json::value& response) {
  return number_of(part_of(response, "header"), "revision");
}

const json::value& range_in(const json::value& response, std::size_t index) {
  static const json::value none;
  const json::array& results = list_of(response, "responses");
  return index < results.size() ? part_of(results[index], "response_range") : none;
}

etcd_entry entry_of(const json::value& key_value) {
  return {from_base64(text_of(key_value, "key")), from_base64(text_of(key_value, "value")),
          number_of(key_value, "mod_revision")};
}

etcd_entry first_entry(const json::value& range) {
  const json::array& all = list_of(range, "kvs");
  return all.empty() ? etcd_entry{} : entry_of(all.front());
}

std::vector<etcd_entry> take_page(const json::value& range, etcd_pager& pager) {
  std::vector<etcd_entry> page;
  for (const json::value& key_value : list_of(range, "kvs")) page.push_back(entry_of(key_value));
  if (page.empty() || !is_true(range, "more")) pager.on_last_page();
  else pager.on_page(page.front().key, page.back().key, number_of(range, "count"));
  return page;
}

std::string etcd_range::text() const {
  std::string out = '{' + key_fields(key, end);
  if (limit) out += R"(,"limit":")" + std::to_string(limit) + '"';
  if (revision) out += R"(,"revision":")" + std::to_string(revision) + '"';
  if (keys_only) out += R"(,"keys_only":true)";
  if (count_only) out += R"(,"count_only":true)";
  return out + '}';
}

void transaction::compare(std::string_view key, std::uint64_t revision, std::string_view end) {
  next_element(compares_) += R"({"target":"MOD",)" + key_fields(key, end) + R"(,"mod_revision":")" +
                             std::to_string(revision) + "\"}";
}

void transaction::guard(std::string_view key, std::string_view value) {
  next_element(compares_) +=
      R"({"target":"VALUE",)" + key_fields(key) + R"(,"value":")" + base64(value) + "\"}";
  on_failure_ = R"({"request_range":{)" + key_fields(key) + "}}";
}

void transaction::guard_absent(std::string_view key) {
  compare(key, 0);
  next_element(on_failure_) += R"({"request_range":{)" + key_fields(key) + "}}";
}

void transaction::put(std::string_view key, std::string_view value, std::uint64_t lease) {
  std::string& to = next_element(operations_);
  to += R"({"request_put":{)" + key_fields(key) + R"(,"value":")" + base64(value) + '"';
  if (lease) to += R"(,"lease":")" + std::to_string(lease) + '"';
  to += "}}";
}

void transaction::drop(std::string_view key, std::string_view end) {
  next_element(operations_) += R"({"request_delete_range":{)" + key_fields(key, end) + "}}";
}

void transaction::get(const etcd_range& range) {
  next_element(operations_) += R"({"request_range":)" + range.text() + '}';
}

void transaction::add(const transaction& nested) {
  next_element(operations_) += R"({"request_txn":)" + nested.text() + '}';
}

std::string transaction::text() const {
  std::string out = R"({"compare":[)" + compares_ + R"(],"success":[)" + operations_;
  if (!on_failure_.empty()) out += R"(],"failure":[)" + on_failure_;
  out += "]}";
  return out;
}

}  // namespace coppice::store
