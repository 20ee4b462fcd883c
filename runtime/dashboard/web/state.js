// SPDX-License-Identifier: BSD-3-Clause
// The keys of a durable group, and one key's rows, or its state and pending work. Reads are
// audited, so none is polled.

import {linkToNode} from './actions.js';
import {nodeUrl} from './api.js';
import {hostsOf} from './cluster.js';
import {h} from './dom.js';
import {clock, json} from './format.js';
import {attemptColumns, gapNotices, nameOrDash} from './messages.js';
import {loadOnce, refresh} from './poll.js';
import {href, setParams} from './route.js';
import * as ui from './widgets.js';

const pageSize = 25;

function keyList(host, group, {prefix = '', after = '', key: selected}) {
  const page = loadOnce(nodeUrl(host.name, 'state/list'), {
    group,
    prefix,
    after,
    limit: String(pageSize),
  });
  const search = values => {
    if (values.prefix === prefix && !after) refresh([page]);
    setParams({...values, after: ''});
  };
  const item = key =>
    h(
      'li',
      {key},
      h(
        'button.name',
        {
          type: 'button',
          'aria-current': key === selected,
          onclick: () => setParams({key, row: ''}),
        },
        key,
      ),
    );
  return ui.card(
    'Keys',
    h(
      'div.buttons',
      ui.button('First', () => setParams({after: ''}), {disabled: !after}),
      ui.button('Next', () => setParams({after: page.data.next}), {disabled: !page.data?.next}),
    ),
    h(
      'div.padded',
      ui.form(
        search,
        ui.field('Prefix', ui.textInput({name: 'prefix', value: prefix})),
        ui.submit('List'),
      ),
    ),
    ui.loaded(page, ({keys}) =>
      keys.length > 0
        ? h('ul.keys', keys.map(item))
        : ui.empty('No keys', prefix ? 'No key has this prefix.' : 'No state has been committed.'),
    ),
  );
}

function pendingWork(work) {
  const queue = [
    'Queue',
    row => h('a.name.roomy', {href: href('queues', {queue: row.queue, key: row.key})}, row.queue),
  ];
  const list = (title, rows, ...leading) =>
    rows.length > 0 &&
    ui.card(
      title,
      null,
      ui.table([...leading, ...attemptColumns(work.now_ms)], rows, row => rows.indexOf(row)),
    );
  return [
    gapNotices(work.gaps),
    list(
      'Reminders',
      work.reminders,
      ['Name', row => nameOrDash(row.reminder)],
      ['Due', row => clock(row.due_ms ?? 0), 'tight'],
    ),
    list('Incoming messages', work.incoming, queue, ['From', row => nameOrDash(row.from)]),
    list('Outgoing messages', work.outgoing, queue, ['Key', row => nameOrDash(row.key)]),
  ];
}

function stateOfKey(host, group, {key = '', row = ''}, pending) {
  const state = key && loadOnce(nodeUrl(host.name, 'state/get'), {group, key, after: row});
  const hasRows = group.includes('/') && state.data?.rows && 'next' in state.data;
  const show = values =>
    state && values.key === key && !row
      ? refresh([state, pending].filter(Boolean))
      : setParams({...values, row: ''});
  return ui.card(
    'Committed state',
    state.loadedAt && ui.muted(`read at ${clock(state.loadedAt)}`),
    h(
      'div.padded',
      ui.form(show, ui.field('Key', ui.textInput({name: 'key', value: key})), ui.submit('Read')),
      hasRows &&
        ui.button('Next rows', () => setParams({row: state.data.next}), {
          disabled: !state.data.next,
        }),
    ),
    state
      ? ui.loaded(state, value => h('div.padded', ui.code(json(value), 'State')))
      : ui.empty('Select or enter a key', 'Each read is written to the audit log.'),
  );
}

export function state({cluster, params}) {
  const hosts = hostsOf(cluster, 'durable_groups');
  const only = (...text) => ui.card('Committed state', null, ui.empty(...text));
  if (hosts.size === 0)
    return only('No durable actors', 'No node that responds has a durable group.');
  if (!cluster.may_post)
    return only(
      'You have read-only access',
      'Reading state needs the token or an admin certificate.',
    );
  const names = [...hosts.keys()].sort();
  const group = hosts.has(params.group) ? params.group : names[0],
    host = hosts.get(group);
  const isActor = host.may_act && params.key && !group.includes('/');
  const pending =
    isActor && loadOnce(nodeUrl(host.name, 'state/pending'), {group, key: params.key});
  return [
    ui.form(
      () => {},
      ui.field(
        'Durable group',
        ui.select(group, names, value =>
          setParams({group: value, prefix: '', after: '', key: '', row: ''}),
        ),
      ),
    ),
    host.may_act
      ? h(
          'div.columns.state',
          keyList(host, group, params),
          h(
            'div.stacked',
            stateOfKey(host, group, params, pending),
            pending && ui.loaded(pending, pendingWork),
          ),
        )
      : only(`This group does not run on ${cluster.node}`, linkToNode(host)),
  ];
}
