// The rows of members, or of hosts.

import {$, el, number, say, settle, size} from './dom.js';
import {chip, memberButton} from './roster.js';
import {mayAct} from './actions.js';
import {entries, figuresOf} from './figures.js';

const phone = matchMedia('(max-width: 760px)');

function levelOf(m) {
  if (['unfit', 'diverged', 'silent'].includes(m.state)) return 'critical';
  return m.state !== 'up' || m.warnings ? 'warning' : 'ok';
}

const rank = (m) => ['critical', 'warning', 'ok'].indexOf(levelOf(m));

function duration(seconds) {
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

function who(m, status) {
  const state = m.silent_seconds ? `silent for ${duration(m.silent_seconds)}` : m.state === 'up' ? 'warning' : m.state;
  return el('div', {class: 'who'},
    el('h3', {id: `name-${m.id}`}, el('b', {}, m.address)),
    levelOf(m) === 'ok' ? null : chip(state, levelOf(m)),
    m.role === 'host' || m.state === 'silent' && m.role === 'follower' ? null : chip(m.role, m.role),
    m.version ? chip(`version ${m.version}`, 'version') : null,
    el('span', {class: 'small'}, `id ${m.id}${status.totals ? ` · leads ${number(m.leads ?? 0)} of ${number(m.groups)}` : ''}`));
}

// withoutRemedy cuts a text at its last colon, if the advice says the rest.
export function withoutRemedy(text, {advice}) {
  const at = text.lastIndexOf(': ');
  return at > 0 && !text.includes('(') && advice.some((line) => line.includes(text.slice(at))) ? text.slice(0, at) : text;
}

function notes(m, status) {
  const problems = new Set([m.problem, ...(m.warnings ?? []).map((text) => withoutRemedy(text, status)), m.differs && 'its snapshot bytes differed from those of other members at the last comparison; its state may still be equal']);
  const facts = [
    m.state === 'silent' && m.lag > 0 && `${entries(m.lag)} behind`,
    m.log?.restoring_bytes && `has received ${size(m.log.restoring_bytes)} of a backup that is being restored`,
  ];
  const lines = (texts, kind) => [...texts].filter(Boolean).map((text) => el('p', {class: kind}, text));
  const all = [...lines(problems, 'problem'), ...lines(facts, 'small')];
  return all.length > 0 ? el('div', {class: 'notes', id: `notes-${m.id}`}, ...all) : null;
}

function buttons(m, status) {
  const works = levelOf(m) !== 'critical' && m.state !== 'waiting';
  const usable = [
    m.role === 'follower' && works && ['lead', 'Make leader'],
    m.role === 'non-voter' && works && ['promote', 'Make voter'],
    ['replace', 'Replace …'],
    !status.totals && (m.role !== 'leader' || status.voters > 1) && ['remove', 'Remove …'],
  ].filter(Boolean);
  return el('div', {class: 'buttons', id: `buttons-${m.id}`}, ...usable.map(([action, label]) => memberButton(action, m.id, m.address, label, false)));
}

const row = (m, status) => el('article', {
  class: 'member', id: `member-${m.id}`, 'data-role': m.role, 'data-state': m.state, 'data-level': levelOf(m), 'aria-labelledby': `name-${m.id}`, tabindex: -1,
}, who(m, status), m.state === 'silent' ? null : figuresOf(m, status), notes(m, status), mayAct(status) ? buttons(m, status) : null);

export function showMembers(status) {
  // A wide window shows all members at once, so they keep their places there.
  const members = phone.matches ? [...status.members].sort((a, b) => rank(a) - rank(b)) : status.members;
  say('members-heading', status.totals ? 'Hosts' : 'Members');
  settle($('members'), members.length > 0 ? members.map((m) => row(m, status)) : [el('p', {class: 'small'}, 'No members are known.')]);
}
