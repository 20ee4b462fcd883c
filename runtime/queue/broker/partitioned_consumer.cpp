// SPDX-License-Identifier: BSD-3-Clause
// Consumes from a `partitioned_broker`. It executes the decisions of a `stream_owner` for each
// assigned partition; see "With a partitioned broker" in docs/internals/queues.md.
#include <coppice/runtime/queue/broker/broker_consumer_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/broker/stream_owner_private.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <algorithm>
#include <deque>
#include <list>
#include <map>
#include <utility>

namespace coppice::detail {

class partitioned_consumer final : public broker_consumer {
 public:
  partitioned_consumer(const bridge_context& bridge, partitioned_broker& from);
  ~partitioned_consumer() override {
    assigned_.value = 0;
    queue_.in_flight.take_out(in_flight_);
  }

  void poll() override;
  void stop() override;
  bool is_busy() const override { return !streams_.empty(); }
  bool has_stopped_partition() const override {
    return std::any_of(streams_.begin(), streams_.end(),
                       [](const auto& each) { return each.second->is_stalled; });
  }

 private:
  /// The memory for records that have been fetched, which all partitions share.
  static constexpr std::size_t buffer_bytes = std::size_t{32} << 20;
  static constexpr tick maintenance_interval = 100, sync_timeout = 10'000;
  /// A record that the consumer refuses keeps its permit, and is offered again after the delay.
  /// After the limit it moves to the store, because its key alone may be at fault.
  static constexpr tick refusal_delay = 100, refusal_limit = 30'000;

  struct stream {
    std::int32_t partition;
    std::string name;  ///< by which the store and durable consumers know it
    stream_owner state;
    bool is_owned = true;  ///< false: only its late replies remain
    bool is_listed = false;  ///< in `runnable_`
    bool is_stalled = false, has_skipped = false;  ///< as last logged
    std::int64_t oversized = -1;  ///< the offset that was last logged as too large
  };
  using stream_ptr = std::shared_ptr<stream>;
  /// Holds one of the queue's `max_in_flight` permits.
  struct delivery {
    stream_ptr of{};  ///< null: it was withdrawn, and its reply is still to come
    offset_tracker::handle which = 0;
    std::shared_ptr<attempt> current{};  ///< null: it was refused, and waits until `due`
    tick due = 0;
    std::optional<tick> refused_since{};
  };
  using delivery_iterator = std::list<delivery>::iterator;

  metric_series& metric(metric_kind kind, const char* name, const char* help) const;
  tick now() const noexcept { return bridge_.here.now(); }
  bool delivers() const { return !stopping_ && bridge_.is_active() && !bridge_.is_gate_closed(); }
  void report_trouble(std::string_view what, const std::string& why);

  /// Returns whether the broker may have more records.
  bool fetch(std::size_t most);
  void report_loss(const partitioned_broker::loss& deleted);
  void check_for_loss(stream& s);
  void assign(const partitioned_broker::position& at);
  std::uint32_t key_of(const partitioned_broker::record& r) const;
  void mark_runnable(const stream_ptr& s);

  void dispatch();
  void deliver(delivery_iterator d);
  void answered(delivery_iterator d, const result<void>& outcome);
  void end(delivery_iterator d, void (offset_tracker::*how)(offset_tracker::handle));

  void sync(const stream_ptr& s);
  void rewind(const stream& s, std::int64_t offset);
  moved_record as_moved(stream& s, const offset_tracker::entry& e) const;

  void maintain();
  void maintain(const stream_ptr& s);
  void update_pause(stream& s);
  void revoke(const stream_ptr& s, tick deadline);
  void release_streams();

  const bridge_context& bridge_;
  delivery_limiter& queue_;
  partitioned_broker& broker_;
  metric_series &assigned_, &lost_, &skipped_;
  std::atomic<double> in_flight_{0};  ///< a part of the queue's gauge
  std::map<std::int32_t, stream_ptr> streams_;
  std::deque<stream_ptr> runnable_;  ///< they may have a record to deliver
  std::list<delivery> deliveries_;
  tick next_maintenance_ = 0, next_warning_ = 0;
  bool subscribed_ = false, stopping_ = false;
  bool broker_revokes_ = false;  ///< it waits for `finish_revocation`
  bool releasing_ = false;  ///< some streams are revoked
};

namespace {

broker_message message_in(const partitioned_broker::record& r) {
  return {r.value ? *r.value : std::string_view{}, r.names,
          r.with.key ? *r.with.key : std::string_view{}, r.with.event};
}

}  // namespace

partitioned_consumer::partitioned_consumer(const bridge_context& bridge, partitioned_broker& from)
    : bridge_(bridge),
      queue_(*bridge.queue),
      broker_(from),
      assigned_(metric(metric_kind::gauge, "coppice_queue_assigned_partitions",
                       "Partitions of the broker that this node consumes.")),
      lost_(metric(metric_kind::counter, "coppice_queue_lost_total",
                   "Records that the broker deleted before they were consumed.")),
      skipped_(metric(metric_kind::counter, "coppice_queue_skipped_total",
                      "Records that were read again although they had been processed.")) {
  queue_.in_flight.put_in(in_flight_);
}

metric_series& partitioned_consumer::metric(metric_kind kind, const char* name,
                                            const char* help) const {
  return bridge_.here.home().metrics.own(kind, name, help, {{"queue", queue_.spec.id}});
}

void partitioned_consumer::report_trouble(std::string_view what, const std::string& why) {
  constexpr tick warning_interval = 30'000;
  if (now() < next_warning_) return;
  next_warning_ = now() + warning_interval;
  log(bridge_.owner, log_level::warning, what, {{"queue", queue_.spec.id}, {"why", why}});
}

void partitioned_consumer::stop() {
  stopping_ = true;
  next_maintenance_ = 0;
}

// ---- fetching -----------------------------------------------------------------------------------

/// Fetches only while permits are free, so a backlog stays on the broker.
void partitioned_consumer::poll() {
  constexpr std::size_t batch = 256;
  constexpr int most_batches = 8;
  const trace_scope serves_all_messages{nullptr};
  const auto is_starving = [this] {
    return delivers() && deliveries_.size() < queue_.spec.max_in_flight;
  };
  if (now() >= next_maintenance_) maintain();
  dispatch();
  for (int batches = 1; is_starving(); ++batches) {
    const bool has_more = fetch(batch);
    dispatch();
    if (!has_more) break;
    if (batches < most_batches) continue;
    bridge_.request_poll();  // producers and replies get their turn first
    break;
  }
  if (releasing_ || broker_revokes_) release_streams();
}

bool partitioned_consumer::fetch(std::size_t most) {
  partitioned_broker::fetched got = broker_.fetch(most);
  if (!got.trouble.empty()) report_trouble("cannot consume from the broker", got.trouble);
  for (const partitioned_broker::position& at : got.assigned) assign(at);
  for (const partitioned_broker::loss& deleted : got.losses) report_loss(deleted);
  for (const auto& [partition, offset] : got.log_starts)
    if (const auto found = streams_.find(partition); found != streams_.end()) {
      found->second->state.on_log_start(offset);
      check_for_loss(*found->second);
    }
  for (partitioned_broker::record& r : got.records) {
    const auto found = streams_.find(r.partition);
    if (found == streams_.end()) continue;
    const std::uint32_t key = key_of(r);
    found->second->state.records.add(std::move(r), key);
    mark_runnable(found->second);
    update_pause(*found->second);
  }
  for (const auto& [partition, offset] : got.ends)
    if (const auto found = streams_.find(partition); found != streams_.end())
      found->second->state.records.reached_end(offset);
  broker_revokes_ = broker_revokes_ || !got.revoked.empty();
  for (const std::int32_t partition : got.revoked)
    if (const auto found = streams_.find(partition); found != streams_.end())
      revoke(found->second, now() + (got.lost ? 0 : stream_owner::delivery_wait));
  return !got.records.empty() || !got.assigned.empty();
}

void partitioned_consumer::report_loss(const partitioned_broker::loss& deleted) {
  lost_.add(static_cast<double>(deleted.to - deleted.from));
  log(bridge_.owner, log_level::error,
      "records were deleted by the broker before they were consumed; raise the topic's retention",
      {{"queue", queue_.spec.id},
       {"partition", deleted.partition},
       {"from", deleted.from},
       {"count", deleted.to - deleted.from}});
}

void partitioned_consumer::check_for_loss(stream& s) {
  if (const auto gap = s.state.take_loss()) report_loss({s.partition, gap->first, gap->second});
}

void partitioned_consumer::assign(const partitioned_broker::position& at) {
  if (stopping_) return;
  std::string name = queue_.spec.id + "/k";
  append_hex(name, route_hash(broker_.stream()), 12);
  name += '.' + std::to_string(at.partition);
  stream_ptr& s = streams_[at.partition];
  if (s) s->is_owned = false;
  s = std::make_shared<stream>(stream{at.partition, std::move(name), {at.offset, now()}});
  sync(s);
}

/// A durable consumer relies on the order of the event's key, whatever the record key is.
std::uint32_t partitioned_consumer::key_of(const partitioned_broker::record& r) const {
  if (bridge_.codec.key_in)
    if (const auto key = bridge_.codec.key_in(message_in(r))) return order_hash(*key);
  return r.with.key ? order_hash(*r.with.key) : partition_schedule::no_key;
}

void partitioned_consumer::mark_runnable(const stream_ptr& s) {
  if (!std::exchange(s->is_listed, true)) runnable_.push_back(s);
}

// ---- delivering ---------------------------------------------------------------------------------

void partitioned_consumer::dispatch() {
  while (!runnable_.empty() && deliveries_.size() < queue_.spec.max_in_flight && delivers()) {
    const stream_ptr s = std::move(runnable_.front());
    runnable_.pop_front();
    s->is_listed = false;
    if (!s->is_owned || s->state.is_revoked()) continue;
    if (const auto next = s->state.records.take()) {
      mark_runnable(s);
      if (const std::int64_t at = s->state.records.at(*next).what.with.enqueued_ms; at > 0)
        queue_.observe_delay(bridge_.wall_ms() - at);
      deliver(deliveries_.insert(deliveries_.end(), {s, *next}));
    }
    if (!s->state.records.moving().empty()) sync(s);
    update_pause(*s);
  }
}

void partitioned_consumer::deliver(delivery_iterator d) {
  const offset_tracker& records = d->of->state.records;
  const partitioned_broker::record& r = records.at(d->which).what;
  const trace_scope scope{bridge_.trace_origin(r.with)};
  request* const event = bridge_.codec.decode(message_in(r));
  if (!event) return end(d, &offset_tracker::failed);
  d->current =
      bridge_.deliver(event, {.from = {}, .lane = d->of->name, .event = delivery_number(r.offset)},
                      records.progress(), queue_.spec.attempt_timeout.count(),
                      [this, d](const result<void>& outcome) {
                        answered(d, outcome);
                        poll();  // waiting for the other replies would leave the consumer idle
                      });
}

void partitioned_consumer::answered(delivery_iterator d, const result<void>& outcome) {
  const std::shared_ptr<attempt> ended = std::exchange(d->current, nullptr);
  if (!ended) return static_cast<void>(deliveries_.erase(d));  // it was withdrawn
  if (outcome) {
    queue_.count_handled(bridge_.here.now());
    return end(d, &offset_tracker::handled);
  }
  const error& why = outcome.error();
  // A node that stops refuses deliveries with `later`.
  const bool is_refused =
      why.not_executed() &&
      (is_consumer_unavailable(why.code()) || (why.code() == errc::later && !ended->has_started()));
  const tick refused_since = d->refused_since.value_or(now());
  if (!is_refused || now() - refused_since >= refusal_limit) return end(d, &offset_tracker::failed);
  if (d->of->state.is_revoked()) return end(d, &offset_tracker::give_back);
  d->refused_since = refused_since;
  d->due = now() + refusal_delay;
}

void partitioned_consumer::end(delivery_iterator d,
                               void (offset_tracker::*how)(offset_tracker::handle)) {
  const stream_ptr s = std::move(d->of);
  (s->state.records.*how)(d->which);
  deliveries_.erase(d);
  mark_runnable(s);
  if (s->state.is_revoked() || !s->state.records.moving().empty()) sync(s);
}

// ---- the store ----------------------------------------------------------------------------------

void partitioned_consumer::sync(const stream_ptr& s) {
  constexpr std::size_t most_records = 1'000, most_bytes = std::size_t{512} << 10;
  auto due = s->is_owned ? s->state.begin_sync(now()) : std::nullopt;
  if (!due) return;
  stream_sync& request = *due;
  request.lane = static_cast<std::uint32_t>(s->partition) % queue_lanes;
  request.stream = s->name;
  request.owner = queue_.incarnation;
  const offset_tracker& records = s->state.records;
  std::size_t bytes = 0;
  for (const offset_tracker::handle which : records.moving()) {
    if (request.records.size() == most_records || bytes >= most_bytes) break;
    const moved_record& added = request.records.emplace_back(as_moved(*s, records.at(which)));
    bytes += added.shape.size() + added.names.size() + added.fields.size();
  }
  const std::size_t offered = request.records.size();
  const trace_scope serves_all_messages{nullptr};
  detail_asked::make(bridge_.here, bridge_.partitions.get(), std::move(request), sync_timeout)
      .then([this, s, offered](result<stream_state> known) {
        constexpr const char* waits = "records of the broker wait for the store";
        if (!known) {
          s->state.sync_failed(now());
          return report_trouble(waits, known.error().message());
        }
        if (offered > 0 && known->accepted == 0)
          report_trouble(waits, "the queue is full: it has reached its `capacity`");
        const auto back_to = s->state.synced(std::move(*known), offered, now());
        if (back_to && s->is_owned) rewind(*s, *back_to);
        check_for_loss(*s);
        mark_runnable(s);
        sync(s);
        bridge_.request_poll();
      });
}

void partitioned_consumer::rewind(const stream& s, std::int64_t offset) {
  log(bridge_.owner, log_level::info,
      "the group's offset is beyond the store's, as after a crash or a restore, so records are "
      "read again",
      {{"queue", queue_.spec.id}, {"partition", s.partition}, {"from", offset}});
  broker_.seek({s.partition, offset});
}

moved_record partitioned_consumer::as_moved(stream& s, const offset_tracker::entry& e) const {
  constexpr std::size_t most_bytes = std::size_t{8} << 20, excerpt_bytes = 1'000;
  broker_message m = message_in(e.what);
  queue_stray stored;
  if (m.body.size() > most_bytes) {
    if (std::exchange(s.oversized, e.what.offset) != e.what.offset)
      log(bridge_.owner, log_level::error,
          "a record is too large for the store, and becomes a dead letter with only its first "
          "bytes",
          {{"queue", queue_.spec.id},
           {"partition", s.partition},
           {"offset", e.what.offset},
           {"bytes", m.body.size()}});
    stored.fields = row_value(std::string{m.body.substr(0, excerpt_bytes)});
  } else if (auto fields = bridge_.codec.bare ? bridge_.codec.stored_fields(m) : std::nullopt) {
    stored = {std::string{queue_.event_schema.shape}, std::move(*fields), queue_.event_schema.names,
              std::string{queue_.event_schema.event}};
  } else {
    stored = stray_in(m);
  }
  const trace_scope scope{bridge_.trace_origin(e.what.with)};
  return {e.what.offset,
          e.key,
          std::move(stored.shape),
          std::move(stored.names),
          std::move(stored.fields),
          std::string{current_packed_context()},
          std::move(stored.event)};
}

// ---- maintenance and revocation -----------------------------------------------------------------

void partitioned_consumer::maintain() {
  next_maintenance_ = now() + maintenance_interval;
  if (const bool joins = !stopping_ && bridge_.is_active();
      std::exchange(subscribed_, joins) != joins)
    broker_.subscribe(joins);
  fetch(1);  // keeps the membership, and fills the buffers until the partitions are paused
  for (auto next = deliveries_.begin(); next != deliveries_.end();) {
    const auto d = next++;
    if (d->current || !d->of || d->due > now()) continue;
    if (delivers() && d->of->is_owned && !d->of->state.is_revoked()) deliver(d);
    else end(d, &offset_tracker::give_back);
  }
  std::vector<partitioned_broker::position> offsets;
  for (const auto& [partition, s] : streams_) {
    maintain(s);
    if (const auto offset = s->state.next_commit()) offsets.push_back({partition, *offset});
  }
  if (!offsets.empty()) broker_.commit(offsets);
  assigned_.value = static_cast<double>(streams_.size());
  in_flight_ = static_cast<double>(deliveries_.size());
}

void partitioned_consumer::maintain(const stream_ptr& s) {
  // Running handlers have had their time when the node's grace period is over.
  if (stopping_)
    revoke(s,
           now() + (bridge_.here.home().attempts.has_expired() ? 0 : stream_owner::delivery_wait));
  sync(s);
  update_pause(*s);
  const std::uint64_t skipped = s->state.records.take_skipped();
  skipped_.add(static_cast<double>(skipped));
  if (skipped > 0 && !std::exchange(s->has_skipped, true))
    log(bridge_.owner, log_level::info,
        "records that were already processed are skipped; to replay them, raise `generation`",
        {{"queue", queue_.spec.id}, {"partition", s->partition}});
  const auto reused = s->state.records.reused_offset();
  if (!reused || std::exchange(s->is_stalled, true)) return;
  const std::string why = "the topic was recreated or truncated: offset " +
                          std::to_string(*reused) + " of partition " +
                          std::to_string(s->partition) +
                          " holds another record than before. The partition is not consumed until "
                          "you raise `generation` in the [[queue]] entry";
  log(bridge_.owner, log_level::error, why, {{"queue", queue_.spec.id}});
  broker_.report_stalled(why);
}

void partitioned_consumer::update_pause(stream& s) {
  if (const auto pauses = s.state.next_pause(buffer_bytes / streams_.size()))
    broker_.pause(s.partition, *pauses);
}

/// Takes back the stream's deliveries that no handler has started.
void partitioned_consumer::revoke(const stream_ptr& s, tick deadline) {
  releasing_ = true;
  s->state.revoke(deadline);
  for (delivery& d : deliveries_) {
    if (d.of != s || !d.current || !d.current->withdraw()) continue;
    s->state.records.give_back(d.which);
    d = {};
  }
  sync(s);
}

void partitioned_consumer::release_streams() {
  std::vector<partitioned_broker::position> offsets;
  bool was_stalled = false, is_stalled = false;
  releasing_ = false;
  for (auto at = streams_.begin(); at != streams_.end();) {
    stream& s = *at->second;
    if (!s.state.is_released(now())) {
      releasing_ = releasing_ || s.state.is_revoked();
      is_stalled = is_stalled || s.is_stalled;
      ++at;
      continue;
    }
    if (const auto offset = s.state.next_commit()) offsets.push_back({s.partition, *offset});
    was_stalled = was_stalled || s.is_stalled;
    s.is_owned = false;
    at = streams_.erase(at);
  }
  if (!offsets.empty()) broker_.commit(offsets);
  if (was_stalled && !is_stalled) broker_.report_stalled({});
  if (!releasing_ && std::exchange(broker_revokes_, false)) broker_.finish_revocation();
}

std::unique_ptr<broker_consumer> make_partitioned_consumer(const bridge_context& bridge,
                                                           partitioned_broker& from) {
  return std::make_unique<partitioned_consumer>(bridge, from);
}

}  // namespace coppice::detail
