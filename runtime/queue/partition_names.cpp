// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/partition_names.hpp>

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>

namespace coppice::detail {

partition_names::partition_names(const std::string& queue, const std::string& key,
                                 const std::string& record)
    : index_(static_cast<std::uint32_t>(std::stoul(key))),
      name_(queue + '/' + key),
      prefix_('q' + record.substr(1) + '/'),
      sizes_folder_(prefix_.substr(0, prefix_.size() - key.size() - 1) + 'z'),
      size_key_(sizes_folder_ + '/' + key) {}

std::string partition_names::row_key(char kind, std::uint64_t number) const {
  std::string key;
  key.reserve(prefix_.size() + 30);
  (key += prefix_) += kind;
  key += '/';
  append_hex(key, number, 16);
  return key;
}

std::string partition_names::letter_key(std::uint64_t number, std::uint32_t died) const {
  std::string key = row_key('d', number) + '/';
  append_hex(key, died, 8);
  return key;
}

std::uint64_t partition_names::number_in(std::string_view key) const {
  return hex_in<std::uint64_t>(key.substr(prefix_.size() + 2));
}

store::look partition_names::sizes_question() const {
  return {{}, queue_lanes, sizes_folder_ + '/', sizes_folder_ + '0'};
}

}  // namespace coppice::detail
