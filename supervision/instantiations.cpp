// SPDX-License-Identifier: BSD-3-Clause
// Templates that every program would instantiate with the same arguments, compiled once.
#include <coppice/supervision/children.hpp>

namespace coppice::detail {

template struct wire_record<which_children>;
template struct wire_record<which_child>;
template struct wire_record<count_children>;
template struct wire_record<get_childspec>;
template struct wire_record<terminate_child>;
template struct wire_record<restart_child>;
template struct wire_record<delete_child>;
template struct wire_record<stored_message>;
template struct wire_record<placement_check>;
template struct wire_record<transfer_page>;

dispatch_result dispatch_to_group(void* object, node* x, cell& here) {
  return group::events<handlers>::dispatch<group>(object, x, here);
}

dispatch_result dispatch_to_keyed_group(keyed_group& object, node* x, cell& here) {
  return keyed_group::events<handlers>::dispatch<keyed_group>(&object, x, here);
}

}  // namespace coppice::detail
