// SPDX-License-Identifier: BSD-3-Clause
// The overview: what needs attention, the charts, the nodes, their dependencies and the modes.

import {actionButtons} from './actions.js';
import {chart} from './chart.js';
import {collect, nodesOf, problems, servingNode, statusOf} from './cluster.js';
import {h} from './dom.js';
import * as format from './format.js';
import {href, setParams} from './route.js';
import {topology} from './topology.js';
import {badge, card, empty, muted, name, nameLink, note, notice, select, table} from './widgets.js';

const maxProblems = 8;
const latencies = [
  ['http', 'HTTP'],
  ['turn', 'Turns (sampled)'],
  ['store', 'Store'],
  ['queue_delay', 'Queue delay'],
];

function health(cluster) {
  const found = problems(cluster);
  const ready = cluster.nodes.filter(node => statusOf(cluster, node) === 'ready').length;
  if (found.length === 0)
    return notice(
      'good',
      h('strong', 'No problems. '),
      `${ready} of ${format.plural(cluster.nodes.length, 'node')} ready.`,
    );
  return h(
    'div.problems',
    found
      .slice(0, maxProblems)
      .map(({tone, text, view}) =>
        notice(tone, text, view && [' · ', h('a', {href: href(view)}, `Show ${view}`)]),
      ),
    found.length > maxProblems && notice('neutral', `${found.length - maxProblems} more problems`),
  );
}

function charts(cluster, {samples}, chosen) {
  const servesHttp = cluster.nodes.some(node => node.summary?.counters.http_responses > 0);
  const source = latencies.some(([key]) => key === chosen) ? chosen : servesHttp ? 'http' : 'turn';
  const counts = (title, unit, series) =>
    chart({title, tools: muted(unit), samples, series, format: format.short});
  return h(
    'div.charts',
    counts('Messages', 'per second', [['Handled', 'messages']]),
    counts('Actors', 'of the application', [['Running', 'actors']]),
    counts('Throughput', 'per second', [
      ['HTTP responses', 'http_responses'],
      ['Queue deliveries', 'deliveries'],
      ['Store requests', 'store_rate'],
    ]),
    chart({
      title: 'Latency',
      tools: select(source, latencies, latency => setParams({latency}), {
        'aria-label': 'Latency of',
      }),
      samples,
      series: [
        ['99th percentile', `${source}_p99`],
        ['Median', `${source}_p50`],
      ],
      format: format.latency,
    }),
    counts('Errors', 'per second', [
      ['HTTP 5xx', 'http_errors'],
      ['Crashes', 'crashes'],
      ['Unhandled messages', 'dead_letters'],
      ['Other failures', 'other_failures'],
    ]),
    counts('Backlog', 'messages', [
      ['Queues', 'queue_waiting'],
      ['Outbox', 'outbox_waiting'],
      ['Groups', 'group_waiting'],
      ...(samples.some(sample => 'kafka_lag' in sample) ? [['Kafka lag', 'kafka_lag']] : []),
    ]),
  );
}

function nodeActions(cluster, node) {
  const drain = node.summary?.draining
    ? {
        label: 'Undrain',
        title: `Undrain ${node.name}`,
        effect: 'The other nodes resume routing requests to this node.',
        route: 'undrain',
        done: () => `${node.name} accepts requests again.`,
      }
    : {
        label: 'Drain',
        title: `Drain ${node.name}`,
        effect:
          'The other nodes stop routing requests to this node, and it reports that it is not ' +
          'ready. Requests in flight are completed.',
        route: 'drain',
        done: () => `${node.name} is draining.`,
      };
  return actionButtons(cluster, node, [
    drain,
    {
      label: 'Restart',
      title: `Restart ${node.name}`,
      effect:
        'The node shuts down gracefully, and its service manager or "coppice up" starts it ' +
        'again. A node that was started by hand stays down.',
      route: 'restart',
      danger: true,
      done: () => `${node.name} is restarting.`,
    },
  ]);
}

function nodeTable(cluster, history) {
  const figure = show => node => (node.summary ? show(node.summary, node) : muted('–'));
  const httpRate = (_, node) => format.short(history.countersOf(node.name)?.http_responses ?? 0);
  return table(
    [
      [
        'Node',
        node => [
          nameLink(href('tree', {node: node.name}), node.name),
          note([node.zone && `zone ${node.zone}`, ...node.roles].filter(Boolean).join(', ')),
        ],
      ],
      ['Status', node => badge(statusOf(cluster, node))],
      ['Uptime', figure(s => format.duration(s.up_ms)), 'number'],
      ['Memory', figure(s => format.bytes(s.gauges.memory_bytes)), 'number'],
      ['Actors', figure(s => ('actors' in s.gauges ? format.count(s.gauges.actors) : '–')), 'number'],
      ['HTTP/s', figure(httpRate), 'number'],
      ['Crashes', figure(s => format.count(s.counters.crashes)), 'number'],
      ['Actions', node => nodeActions(cluster, node), 'actions'],
    ],
    cluster.nodes,
    node => node.name,
  );
}

/** One line for each distinct status among the nodes' rows. */
function byStatus(rows, statusOfRow, reasonOf) {
  return [...new Set(rows.map(statusOfRow))].map(status => {
    const same = rows.filter(row => statusOfRow(row) === status);
    return h(
      'div.status-line',
      {key: status},
      badge(status),
      muted(nodesOf(same)),
      note(reasonOf(same[0])),
    );
  });
}

function storeRows(store) {
  if (!store.shards) return [{...store, kind: 'Store', id: store.location}];
  return store.shards.map((shard, index) => ({
    kind: `Shard ${index} of the store${index === 0 ? ' (home)' : ''}`,
    id: shard.location,
    state: shard.state,
    reason: shard.reason,
  }));
}

function dependencies(cluster) {
  const found = collect(
    cluster,
    s => [
      ...(s.store ? storeRows(s.store) : []),
      ...(s.store?.members ?? []).map((member, index) => ({
        kind: `Member ${index + 1} of the store`,
        id: member.address,
        state: member.role,
        reason:
          member.reason || `${Math.round((100 * member.bytes) / member.quota_bytes)} % of its quota`,
      })),
      ...s.brokers.map(broker => ({...broker, kind: 'Broker of this queue', id: broker.queue})),
    ],
    row => `${row.kind} ${row.id}`,
  );
  if (found.size === 0)
    return empty('No store or broker', 'Durable actors, queues and singletons use a store.');
  return table(
    [
      ['Dependency', ([, [row]]) => [name(row.id), note(row.kind)]],
      [
        'Status',
        ([, rows]) =>
          byStatus(
            rows,
            row => row.state,
            row => row.reason,
          ),
        'wide',
      ],
    ],
    [...found],
    ([key]) => key,
  );
}

function modeActions(cluster, mode, current) {
  const effects = {
    on: ['Turn on', 'The mode stays on, on all nodes, until you change it.'],
    off: [
      'Turn off',
      'The mode stays off, on all nodes, even while its dependencies are unhealthy.',
    ],
    auto: ['Automatic', 'Each node turns the mode on while its dependencies are unhealthy.'],
  };
  const others = Object.entries(effects).filter(([set]) => set !== current);
  return actionButtons(
    cluster,
    servingNode(cluster),
    others.map(([set, [label, effect]]) => ({
      label,
      title: `Set the mode ${mode} to ${set}`,
      effect,
      route: 'mode',
      body: {mode, set},
      done: ({saved, warning}) =>
        `The mode ${mode} is set to ${set}.` + (saved ? '' : ` It was not saved: ${warning}`),
    })),
  );
}

function modes(cluster) {
  const found = collect(
    cluster,
    s => s.modes,
    mode => mode.name,
  );
  if (found.size === 0)
    return empty('No degraded modes', 'A mode tells handlers that a dependency is unhealthy.');
  return table(
    [
      [
        'Mode',
        ([mode, [{set}]]) => [name(mode), note(set === 'auto' ? 'automatic' : `forced ${set}`)],
      ],
      [
        'Status',
        ([, rows]) =>
          byStatus(
            rows,
            row => (row.on ? 'on' : 'off'),
            row => row.cause,
          ),
        'wide',
      ],
      ['Actions', ([mode, [{set}]]) => modeActions(cluster, mode, set), 'actions'],
    ],
    [...found],
    ([mode]) => mode,
  );
}

export function overview({cluster, history, params}) {
  return [
    health(cluster),
    charts(cluster, history, params.latency),
    card('Nodes', null, h('div.nodes', topology(cluster), nodeTable(cluster, history))),
    h(
      'div.columns',
      card('Store and brokers', null, dependencies(cluster)),
      card('Degraded modes', null, modes(cluster)),
    ),
  ];
}
