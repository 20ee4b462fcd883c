// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/broker_actor.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>

namespace coppice::detail {

bool read_compatible_shape(reader& from, const broker_message& m, const schema& own) {
  std::string_view theirs;
  if (!from.text(theirs)) return false;
  if (theirs == own.shape && m.names == own.names) return true;
  return schema_conflict({theirs, m.names}, own).empty() &&
         !has_unknown_parts(own.readable().shape, theirs);
}

}  // namespace coppice::detail
