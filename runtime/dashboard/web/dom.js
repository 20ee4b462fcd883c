// SPDX-License-Identifier: BSD-3-Clause
// Describes elements as plain objects, and updates the document to match them. Elements that stay
// are reused, so focus, text selection and scroll positions survive a refresh. Strings only ever
// become text nodes or attribute values: nothing here parses markup.

const svgNamespace = 'http://www.w3.org/2000/svg';
const descriptions = new WeakMap();

/** A type of its own, so that no parsed JSON can pass for an element. */
class Description {}

/**
 * h('a.button', {href, onclick}, 'text', [more], condition && h(...)).
 * The attributes are optional. Among them, `key` identifies an item of a list, and `css` sets style
 * properties through the CSSOM.
 */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const hasAttributes = children[0]?.constructor === Object;
  const {key, ...attributes} = hasAttributes ? children.shift() : {};
  attributes.class = [...classes, attributes.class].filter(Boolean).join(' ') || null;
  return Object.assign(new Description(), {tag, key, attributes, children});
}

/** Names each child by its key or position. An absent child keeps its position. */
function flatten(children, prefix = '', flat = new Map()) {
  children.forEach((child, index) => {
    if (child === null || child === undefined || child === false || child === '') return;
    if (Array.isArray(child)) flatten(child, `${prefix}${index}.`, flat);
    else if (!(child instanceof Description)) flat.set(`${prefix}${index}`, {text: String(child)});
    else flat.set(`${prefix}${child.tag}:${child.key ?? index}`, child);
  });
  return flat;
}

function setAttribute(element, name, value) {
  if (name === 'css') {
    for (const [property, text] of Object.entries(value ?? {}))
      element.style.setProperty(property, text);
  } else if (name.startsWith('on')) element[name] = value ?? null;
  else if (name === 'value' && 'value' in element) element.value = value ?? '';
  else if (value === null || value === undefined) element.removeAttribute(name);
  else element.setAttribute(name, value);
}

function create(parent, {tag}) {
  if (!tag) return document.createTextNode('');
  return tag === 'svg' || parent.namespaceURI === svgNamespace
    ? document.createElementNS(svgNamespace, tag)
    : document.createElement(tag);
}

function update(node, id, wanted) {
  const before = descriptions.get(node)?.attributes ?? {};
  descriptions.set(node, {id, attributes: wanted.attributes});
  if (!wanted.tag) {
    if (node.textContent !== wanted.text) node.textContent = wanted.text;
    return;
  }
  render(node, wanted.children); // first, because a select needs its options before its value
  for (const name of Object.keys({...before, ...wanted.attributes}))
    if (before[name] !== wanted.attributes[name]) setAttribute(node, name, wanted.attributes[name]);
}

export function render(parent, children) {
  const wanted = flatten(children),
    existing = new Map();
  for (const node of [...parent.childNodes]) {
    const id = descriptions.get(node)?.id;
    if (wanted.has(id)) existing.set(id, node);
    else node.remove();
  }
  let next = parent.firstChild;
  for (const [id, child] of wanted) {
    const node = existing.get(id) ?? create(parent, child);
    update(node, id, child);
    if (node === next) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}
