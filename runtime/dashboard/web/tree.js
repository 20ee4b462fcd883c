// SPDX-License-Identifier: BSD-3-Clause
// The supervision tree of one node. Only the visible page of each open supervisor is requested.

import {actorDetails} from './actor.js';
import {nodeUrl} from './api.js';
import {servingNode} from './cluster.js';
import {h} from './dom.js';
import {bytes, plural} from './format.js';
import {icon} from './icons.js';
import {poll} from './poll.js';
import {currentRoute, setParams} from './route.js';
import {redraw} from './screen.js';
import * as ui from './widgets.js';

const pageSize = 50;
const maxOpen = 16; // each open supervisor is polled
const maxInitialRows = 50;
const searchDelayMs = 300,
  searchIntervalMs = 5000;

const trees = new Map(); // by node
let searchTimer;

class TreeState {
  open = new Set();
  selected = null; // a path
  #pages = new Map(); // by path: {offset, latest}
  #opening = {paths: [''], tried: 0, rows: 0}; // see `openInitially`

  constructor(node) {
    this.node = node;
  }

  select(path) {
    this.selected = path;
    redraw();
  }

  get isOpening() {
    return this.#opening.paths.length > 0;
  }

  /**
   * Opens supervisors breadth first, until the user opens or closes one. A supervisor whose
   * children do not fit stays closed. Each draw continues with the responses that have arrived.
   */
  openInitially() {
    const opening = this.#opening;
    while (this.isOpening) {
      const [path] = opening.paths;
      const {data, error} = this.childrenOf(path);
      if (!data && !(error && path)) return;
      opening.paths.shift();
      const rows = opening.rows + Math.max(1, data?.total ?? Infinity);
      if (path && rows > maxInitialRows) {
        this.#pages.delete(path);
        continue;
      }
      if (path) this.open.add(path);
      opening.rows = rows;
      if (rows >= maxInitialRows) continue;
      for (const child of data.children)
        if (child.supervisor && child.state === 'running' && opening.tried++ < maxOpen)
          opening.paths.push(child.path);
    }
  }

  toggle(path) {
    this.#opening.paths = [];
    if (!this.open.delete(path)) this.open.add(path);
    if (this.open.size > maxOpen)
      this.open.delete([...this.open].find(other => !`${path}/`.startsWith(`${other}/`)));
    for (const other of this.#pages.keys())
      if (other && !this.open.has(other)) this.#pages.delete(other);
    redraw();
  }

  /** While another page loads, the previous one stays, and so does the focus in its pager. */
  childrenOf(path) {
    if (!this.#pages.has(path)) this.#pages.set(path, {offset: 0, latest: {}});
    const page = this.#pages.get(path);
    const resource = poll(
      nodeUrl(this.node, 'children', {...(path && {path}), offset: page.offset, limit: pageSize}),
    );
    if (resource.data || resource.error) page.latest = resource;
    const last = resource.data && ui.lastOffset(resource.data.total, pageSize);
    if (page.offset > last) this.moveTo(path, last);
    return page.latest;
  }

  moveTo(path, offset) {
    this.#pages.get(path).offset = offset;
    redraw();
  }
}

/** The visible lines below a supervisor: `{actor, level}`, or `{key, level, content}`. */
function linesBelow(tree, path, level) {
  const {data, error} = tree.childrenOf(path);
  const extra = (kind, content) => (content ? [{key: `${kind} ${path}`, level, content}] : []);
  if (!data) return extra('status', error ? ui.errorNotice(error) : ui.muted('Loading…'));
  return [
    ...extra('status', error ? ui.errorNotice(error) : data.total === 0 && ui.muted('No children')),
    ...extra(
      'pager',
      data.total > pageSize &&
        ui.pager(data.offset, pageSize, data.total, offset => tree.moveTo(path, offset)),
    ),
    ...data.children.flatMap(actor => linesOf(tree, actor, actor.id, level)),
  ];
}

const isParent = actor => actor.supervisor || actor.owned_children > 0;

function linesOf(tree, actor, label, level) {
  const isOpen = isParent(actor) && tree.open.has(actor.path);
  return [
    {actor, label, level, isOpen},
    ...(isOpen ? linesBelow(tree, actor.path, level + 1) : []),
  ];
}

function onKey(event, tree, lines, line) {
  if (event.altKey || event.ctrlKey || event.metaKey) return;
  const index = lines.indexOf(line),
    {actor, level, isOpen} = line;
  const focus = i => event.currentTarget.parentNode.querySelectorAll('tr.actor')[i]?.focus();
  const toggle = () => isParent(actor) && tree.toggle(actor.path);
  const parent = () => focus(lines.findLastIndex((other, i) => i < index && other.level < level));
  const handler = {
    ArrowDown: () => focus(index + 1),
    ArrowUp: () => focus(index - 1),
    Home: () => focus(0),
    End: () => focus(lines.length - 1),
    ArrowRight: isOpen ? () => focus(index + 1) : toggle,
    ArrowLeft: isOpen ? toggle : parent,
    Enter: toggle,
    ' ': toggle,
  }[event.key];
  if (!handler) return;
  event.preventDefault();
  handler();
}

function grid(tree, lines, isOpening = false) {
  const actors = lines.filter(line => line.actor);
  const tabStop = actors.find(line => line.actor.path === tree.selected) ?? actors[0];
  const row = line => {
    const {actor, level} = line,
      css = {'--level': level};
    if (!actor) return h('tr', {key: line.key, css}, h('td.indented', {colspan: 5}, line.content));
    return h(
      'tr.actor',
      {
        key: actor.path,
        css,
        tabindex: line === tabStop ? 0 : -1,
        'aria-level': level + 1,
        'aria-selected': actor.path === tree.selected,
        'aria-expanded': isParent(actor) ? line.isOpen : null,
        onfocus: () => tree.select(actor.path),
        onclick: () => isParent(actor) && tree.toggle(actor.path),
        onkeydown: event => onKey(event, tree, actors, line),
      },
      h(
        'td.indented',
        h(
          'div.actor-label',
          h('span.twisty', isParent(actor) && icon('chevron')),
          ui.name(line.label),
          actor.label && h('bdi.own-label', {title: actor.label}, actor.label),
          h('span.muted.kind', actor.kind.replace(/^coppice::(detail::)?/, '')),
          'pid' in actor && h('span.muted.kind', `pid ${actor.pid}, ${bytes(actor.memory_bytes)}`),
        ),
      ),
      h('td', ui.badge(actor.state)),
      [actor.restarts, actor.waiting, actor.handled].map(n => h('td.number', ui.number(n))),
    );
  };
  return h(
    'table.table.tree',
    {role: 'treegrid', 'aria-label': 'Supervision tree', 'aria-busy': isOpening},
    h(
      'thead',
      h(
        'tr',
        h('th', 'Actor'),
        h('th', 'State'),
        ['Restarts', 'Mailbox', 'Handled'].map(heading => h('th.number', heading)),
      ),
    ),
    h('tbody', lines.map(row)),
  );
}

/** Returns the card, and the lines in it. */
function wholeTree(tree) {
  tree.openInitially();
  const root = tree.childrenOf('');
  const lines = root.data ? linesBelow(tree, '', 0) : [];
  const about = root.data && ui.muted(`${root.data.strategy} supervisor`);
  const content = root.data ? grid(tree, lines, tree.isOpening) : ui.loaded(root);
  return [ui.card(root.data?.path ?? 'Tree', about, content), lines];
}

function searchResults(tree, q) {
  const found = poll(nodeUrl(tree.node, 'search', {q}), searchIntervalMs);
  const lines = [],
    shown = new Set();
  for (const actor of found.data?.matches ?? []) {
    if (shown.has(actor.path)) continue; // below a supervisor that is open
    for (const line of linesOf(tree, actor, actor.path, 0)) {
      if (shown.has(line.key ?? line.actor.path)) continue;
      shown.add(line.key ?? line.actor.path);
      lines.push(line);
    }
  }
  const about = found.data && ui.muted(plural(found.data.matches.length, 'actor'));
  return [
    ui.card(
      'Search results',
      about,
      ui.loaded(found, ({more}) => [
        more && ui.notice('info', 'There may be more matches. Type more of the path to find them.'),
        lines.length > 0
          ? grid(tree, lines)
          : ui.empty('No matching actor', 'The search is case-sensitive, and covers one node.'),
      ]),
    ),
    lines,
  ];
}

function onSearchInput({target}) {
  clearTimeout(searchTimer);
  searchTimer = setTimeout(
    () => currentRoute().view === 'tree' && setParams({q: target.value}),
    searchDelayMs,
  );
}

export function tree({cluster, params}) {
  const node = cluster.nodes.find(({name}) => name === params.node) ?? servingNode(cluster);
  if (!trees.has(node.name)) trees.set(node.name, new TreeState(node.name));
  const state = trees.get(node.name);
  const [content, lines] = params.q ? searchResults(state, params.q) : wholeTree(state);
  const selected = lines.find(line => line.actor?.path === state.selected)?.actor;
  return [
    ui.form(
      ({q}) => setParams({q}),
      ui.field(
        'Node',
        ui.select(
          node.name,
          cluster.nodes.map(({name}) => name),
          name => setParams({node: name}),
        ),
      ),
      ui.field(
        'Search',
        ui.textInput({
          type: 'search',
          name: 'q',
          value: params.q ?? '',
          maxlength: 200,
          placeholder: 'Part of a path or label',
          oninput: onSearchInput,
        }),
      ),
    ),
    h(
      'div.with-sidebar',
      content,
      actorDetails(cluster, node, selected, () => state.select(null)),
    ),
  ];
}
