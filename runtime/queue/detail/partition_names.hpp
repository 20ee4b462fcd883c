// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace coppice::detail {

/// Builds and parses the names of a partition and of its rows; see docs/internals/queues.md. They
/// are stored, so they must never change. Pure.
class partition_names {
 public:
  /// `key`: the partition's key in its group. `record`: the key of its record in the store.
  partition_names(const std::string& queue, const std::string& key, const std::string& record);

  std::uint32_t index() const noexcept { return index_; }
  /// The name under which consumers deduplicate the partition's messages.
  const std::string& name() const noexcept { return name_; }

  /// Begins the keys of all the partition's rows.
  const std::string& prefix() const noexcept { return prefix_; }
  std::string row_key(char kind, std::uint64_t number) const;
  /// `died`: the time of dead-lettering, in seconds since 1970.
  std::string letter_key(std::uint64_t number, std::uint32_t died) const;
  char kind_in(std::string_view key) const noexcept { return key[prefix_.size()]; }
  std::uint64_t number_in(std::string_view key) const;

  /// The row in which the partition publishes its size.
  const std::string& size_key() const noexcept { return size_key_; }
  /// Reads those rows of all the queue's partitions.
  store::look sizes_question() const;

 private:
  const std::uint32_t index_;
  const std::string name_, prefix_, sizes_folder_, size_key_;
};

}  // namespace coppice::detail
