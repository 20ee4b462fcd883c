// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/collection_access.hpp>

#include <chrono>
#include <string>
#include <vector>

namespace coppice {

/// Which entries of a journal to read. `{.after = 100, .limit = 50}` reads oldest first. With
/// `.before` or `.newest_first` it reads newest first. `limit` is 1 to 1,000, by default 100.
using journal_range = detail::entry_range;

/// An entry of a journal, as it is read.
template <class Entry>
struct journal_entry {
  std::uint64_t sequence = 0;
  std::chrono::sys_time<std::chrono::milliseconds> time{};  ///< by the appending node's clock
  Entry value{};
};

/// A page of a journal: consecutive entries, up to the limit or 1 MiB.
template <class Entry>
struct journal_page {
  std::vector<journal_entry<Entry>> entries{};
  std::uint64_t last = 0;  ///< the journal's highest number; 0: nothing has been appended
  bool has_more = false;  ///< the range continues beyond the page
  bool is_trimmed = false;  ///< the range began with older entries, which have been deleted
  std::string generation{};  ///< changes when `erase()` restarts the numbers
};

/// A request to `children::journal_reader`, with the fields of `journal_range`.
template <class Entry>
struct read_journal {
  static constexpr bool idempotent = true;
  static constexpr std::uint32_t runtime_max_limit = 1'000;  ///< for OpenAPI
  std::string id;  ///< the actor's key; that of a singleton is "0"
  std::uint64_t after = 0, before = 0;
  std::uint32_t limit = 100;
  bool newest_first = false;
  using reply = journal_page<Entry>;
};

namespace detail {
template <class Entry>
struct journal_page_builder {
  journal_page<Entry> finish(const page_summary& of) {
    return {std::move(entries), of.last, of.has_more, of.is_trimmed, of.generation};
  }
  std::vector<journal_entry<Entry>> entries;
  const row_sink sink = [this](std::string_view key, std::int64_t time) {
    journal_entry<Entry>& added = entries.emplace_back();
    added.sequence = ordered_bits(key);
    added.time += std::chrono::milliseconds{time};
    return detail::row_codec(added.value);
  };
};
}  // namespace detail

/// A list of entries for each key of a durable group, to which handlers append. See
/// docs/concepts/collections.md.
///
///     inline constexpr coppice::journal<entry> history{.name = "history", .max_entries = 50'000};
///     class twin : public coppice::durable<twin_state, telemetry> {
///      public:
///       static constexpr auto collections = std::tuple{history};
///       void on(const telemetry& t) { history.append(*this, entry{t.battery}); }
///     };
///     auto reader = top.journal_reader("history", twins, history);
///
/// List it in the actor's `collections`, and call its functions in that actor's handlers.
template <class Entry>
struct journal {
  std::string_view name;  ///< identifies the stored entries: 1 to 64 letters, digits, `_`, `-`, `.`
  std::uint64_t max_entries = 0;  ///< older entries are deleted; 0: no limit
  std::chrono::milliseconds max_age{0};  ///< likewise

  /// Commits with the turn. Returns the entry's number, from 1.
  template <class State, class... Es>
  std::uint64_t append(durable<State, Es...>& self, Entry entry) const {
    return open(self).append(detail::row_codec(entry));
  }
  /// The number of the newest entry; 0: there has been none.
  template <class State, class... Es>
  std::uint64_t last(durable<State, Es...>& self) const {
    return open(self).last();
  }
  /// Includes the turn's own entries.
  template <class State, class... Es>
  task<journal_page<Entry>> read(durable<State, Es...>& self, journal_range range = {}) const {
    detail::collection_access rows = open(self);
    detail::journal_page_builder<Entry> page;
    auto reading = rows.read(range, page.sink);
    const auto summary = co_await reading;
    co_return page.finish(summary);
  }

 private:
  template <class Actor>
  detail::collection_access open(Actor& self) const {
    return {detail::durable_turns::persister_of(self),
            detail::collection_traits<journal>::spec_of(*this)};
  }
};

namespace detail {
template <class Entry>
class journal_reader_actor final : public actor<interleaved<read_journal<Entry>>> {
 public:
  explicit journal_reader_actor(journal_source source) : source_(std::move(source)) {}
  task<result<journal_page<Entry>>> on(const read_journal<Entry>& r) {
    journal_page_builder<Entry> page;
    auto reading =
        source_.read(*this->cell_, r.id, {r.after, r.before, r.limit, r.newest_first}, page.sink);
    const auto summary = co_await reading;
    if (!summary) co_return summary.error();
    co_return page.finish(*summary);
  }

 private:
  const journal_source source_;
};

/// A reader, with what a route needs to know. The key of `Event` names the route's parameters.
template <class Request, class Event>
struct journal_address : ref<Request> {
  std::shared_ptr<journal_feed> feed;
  bool is_singleton = false;
};

template <class Entry>
struct collection_traits<journal<Entry>> {
  static collection_spec spec_of(const journal<Entry>& x) {
    return {x.name,
            collection_kind::journal,
            state_type_of<row_of<Entry>>(),
            x.max_entries,
            x.max_age,
            !std::is_same_v<row_of<Entry>, Entry>};
  }
  template <class... Es>
  static auto add_reader(children& to, std::string_view id, const ref<Es...>& group,
                         const journal<Entry>& x) {
    const journal_source source{to, id, group, spec_of(x)};
    return journal_address<read_journal<Entry>, std::tuple_element_t<0, std::tuple<Es..., done>>>{
        to.add<journal_reader_actor<Entry>>(id, source), source.feed(), source.is_singleton()};
  }
};
}  // namespace detail

}  // namespace coppice
