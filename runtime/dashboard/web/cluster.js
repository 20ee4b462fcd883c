// SPDX-License-Identifier: BSD-3-Clause
// Conclusions from the response of /api/dashboard/cluster. Pure.

import {plural} from './format.js';

export const servingNode = cluster => cluster.nodes.find(node => node.name === cluster.node);

/** The nodes that have a summary: first the serving node, then those that respond. */
export function reportingNodes(cluster) {
  const rank = node => (node.name === cluster.node ? 0 : node.status === 'ok' ? 1 : 2);
  return cluster.nodes.filter(node => node.summary).sort((a, b) => rank(a) - rank(b));
}

/** Maps each name in a list of the summaries, such as `queues`, to the best node to ask. */
export function hostsOf(cluster, list) {
  const hosts = new Map();
  for (const node of reportingNodes(cluster))
    for (const name of node.summary[list]) if (!hosts.has(name)) hosts.set(name, node);
  return hosts;
}

/** Groups the items that `itemsOf` finds in the summaries by key, as `[{node, ...item}]`. */
export function collect(cluster, itemsOf, keyOf) {
  const found = new Map();
  for (const {name, summary} of cluster.nodes)
    for (const item of summary ? itemsOf(summary) : []) {
      if (!found.has(keyOf(item))) found.set(keyOf(item), []);
      found.get(keyOf(item)).push({...item, node: name});
    }
  return found;
}

/** Maps each queue on Kafka to its lag. Every node that knows it reports that of the whole topic. */
export function lagsOf(cluster) {
  const lags = new Map();
  for (const node of cluster.nodes.filter(each => each.status === 'ok'))
    for (const {queue, records} of node.summary.lags ?? [])
      lags.set(queue, Math.max(records, lags.get(queue) ?? 0));
  return lags;
}

/** Undefined if the observer has not reported. */
function memberOf(observer, peer) {
  if (observer.status !== 'ok') return undefined;
  return observer.summary.members.find(member => member.name === peer.name);
}

export function opinionOf(observer, peer) {
  const member = memberOf(observer, peer);
  return member?.bypassed && member.opinion === 'up' ? 'bypassed' : member?.opinion;
}

/** The reason for a status that is still `up` says nothing about the present. */
function whySilent(member) {
  if (member?.opinion !== 'up') return member?.why;
  return member.bypassed ? 'it is bypassed' : undefined;
}

export function statusOf(cluster, node) {
  if (node.status === 'slow') return 'not responding';
  if (!node.summary)
    return opinionOf(servingNode(cluster), node) === 'left' ? 'left' : 'unreachable';
  if (!node.summary.live) return 'not live';
  if (node.summary.draining) return 'draining';
  return node.summary.ready ? 'ready' : 'not ready';
}

function listOf(names) {
  return names.length > 4
    ? `${names.slice(0, 3).join(', ')} and ${names.length - 3} more`
    : names.join(', ');
}

/** Names the nodes of rows that `collect` has found. */
export const nodesOf = rows => listOf(rows.map(row => row.node));

/** One sentence for each node whose peers have different opinions of it. */
function disagreements(cluster) {
  return cluster.nodes.flatMap(peer => {
    const observers = new Map();
    for (const observer of cluster.nodes) {
      const opinion = opinionOf(observer, peer);
      if (opinion) observers.set(opinion, [...(observers.get(opinion) ?? []), observer.name]);
    }
    const parts = [...observers].map(([opinion, names]) => `${opinion} for ${listOf(names)}`);
    return parts.length > 1 ? [`${peer.name} is ${parts.join(', but ')}`] : [];
  });
}

/** Where to look next, by the kind of a problem. */
const viewFor = {
  message_failing: 'queues',
  broker: 'queues',
  queue_stalled: 'queues',
  quarantine: 'timeline',
  overdue_handler: 'timeline',
  unreadable: 'timeline',
  http_errors: 'timeline',
  tcp_errors: 'timeline',
  start_failing: 'timeline',
  no_host: 'groups',
  registry: 'groups',
};

/** What needs an operator's attention, as `{tone, text, view}`. */
export function problems(cluster) {
  const found = [];
  for (const node of cluster.nodes) {
    const status = statusOf(cluster, node);
    if (status === 'ready') continue;
    const fact = `${node.name} ${status === 'left' ? 'has' : 'is'} ${status}`;
    const reason = node.summary
      ? node.summary.reasons.join('; ')
      : whySilent(memberOf(servingNode(cluster), node));
    found.push({
      tone: status === 'unreachable' || status === 'not live' ? 'bad' : 'warning',
      text: reason && status !== 'left' ? `${fact}: ${reason}` : fact,
    });
  }
  for (const text of disagreements(cluster))
    found.push({tone: 'warning', text: `Nodes disagree: ${text}`});
  const builds = new Map();  // by service
  for (const {name, summary} of cluster.nodes)
    if (summary?.build)
      builds.set(summary.build.service, [
        ...(builds.get(summary.build.service) ?? []),
        {name, id: summary.build.id.slice(0, 8)},
      ]);
  for (const rows of builds.values())
    if (rows.some(row => row.id !== rows[0].id)) {
      const list = rows.map(row => `${row.name} ${row.id}`).join(', ');
      found.push({tone: 'warning', text: `Nodes run different builds: ${list}`});
    }
  const report = (textsOf, view) => {
    const texts = collect(
      cluster,
      s => textsOf(s).map(text => ({text})),
      item => item.text,
    );
    for (const [text, rows] of texts)
      found.push({tone: 'warning', text: `${text} (${nodesOf(rows)})`, view});
  };
  for (const view of [undefined, 'groups', 'queues', 'timeline'])
    report(s => (s.problems ?? []).filter(p => viewFor[p.kind] === view).map(p => p.text), view);
  report(s => s.missing, 'tree');
  report(s => s.overloaded.map(path => `${path} is overloaded and sheds requests`), 'groups');
  report(s => s.modes.filter(mode => mode.on).map(mode => `Degraded mode ${mode.name} is on`));
  const dead = cluster.nodes.reduce((n, node) => n + (node.summary?.gauges.queue_dead ?? 0), 0);
  if (dead > 0)
    found.push({
      tone: 'warning',
      text: `Queues hold ${plural(dead, 'dead letter')}`,
      view: 'queues',
    });
  return found;
}
