// The rows of members, or of hosts.

import {$, el, svg, number, size} from './dom.js';
import {chip, logBar, memberButton, memberRow, scale, showRows} from './roster.js';

const levels = {lagging: 'warning', waiting: 'warning', unready: 'warning', impaired: 'warning', unfit: 'critical', diverged: 'critical', silent: 'critical'};

const note = (text, kind = '') => el('p', {class: `small ${kind}`}, text);

function duration(seconds) {
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

// share draws how many of the groups a host leads.
function share(m, totals) {
  return [
    svg('svg', {class: 'log', viewBox: '0 0 1000 18', preserveAspectRatio: 'none', 'aria-hidden': 'true'},
      svg('rect', {class: 'stored', width: 1000 * m.groups / totals.groups, height: 18}),
      svg('rect', {class: 'applied', width: 1000 * (m.leads ?? 0) / totals.groups, height: 18})),
    note(`leads ${number(m.leads ?? 0)} of its ${number(m.groups)} groups`),
  ];
}

function details(m, status, at) {
  if (m.state === 'silent') return [note(m.problem, 'bad'), m.groups ? note(`has a member in ${number(m.groups)} groups`) : null];
  const all = status.totals ? share(m, status.totals) : m.log ? logBar(m.log, at) : [note('gives no report, but other members hear from it')];
  if (m.problem) all.push(note(m.problem, levels[m.state] === 'critical' ? 'bad' : 'warning'));
  if (m.differs) all.push(note('its snapshot had other bytes at the last comparison; its state may be equal', 'warning'));
  if (m.log?.restoring_bytes) all.push(note(`has got ${size(m.log.restoring_bytes)} of a backup that is being restored`));
  return [...all, ...(m.warnings ?? []).map((text) => note(text, 'warning'))];
}

function row(m, status, at) {
  const button = (action, label, disabled) => memberButton(action, m.id, m.address, label, disabled || Boolean(status.locked));
  const silent = m.state === 'silent';
  const facts = [`id ${m.id}`, m.lag > 0 && m.state === 'up' && `${number(m.lag)} behind`];
  const first = m.role === 'non-voter' ? button('promote', 'Make voter', silent) : button('lead', 'Make leader', silent || m.state === 'unfit' || m.role !== 'follower');
  const result = memberRow(m.id, m.role, [
    el('b', {}, m.address),
    m.role === 'host' || silent && m.role === 'follower' ? null : chip(m.role, m.role),
    m.state === 'up' ? null : chip(m.silent_seconds ? `silent for ${duration(m.silent_seconds)}` : m.state, levels[m.state]),
    el('span', {class: 'small'}, facts.filter(Boolean).join(' · ')),
  ], details(m, status, at), status.totals ? [button('replace', 'Replace …')] : [first, button('replace', 'Replace …'), button('remove', 'Remove …')]);
  result.dataset.state = m.state;
  return result;
}

export function showMembers(status) {
  const logs = status.members.map((m) => m.log).filter(Boolean);
  $('members-heading').textContent = status.totals ? 'Hosts' : 'Members';
  $('legend').hidden = logs.length === 0;
  showRows(status.members.length > 0 ? status.members.map((m) => row(m, status, scale(logs))) : [note('None are known.')]);
}
