// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/replicas/etcd_log_private.hpp>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <string_view>

namespace coppice::command {

namespace {

/// A protobuf message whose fields are varints, except for at most one string.
struct log_message {
  explicit log_message(std::string_view bytes) {
    while (!bytes.empty()) {
      const std::uint64_t tag = take_varint(bytes), value = take_varint(bytes);
      if (tag % 8 != 0) {
        data = bytes.substr(0, value);
        bytes.remove_prefix(data.size());
      } else if (tag / 8 < numbers.size()) {
        numbers[tag / 8] = value;
      }
    }
  }

  static std::uint64_t take_varint(std::string_view& bytes) {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(bytes.front());
      bytes.remove_prefix(1);
      value |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) break;
    }
    return value;
  }

  std::array<std::uint64_t, 4> numbers{};  ///< by field number
  std::string_view data;
};

}  // namespace

void etcd_log_position::read(std::istream& file) {
  // A frame has the record's size in seven little-endian bytes, and its padding in the eighth.
  constexpr std::uint64_t hard_state_record = 3, snapshot_record = 5, max_record_bytes = 16 << 20;
  std::string bytes;
  for (std::array<char, 8> frame{}; file.read(frame.data(), frame.size());) {
    std::uint64_t size = 0;
    for (std::size_t i = 7; i-- > 0;) size = size << 8 | static_cast<unsigned char>(frame[i]);
    if (size == 0 || size > max_record_bytes) return;  // the file is preallocated with zeros
    bytes.resize(size + (static_cast<unsigned char>(frame[7]) & 7U));
    if (!file.read(bytes.data(), std::ssize(bytes))) return;
    const log_message record{std::string_view{bytes}.substr(0, size)};
    if (record.numbers[1] == hard_state_record)
      committed = std::max(committed, log_message{record.data}.numbers[3]);
    if (record.numbers[1] == snapshot_record)
      snapshot = std::max(snapshot, log_message{record.data}.numbers[1]);
  }
}

etcd_log_position read_etcd_log(const std::string& data_directory) {
  etcd_log_position found;
  std::error_code failed;
  for (std::filesystem::directory_iterator each{data_directory + "/member/wal", failed}, end;
       each != end; each.increment(failed))
    if (each->path().extension() == ".wal") {
      std::ifstream file{each->path(), std::ios::binary};
      found.read(file);
    }
  return found;
}

}  // namespace coppice::command
