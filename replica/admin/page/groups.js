// The groups of a host. Groups with the same problem stand together, so that it is said once.

import {$, el, number, say, settle} from './dom.js';
import {chip} from './roster.js';
import {rate} from './rates.js';
import {withoutRemedy} from './members.js';
import {count} from './figures.js';

// part is the part of the list that the page asks for.
export const part = {offset: 0, limit: 100};

// The texts of these causes have indexes and durations, which differ between groups with the same problem.
const varying = ['catching-up', 'stalled', 'stalled-catching-up', 'slow-apply', 'disk-busy'];
const causeOf = (g) => g.level + (varying.includes(g.cause) ? g.cause : g.problem ?? '');

function tile(g, leader) {
  const commands = rate((s) => s.groups.find((other) => other.group === g.group)?.applied || undefined);
  const title = g.voters ? `${leader ? `Led by ${leader}` : 'No leader'}; ${g.working} of ${g.voters} voters are reachable` : null;
  return el('li', {id: `group-${g.group}`}, el('a', {id: `open-${g.group}`, href: `#group=${g.group}`, title},
    el('b', {}, el('span', {class: 'spoken'}, 'Group '), g.group), ' ', el('span', {class: 'small'}, commands === null ? '–' : `${count(commands)}/s`)));
}

function heading(groups, paged, advice) {
  const [{level, problem, cause, group}] = groups;
  const example = groups.some((g) => g.problem !== problem) ? `as in group ${group}: ` : '';
  const text = ['unhealthy', 'no-majority'].includes(cause) && problem.split(': ').length > 2 ? withoutRemedy(problem, {advice}) : problem ?? ''; // as in "address: its disk hangs: remedy"
  return el('h3', {}, chip(level === 'ok' ? 'healthy' : level, level), ' ',
    el('b', {}, `${number(groups.length)} ${groups.length === 1 ? 'group' : 'groups'}${paged ? ' on this page' : ''}`), ' ', example + text);
}

export function showGroups({totals, groups, offset, members, advice}) {
  $('groups-section').hidden = !totals?.groups;
  if (!totals) return;
  const addresses = new Map(members.map((m) => [m.id, m.address]));
  const paged = groups.length < totals.groups;
  const causes = new Map();
  for (const g of groups) causes.set(causeOf(g), [...causes.get(causeOf(g)) ?? [], g]);
  settle($('groups'), [...causes.values()].map((same) => el('div', {class: 'cause', 'data-level': same[0].level},
    heading(same, paged, advice), el('ul', {}, ...same.map((g) => tile(g, addresses.get(g.leader)))))));
  say('range', groups.length > 0 ? `${number(offset + 1)} to ${number(offset + groups.length)} of ${number(totals.groups)}` : '');
  $('pages').hidden = !paged;
  $('previous').hidden = offset === 0;
  $('next').hidden = offset + groups.length >= totals.groups;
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
