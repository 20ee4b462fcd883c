// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/partition.hpp>
#include <coppice/runtime/queue/shards/adoption_notes_private.hpp>
#include <coppice/runtime/store/detail/shard_set.hpp>

#include <memory>
#include <string>

namespace coppice::detail {

/// The shell around `adoption_notes`: writes a partition's notes, and deletes the noted rows.
class partition::shard_adoption {
 public:
  shard_adoption(partition& of, std::shared_ptr<const store::shard_set> shards);

  const store::shard_set& shards() const noexcept { return *shards_; }
  /// Throws `bad_result` if the note is damaged, because its rows would be adopted twice.
  void load_note(std::uint64_t number, const store::piece& row);

  bool may_scan(std::size_t shard) const { return notes_.may_scan(shard); }
  std::uint64_t begin_scan(const store::address& at);
  /// Whether the row is on another shard than the partition.
  bool is_remote(const std::string& key) const { return shard_of_row(key) != own_; }
  bool claim(const std::string& key) { return notes_.claim(key, shard_of_row(key)); }
  /// Call it in the turn that has enqueued the messages of the claimed rows.
  void end_scan(std::uint64_t scan);
  void delete_noted_rows();

 private:
  std::size_t shard_of_row(const std::string& key) const;
  void on_deletion(std::uint64_t number, const result<store::written>& outcome);

  partition& of_;
  const std::shared_ptr<const store::shard_set> shards_;
  const std::size_t own_;
  const fault_switches& rules_;
  adoption_notes notes_;
};

}  // namespace coppice::detail
