// The groups of a host: how many are in trouble, and one part of their list.

import {$, el, svg, number, settle} from './dom.js';
import {chip} from './roster.js';

// part is the part of the list that the page asks for.
export const part = {offset: 0, limit: 50};

function showTotals(totals) {
  const names = {critical: 'critical', warning: 'with warnings', ok: 'ok'};
  const levels = Object.keys(names).filter((level) => totals[level] > 0);
  // One group among thousands must still be visible.
  const weight = (level) => Math.max(totals[level], totals.groups / 100);
  const sum = levels.reduce((n, level) => n + weight(level), 0);
  let x = 0;
  settle($('totals'), levels.map((level) => {
    const width = 1000 * weight(level) / sum;
    x += width;
    return svg('rect', {class: level, x: x - width, width, height: 18});
  }));
  settle($('counts'), levels.map((level) => el('span', {}, el('span', {class: `swatch ${level}`}), `${number(totals[level])} ${names[level]}`)));
}

export function showGroups({totals, groups, offset, members}) {
  $('groups-section').hidden = !totals;
  if (!totals) return;
  showTotals(totals);
  const addresses = new Map(members.map((m) => [m.id, m.address]));
  const focused = document.activeElement;
  settle($('groups'), groups.map((g) => el('tr', {id: `group-${g.group}`, 'data-level': g.level},
    el('td', {}, el('a', {id: `open-${g.group}`, href: `#group=${g.group}`, 'aria-label': `Group ${g.group}`}, g.group)),
    el('td', {}, ...(g.problem ? [chip(g.level, g.level), g.problem] : ['ok'])),
    el('td', {}, addresses.get(g.leader) ?? '–'),
    el('td', {class: 'figure'}, g.voters ? `${g.working} of ${g.voters}` : '–'),
    el('td', {class: 'figure'}, number(g.applied)))));
  $('range').textContent = groups.length > 0 ? `${number(offset + 1)} to ${number(offset + groups.length)} of ${number(totals.groups)}` : '';
  $('pages').hidden = totals.groups <= part.limit && offset === 0;
  $('previous').disabled = offset === 0;
  $('next').disabled = offset + groups.length >= totals.groups;
  // The row with the focus may have moved, or the button may have become disabled.
  if (focused.disabled || !focused.isConnected) (!focused.disabled && $(focused.id) || $('groups-heading')).focus({preventScroll: true});
}

export function groupsForm(refresh) {
  for (const [id, step] of [['previous', -part.limit], ['next', part.limit]]) {
    $(id).addEventListener('click', () => {
      part.offset = Math.max(0, part.offset + step);
      refresh();
    });
  }
  $('find').addEventListener('submit', (e) => {
    e.preventDefault();
    location.hash = `group=${$('group').value.trim()}`;
  });
}
