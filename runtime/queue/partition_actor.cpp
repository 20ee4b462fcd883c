// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/partition_actor.hpp>

namespace coppice::detail {

template struct wire_record<queue_call>;
template struct wire_record<queue_stray>;
template struct wire_record<adopt_rows>;
template struct wire_record<stream_sync>;
template bool decode(reader&, partition_state&) noexcept;
template void encode(writer&, const partition_state&);
template const schema& schema_of<partition_state>();
template void encode(writer&, const partition_backlog&);
template const schema& schema_of<partition_backlog>();
template void encode(writer&, const queue_report&);
template const schema& schema_of<queue_report>();
template void encode(writer&, const stream_state&);
template const schema& schema_of<stream_state>();

task<result<queue_report>> answer_queue_call(partition& of, persister& record,
                                             const queue_call& call) {
  queue_report report;
  for (auto question = of.question(call); question;) {
    auto asked = detail_asked::make(record, detail_ref::get(record.store_address()), *question,
                                    partition_read_timeout.count());
    const auto found = co_await asked;
    if (!found) co_return found.error();
    question = of.read(call, *found, std::move(*question), report);
    if (!question) break;
    auto saved = record.save();  // one commit cannot hold all dead letters
    co_await saved;
  }
  while (of.drop_some(call, report)) {
    auto saved = record.save();
    co_await saved;
  }
  of.answer(call, report);
  co_return report;
}

}  // namespace coppice::detail
