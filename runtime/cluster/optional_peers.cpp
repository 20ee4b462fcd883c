// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/optional_peers_private.hpp>

#include <utility>

namespace coppice::detail {

optional_peers::optional_peers(const std::vector<bool>& optional) {
  peers_.reserve(optional.size());
  for (const bool each : optional) peers_.push_back({.optional = each});
}

void optional_peers::on_opinion(peer_index peer, opinion now_is, time_point now) {
  record& r = peers_[peer];
  r.connected = now_is == opinion::up || now_is == opinion::suspect;
  r.lost_at = now_is == opinion::unreachable ? std::optional{now} : std::nullopt;
  if (!r.connected) on_report(peer, {});
  report_due_ = report_due_ || now_is != opinion::suspect;
}

void optional_peers::on_report(peer_index by, const std::vector<peer_index>& running) {
  for (const peer_index peer : peers_[by].reported) --peers_[peer].witnesses;
  peers_[by].reported = running;
  for (const peer_index peer : running) ++peers_[peer].witnesses;
}

bool optional_peers::is_absent(peer_index peer, time_point now) const {
  const record& r = peers_[peer];
  const bool is_lost = r.lost_at && now - *r.lost_at < lost_for;
  return r.optional && !r.connected && !is_lost && r.witnesses == 0;
}

std::vector<peer_index> optional_peers::running() const {
  std::vector<peer_index> all;
  for (peer_index peer = 0; peer < peers_.size(); ++peer)
    if (peers_[peer].optional && peers_[peer].connected) all.push_back(peer);
  return all;
}

bool optional_peers::take_report_due() noexcept { return std::exchange(report_due_, false); }

}  // namespace coppice::detail
