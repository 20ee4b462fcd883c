// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/client_private.hpp>
#include <coppice/runtime/engines/etcd/layout_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>

#include <string>
#include <utility>

namespace coppice::store {

namespace {

result<server_contents> inspect_etcd(server_options& to) {
  const etcd_keys keys{to.cluster};
  etcd_client client{to};
  const auto stored = client.get(keys.mark());
  if (!stored) return stored.error();
  if (stored->revision == 0) return server_contents{};
  const store_mark mark = decode_etcd_mark(stored->value);
  if (mark.written_as == etcd_restoring_format) return server_contents{mark.id, {}, true};
  to.id = mark.id;
  if (const auto usable = check_etcd_mark(stored->value, to); !usable)
    return error{errc::invalid, usable.error().why()};
  auto list = client.get(keys.record(shard_list_key));
  if (!list) return list.error();
  return server_contents{mark.id, std::move(list->value)};
}

result<void> relabel_etcd(server_options& to, const std::string& next) {
  const etcd_keys keys{to.cluster};
  const std::string mark = encode_etcd_mark({store_mark::shard_format, next});
  transaction replace;
  if (to.id.empty()) replace.compare(keys.mark(), 0);
  else replace.guard(keys.mark(), encode_etcd_mark({store_mark::shard_format, to.id}));
  replace.put(keys.mark(), mark);
  etcd_client client{to};
  const auto response = client.post("KV/Txn", replace.text());
  if (!response) return response.error();
  // A repeated request fails its comparison if the first one has succeeded.
  if (has_succeeded(*response) || first_entry(range_in(*response)).value == mark) return {};
  return changed_concurrently();
}

}  // namespace

const shard_api etcd_shards{.inspect = &inspect_etcd,
                            .relabel = &relabel_etcd,
                            .prepare_hold = &prepare_etcd_hold,
                            .write = &write_etcd_shard};

}  // namespace coppice::store
