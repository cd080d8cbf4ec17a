// The list of members, and the advice above it.

import {$, el, svg, number, settle} from './dom.js';

// scale maps the indexes of all logs to 0..1000.
export function scale(logs) {
  const first = Math.min(...logs.map((log) => log.first_index));
  const last = Math.max(...logs.map((log) => log.last_index), first + 1);
  // The part that all members have compacted takes a tenth of the width, however long it is.
  return (index) => index < first ? 100 * index / first : 100 + 900 * (index - first + 1) / (last - first + 1);
}

// logBar draws a log, and describes it.
export function logBar(log, at) {
  const {first_index: first, applied, committed, last_index: last} = log;
  const text = `log from ${number(first)} to ${number(last)}; committed up to ${number(committed)}, applied up to ${number(applied)}`;
  const part = (name, from, to) => {
    const x = at(from - 1);
    return svg('rect', {class: name, x, y: 0, width: Math.max(at(to) - x, 0), height: 18});
  };
  return [
    svg('svg', {class: 'log', viewBox: '0 0 1000 18', preserveAspectRatio: 'none', role: 'img', 'aria-label': text},
      part('compacted', 1, first - 1), part('stored', first, last), part('committed', first, committed), part('applied', first, applied)),
    el('p', {class: 'small'}, text),
  ];
}

export const chip = (text, kind = '') => el('span', {class: `chip ${kind}`}, text);

// memberButton makes a button for onMemberButton. name is what people call the member.
export const memberButton = (action, id, name, label, disabled) => el('button', {
  type: 'button', id: `${action}-${id}`, 'data-action': action, 'data-member': id, disabled, 'aria-label': `${label} (member ${name})`,
}, label);

// onMemberButton calls actions[action] with the id of the member whose button is clicked.
export function onMemberButton(actions) {
  $('members').addEventListener('click', (e) => {
    const button = e.target.closest('button');
    if (button) actions[button.dataset.action](button.dataset.member);
  });
}

// memberRow makes the row of a member from three lists of elements.
export const memberRow = (id, role, who, details, buttons) => el('article', {class: 'member', id: `member-${id}`, 'data-role': role, tabindex: -1},
  el('div', {class: 'who'}, ...who), el('div', {}, ...details), el('div', {class: 'buttons'}, ...buttons));

export function showRows(rows) {
  const focused = document.activeElement;
  const around = focused.closest('.member');
  settle($('members'), rows);
  // If the button with the focus is gone or disabled, focus its member. Otherwise the focus would move to
  // the top of the page.
  if (around && (!focused.isConnected || focused.disabled)) (around.isConnected ? around : $('members-heading')).focus();
}

export const showAdvice = (advice) => settle($('advice'), advice.map((text) => el('li', {}, text)));
