// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/store/etcd_private.hpp>
#include <coppice/runtime/store/etcd_words_private.hpp>

#include <algorithm>
#include <charconv>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <span>
#include <utility>

namespace coppice::store {

namespace {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;
namespace json = boost::json;

/// A server that has lost its leader with a request takes 7 s to say so; asked again it has another
/// leader by then. One that is slow is given twice as long each time.
constexpr std::chrono::milliseconds first_answer_time = 1s, longest_answer_time = 8s;
constexpr auto etcd_answer_time = 2s;  ///< of what is not repeated
constexpr auto room_time = 30s;  ///< for writing a whole database anew

// What a server takes in one request by default: 1.5 MiB, and 128 operations in a transaction,
// those of one within another counted with it.
constexpr std::size_t etcd_bytes = std::size_t{1'250'000}, etcd_operations = 128;
/// Of each, besides key and value.
constexpr std::size_t operation_bytes = 64;
constexpr std::size_t etcd_looks = 32;

constexpr std::size_t compacted_at_least = 4 << 20;

constexpr auto between_clearings = 10s;
constexpr auto lease_time = 25h, lease_is_used = 1h;

/// Before the number of a server's change: how often the servers were restored.
constexpr int revision_bits = 48;

/// The records of one cluster in etcd, over a connection to one of its servers.
///
/// What is too much for one transaction, a record with many pieces, is written in three steps: its
/// pieces where nobody looks; the record, with a note that they are there; and each in its place.
/// Who reads a record does first what such a note says is left to do.
class etcd : public database {
 public:
  etcd(server_options& to, const std::string& server)
      : options_(to), folder_(to.cluster + '/'), line_(to, server) {}

  result<void> connect(const std::string& user);

  const std::string& id() const noexcept override { return options_.id; }
  result<std::vector<written>> write(std::span<const change> all) override;
  std::size_t most_together(std::span<const change> all) const override;
  result<record> read(const look& l) override;
  result<std::vector<record>> read_together(std::span<const look> all) override;
  result<std::uint64_t> take_number() override;

 private:
  std::string record_key(std::string_view key) const { return folder_ + "r/" + std::string{key}; }
  std::string note_key(std::string_view key) const { return folder_ + "n/" + std::string{key}; }
  std::string parts_key(std::string_view key) const {
    return folder_ + "p/" + std::string{key} + '\0';
  }

  result<json::value> ask(const transaction& t);
  std::uint64_t version_of(std::uint64_t revision) const {
    return options_.restored << revision_bits | revision;
  }
  /// Of a version that was given out; none: the servers were restored since.
  std::optional<std::uint64_t> revision_of(std::uint64_t version) const {
    if (version != 0 && version >> revision_bits != options_.restored) return std::nullopt;
    return version & ((std::uint64_t{1} << revision_bits) - 1);
  }
  result<std::uint64_t> lease();
  result<void> put(transaction& to, const std::string& key, const std::string& value);
  result<void> add(transaction& to, const change& c, std::uint64_t seen);
  result<written> write_in_steps(const change& c, std::uint64_t seen);
  result<void> finish(const std::string& key, const json::value& note);
  result<void> read_rows(const look& l, record& into);
  void make_room();
  void compact();

  server_options& options_;
  const std::string folder_;
  etcd_line line_;
  std::uint64_t revision_ = 0, lease_ = 0;
  clock::time_point lease_until_{};
  std::string user_, password_;
  bool connected_ = false;
};

std::size_t operations_of(const change& c) { return 1 + c.pieces.size(); }
std::size_t bytes_of(const change& c) {
  return c.bytes() + c.key.size() + operations_of(c) * operation_bytes;
}
bool fits(const change& c) {
  return operations_of(c) + 2 <= etcd_operations && bytes_of(c) <= etcd_bytes;
}

// ---- connecting ---------------------------------------------------------------------------------

result<void> etcd::connect(const std::string& user) {
  if (!user.empty()) {
    const auto password = resolve(options_.password);
    if (!password) return error{errc::unreachable, password.error().why()->what};
    if (auto known = line_.log_in(user_ = user, password_ = *password); !known) return known;
  }
  const std::string key = folder_ + "store";
  transaction look;
  look.get(key);
  std::string servers;
  const auto there = [&]() -> result<store_mark> {
    const auto found = ask(look);
    if (!found) return found.error();
    servers = text_of(part_of(*found, "header"), "cluster_id");
    store_mark mark{0, {}};
    for (const json::value& r : list_of(*found, "responses"))
      for (const json::value& kv : list_of(part_of(r, "response_range"), "kvs")) {
        const std::string value = from_base64(text_of(kv, "value"));
        detail::reader from{std::as_bytes(std::span{value}), etcd_bytes};
        decode(from, mark);
      }
    return mark;
  };
  auto mark = there();  // first: a full one refuses to write, even what is there
  if (mark && mark->id.empty() && options_.id.empty()) {
    store_mark own;
    std::random_device random;
    for (int i = 0; i < 4; ++i) own.id += std::to_string(random());
    std::vector<std::byte> bytes;
    detail::writer to{bytes};
    encode(to, own);
    transaction make;
    make.compare(key, 0);
    make.put(key, {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
    if (auto made = ask(make); !made) return made.error();
    mark = there();
  }
  if (!mark) return mark.error();
  if (const std::string wrong = objection(*mark, options_); !wrong.empty())
    return error{errc::unreachable, "etcd: " + wrong};
  options_.id = mark->id;
  if (!options_.servers_id.empty() && options_.servers_id != servers) ++options_.restored;
  options_.servers_id = servers;
  line_.keep_connection();
  connected_ = true;
  return {};
}

result<json::value> etcd::ask(const transaction& t) {
  line_.stop = stop;
  auto answer = line_.post("kv/txn", t.text(), connected_ ? options_.timeout : first_answer_time);
  if (answer) revision_ = number_of(part_of(*answer, "header"), "revision");
  else if (answer.error().code() == errc::limit) make_room();
  else if (connected_ && answer.error().code() == errc::unreachable)
    options_.timeout = std::min(2 * options_.timeout, longest_answer_time);
  return answer;
}

// ---- writing ------------------------------------------------------------------------------------

std::size_t etcd::most_together(std::span<const change> all) const {
  std::size_t n = 0, bytes = 0, operations = 0;
  for (const change& c : all.first(without_repeats(all, etcd_bytes))) {
    bytes += bytes_of(c);
    operations = std::max(operations, operations_of(c));
    if (n > 0 && (n + 2 + operations > etcd_operations || bytes > etcd_bytes)) break;
    ++n;
  }
  return n;
}

/// For what is to be deleted a day later.
result<std::uint64_t> etcd::lease() {
  if (clock::now() < lease_until_) return lease_;
  const std::string body = R"({"TTL":")" + std::to_string(lease_time / 1s) + "\"}";
  const auto granted = line_.post("lease/grant", body, etcd_answer_time);
  if (!granted && granted.error().code() == errc::limit) make_room();
  if (!granted) return granted.error();
  lease_until_ = clock::now() + lease_is_used;
  return lease_ = number_of(*granted, "ID");
}

/// `key` is the store's key, without the cluster's prefix.
result<void> etcd::put(transaction& to, const std::string& key, const std::string& value) {
  const std::string full_key = record_key(key);
  if (value.empty()) return to.drop(full_key), result<void>{};
  if (!is_tombstone(key, value)) return to.put(full_key, value), result<void>{};
  const auto until = lease();
  if (!until) return until.error();
  to.put(full_key, value, *until);
  return {};
}

/// Only if the record is as the change says.
result<void> etcd::add(transaction& to, const change& c, std::uint64_t seen) {
  to.compare(record_key(c.key), seen);
  if (c.confirms) return {};
  if (auto well = put(to, c.key, c.value); !well) return well;
  for (const piece* p : last_of_each(c.pieces))
    if (auto well = put(to, p->key, p->value); !well) return well;
  return {};
}

result<std::vector<written>> etcd::write(std::span<const change> all) {
  std::vector<written> done(all.size());
  // Each change stands for itself, as a transaction within one. But mostly all are as they say, and
  // one for all takes etcd half of the time.
  transaction batch, together;
  std::size_t operations = 0;
  // What a transaction within another one writes is not held against the quota: etcd looks at none
  // unless the outer one writes, too.
  if (std::any_of(all.begin(), all.end(), [](const change& c) { return !c.confirms; }))
    batch.put(folder_ + "written", {});
  std::vector<std::size_t> asked;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const change& c = all[i];
    const auto seen = revision_of(c.seen);
    if (!seen) continue;
    options_.written += bytes_of(c);
    if (!fits(c)) {
      const auto one = write_in_steps(c, *seen);
      if (!one) return one.error();
      done[i] = *one;
      continue;
    }
    transaction one;
    if (auto well = add(one, c, *seen); !well) return well.error();
    if (auto well = add(together, c, *seen); !well) return well.error();
    operations += operations_of(c);
    batch.add(one);
    asked.push_back(i);
  }
  if (!asked.empty()) {
    const bool fit = operations <= etcd_operations;
    auto answer = ask(fit ? together : batch);
    const bool well = fit && answer && is_true(*answer, "succeeded");
    if (fit && answer && !well) answer = ask(batch);
    if (!answer) {
      lease_until_ = {};  // it may have been that
      return answer.error();
    }
    if (well)
      for (const std::size_t i : asked)
        done[i].version = all[i].confirms ? 1 : version_of(revision_);
    std::size_t n = 0;
    for (const json::value& r : list_of(*answer, "responses")) {
      const json::value& one = part_of(r, "response_txn");
      if (one.is_null() || n == asked.size()) continue;
      const std::size_t which = asked[n++];
      if (is_true(one, "succeeded"))
        done[which].version = all[which].confirms ? 1 : version_of(revision_);
    }
  }
  options_.timeout = first_answer_time;  // not before: it may be too slow for less
  const std::size_t after = server_options::compacted_after / options_.nodes;
  if (options_.written > std::max(after, compacted_at_least)) compact();
  return done;
}

result<written> etcd::write_in_steps(const change& c, std::uint64_t seen) {
  std::vector<piece> pieces;
  for (const piece* p : last_of_each(c.pieces)) pieces.push_back(*p);
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  encode(to, pieces);
  const std::string_view whole{reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  // Of a name that nobody else takes; when the same is tried again it takes the same place.
  const std::string parts =
      parts_key(c.key) + options_.me + '-' + std::to_string(std::hash<std::string_view>{}(whole));
  std::uint32_t count = 0;
  for (std::size_t at = 0; at < whole.size(); at += etcd_bytes, ++count) {
    transaction part;
    part.put(parts + '/' + std::to_string(count), whole.substr(at, etcd_bytes));
    if (auto put = ask(part); !put) return put.error();
  }
  transaction one;
  one.compare(record_key(c.key), seen);
  if (auto well = put(one, c.key, c.value); !well) return well.error();
  one.put(note_key(c.key), parts + '/' + std::to_string(count));
  const auto answer = ask(one);
  if (!answer) return answer.error();
  const std::uint64_t version = version_of(revision_);
  // Does the rest; also of an earlier try whose answer was lost, and which needs the same parts.
  if (auto found = read({c.key}); !found) return found.error();
  if (is_true(*answer, "succeeded")) return written{version};
  transaction away;
  away.drop(parts + '/', parts + '0');
  if (auto gone = ask(away); !gone) return gone.error();
  return written{};
}

/// Puts each piece into its place, unless somebody else has done so meanwhile.
result<void> etcd::finish(const std::string& key, const json::value& note) {
  const std::uint64_t since = number_of(note, "mod_revision");
  const std::string where = from_base64(text_of(note, "value"));
  const std::size_t slash = where.rfind('/');
  std::uint32_t count = 0;
  std::from_chars(where.data() + slash + 1, where.data() + where.size(), count);
  const std::string parts = where.substr(0, slash + 1);
  std::string whole;
  for (std::uint32_t i = 0; i < count; ++i) {
    transaction one;
    one.get(parts + std::to_string(i));
    const auto found = ask(one);
    if (!found) return found.error();
    for (const json::value& r : list_of(*found, "responses"))
      for (const json::value& kv : list_of(part_of(r, "response_range"), "kvs"))
        whole += from_base64(text_of(kv, "value"));
  }
  std::vector<piece> pieces;
  detail::reader from{std::as_bytes(std::span{whole}), 4 * whole.size() + 65'536};
  if (!decode(from, pieces)) return {};  // somebody else has just finished it
  for (std::size_t at = 0; at < pieces.size();) {
    transaction some;
    some.compare(note_key(key), since);
    std::size_t bytes = 0;
    for (std::size_t n = 0; at < pieces.size() && n < etcd_operations; ++n, ++at) {
      bytes += pieces[at].key.size() + pieces[at].value.size() + operation_bytes;
      if (n > 0 && bytes > etcd_bytes) break;
      if (auto well = put(some, pieces[at].key, pieces[at].value); !well) return well;
    }
    if (auto done = ask(some); !done) return done.error();
  }
  transaction last;
  last.compare(note_key(key), since);
  last.drop(note_key(key));
  last.drop(parts_key(key), parts_key(key) + '\xff');
  if (auto done = ask(last); !done) return done.error();
  return {};
}

// ---- reading ------------------------------------------------------------------------------------

result<std::vector<record>> etcd::read_together(std::span<const look> all) {
  all = all.first(std::min(all.size(), etcd_looks));
  transaction each;
  for (const look& l : all) {
    each.get(record_key(l.key));
    each.get(note_key(l.key));
  }
  const auto found = ask(each);
  if (!found) return found.error();
  const json::array& answers = list_of(*found, "responses");
  std::vector<record> records(all.size());
  for (std::size_t i = 0; i < all.size() && 2 * i + 1 < answers.size(); ++i) {
    const auto kvs = [&](std::size_t n) -> const json::array& {
      return list_of(part_of(answers[n], "response_range"), "kvs");
    };
    for (const json::value& note : kvs(2 * i + 1))
      if (auto done = finish(all[i].key, note); !done) return done.error();
    for (const json::value& kv : kvs(2 * i))
      records[i] = {version_of(number_of(kv, "mod_revision")), from_base64(text_of(kv, "value"))};
    if (all[i].most > 0)
      if (auto rows = read_rows(all[i], records[i]); !rows) return rows.error();
  }
  options_.timeout = first_answer_time;
  return records;
}

/// A few at first, and then as many as fit by what those had.
result<void> etcd::read_rows(const look& l, record& into) {
  std::string from = record_key(l.from);
  const std::string to = record_key(l.to), folder = record_key({});
  std::size_t bytes = 0, next = l.keys_only ? 1'000 : 8;
  if (from >= to) return {};
  while (into.rows.size() < l.most) {
    next = std::min<std::size_t>(next, l.most - into.rows.size());
    transaction some;
    some.get(from, to, next, l.keys_only);
    const auto found = ask(some);
    if (!found) return found.error();
    std::size_t got = 0;
    for (const json::value& r : list_of(*found, "responses"))
      for (const json::value& kv : list_of(part_of(r, "response_range"), "kvs")) {
        from = from_base64(text_of(kv, "key"));
        piece p{from.substr(folder.size()), from_base64(text_of(kv, "value"))};
        bytes += p.key.size() + p.value.size();
        if (bytes > most_row_bytes && !into.rows.empty()) return {};
        into.rows.push_back(std::move(p));
        ++got;
      }
    if (got < next) return {};
    from += '\0';
    next = std::max<std::size_t>(
        (most_row_bytes - std::min(bytes, most_row_bytes)) / (bytes / into.rows.size() + 1), 1);
  }
  return {};
}

result<record> etcd::read(const look& l) {
  auto found = read_together({&l, 1});
  if (!found) return found.error();
  return std::move(found->front());
}

result<std::uint64_t> etcd::take_number() {
  const std::string key = folder_ + "number";
  for (;;) {
    transaction look;
    look.get(key);
    const auto found = ask(look);
    if (!found) return found.error();
    std::uint64_t last = 0, seen = 0;
    for (const json::value& r : list_of(*found, "responses"))
      for (const json::value& kv : list_of(part_of(r, "response_range"), "kvs")) {
        const std::string value = from_base64(text_of(kv, "value"));
        std::from_chars(value.data(), value.data() + value.size(), last);
        seen = number_of(kv, "mod_revision");
      }
    const std::uint64_t next = std::max(last + 1, microseconds_now());
    transaction take;
    take.compare(key, seen);
    take.put(key, std::to_string(next));
    const auto taken = ask(take);
    if (!taken) return taken.error();
    if (is_true(*taken, "succeeded")) return next;
  }
}

// ---- room ---------------------------------------------------------------------------------------

/// Nobody here asks for what has been overwritten. That somebody else has done it is no error.
void etcd::compact() {
  options_.written = 0;
  const std::string body = R"({"revision":")" + std::to_string(revision_) + "\"}";
  static_cast<void>(line_.post("kv/compaction", body, etcd_answer_time));
}

/// A cluster that is full refuses all writes until its files are smaller, each server's own, and
/// somebody has put out the alarm. If that is of no use it goes off again.
void etcd::make_room() {
  if (clock::now() < options_.full_until) return;
  compact();
  for (const std::string& server : servers_in(options_.url).all) {
    etcd_line other{options_, server};
    other.stop = stop;
    if (!user_.empty() && !other.log_in(user_, password_)) continue;
    // It answers nobody while it writes its file anew: so only if that helps.
    const auto size = other.post("maintenance/status", "{}", etcd_answer_time);
    if (!size || number_of(*size, "dbSizeInUse") > number_of(*size, "dbSize") / 20 * 19) continue;
    static_cast<void>(other.post("maintenance/defragment", "{}", room_time));
  }
  options_.full_until = clock::now() + between_clearings;
  const auto alarms = line_.post("maintenance/alarm", R"({"action":"GET"})", etcd_answer_time);
  if (!alarms) return;
  for (const json::value& a : list_of(*alarms, "alarms")) {
    const std::string body = R"({"action":"DEACTIVATE","alarm":"NOSPACE","memberID":")" +
                             std::string{text_of(a, "memberID")} + "\"}";
    static_cast<void>(line_.post("maintenance/alarm", body, etcd_answer_time));
  }
}

}  // namespace

result<std::unique_ptr<database>> open_etcd(server_options& to) {
  const server_list list = servers_in(to.url);
  if (to.timeout == 0ms) to.timeout = first_answer_time;
  if (to.me.empty())
    to.me = std::to_string(std::random_device{}()) + std::to_string(std::random_device{}());
  auto made = std::make_unique<etcd>(to, list.all[to.next_server % list.all.size()]);
  made->stop = to.stop;
  if (auto connected = made->connect(list.user); !connected) {
    ++to.next_server;
    // Also if it refuses a password, or is full: that may change.
    return error{errc::unreachable, connected.error().why()->what};
  }
  return std::unique_ptr<database>{std::move(made)};
}

}  // namespace coppice::store
