// SPDX-License-Identifier: BSD-3-Clause
#include "deletion_checker.hpp"

#include "packed_value.hpp"
#include "planted_fault.hpp"

#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <charconv>
#include <cstdio>
#include <optional>

namespace {

using std::string;
using std::string_view;

/// A key, split at its first slashes. The last part has the rest.
struct key_parts {
  key_parts(string_view key, std::size_t most) : whole(key) {
    for (std::size_t end = key.find('/'); parts.size() + 1 < most && end != string_view::npos;
         end = key.find('/')) {
      parts.emplace_back(key.substr(0, end));
      key.remove_prefix(end + 1);
    }
    parts.emplace_back(key);
    parts.resize(most);
  }
  const string& operator[](std::size_t index) const { return parts.at(index); }

  string whole;
  std::vector<string> parts;
};

std::uint64_t from_hex(string_view digits) {
  std::uint64_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number, 16);
  return number;
}

string to_hex(std::uint64_t number) {
  string digits(16, '0');
  for (std::size_t i = digits.size(); i-- > 0; number >>= 4)
    digits[i] = "0123456789abcdef"[number & 15];
  return digits;
}

string escaped(string_view text) {
  string result;
  for (const char c : text) result += c == '/' ? "%2F" : c == '%' ? "%25" : string(1, c);
  return result;
}

string printable(string_view bytes) {
  string text;
  for (const char c : bytes)
    text += c >= ' ' && c <= '~' ? string(1, c)
                                 : "\\x" + to_hex(static_cast<unsigned char>(c)).substr(14);
  return text;
}

/// The encoded messages of a block, by number.
std::map<std::uint64_t, string_view> messages_in(string_view block) {
  std::map<std::uint64_t, string_view> all;
  while (!block.empty()) {
    const packed_value message = packed_value::take(block);
    all[message[0].number] = message[4].text;
  }
  return all;
}

string_view message_in(string_view block) { return packed_value::of(block)[4].text; }

}  // namespace

/// The judgement of one change. Each `why_*` returns the reason for a deletion, or null.
class deletion_checker::review {
 public:
  review(deletion_checker& checker, const coppice::store::table& shard,
         const coppice::store::change& change)
      : checker_(checker), model_(checker.model), shard_(shard), change_(change) {
    writes_.emplace_back(change.key, change.value);
    for (const coppice::store::piece& row : change.pieces) writes_.emplace_back(row.key, row.value);
    for (const auto& [key, value] : writes_) {
      final_[key] = value;
      if (value.empty() || !key.starts_with("q/")) continue;
      const key_parts at{key, 6};
      if (at[3] == "t" || at[3] == "d") checker.moved_.insert(at[1] + '/' + at[2] + '/' + at[4]);
      if (at[3] == "e") new_blocks_.push_back(value);
    }
  }

  void run() {
    std::map<string_view, string_view> so_far;
    for (const auto& [key, value] : writes_) {
      const auto earlier = so_far.find(key);
      const string_view old =
          earlier != so_far.end() ? earlier->second : value_in(shard_, string{key});
      so_far[key] = value;
      if (key.starts_with("s/") && value.starts_with('\3'))
        checker_.tombstone_times_[string{key}] = now();
      if (!value.empty() && key.starts_with("w/")) checker_.noted_.erase(string{key});
      if (!value.empty() && key.starts_with("q/") && key_parts{key, 5}[3] == "n")
        on_adoption_note(value);
      if (old.empty()) continue;
      if (key.starts_with("s/")) review_replies(key, old, value);
      if (value.empty()) note(key, why_deleted(string{key}, old));
      else if (key.starts_with("q/") && key_parts{key, 5}[3] == "e" && value != old)
        note(key, why_block_shrinks({key, 5}, old, value));
    }
  }

 private:
  void note(string_view key, const char* reason) {
    if (reason) ++checker_.reasons[reason];
    else
      checker_.report("live data is deleted from " + printable(key) + " by a change of " +
                      printable(change_.key));
  }

  /// In milliseconds since 1970.
  std::int64_t now() const {
    using namespace std::chrono;
    constexpr sys_days start = 2020y / January / 1;
    // A node's clock counts whole milliseconds from its own start.
    return ceil<milliseconds>(start.time_since_epoch() + checker_.latest_time_()).count() + 1;
  }
  bool has_passed(std::uint64_t time, std::chrono::milliseconds age = {}) const {
    return static_cast<std::int64_t>(time) + age.count() <= now();
  }

  static string_view value_in(const coppice::store::table& shard, const string& key) {
    const auto found = shard.all().find(key);
    return found == shard.all().end() ? string_view{} : found->second.value;
  }
  /// On any shard, so that a job which looks on the wrong one is caught.
  string_view before(const string& key) const {
    for (const coppice::store::table* const shard : checker_.shards_)
      if (const string_view value = value_in(*shard, key); !value.empty()) return value;
    return {};
  }
  string_view after(const string& key) const {
    const auto found = final_.find(key);
    return found == final_.end() ? before(key) : found->second;
  }
  std::map<string_view, string_view> rows_before(const string& prefix) const {
    std::map<string_view, string_view> rows;
    for (const coppice::store::table* const shard : checker_.shards_) {
      const auto& all = shard->all();
      for (auto at = all.lower_bound(prefix); at != all.end() && at->first.starts_with(prefix);
           ++at)
        rows[at->first] = at->second.value;
    }
    return rows;
  }
  std::map<string_view, string_view> rows_after(const string& prefix) const {
    std::map<string_view, string_view> rows = rows_before(prefix);
    for (auto at = final_.lower_bound(prefix); at != final_.end() && at->first.starts_with(prefix);
         ++at) {
      if (at->second.empty()) rows.erase(at->first);
      else rows[at->first] = at->second;
    }
    return rows;
  }

  const char* why_deleted(const string& key, string_view old) {
    const key_parts at{key, 3};
    if (at[0] == "s") return why_record(key, old);
    if (at[0] == "m") return why_collection_row({key, 4}, old);
    if (at[0] == "n") return why_index_row({key, 4}, old);
    if (at[0] == "i" || at[0] == "x") return why_idempotency_row(at);
    if (at[0] == "k") return why_schema(old);
    if (at[0] == "u" || at[0] == "ur")
      return model_.removed_subscriptions.contains(at[1] + '/' + at[2]) ? "erased subscription"
                                                                        : nullptr;
    if ((at[0] == "o" || at[0] == "q") && change_.key.starts_with("u/"))
      return model_.discarded_queues.contains(at[1]) ? "erased backlog" : nullptr;
    if (checker_.noted_.contains(key)) return "replaced row of another shard";
    if (at[0] == "o") return is_enqueued(old) ? "replaced outbox row" : nullptr;
    if (at[0] == "w") return why_reminder({key, 5}, old);
    if (at[0] == "q") return why_queue_row({key, 6}, old);
    return nullptr;
  }

  // ---- durable actors ---------------------------------------------------------------------------

  const char* why_record(const string& key, string_view old) const {
    if (packed_record{old}.has_state) return nullptr;
    if (change_.key == key) return "erased record";
    const auto written = checker_.tombstone_times_.find(key);
    const bool is_old =
        old.starts_with('\3') && written != checker_.tombstone_times_.end() &&
        has_passed(static_cast<std::uint64_t>(written->second), std::chrono::days{1});
    return is_old ? "expired tombstone" : nullptr;
  }

  /// `m/<group>%2F<name>/<actor>/<generation><key>`
  const char* why_collection_row(const key_parts& at, string_view old) const {
    const std::size_t slash = at[1].find("%2F");
    const string group = at[1].substr(0, slash), name = at[1].substr(slash + 3);
    const string owner = "s/" + group + '/' + at[2];
    const packed_record record{after(owner)};
    constexpr string_view head_prefix{"#\0rows", 6};
    const packed_value& head = record.entry([&](string_view x) {
      return x.starts_with(head_prefix) && x.substr(head_prefix.size() + 1) == name;
    });
    if (!record.has_state || head[1].number != from_hex(at[3].substr(0, 16))) return "erased row";
    if (head[0].text[head_prefix.size()] != 'j')
      return change_.key == owner ? "erased table row" : nullptr;

    const auto limits = model_.journals.find(group + '/' + name);
    if (limits == model_.journals.end()) return nullptr;
    const auto [max_entries, max_age] = limits->second;
    string_view digits = string_view{at[3]}.substr(at[3].size() - 8);
    if (max_entries > 0 && packed_value::take_number(digits, 8) + max_entries <= head[3].number)
      return change_.key == owner ? "trimmed entry" : "trimmed entry, by the sweeper";
    const std::uint64_t time =
        packed_record{old}.entry([](string_view x) { return x.empty(); })[1].number;
    return max_age.count() > 0 && time > 0 && has_passed(time, max_age) ? "expired entry" : nullptr;
  }

  /// `n/<group>/<index>/<fields><actor>`. An index that is not complete answers no query.
  const char* why_index_row(const key_parts& at, string_view actor) const {
    constexpr std::uint64_t complete = 2;
    const string status = "k/%indexes/" + at[1] + "/status/" + at[2];
    if (change_.key == status) {
      const std::uint64_t phase = packed_value::of(after(status))[0].number;
      return phase == complete ? nullptr : phase == 0 ? "erased index" : "replaced row of a fill";
    }
    if (change_.key != "s/" + at[1] + '/' + escaped(actor)) return nullptr;
    if (!packed_record{change_.value}.has_state) return "erased index row";
    for (const auto& [key, value] : final_)
      if (value == actor && key.starts_with("n/" + at[1] + '/' + at[2]))
        return "replaced index row";
    return nullptr;
  }

  /// A reply leaves a record only after its expiry, or for a row of the same change.
  void review_replies(string_view record, string_view old, string_view value) {
    if (!old.starts_with('\4')) return;
    const string rows = "i/" + string{record.substr(2)} + '/';
    std::set<string> kept;
    const auto row_of = [&rows](const packed_value& x) {
      return rows + string{x[0].text} + to_hex(x[1].number).substr(4);
    };
    const packed_record was{old}, is{value};
    for (const packed_value& reply : is.replies[2].items) kept.insert(row_of(reply));
    for (const auto& [key, row] : final_) {
      if (!row.empty()) kept.emplace(key);
      if (key.starts_with(rows + "%-b"))
        for (const packed_value& reply : packed_value::of(row).items) kept.insert(row_of(reply));
    }
    for (const packed_value& reply : was.replies[2].items)
      if (!kept.contains(row_of(reply)))
        note(row_of(reply), has_passed(reply[1].number) ? "expired idempotency key" : nullptr);
  }

  /// `x/<time>/<group>/<actor>/%-r<listed at>`. A record with replies must stay listed.
  const char* why_listed_record(const key_parts& at) const {
    const std::size_t name = at[2].rfind("/%-r");
    const packed_record record{after("s/" + at[2].substr(0, name))};
    const bool is_listed_again = std::ranges::any_of(final_, [&at](const auto& row) {
      return !row.second.empty() && row.first.ends_with(at[2]);
    });
    const bool is_needed = record.replies[0].number == from_hex(at[2].substr(name + 4));
    return !is_needed || is_listed_again ? "expired idempotency key" : nullptr;
  }

  /// `i/.../<expiry>` or `x/<expiry>/...`
  const char* why_idempotency_row(const key_parts& at) const {
    const string expiry = at[0] == "x" ? at[1] : at.whole.substr(at.whole.rfind('/') + 1);
    if (!has_passed(from_hex(expiry))) return nullptr;
    if (at[0] == "x" && !at.whole.ends_with('/')) return why_listed_record(at);
    const bool leaves_reply = at[0] == "x" && !after("i/" + at[2] + expiry).empty();
    return leaves_reply ? nullptr : "expired idempotency key";
  }

  /// `[id, role, event, shape, ...]`
  const char* why_schema(string_view old) const {
    const packed_value entry = packed_value::of(old);
    if (entry[3].text.empty()) return nullptr;
    const string id = escaped(entry[0].text) + '/';
    const bool is_state = entry[1].number == 0;
    for (const char* const root : {"s/", "m/"})
      for (const auto& [key, value] : rows_after(root + id))
        if (is_state && packed_record{value}.shape == entry[3].text) return nullptr;
    for (const char* const root : {"o/", "w/"})
      for (const auto& [key, value] : rows_after(root + id))
        if (!is_state && value.find(entry[2].text) != string_view::npos &&
            value.find(entry[3].text) != string_view::npos)
          return nullptr;
    return "replaced schema";
  }

  // ---- the outbox -------------------------------------------------------------------------------

  /// Whether the change enqueues one message for each in the row. A queue may unwrap them.
  bool is_enqueued(string_view outbox_row) {
    if (!enqueued_) {
      enqueued_.emplace();
      for (const string_view block : new_blocks_)
        for (const auto& [number, body] : messages_in(block)) enqueued_->insert(body);
    }
    const packed_value row = packed_value::of(outbox_row);
    if (row[2].items.empty()) return enqueued_->contains(outbox_row);  // it is damaged
    for (const packed_value& message : row[2].items) {
      auto found = enqueued_->find(message[1].text);
      if (found == enqueued_->end())
        found = enqueued_->find(packed_value::of(message[1].text)[5].text);
      if (found == enqueued_->end()) return false;
      enqueued_->erase(found);
    }
    return true;
  }

  /// `[prefix, [suffix, ...]]`
  static std::vector<string> rows_in_note(string_view value) {
    const packed_value stored = packed_value::of(value);
    std::vector<string> keys;
    for (const packed_value& suffix : stored[1].items)
      keys.push_back(string{stored[0].text}.append(suffix.text));
    return keys;
  }

  /// A note allows the deletion of a row only if its change enqueues the row's messages.
  void on_adoption_note(string_view value) {
    for (const string& key : rows_in_note(value))
      if (const string_view row = before(key); !row.empty() && is_enqueued(row))
        checker_.noted_.insert(key);
  }

  const char* why_adoption_note(string_view old) const {
    for (const string& key : rows_in_note(old))
      if (!before(key).empty() && checker_.noted_.contains(key)) return nullptr;
    return "erased adoption note";
  }

  bool is_reminder_set(const string& record, std::uint64_t nonce) const {
    const packed_record owner{after(record)};
    return std::any_of(owner.entries.items.begin(), owner.entries.items.end(),
                       [nonce](const packed_value& x) {
                         return x[0].text.size() > 1 && x[0].text.starts_with('#') &&
                                x[0].text[1] != '\0' && x[1].number == nonce;
                       });
  }

  /// `w/<group>/<due>/<nonce>/<group>/<actor>`
  const char* why_reminder(const key_parts& at, string_view old) {
    if (is_enqueued(old))
      return has_passed(from_hex(at[2])) ? "replaced due reminder" : "replaced future reminder";
    return is_reminder_set("s/" + at[4], from_hex(at[3])) ? nullptr : "erased reminder";
  }

  // ---- queues -----------------------------------------------------------------------------------

  /// A message of an inbox is `[to, from, event, shape, names, fields, reminder, nonce, period]`.
  bool is_acknowledged(const string& queue, string_view message) const {
    constexpr string_view inbox = ".inbox";
    if (queue.ends_with(inbox)) {
      const packed_value stored = packed_value::of(message);
      const string group = queue.substr(0, queue.size() - inbox.size());
      if (stored.items.size() > 7 && !stored[6].text.empty())
        return !is_reminder_set("s/" + group + '/' + escaped(stored[0].text), stored[7].number);
      message = stored[5].text;
    }
    return !model_.was_handled || model_.was_handled(queue, message);
  }

  const char* why_block_shrinks(const key_parts& at, string_view old, string_view rest) const {
    const std::map<std::uint64_t, string_view> kept = messages_in(rest);
    for (const auto& [number, message] : messages_in(old)) {
      const auto still = kept.find(number);
      if ((still == kept.end() || still->second != message) &&
          !checker_.moved_.contains(at[1] + '/' + at[2] + '/' + to_hex(number)) &&
          !is_acknowledged(at[1], message))
        return nullptr;
    }
    return rest.empty() ? "acknowledged block" : "acknowledged part of a block";
  }

  /// `q/<queue>/<partition>/<kind>/<number>[/<time>]`
  const char* why_queue_row(const key_parts& at, string_view old) {
    const string partition = "q/" + at[1] + '/' + at[2] + '/';
    const string &kind = at[3], &number = at[4];
    // A partition withdraws its size, `q/<queue>/z/<partition>`, which it derives from its rows.
    if (at[2] == "z") return change_.key == "s/" + at[1] + '/' + at[3] ? "erased size" : nullptr;
    if (kind == "r") return "replaced release note";
    if (change_.key != "s/" + at[1] + '/' + at[2]) return nullptr;
    if (kind == "n") return why_adoption_note(old);
    if (kind == "e") return why_block_shrinks(at, old, {});
    if (kind == "i")
      return after(partition + "e/" + number).empty() ? "erased block index" : nullptr;
    if (kind == "d") return why_dead_letter(at, old);
    if (kind == "t") {
      for (const auto& [key, value] : writes_)
        if (!value.empty() && key.starts_with(partition + "d/" + number))
          return "replaced retry record";
      return is_acknowledged(at[1], message_in(packed_value::of(old)[4].text))
                 ? "acknowledged retry record"
                 : nullptr;
    }
    if (!after(partition + "t/" + number).empty() || !rows_after(partition + "d/" + number).empty())
      return nullptr;
    if (kind == "o") return "erased origin";
    for (const auto& [key, origin] : rows_after(partition + "o/"))
      if (packed_value::of(origin)[0].number == from_hex(number)) return nullptr;
    return kind == "p" ? "erased position" : nullptr;
  }

  const char* why_dead_letter(const key_parts& at, string_view old) {
    const string_view message = message_in(packed_value::of(old)[1].text);
    for (const string_view block : new_blocks_)
      for (const auto& [number, body] : messages_in(block))
        if (number > from_hex(at[4]) && body == message) return "replaced dead letter";
    for (const string& prefix : model_.dropped_letters)
      if (at.whole.starts_with(prefix)) return "erased dead letter";
    const packed_value letter = packed_value::of(old);
    const bool has_timed_out = std::ranges::any_of(letter[0][4].items, [](const auto& cause) {
      return cause[2].number == std::to_underlying(coppice::errc::timeout);
    });
    if (!has_timed_out || !is_acknowledged(at[1], message)) return nullptr;
    const packed_value fields = packed_value::of(message);
    const bool is_wrapped = at[1].ends_with(".inbox") && fields.items.size() > 5;
    checker_.acknowledged_letters.emplace_back(is_wrapped ? fields[5].text : message);
    return "acknowledged dead letter";
  }

  deletion_checker& checker_;
  const deletion_model& model_;
  const coppice::store::table& shard_;
  const coppice::store::change& change_;
  std::vector<std::pair<string_view, string_view>> writes_;  ///< keys and values, in order
  std::map<string_view, string_view> final_;
  std::vector<string_view> new_blocks_;
  std::optional<std::multiset<string_view>> enqueued_;  ///< those not yet matched with a row
};

deletion_checker::deletion_checker(coppice::store::table& records, clock latest_time)
    : latest_time_(std::move(latest_time)) {
  watch(records);
}

deletion_checker::deletion_checker(coppice::testing::memory_store& store, clock latest_time)
    : latest_time_(std::move(latest_time)) {
  for (std::size_t i = 0; i < store.shard_count(); ++i) watch(store.records_of_shard(i));
}

deletion_checker::~deletion_checker() {
  for (coppice::store::table* const shard : shards_) shard->before_write = nullptr;
}

void deletion_checker::watch(coppice::store::table& shard) {
  shards_.push_back(&shard);
  shard.before_write = [this, &shard](const coppice::store::change& change) {
    review{*this, shard, change}.run();
    if (on_change) on_change(change);
  };
}

void deletion_checker::report(const std::string& finding) {
  constexpr std::size_t max_shown = 5;
  findings.push_back(finding + " at " + std::to_string(latest_time_().count() / 1'000) + " ms");
  if (!planted_fault::is_planted() && findings.size() <= max_shown) FAIL_CHECK(findings.back());
}
