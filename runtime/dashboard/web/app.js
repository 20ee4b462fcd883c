// SPDX-License-Identifier: BSD-3-Clause
// The frame around the views: navigation, signing in, and the state of the connection.

import {actionOverlays} from './actions.js';
import {clusterUrl, hasToken} from './api.js';
import {h, render} from './dom.js';
import {clock} from './format.js';
import {groups} from './groups.js';
import {History} from './history.js';
import {icon} from './icons.js';
import {overview} from './overview.js';
import {poll, scheduleRequests} from './poll.js';
import {queues} from './queues.js';
import {currentRoute, href} from './route.js';
import {onDraw, redraw} from './screen.js';
import {signIn} from './sign_in.js';
import {state} from './state.js';
import {themeButton} from './theme.js';
import {timeline} from './timeline.js';
import {traces} from './traces.js';
import {tree} from './tree.js';
import {badge, button, loaded, note, notice} from './widgets.js';

// Every view needs the list of nodes, but only some show the figures in their summaries.
const views = [
  {id: 'overview', title: 'Overview', draw: overview, summaryMs: 2000},
  {id: 'tree', title: 'Supervision tree', label: 'Tree', draw: tree},
  {id: 'timeline', title: 'Timeline', draw: timeline},
  {id: 'groups', title: 'Groups', draw: groups, summaryMs: 2000},
  {id: 'queues', title: 'Queues and topics', label: 'Queues', draw: queues},
  {id: 'state', title: 'Durable state', label: 'State', draw: state},
  {id: 'traces', title: 'Traces', draw: traces},
];
const defaultSummaryMs = 4000;

const history = new History();
let wantsToken = false; // a user with a read-only certificate has asked to enter the token

const focusMain = () => document.querySelector('main').focus({preventScroll: true});

function askForToken(wanted) {
  wantsToken = wanted;
  redraw();
}

function navigation(cluster, current) {
  return h(
    'header.sidebar',
    button('Skip to content', focusMain, {class: 'skip'}),
    h(
      'div.brand',
      h('img', {src: 'dashboard/icon.svg', alt: '', width: 32, height: 32}),
      h('div', h('strong', cluster?.cluster || 'Coppice'), note('Coppice dashboard')),
    ),
    h(
      'nav',
      {'aria-label': 'Views'},
      views.map(view =>
        h(
          'a',
          {href: href(view.id), 'aria-current': view === current ? 'page' : null},
          icon(view.id),
          view.label ?? view.title,
        ),
      ),
    ),
  );
}

function lostBanner({data: cluster, error, loadedAt}) {
  const others = cluster.nodes.filter(
    node => node.name !== cluster.node && /^https?:/.test(node.url),
  );
  return notice(
    'bad',
    h('strong', `Lost the connection to ${cluster.node}. `),
    error.status !== 0 && `It reports: ${error.message}. `,
    `The data below is from ${clock(loadedAt)}. Reconnecting…`,
    others.length > 0 &&
      note(
        'Other dashboards',
        others
          .slice(0, 5)
          .map(node => [' · ', h('a', {href: node.url + location.hash}, node.name)]),
      ),
  );
}

function page(view, params, summary) {
  const stale = Boolean(summary.data && summary.error);
  const cluster = summary.data && {...summary.data, stale};
  if (cluster) history.record(cluster, summary.loadedAt);
  return [
    navigation(cluster, view),
    h(
      'main',
      {tabindex: -1},
      h(
        'div.title',
        h('h1', view.title),
        h(
          'div.tools',
          cluster &&
            !cluster.may_post && [
              badge('read-only', 'neutral'),
              button('Enter token', () => askForToken(true)),
            ],
          cluster && (stale ? badge('stale', 'bad') : badge(`live from ${cluster.node}`, 'good')),
          themeButton(),
        ),
      ),
      h('div.banner', {role: 'alert'}, stale && lostBanner(summary)),
      h(
        'div.view',
        {key: view.id, class: stale && 'stale'},
        cluster ? view.draw({cluster, history, params}) : loaded(summary),
      ),
    ),
  ];
}

onDraw(() => {
  const {view: id, params} = currentRoute();
  const view = views.find(other => other.id === id) ?? views[0];
  const summary = poll(clusterUrl('cluster'), view.summaryMs ?? defaultSummaryMs);
  const needsToken = summary.error?.status === 401,
    root = document.getElementById('app');
  if (hasToken() && summary.data?.may_post) wantsToken = false;
  const wasSigningIn = root.querySelector('.sign-in') !== null;
  render(root, [
    needsToken || wantsToken
      ? signIn(summary, !needsToken && (() => askForToken(false)))
      : page(view, params, summary),
    actionOverlays(),
  ]);
  if (!wasSigningIn) root.querySelector('.sign-in input')?.focus();
  document.title = [view.title, summary.data?.cluster, 'Coppice'].filter(Boolean).join(' · ');
  scheduleRequests();
});

addEventListener('hashchange', () =>
  redraw(() => {
    scrollTo(0, 0);
    focusMain();
  }),
);
redraw();
