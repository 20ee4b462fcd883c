// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/cluster/detail/entry_type.hpp>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// The library's side of registry.hpp, and the typed messages between nodes.
namespace coppice::detail {

class entry_list;

// These throw `bad_result`.
std::shared_ptr<entry_list> open_entry_list(const cell* address, const entry_type& type);
void register_value(cell& owner, entry_list& in, keyed_value added);
void unregister_value(cell& owner, entry_list& in, const std::string& key);
void follow_values(cell& follower, entry_list& in, const std::string& key);
void unfollow_values(cell& follower, entry_list& in, const std::string& key);

/// Null where `open_entry_list` would throw.
std::shared_ptr<entry_list> try_entry_list(const cell* address, const entry_type& type) noexcept;
/// Sorted by node and id.
std::vector<listed_ptr> find_values(const entry_list& in, const std::string& key);

/// Ties an incarnation of a registry's actor to the entries, which outlive it.
class entry_receiver {
 public:
  entry_receiver(const actor_base& owner, const entry_type& type);
  ~entry_receiver();
  entry_receiver(const entry_receiver&) = delete;
  entry_receiver& operator=(const entry_receiver&) = delete;

  update_reply receive(const update_head& head, std::vector<keyed_value> added) const;

 private:
  const std::shared_ptr<entry_list> list_;
};

template <class E>
struct listed_as final : listed_value {
  explicit listed_as(E&& registered) : value(std::move(registered)) {
    bytes = static_cast<std::uint32_t>(sizeof(listed_as) + detail::held_by(value));
  }
  static const E& in(const listed_value& x) noexcept {
    return static_cast<const listed_as&>(x).value;
  }

  const E value;
};

template <class E>
struct sent_entry {
  std::uint64_t first_id = 0, id = 0;
  bool lacks_refs = false;  ///< set by the receiver's decoder
  E value{};
};

/// How many refs this thread has decoded as empty, because it could not resolve them.
std::uint64_t unresolved_refs() noexcept;

template <class E>
struct wire<sent_entry<E>, wire_kind::aggregate> : wire_struct<sent_entry<E>> {
  static bool get(reader& r, sent_entry<E>& x) {
    const std::uint64_t before = unresolved_refs();
    const bool is_read = wire_struct<sent_entry<E>>::get(r, x);
    x.lacks_refs = unresolved_refs() != before;
    return is_read;
  }
};

template <class E>
struct update_name {
  static constexpr auto characters = [] {
    std::array<char, wire_name<E>().size() + entry_update_suffix.size()> all{};
    std::ranges::copy(entry_update_suffix, std::ranges::copy(wire_name<E>(), all.begin()).out);
    return all;
  }();
};

/// Tells a registry's actor on another node how this node's entries have changed.
template <class E>
struct entry_update {
  static constexpr std::string_view name{update_name<E>::characters.data(),
                                         update_name<E>::characters.size()};
  update_head head;
  std::vector<sent_entry<E>> added;
  static constexpr auto priority = never_shed;
  using reply = update_reply;
};

template <class E>
void ask_for_update(cell& from, cell* to, untyped_update&& sent, std::int64_t ms,
                    entry_type::continuation then) {
  entry_update<E> update{std::move(sent.head), {}};
  update.added.reserve(sent.added.size());
  for (const listed_ptr& x : sent.added)
    update.added.push_back({x->first_id, x->id, false, listed_as<E>::in(*x)});
  detail_asked::make<entry_update<E>>(from, to, std::move(update), ms).then(std::move(then));
}

/// A notice that keeps the lazy envelope alive from which it was made.
template <class E>
struct opened_notice final : notice_node<E> {
  opened_notice(E&& event, notice* from) noexcept
      : notice_node<E>(std::move(event), from->incarnation), origin(from) {
    this->type = &record;
  }
  static void drop(node* x) noexcept {
    destroy(static_cast<opened_notice*>(x)->origin);
    delete static_cast<opened_notice*>(x);
  }

  static constexpr node_type record =
      with_fingerprint({&drop, &event_type_of<E>, node_kind::notice});
  node* const origin;
};

template <class E>
consteval bool checked_entry() {
  static_assert(keyed_event<E>,
                "coppice: a registry lists its values by key: give the type a `static constexpr "
                "auto key = &entry::field;`");
  static_assert(!wire_name<E>().empty(),
                "coppice: a registry's values go to other nodes: give the type a `static constexpr "
                "std::string_view name`");
  static_assert(std::is_copy_constructible_v<E>,
                "coppice: each reader of a registry gets a copy, so its values must be "
                "copy-constructible");
  return true;
}

}  // namespace coppice::detail
