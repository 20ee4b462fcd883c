// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/message_private.hpp>

#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

namespace coppice::store {

namespace {

using protozero::pbf_wire_type;

/// `read` must consume the value. False: the message is malformed.
template <class Read>
bool for_each_value(std::string_view message, etcd_message::field which, pbf_wire_type type,
                    Read read) try {
  for (protozero::pbf_reader from{message.data(), message.size()}; from.next();) {
    if (from.tag() == which && from.wire_type() == type) read(from);
    else from.skip();
  }
  return true;
} catch (const protozero::exception&) {
  return false;
}

std::string_view next_text(protozero::pbf_reader& from) {
  const protozero::data_view found = from.get_view();
  return {found.data(), found.size()};
}

}  // namespace

bool etcd_message::is_well_formed() const {
  return for_each_value(bytes_, 0, pbf_wire_type::unknown, [](const auto&) {});
}

std::uint64_t etcd_message::number(field which) const {
  std::uint64_t last = 0;
  for_each_value(bytes_, which, pbf_wire_type::varint,
                 [&last](auto& from) { last = from.get_uint64(); });
  return last;
}

std::string_view etcd_message::text(field which) const {
  std::string_view last;
  for_each_value(bytes_, which, pbf_wire_type::length_delimited,
                 [&last](auto& from) { last = next_text(from); });
  return last;
}

std::vector<etcd_message> etcd_message::parts(field which) const {
  std::vector<etcd_message> all;
  for_each_value(bytes_, which, pbf_wire_type::length_delimited, [&](auto& from) {
    all.push_back({*this, next_text(from)});
  });
  return all;
}

etcd_request& etcd_request::number(etcd_message::field which, std::uint64_t value) {
  protozero::pbf_writer{bytes}.add_uint64(which, value);
  return *this;
}

etcd_request& etcd_request::text(etcd_message::field which, std::string_view value) {
  protozero::pbf_writer{bytes}.add_bytes(which, value.data(), value.size());
  return *this;
}

}  // namespace coppice::store
