// SPDX-License-Identifier: BSD-3-Clause
// What an actor registers and follows, and the limits on that.
#include <coppice/runtime/cluster/detail/entry_calls.hpp>

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>
#include <coppice/runtime/cluster/registry/value_survey_private.hpp>
#include <coppice/supervision/detail/event_key.hpp>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t max_entry_bytes = 4'096;
constexpr std::size_t max_actor_entries = 10'000, max_followed_keys = 10'000;
constexpr std::size_t max_node_entries = 1'000'000;
/// A registry with fewer entries is not the cause of a shortage, so its actors may still start.
constexpr std::size_t small_registry = 100;
/// The memory of an actor's note of an entry, of a followed key, and of its first use of either.
/// The row `registry_bytes` of the benchmarks checks these estimates.
constexpr std::size_t owner_record_bytes = 176, follower_bytes = 544, attachment_bytes = 700;

/// What one incarnation has registered and follows, in all registries.
class own_entries final : public attachment {
 public:
  explicit own_entries(const entry_memory& of) : memory_(*of.sum()) { memory_ += attachment_bytes; }
  ~own_entries() override {
    memory_ -= attachment_bytes;
    while (!followed_.empty()) unfollow(followed_.begin());
    while (!entries_.empty()) remove(entries_.begin());
  }

  bool is_passive() const noexcept override { return true; }
  bool is_in_use() const noexcept override { return !entries_.empty() || !followed_.empty(); }

  result<void> add(entry_list& in, keyed_value added);
  void remove(entry_list& in, const std::string& key) {
    if (const auto found = entries_.find({&in, key}); found != entries_.end()) remove(found);
  }
  result<void> follow(cell& actor, entry_list& in, const std::string& key);
  void unfollow(entry_list& in, const std::string& key) {
    if (const auto found = followed_.find({&in, key}); found != followed_.end()) unfollow(found);
  }

 private:
  struct place {
    entry_list* list;
    std::string key;

    /// Not by address, which would make the order of an exit's effects differ between runs.
    bool operator<(const place& other) const noexcept {
      return list == other.list ? key < other.key : list->path < other.list->path;
    }
  };
  struct entry {
    std::uint64_t id = 0;
    std::size_t bytes = 0;
    std::vector<const cell*> addresses{};
  };
  using entry_map = std::map<place, entry>;
  using follower_map = std::map<place, std::shared_ptr<entry_follower>>;

  static result<void> list_value(entry_list& in, keyed_value added,
                                 std::vector<const cell*> addresses, entry& own);
  void remove(entry_map::iterator ended) {
    entry_list& in = *ended->first.list;
    in.all.replace_addresses(ended->second.addresses, {});
    const std::uint64_t id = ended->second.id;
    entries_.erase(ended);
    entry_list::access{in}.sync.remove(id);
  }
  void unfollow(follower_map::iterator ended) {
    const auto removed = followed_.extract(ended);
    removed.key().list->unfollow(*removed.mapped());
    memory_ -= follower_bytes + removed.key().key.size();
  }

  std::atomic<std::size_t>& memory_;
  entry_map entries_;
  follower_map followed_;
};

std::optional<error> refusal_of_key(const std::string& key) {
  if (key.size() <= max_actor_key_bytes) return std::nullopt;
  return error{errc::invalid, "a key can have at most " + std::to_string(max_actor_key_bytes) +
                                  " bytes; this one has " + std::to_string(key.size())};
}

error no_memory_for_entries() {
  return {errc::limit,
          "the node's registries have reached their share of its memory limit: keep fewer or "
          "smaller entries, or raise limits.memory_bytes"};
}

result<void> own_entries::add(entry_list& in, keyed_value added) {
  if (const auto why = refusal_of_key(added.key)) return *why;
  value_survey survey{in.type, *added.value};
  const std::size_t encoded_bytes = survey.encoded_bytes();
  if (survey.failure)
    return error{errc::invalid, std::string{"the value cannot be encoded: "} + survey.failure};
  if (const std::size_t most = std::min(max_entry_bytes, in.all.limits().message_bytes / 2);
      encoded_bytes > most)
    return error{errc::invalid, "an encoded value can have at most " + std::to_string(most) +
                                    " bytes; this one has " + std::to_string(encoded_bytes) +
                                    ": register a ref, and ask its actor for the rest"};
  added.value->encoded_bytes = static_cast<std::uint32_t>(encoded_bytes);
  const auto [own, is_new] = entries_.try_emplace({&in, added.key});
  result<void> outcome =
      entries_.size() <= max_actor_entries
          ? list_value(in, std::move(added), std::move(survey.addresses), own->second)
          : error{errc::limit, "an actor can have at most " + std::to_string(max_actor_entries) +
                                   " entries: unregister those that it no longer needs"};
  if (!outcome && is_new) entries_.erase(own);
  return outcome;
}

result<void> own_entries::list_value(entry_list& in, keyed_value added,
                                     std::vector<const cell*> addresses, entry& own) {
  const std::size_t overhead = entry_list::record_bytes + owner_record_bytes +
                               2 * added.key.size() + addresses.size() * entry_list::own_ref_bytes;
  const std::size_t bytes = added.value->bytes + overhead;
  using use = entry_memory::use;
  const bool fits = in.all.make_room(bytes, use::own_entries) || bytes <= own.bytes ||
                    (in.size() < small_registry && in.all.make_room(bytes, use::peers_entries));
  if (!fits) return no_memory_for_entries();
  const std::size_t most =
      in.has_refs ? std::min(max_node_entries, in.all.max_addresses()) : max_node_entries;
  const entry_list::access locked{in};
  if (own.id == 0 && locked.sync.own().size() >= most)
    return error{errc::limit,
                 "a node can have at most " + std::to_string(most) + " entries in one registry" +
                     (most < max_node_entries ? " of values with refs: raise "
                                                "limits.remote_addresses, or use more nodes"
                                              : ": use more nodes or more registries")};
  if (!in.all.replace_addresses(own.addresses, addresses))
    return error{errc::limit, "the entries of a node can refer to at most " +
                                  std::to_string(in.all.max_addresses()) +
                                  " actors: raise limits.remote_addresses, or use more nodes"};
  in.count(*added.value, overhead);
  own = {locked.sync.add(std::move(added), own.id), bytes, std::move(addresses)};
  return {};
}

result<void> own_entries::follow(cell& actor, entry_list& in, const std::string& key) {
  if (const auto why = refusal_of_key(key)) return *why;
  if (followed_.contains({&in, key})) return {};
  if (followed_.size() >= max_followed_keys)
    return error{errc::limit, "an actor can follow at most " + std::to_string(max_followed_keys) +
                                  " keys: unfollow those that it no longer needs"};
  const std::size_t bytes = follower_bytes + key.size();
  if (!in.all.make_room(bytes, entry_memory::use::peers_entries)) return no_memory_for_entries();
  const auto added = std::make_shared<entry_follower>(in.shared_from_this(), actor, key);
  followed_.emplace(place{&in, key}, added);
  memory_ += bytes;
  entry_list::access{in}.table.add_follower(*added, key);
  return {};
}

own_entries& entries_of(cell& caller, const entry_list& in) {
  const auto refuse = [&](const std::string& why) {
    return bad_result{error{errc::invalid, why, caller.path()}};
  };
  if (this_worker.running != &caller)
    throw refuse("only the actor itself may register or follow entries: send it a message");
  if (!in.is_of(caller.home()))
    throw refuse("the registry " + in.path +
                 " belongs to another node: use the ref that this node's builder has returned");
  return attachment::of<own_entries>(caller, in.all.memory());
}

void check_entry_call(const result<void>& outcome, const char* what, const cell& caller,
                      const entry_list& in) {
  if (!outcome)
    throw bad_result{
        error{outcome.error().code(), what + in.path, caller.path(), outcome.error().why()}};
}

}  // namespace

void register_value(cell& owner, entry_list& in, keyed_value added) {
  check_entry_call(entries_of(owner, in).add(in, std::move(added)), "cannot register an entry in ",
                   owner, in);
}

void unregister_value(cell& owner, entry_list& in, const std::string& key) {
  entries_of(owner, in).remove(in, key);
}

void follow_values(cell& follower, entry_list& in, const std::string& key) {
  check_entry_call(entries_of(follower, in).follow(follower, in, key), "cannot follow a key of ",
                   follower, in);
}

void unfollow_values(cell& follower, entry_list& in, const std::string& key) {
  entries_of(follower, in).unfollow(in, key);
}

}  // namespace coppice::detail
