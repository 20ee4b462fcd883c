// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/leftover_private.hpp>
#include <coppice/supervision/groups/placement_shell_private.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace coppice::detail {

class memory_states;

/// The bytes of a ref mean something only to a session, so a page lists its refs by themselves.
class ref_table final : public ref_port {
 public:
  explicit ref_table(std::vector<ref<>> all) : refs(std::move(all)) {}

  void write(writer& to, cell* target) override;
  cell_ptr read(reader& from) override;

  std::vector<ref<>> refs;
};

/// Something that waits for a key's next actor. The list that it is in owns `message`.
struct moving_item {
  moved_kind kind = moved_kind::message;
  node* message = nullptr;  ///< also a timer's event
  std::string name{};  ///< see `transfer_item`
  tick at = 0;  ///< of the key's last message, or when the timer or the request is due
  std::uint64_t number = 0;
};
using moving_items = std::list<moving_item>;

moving_codec codec_of(const event_type& event) noexcept;
/// By `name_of_event`. Empty if there is none.
moving_codec find_codec(std::span<const moving_codec> all, std::string_view event) noexcept;
/// Returns requests to their senders, and makes all else dead letters of `group`.
void drop_items(const moving_items& all, const cell& group, dead_letter_reason why) noexcept;
/// Null if this build cannot read the event, which is then a dead letter of `group`.
node* decode_moved(const moving_codec& codec, stored_schema as, std::span<const std::byte> fields,
                   ref_port* refs, const cell& group);
/// The item as this node holds it. Empty if its event is a dead letter here. `codec`: of that
/// event.
std::optional<moving_item> unpack(const transfer_item& x, ref_port& refs, const moving_codec& codec,
                                  cell& group);

/// Sends what a group's departed actors have left to other hosts, in pages. One page is in flight
/// to each host, and each page goes to where its keys belong at that time. A request stays until
/// its placeholder has arrived, and then returns to its sender.
class transfers {
 public:
  class owner {
   public:
    virtual ~owner() = default;
    /// Empty: not yet.
    virtual std::optional<std::uint32_t> destination_of(const std::string& key) = 0;
    virtual moving_codec codec_for(const event_type& event) const = 0;
    /// The destination is this node.
    virtual void take_back(const std::string& key, moving_items all) = 0;
    virtual void on_transferred(const std::string& key) = 0;
    /// The destination cannot take the key's state, and has taken nothing else of it.
    virtual void on_refused(const refused_state&) {}
  };

  transfers(cell& group, placement_shell& placed, owner& of, memory_states* states = nullptr)
      : group_(group), placed_(placed), owner_(of), states_(states) {}
  transfers(const transfers&) = delete;
  transfers& operator=(const transfers&) = delete;
  ~transfers();

  /// The key must have no transfer yet.
  void add(const std::string& key, moving_items all);
  /// Sends the next pages, and looks for destinations again. Due at intervals unless `empty`.
  void advance();
  /// No node will take the key.
  void give_up(const std::string& key);
  bool empty() const noexcept { return all_.empty(); }

 private:
  struct route : waiting {
    ~route() { drop_answer(*this); }
    transfers* of = nullptr;
    std::uint32_t node = 0;
    std::deque<std::string> keys;  ///< that wait for a page
    std::vector<std::pair<std::string, moving_items>> sent;  ///< the page in flight
  };

  void assign(std::string key);
  void send_page(route& to);
  std::size_t pack(const std::string& key, moving_items& from, moving_items& sent,
                   transfer_page& page, std::size_t room);
  void on_answer(route& from);

  cell& group_;
  placement_shell& placed_;
  owner& owner_;
  memory_states* const states_;
  std::unordered_map<std::string, moving_items> all_;  ///< what has not been sent
  std::vector<std::string> unrouted_;
  std::map<std::uint32_t, route> routes_;
  static constexpr std::size_t max_page_bytes = std::size_t{256} << 10;
  std::size_t page_bytes_ = max_page_bytes;  ///< halved until a page fits into a message
};

}  // namespace coppice::detail
