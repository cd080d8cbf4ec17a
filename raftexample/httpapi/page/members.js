// The list of members with their logs and disks, and the buttons and the form that change the membership.

import {$, el, say, ask, number, size} from './dom.js';
import {chip, logBar, memberButton, memberRow, onMemberButton, scale, showRows} from './roster.js';

// lag describes how far a member is behind its leader.
function lag(id, leader) {
  const peer = leader?.status.peers?.find((p) => p.id === id);
  if (!peer) return null;
  // If the leader does not hear from a member, it does not know how far behind the member is.
  if (!peer.active) return el('p', {class: 'small bad'}, 'not heard from: how far behind it is, is unknown');
  const behind = leader.status.last_index - peer.match;
  const trip = peer.round_trip_seconds > 0 ? `, answers within ${(1000 * peer.round_trip_seconds).toFixed(1)} ms` : '';
  return el('p', {class: 'small'},
    `${peer.state}, ${behind === 0 ? 'has everything' : `${number(behind)} behind`}, ${peer.inflight} in flight${trip}`);
}

// diskOf describes the disk of a member.
function diskOf({disk}) {
  if (!disk.used_bytes) return null; // the size is unknown
  const syncs = disk.fsync_ms > 0 ? `; syncs in ${disk.fsync_ms.toFixed(1)} ms, the slowest in ${disk.slowest_fsync_ms.toFixed(1)} ms` : '';
  return el('p', {class: disk.full ? 'small bad' : 'small'}, `${size(disk.used_bytes)} of data, ${size(disk.free_bytes)} free${syncs}`);
}

async function change(what, method, path, body) {
  say('said', `${what} …`);
  try {
    await ask(method, path, body);
    say('said', `${what}: done`);
  } catch (e) {
    say('said', `${what}: ${e.message}`, true);
  }
}

// force returns the parameter that makes a change even if the cluster may lose its majority. It clears the
// box, so that only the next change is forced.
function force() {
  const forced = $('force').checked;
  $('force').checked = false;
  return `force=${forced}`;
}

// armed is the member that the next click removes. A removal takes two clicks within a few seconds.
let armed = null;
function remove(id) {
  if (armed !== id) {
    armed = id;
    setTimeout(() => {
      if (armed === id) armed = null;
      draw();
    }, 5000);
    draw();
    return;
  }
  armed = null;
  draw();
  change(`Remove member ${id}`, 'DELETE', `/members/${id}?${force()}`);
}

const actions = {
  lead: (id) => change(`Make member ${id} the leader`, 'POST', `/members/${id}/leader`),
  promote: (id) => change(`Promote member ${id}`, 'POST', `/members/${id}?learner=false&${force()}`, urlOf(id)),
  remove,
};

const urlOf = (id) => shown.members.find((m) => m.id === id)?.url;

function row(member, leader, at) {
  const {id, report} = member;
  const role = report?.status.role ?? 'no answer';
  const act = (action, label, disabled) => memberButton(action, id, id, label, disabled);
  const removal = act('remove', armed === id ? 'Really remove' : 'Remove', false);
  removal.classList.toggle('armed', armed === id);
  return memberRow(id, role, [
    el('b', {}, `Member ${id}`), chip(role, report ? role : 'gone'),
    member.role === 'voter' ? null : chip(member.role),
    report ? el('span', {class: 'small'}, `term ${number(report.status.term)}`) : null,
    el('span', {class: 'small'}, member.url),
  ], [
    ...(report ? logBar({...report.status, committed: report.status.commit}, at) : [el('p', {class: 'small bad'}, member.error)]),
    ...[lag(id, leader), report && diskOf(report)].filter(Boolean),
  ], [
    member.role === 'learner' ? act('promote', 'Make voter', !report)
      : act('lead', 'Make leader', !report || role === 'leader' || member.role !== 'voter'),
    removal,
  ]);
}

// leaderOf returns the report of the leader of the latest term, or undefined.
export function leaderOf(cluster) {
  return cluster.members.map((m) => m.report).filter((r) => r?.status.role === 'leader')
    .sort((a, b) => b.status.term - a.status.term)[0];
}

let shown = {members: []};

export function showMembers(cluster) {
  shown = cluster;
  draw();
}

function draw() {
  const reports = shown.members.map((m) => m.report).filter(Boolean);
  const leader = leaderOf(shown);
  const at = scale(reports.map((r) => r.status));
  showRows(shown.members.map((m) => row(m, leader, at)));
}

export function membersForm() {
  onMemberButton(actions);
  $('add').addEventListener('submit', (e) => {
    e.preventDefault();
    const {id, url, learner} = e.target.elements;
    change(`Add member ${id.value}`, 'POST', `/members/${id.value}?learner=${learner.checked}&${force()}`, url.value);
  });
}
