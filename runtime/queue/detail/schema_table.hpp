// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace coppice::detail {

/// Numbers the schemas of a partition's messages, and decides which this build can read. Pure.
class schema_table {
 public:
  struct verdict {
    std::string conflict;  ///< why this build cannot read the schema; empty: it can
    bool newer = false;  ///< it has more fields, or a newer version
  };

  /// `entries`: see `partition_state::shapes`. `own`: the event's schema in this build. Both must
  /// outlive the table.
  schema_table(std::vector<std::string>& entries, const schema& own) noexcept
      : entries_(entries), own_(own) {}

  /// Checks the stored schemas, and adds that of this build.
  void open() { own_number_ = number_of(own_.as_stored()); }
  std::uint32_t own_number() const noexcept { return own_number_; }
  /// Adds the schema if it is new. One that does not fit gets the number of the empty schema, whose
  /// messages become dead letters.
  std::uint32_t number_of(stored_schema of);

  bool contains(std::size_t number) const noexcept { return number < verdicts_.size(); }
  stored_schema at(std::size_t number) const;
  const verdict& verdict_on(std::size_t number) const noexcept { return verdicts_[number]; }

 private:
  /// The number of entries if there is none.
  std::size_t index_of(const stored_schema& of) const;

  std::vector<std::string>& entries_;
  const schema& own_;
  std::uint32_t own_number_ = 0;
  std::vector<verdict> verdicts_;  ///< by entry
};

}  // namespace coppice::detail
