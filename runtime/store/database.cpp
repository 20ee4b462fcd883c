// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/database_private.hpp>

#include <chrono>
#include <utility>

namespace coppice::store {

result<std::vector<record>> database::read_together(std::span<const look> all) {
  auto one = read(all.front());
  if (!one) return one.error();
  std::vector<record> found;
  found.push_back(std::move(*one));
  return found;
}

result<batch_outcome> database::write_and_read(std::span<const change> changes,
                                               std::span<const look>) {
  auto done = write(changes);
  if (!done) return done.error();
  return batch_outcome{std::move(*done)};
}

result<std::vector<written>> write_what_fits(database& to, std::span<const change> all) {
  if (all.empty()) return std::vector<written>{};
  auto done = to.write(all);
  if (done || done.error().code() != errc::limit) return done;
  return refuse_as_full(to, all);
}

result<std::vector<written>> refuse_as_full(database& to, std::span<const change> all) {
  std::vector<written> each;
  for (const change& c : all) {
    // `limit` may be reported after a successful write. The version has then changed, and the
    // caller must read the record.
    const change same{c.key, c.seen, {}, true};
    const auto so = to.write({&same, 1});
    if (!so) return so.error();
    const bool unchanged = so->front().version != 0;
    if (c.confirms) each.push_back(so->front());
    else each.push_back({0, unchanged});
  }
  return each;
}

void add_epoch(const database& from, const look& question, record& answer) {
  if (question.key == epoch_key) answer.value = from.id();
}

std::uint64_t microseconds_now() {
  using std::chrono::microseconds;
  const auto since_1970 = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<microseconds>(since_1970).count());
}

}  // namespace coppice::store
