// SPDX-License-Identifier: BSD-3-Clause
// Buttons that change the cluster: who may use them, the confirmation, and the outcome.

import {nodeUrl, request} from './api.js';
import {h} from './dom.js';
import {icon} from './icons.js';
import {refresh} from './poll.js';
import {redraw} from './screen.js';
import {button, errorNotice, muted, notice} from './widgets.js';

const outcomeMs = 10_000;
let pending = null; // {node, action, running, error}, while the dialog is open
let outcome = '';
let outcomeTimer;

const dialog = () => document.querySelector('dialog');

/** A link to the current view on another node's dashboard. */
export function linkToNode(node, fragment = location.hash) {
  if (!/^https?:\/\//.test(node.url)) return muted(`${node.name} has no HTTP address`);
  return h(
    'a.external',
    {
      href: node.url + fragment,
      target: '_blank',
      rel: 'noreferrer',
      title: 'The node that serves this page needs the admin role to act on other nodes',
    },
    `Open on ${node.name}`,
    icon('external'),
  );
}

function obstacle(cluster, node) {
  if (cluster.stale) return 'The connection is lost';
  if (!cluster.may_post) return 'You have read-only access';
  return node.summary ? null : `${node.name} does not respond`;
}

/**
 * Buttons for actions on one node, or a link to it if the serving node may not act on it. An action
 * is `{label, title, effect, route, body, done: response => text, danger}`.
 */
export function actionButtons(cluster, node, actions) {
  if (!node.may_act) return node.status !== 'unreachable' && linkToNode(node);
  const reason = obstacle(cluster, node);
  const open = action => {
    pending = {node, action};
    redraw(() => dialog().showModal());
  };
  return h(
    'div.buttons',
    actions.filter(Boolean).map(action =>
      button(action.label, () => open(action), {
        disabled: reason !== null,
        title: reason ?? action.title,
        class: action.danger && 'danger',
      }),
    ),
  );
}

function showOutcome(text) {
  outcome = text;
  clearTimeout(outcomeTimer);
  if (text) outcomeTimer = setTimeout(showOutcome, outcomeMs, '');
  redraw();
}

async function run(attempt) {
  const {node, action} = attempt;
  const body = {...action.body, ...(attempt.error?.needsConfirmation && {confirm: 'true'})};
  Object.assign(attempt, {running: true, error: null});
  redraw();
  try {
    showOutcome(action.done(await request(nodeUrl(node.name, action.route), body)));
    if (pending === attempt) dialog().close();
  } catch (error) {
    if ([0, 502, 504].includes(error.status))
      error.hint = 'The action may have been executed. Check before you repeat it.';
    attempt.error = error;
    if (pending !== attempt) showOutcome(`${action.label} failed: ${error.message}`);
  }
  attempt.running = false;
  refresh();
}

function confirmation(attempt) {
  const {action, running, error} = attempt;
  const label = error?.needsConfirmation ? `${action.label} anyway` : action.label;
  return [
    h('h2', {id: 'dialog-title'}, `${action.title}?`),
    h('p', {id: 'dialog-effect'}, action.effect),
    h('div', {role: 'alert'}, error && errorNotice(error)),
    h(
      'footer',
      muted('This is written to the audit log.'),
      h(
        'div.buttons',
        button(running || error ? 'Close' : 'Cancel', () => dialog().close(), {autofocus: ''}),
        button(running ? 'Working…' : label, () => run(attempt), {
          disabled: running,
          class: action.danger ? 'primary danger' : 'primary',
        }),
      ),
    ),
  ];
}

/** The dialog and the latest outcome, which are drawn on top of every view. */
export function actionOverlays() {
  const onclose = event => {
    if (!event.target.open) pending = null;
    redraw();
  };
  return [
    h(
      'dialog',
      {'aria-labelledby': 'dialog-title', 'aria-describedby': 'dialog-effect', onclose},
      pending && confirmation(pending),
    ),
    h(
      'div.outcome',
      {role: 'status'},
      outcome &&
        notice(
          'info',
          h('span', outcome),
          button('Dismiss', () => showOutcome('')),
        ),
    ),
  ];
}
