// SPDX-License-Identifier: BSD-3-Clause
// Each group, with its replicas and requests on every node, and the size of each registry.

import {collect, hostsOf} from './cluster.js';
import {h} from './dom.js';
import {count, duration, latency, plural, sum} from './format.js';
import {href, setParams} from './route.js';
import {badge, card, empty, missingNodes, muted, note, number, table} from './widgets.js';
import {field, form, nameLink, submit, textInput, wholeIfShort} from './widgets.js';

function status(cluster, row) {
  const {summary, status: reply} = cluster.nodes.find(node => node.name === row.node);
  if (reply !== 'ok') return badge('not responding');
  if (summary.overloaded.includes(row.path)) return badge('overloaded');
  if (summary.draining) return badge('draining');
  if (row.running < row.copies) return badge('degraded');
  if (row.copies > 0) return badge('running');
  if (row.start_failed) return badge('start failed');
  return badge(row.on_probation ? 'on probation' : 'no actors', 'neutral');
}

function peers({places}) {
  if (places.length === 0) return muted('none');
  return places.map((place, i) =>
    h(
      'span',
      {key: place.node},
      i > 0 && ', ',
      h('span', {class: wholeIfShort(place.node)}, place.node),
      place.state !== 'up' && [' ', badge(place.state)],
      place.bypassed && [' ', badge('bypassed')],
    ),
  );
}

const nodeLink = ({node, path}) => nameLink(href('tree', {node, q: path}), node);
const nodeRank = row => (row.hosted === false ? muted('none') : count(row.rank ?? 0));

function lastFailover({last_failover: last}) {
  if (!last) return muted('none');
  return [
    `${duration(last.ago_ms)} ago`,
    note(`${plural(last.asks, 'request')}, slowest ${latency(last.slowest_us)}`),
  ];
}

const isInternal = path => /\.(inbox|feed)$/.test(path);

/** Groups with a problem come first, and the runtime's own last. */
function rank(cluster, [path, rows]) {
  if (cluster.nodes.some(node => node.summary?.overloaded.includes(path))) return 0;
  const isNamed = problem => path === problem.subject || path.endsWith(`/${problem.subject}`);
  if (cluster.nodes.some(node => node.summary?.problems?.some(isNamed))) return 0;
  if (rows.some(row => row.running < row.copies)) return 1;
  return isInternal(path) ? 3 : 2;
}

/** Returns what kind of group it is, and what its actors are called. */
function kindOf(cluster, path, rows) {
  if (rows.some(row => row.singleton)) return ['singleton', 'Instance'];
  if (isInternal(path)) return ['runtime', 'Partition'];
  const id = path.slice(path.lastIndexOf('/') + 1);
  if (hostsOf(cluster, 'queues').has(id)) return ['queue', 'Partition'];
  if (hostsOf(cluster, 'durable_groups').has(id)) return ['durable group', 'Active key'];
  if (hostsOf(cluster, 'queues').has(`${id}.inbox`)) return ['topic', 'Partition'];
  return ['group', 'Replica'];
}

function group(cluster, path, rows) {
  const [kind, member] = kindOf(cluster, path, rows);
  const running = plural(sum(rows.map(row => row.running)), member.toLowerCase());
  return h(
    'div.group',
    {key: path},
    card(
      path,
      muted(`${kind} · ${running}`),
      table(
        [
          ['Node', nodeLink],
          ['Status', row => status(cluster, row)],
          ...(rows.some(row => row.rank || row.on_probation) ? [['Rank', nodeRank, 'number']] : []),
          [`${member}s`, row => `${count(row.running)} of ${count(row.copies)}`, 'number'],
          ['In flight', row => number(row.in_hand), 'number'],
          ['Forwarded', row => number(row.elsewhere), 'number'],
          ['Waiting', row => number(row.waiting), 'number'],
          ...(rows.some(row => row.staying) ? [['Staying', row => number(row.staying ?? 0), 'number']] : []),
          ['Resent', row => number(row.sent_again), 'number'],
          ['Routes to', peers],
          ['Last failover', lastFailover],
        ],
        rows,
        row => row.node,
      ),
    ),
  );
}

function registry(path, rows) {
  const entries = count(sum(rows.map(row => row.own_entries)));
  return h(
    'div.registry',
    {key: path},
    card(
      path,
      muted(`registry · ${entries} registered`),
      table(
        [
          ['Node', nodeLink],
          ['Entries', row => number(row.entries), 'number'],
          ['Registered here', row => number(row.own_entries), 'number'],
        ],
        rows,
        row => row.node,
      ),
    ),
  );
}

export function groups({cluster, params: {q = ''}}) {
  const byPath = collect(
    cluster,
    summary => summary.groups,
    row => row.path,
  );
  const found = [...byPath]
    .filter(([path]) => path.includes(q))
    .sort((a, b) => rank(cluster, a) - rank(cluster, b) || a[0].localeCompare(b[0]));
  const registries = collect(
    cluster,
    summary => summary.registries ?? [],
    row => row.path,
  );
  const foundRegistries = [...registries].filter(([path]) => path.includes(q));
  const hasAny = byPath.size + registries.size > 0;
  return [
    missingNodes(cluster.nodes.filter(node => !node.summary).map(node => node.name)),
    hasAny &&
      form(setParams, field('Path contains', textInput({name: 'q', value: q})), submit('Filter')),
    hasAny && found.length + foundRegistries.length === 0 && muted('No group matches.'),
    !hasAny &&
      card(
        'Groups',
        null,
        empty(
          'No groups',
          'A group puts replicas of an actor, on one or more nodes, behind one ref.',
        ),
      ),
    found.map(([path, rows]) => group(cluster, path, rows)),
    foundRegistries.map(([path, rows]) => registry(path, rows)),
  ];
}
