// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

/// What the nodes of a machine and the process that has their store say to each other, over a Unix
/// socket beside the store's file: a process that may open that file may use it.
namespace coppice::store {

// Fields may be appended, and a new protocol for what is more than that. 2: `change::pieces`.
inline constexpr std::uint64_t protocol = 2;
struct hello {
  std::uint64_t protocol = store::protocol;
  std::string node;
};
struct welcome {
  std::uint64_t protocol = store::protocol;
  std::uint64_t number = 0;  ///< greater than all that this store has given out
  std::string store_id{};  ///< see `database::id`; empty from an older build
};
/// One at a time; the changes come first.
struct batch {
  std::vector<change> changes;
  std::vector<look> looks;
  /// A path to copy the store to. Used if either side has no `backup_listener`.
  std::string copy_to{};
};
struct outcome {
  std::uint8_t code = 0;  ///< 0: done
  std::string why{};
  std::vector<written> changes{};
  std::vector<record> looks{};
};

std::string socket_of(const std::string& file);
/// Takes the place of a socket that nobody listens at. `running`: somebody does.
/// `later`: see `is_transient_errno`.
result<int> listen_at(const std::string& path);
/// Negative: nobody listens there.
int dial(const std::string& path) noexcept;

/// Whole messages over a stream: four bytes with their length, then they. Never waits.
class message_line {
 public:
  /// More than a batch may be.
  static constexpr std::size_t most_bytes = std::size_t{64} << 20;

  message_line() noexcept = default;
  explicit message_line(int socket) noexcept : socket_(socket) {}
  message_line(message_line&& other) noexcept;
  message_line& operator=(message_line&& other) noexcept;
  ~message_line() { close(); }

  int socket() const noexcept { return socket_; }
  bool is_open() const noexcept { return socket_ >= 0; }
  void close() noexcept;

  template <class T>
  void put(const T& message) {
    const std::size_t at = out_.size();
    out_.resize(at + 4);
    detail::writer to{out_};
    encode(to, message);
    finish(at);
  }
  /// These two close it when the other end has. Writes what there is room for.
  void send();
  /// Reads what is there.
  void receive();
  bool has_more_to_write() const noexcept { return written_ < out_.size(); }
  /// False: the next message has not arrived, or is none, which closes it.
  template <class T>
  bool get(T& message) {
    const std::span<const std::byte> bytes = next();
    if (bytes.empty()) return false;
    detail::reader from{bytes, 4 * most_bytes};
    if (decode(from, message)) return true;
    close();
    return false;
  }

 private:
  void finish(std::size_t at) noexcept;
  std::span<const std::byte> next();

  int socket_ = -1;
  std::vector<std::byte> out_, in_;
  std::size_t written_ = 0, read_ = 0;
};

}  // namespace coppice::store
