// SPDX-License-Identifier: BSD-3-Clause
// The nodes and their links as a picture. Each half of a link shows the opinion that the node at
// its end has of the other node.

import {opinionOf, statusOf} from './cluster.js';
import {h} from './dom.js';
import {toneOf} from './widgets.js';

const width = 360,
  height = 250;
const maxLabelledNodes = 8; // a larger cluster shows only the links that are not up
const maxLinks = 500;
const marks = {
  good: 'M-5 0l3.5 3.5l6.5-7',
  warning: 'M0-6v7M0 5.5v.1',
  bad: 'M-4.5-4.5l9 9M4.5-4.5l-9 9',
  neutral: 'M-5 0H5',
};

function positionOf(index, total) {
  if (total === 1) return {x: width / 2, y: height / 2};
  if (total === 2) return {x: width / 2 + (index ? 100 : -100), y: height / 2};
  const angle = (2 * Math.PI * index) / total;
  const [middle, radius] = total === 3 ? [142, 88] : [125, total > maxLabelledNodes ? 105 : 72];
  return {x: width / 2 + 125 * Math.sin(angle), y: middle - radius * Math.cos(angle)};
}

function link(a, b, total) {
  const ours = opinionOf(a.node, b.node),
    theirs = opinionOf(b.node, a.node);
  const known = [...new Set([ours, theirs].filter(Boolean))];
  const healthy = known.every(opinion => opinion === 'up');
  if (known.length === 0 || (healthy && total > maxLabelledNodes)) return null;
  const hasLabel = !healthy && (total <= 3 || known.length > 1);
  const x = (a.x + b.x) / 2,
    y = (a.y + b.y) / 2;
  const half = (from, to, opinion) =>
    h(
      'path.link',
      {class: toneOf(opinion ?? known[0]), d: `M${from.x} ${from.y}L${x} ${y}`},
      h(
        'title',
        opinion
          ? `${from.node.name} sees ${to.node.name} as ${opinion}`
          : `${from.node.name} has not reported`,
      ),
    );
  return h(
    'g',
    {key: `${a.node.name} ${b.node.name}`},
    half(a, b, ours),
    half(b, a, theirs),
    hasLabel && h('text.link-label', {x, y: y + 4}, known.join(' ≠ ')),
  );
}

function marker(cluster, {node, x, y}, scale) {
  const status = statusOf(cluster, node),
    tone = toneOf(status);
  const labelY = y < height / 2 ? -40 : 36;
  return h(
    'g.node',
    {key: node.name, class: tone, transform: `translate(${x} ${y}) scale(${scale})`},
    h('title', `${node.name}: ${status}`),
    h('circle', {r: 19}),
    h('path', {d: marks[tone]}),
    scale === 1 && [
      h(
        'text.node-name',
        {y: labelY},
        node.name.length > 16 ? `${node.name.slice(0, 15)}…` : node.name,
      ),
      h('text', {y: labelY + 14}, node.name === cluster.node ? `${status} · this node` : status),
    ],
  );
}

export function topology(cluster) {
  const total = cluster.nodes.length,
    labelled = total <= maxLabelledNodes;
  const places = cluster.nodes.map((node, i) => ({node, ...positionOf(i, total)}));
  const links = places.flatMap((a, i) => places.slice(i + 1).map(b => link(a, b, total)));
  const key = (tone, text) =>
    h(
      'span',
      h(
        'svg',
        {viewBox: '0 0 24 4', 'aria-hidden': true},
        h('path.link', {class: tone, d: 'M1 2H23'}),
      ),
      text,
    );
  return h(
    'figure.topology',
    h(
      'svg',
      {viewBox: `0 0 ${width} ${height}`, role: 'img', 'aria-label': 'Nodes and their links'},
      links.filter(Boolean).slice(0, maxLinks),
      places.map(place => marker(cluster, place, labelled ? 1 : Math.min(0.7, 16 / total))),
    ),
    h(
      'figcaption',
      labelled ? key('good', 'up') : h('span', 'Healthy links are hidden.'),
      key('warning', 'suspect or bypassed'),
      key('bad', 'unreachable'),
    ),
  );
}
