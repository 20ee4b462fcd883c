// SPDX-License-Identifier: BSD-3-Clause
// Turns the nodes' cumulative counters into the samples of the charts.

import {lagsOf} from './cluster.js';
import {sum} from './format.js';

export const historyMs = 300_000;
/** Summaries that are further apart, as after the tab was hidden, leave a gap in the charts. */
export const maxGapMs = 15_000;

/** Interpolates within the bucket, as Prometheus does. Microseconds, or null without data. */
function quantile(fraction, buckets) {
  let rank = fraction * sum(buckets.map(bucket => bucket.rate));
  for (const {from, to, rate} of buckets) {
    if (rate > 0 && rank <= rate)
      return 1e6 * (to === Infinity ? from : from + ((to - from) * rank) / rate);
    rank -= rate;
  }
  return null;
}

/** One node's rates per second between two of its summaries. */
function ratesBetween(before, after) {
  const rate = (now, then) => (Math.max(0, now - then) * 1000) / (after.up_ms - before.up_ms);
  const rates = {counters: {}, histograms: {}};
  for (const [name, value] of Object.entries(after.counters))
    rates.counters[name] = rate(value, before.counters[name]);
  for (const [name, {buckets}] of Object.entries(after.histograms))
    rates.histograms[name] = buckets.map((value, i) => ({
      from: after.bounds[i - 1] ?? 0,
      to: after.bounds[i] ?? Infinity,
      rate: rate(value, before.histograms[name].buckets[i]),
    }));
  return rates;
}

function mergeBuckets(buckets) {
  const merged = new Map();
  for (const bucket of buckets)
    merged.set(bucket.to, {...bucket, rate: bucket.rate + (merged.get(bucket.to)?.rate ?? 0)});
  return [...merged.values()].sort((a, b) => a.to - b.to);
}

export class History {
  /** Oldest first: `{at, <counter>, <gauge>, <histogram>_rate, _p50 and _p99}`. */
  samples = [];
  #latest = new Map(); // by node: {summary, rates}
  #recordedAt;

  record(cluster, at) {
    if (at === this.#recordedAt) return;
    this.#recordedAt = at;
    const nodes = cluster.nodes
      .filter(node => node.status === 'ok')
      .map(node => this.#advance(node));
    const sample = {at};
    const add = values => {
      for (const [name, value] of Object.entries(values))
        sample[name] = (sample[name] ?? 0) + value;
    };
    const rates = nodes.map(node => node.rates).filter(Boolean);
    const gauges = nodes.map(node => node.summary.gauges);
    gauges.forEach(add);
    // Every node counts the outbox of the whole store.
    sample.outbox_waiting = Math.max(0, ...gauges.map(each => each.outbox_waiting));
    const lags = [...lagsOf(cluster).values()];
    if (lags.length > 0) sample.kafka_lag = sum(lags);
    for (const {counters} of rates) add(counters);
    for (const name of Object.keys(rates[0]?.histograms ?? {})) {
      const buckets = mergeBuckets(rates.flatMap(({histograms}) => histograms[name] ?? []));
      sample[`${name}_rate`] = sum(buckets.map(bucket => bucket.rate));
      sample[`${name}_p50`] = quantile(0.5, buckets);
      sample[`${name}_p99`] = quantile(0.99, buckets);
    }
    this.samples = [...this.samples.filter(old => at - old.at <= historyMs), sample];
  }

  /** Undefined until the node has reported twice. */
  countersOf(name) {
    return this.#latest.get(name)?.rates?.counters;
  }

  #advance({name, summary}) {
    const before = this.#latest.get(name);
    const elapsed =
      before?.summary.incarnation === summary.incarnation
        ? summary.up_ms - before.summary.up_ms
        : Infinity;
    if (elapsed <= 0) return before; // a cached response
    const rates = elapsed <= maxGapMs ? ratesBetween(before.summary, summary) : undefined;
    this.#latest.set(name, {summary, rates});
    return {summary, rates};
  }
}
