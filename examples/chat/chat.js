// SPDX-License-Identifier: BSD-3-Clause
const $ = id => document.getElementById(id);
const [join, say, log] = [$('join'), $('say'), $('log')];

const origins = [location.origin];  // the node in use comes first
const people = new Map();
let socket, timer;

// Users' text enters the page only through `textContent`, which never parses HTML.
function element(tag, className, text) {
  return Object.assign(document.createElement(tag), {className, textContent: text});
}

// <bdi> keeps a name that is written from right to left from reordering its neighbours.
const nameOf = who => element('bdi', who.is_bot ? 'name bot' : 'name', who.user);

function addLine(className, ...parts) {
  log.appendChild(element('p', className, '')).append(...parts);
  if (log.children.length > 200) log.firstChild.remove();
}

function showPeople({added, removed}) {
  for (const {node, id} of removed) people.delete(`${node} ${id}`);
  for (const {node, id, value} of added) people.set(`${node} ${id}`, {node, ...value});
  const sorted = [...people.values()].sort((a, b) => a.is_bot - b.is_bot || a.user.localeCompare(b.user));
  $('people').replaceChildren();
  for (const who of sorted) {
    $('people').appendChild(element('li', '', '')).append(nameOf(who), ' ', element('small', '', who.node));
  }
}

function showStatus(className, textContent) {
  Object.assign($('status'), {className, textContent});
}

function receive(frame) {
  if (frame.added) showPeople(frame);
  if (frame.said) addLine('message', nameOf(frame.said), ' ', element('bdi', 'text', frame.said.text));
  if (frame.missed) addLine('note', 'Messages from another node may be missing here.');
  if (frame.error) addLine('note', `Your message may not have arrived: ${frame.error.detail}`);
}

function setTimer(action, milliseconds) {
  clearTimeout(timer);
  timer = setTimeout(action, milliseconds);
}

function connect() {
  const query = new URLSearchParams({room: join.room.value.trim(), user: join.user.value.trim()});
  socket = new WebSocket(`${origins[0].replace('http', 'ws')}/socket?${query}`);
  socket.onopen = () => showStatus('connected', `Connected to ${new URL(origins[0]).host}`);
  socket.onclose = reconnect;
  socket.onmessage = event => {
    setTimer(reconnect, 10_000);
    receive(JSON.parse(event.data));
  };
  // A node that hangs or loses power closes no socket, but its heartbeats stop.
  setTimer(reconnect, 10_000);
}

function disconnect() {
  clearTimeout(timer);
  socket.onopen = socket.onclose = socket.onmessage = null;
  socket.close();
  people.clear();  // the next socket begins with the whole list
  $('people').replaceChildren();
}

function reconnect() {
  if ($('status').className === 'connected') addLine('note', 'The connection was lost. Messages may be missing here.');
  disconnect();
  showStatus('', 'Reconnecting…');
  origins.push(origins.shift());
  setTimer(connect, 250 + 1000 * Math.random());  // so that a lost node's pages do not arrive at once
}

join.onsubmit = event => {
  event.preventDefault();
  $('room').textContent = join.room.value;
  [join.hidden, $('chat').hidden] = [true, false];
  log.replaceChildren();
  say.text.focus();
  showStatus('', 'Connecting…');
  connect();
};

$('leave').onclick = () => {
  disconnect();
  [join.hidden, $('chat').hidden] = [false, true];
  join.room.select();
};

say.onsubmit = event => {
  event.preventDefault();
  if (socket.readyState !== WebSocket.OPEN) return;  // the text stays in its field
  socket.send(JSON.stringify({text: say.text.value.replaceAll('\t', ' ')}));
  say.reset();
};

const listed = await (await fetch('/origins.json')).json();
origins.push(...listed.filter(origin => origin !== location.origin));
