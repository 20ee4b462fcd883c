// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/replica_telemetry_private.hpp>

#include <coppice/actors/detail/label_private.hpp>
#include <coppice/actors/readiness.hpp>

#include <algorithm>
#include <cmath>

namespace coppice::detail {

namespace {

struct field_copier {
  using value = frames::log_entry::value;
  value operator()(std::string_view text) const { return std::string{text}; }
  value operator()(const error* e) const { return e->message(); }
  template <class Number>
  value operator()(Number x) const {
    return x;
  }
};

}  // namespace

telemetry_sender::telemetry_sender(std::uint8_t lowest_level,
                                   std::function<void(const frame_bytes&)> send)
    : send_(std::move(send)) {
  hear_from(lowest_level);
}

void telemetry_sender::send(const frames::head& head) const {
  if (const auto bytes = make_frame(head)) send_(*bytes);
}

void telemetry_sender::on_log(const log_record& r) noexcept {
  frames::log_entry entry{r.level, std::string{r.text},
                          pack_context(current_context().value_or(trace_context{}))};
  for (const log_field& f : r.fields)
    entry.fields.emplace_back(f.name, std::visit(field_copier{}, f.value));
  send(entry);
}

void telemetry_sender::on_readiness(const readiness& said) noexcept {
  send(frames::readiness{said.ready, std::string{said.why}});
}

void telemetry_sender::send_counts(const core& home) {
  frames::metrics now{home.metrics.read()};
  std::erase_if(now.all, [](const metric_reading& m) { return m.name.starts_with("coppice_"); });
  if (const auto bytes = make_frame(now); bytes && *bytes != last_metrics_)
    send_(last_metrics_ = *bytes);
  const dead_letter_counts letters = home.letters.counts();
  for (std::size_t i = 0; i < letters.size(); ++i) {
    const auto more = static_cast<std::uint16_t>(
        std::min<std::uint64_t>(letters[i] - last_letters_[i], UINT16_MAX));
    if (more > 0) send(frames::dead_letters{static_cast<dead_letter_reason>(i), more});
    last_letters_[i] += more;
  }
}

telemetry_receiver::~telemetry_receiver() {
  for (const auto& [series, own] : shares_) series->take_out(own.value);
}

bool telemetry_receiver::take(const frames::log_entry& entry) {
  std::vector<log_field> fields;
  for (const auto& f : entry.fields)
    std::visit([&](const auto& value) { fields.emplace_back(f.first, value); }, f.second);
  const trace_scope scope{span_from(replica_.home(), entry.trace)};
  if (listens(replica_, entry.level)) log(replica_, entry.level, entry.text, fields, true);
  return true;
}

bool telemetry_receiver::take(const frames::readiness& said) {
  if (observer* const watch = replica_.home().watch)
    watch->on_readiness(readiness{replica_, said.is_ready, said.why});
  return true;
}

bool telemetry_receiver::take(const frames::label& given) {
  store_label(replica_, given.text);
  return true;
}

bool telemetry_receiver::take(const frames::dead_letters& lost) {
  if (static_cast<std::size_t>(lost.why) >= dead_letter_reasons) return false;
  for (int i = 0; i < lost.count; ++i) replica_.home().dead(lost.why, nullptr, &replica_);
  return true;
}

bool telemetry_receiver::take(const frames::metrics& now) {
  for (const metric_reading& m : now.all) {
    if (m.kind > metric_kind::histogram) return false;
    for (const metric_reading::sample& each : m.samples) {
      const std::vector<metric_label_list::value_type> labels(each.labels.begin(),
                                                              each.labels.end());
      const auto series = replica_.home().metrics.find(m.kind, m.name, m.help, labels);
      if (!series) take(frames::log_entry{log_level::warning, series.error().message()});
      else if (*series && std::isfinite(each.value)) merge(m.kind, each, **series);
    }
  }
  return true;
}

void telemetry_receiver::merge(metric_kind kind, const metric_reading::sample& now,
                               metric_series& into) {
  share& own = shares_[&into];
  const double before = own.value.exchange(now.value);
  if (kind == metric_kind::gauge) return into.put_in(own.value);
  into.add(now.value - before);
  for (std::size_t i = 0; i < now.buckets.size(); ++i)
    into.buckets[i] += now.buckets[i] - own.buckets[i];
  own.buckets = now.buckets;
}

}  // namespace coppice::detail
