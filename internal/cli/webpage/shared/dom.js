// Helpers that make and update elements. Data is inserted as text, and never parsed as HTML.

export const $ = (id) => document.getElementById(id);

const SVG = 'http://www.w3.org/2000/svg';

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== null && value !== undefined && value !== false) element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...children.filter((child) => child !== null));
  return element;
}

export const el = (name, attributes = {}, ...children) => fill(document.createElement(name), attributes, children);
export const svg = (name, attributes = {}, ...children) => fill(document.createElementNS(SVG, name), attributes, children);

const same = (a, b) => a.nodeName === b.nodeName && a.id === b.id;

// settle gives an element these children. It updates existing children instead of replacing them. Otherwise
// a refresh would interrupt a click, and lose the focus and the selection.
export function settle(parent, children) {
  let at = parent.firstChild;
  const dropUntil = (end) => {
    while (at !== end) {
      const next = at.nextSibling;
      at.remove();
      at = next;
    }
  };
  for (const child of children) {
    let found = at;
    while (found && !same(found, child)) found = found.nextSibling;
    if (!found) {
      parent.insertBefore(child, at);
      continue;
    }
    dropUntil(found);
    take(found, child);
    at = found.nextSibling;
  }
  dropUntil(null);
}

// take makes a node equal to another node of the same kind.
function take(node, from) {
  if (node.nodeType === Node.TEXT_NODE) {
    if (node.data !== from.data) node.data = from.data;
    return;
  }
  for (const {name} of [...node.attributes]) if (!from.hasAttribute(name)) node.removeAttribute(name);
  for (const {name, value} of from.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  settle(node, [...from.childNodes]);
}

// say shows a message in a status line.
export function say(id, text, bad = false) {
  if ($(id).textContent !== text) $(id).textContent = text; // a screen reader would repeat it
  $(id).classList.toggle('bad', bad);
}

export const number = (n) => n.toLocaleString('en');

// size formats a number of bytes for readers.
export function size(bytes) {
  const units = ['bytes', 'kB', 'MB', 'GB', 'TB'];
  const unit = bytes < 1000 ? 0 : Math.min(Math.floor(Math.log10(bytes) / 3), units.length - 1);
  return `${(bytes / 1000 ** unit).toLocaleString('en', {maximumFractionDigits: bytes / 1000 ** unit < 10 ? 1 : 0})} ${units[unit]}`;
}

// urlOf resolves a path. A relative URL would inherit the user and password in the page's URL, and fetch refuses such URLs.
export const urlOf = (path) => new URL(path, location.origin + location.pathname).href;

// ask sends a request and returns the response. Or it throws an error with its message, and with its JSON as the cause.
export async function ask(method, path, body, headers = {}, signal = null) {
  const response = await fetch(urlOf(path), {method, body, headers, signal, cache: 'no-store'});
  if (response.ok) return response;
  const text = await response.text();
  let cause;
  try {
    cause = JSON.parse(text);
  } catch { /* this is not the answer of a member, but of a proxy */ }
  throw new Error(cause?.error ?? `${response.status} ${text}`, {cause});
}

// live calls refresh once a second, while the page is visible and the button "pause" is not pressed.
export async function live(refresh) {
  $('pause').addEventListener('click', () => $('pause').setAttribute('aria-pressed', String(!paused())));
  for (;;) {
    if (!paused() && !document.hidden) await refresh();
    await new Promise((done) => setTimeout(done, 1000));
  }
}

export const paused = () => $('pause').getAttribute('aria-pressed') === 'true';
