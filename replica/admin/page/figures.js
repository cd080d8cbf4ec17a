// The four figures, for each member and for all together.

import {$, el, svg, number, settle, size} from './dom.js';
import {callsOf, history, memberOf, rate, showsTransactions, work} from './rates.js';

export const count = (n) => number(n < 10 ? Math.round(n * 10) / 10 : Math.round(n));

export const entries = (n) => `${number(n)} ${n === 1 ? 'entry' : 'entries'}`;

function time(seconds) {
  const [n, unit] = seconds < 1 ? [seconds * 1000, 'ms'] : [seconds, 's'];
  return `${n.toLocaleString('en', {maximumSignificantDigits: 2})} ${unit}`;
}

const value = (...content) => el('dd', {class: 'value'}, ...content);
const absent = (why = 'not known') => el('dd', {class: 'value absent'}, why);
const pending = (reported) => reported ? absent('measuring …') : absent();
const figure = (name, label, shown, note) => el('div', {'data-figure': name}, el('dt', {}, label), shown, el('dd', {class: 'small', title: note || null}, note || ''));

// trend draws the recent values of a figure, on a scale from 0.
function trend(valueAt) {
  const all = history(valueAt);
  if (all.length < 3) return null;
  const most = Math.max(...all.map((p) => p.value)) || 1;
  const points = all.map((p) => `${100 * (p.at - all[0].at) / (all.at(-1).at - all[0].at)},${29 - 27 * p.value / most}`).join(' ');
  return svg('svg', {class: 'trend', viewBox: '0 0 100 30', preserveAspectRatio: 'none', 'aria-hidden': 'true'},
    svg('polygon', {points: `0,30 ${points} 100,30`}), svg('polyline', {points}));
}

// A critical cluster may have calls that wait, so it is not called idle.
function latency(members, idle, drawing = null) {
  const done = work(members);
  if (!done) return pending(members.some((m) => callsOf(m.usage)));
  return done.latency === null ? absent(idle ? 'idle' : 'no responses') : value(time(done.latency), drawing);
}

const hasDisk = (m) => m?.usage?.disk_size_bytes > 0;
const freeShare = ({usage}) => usage.disk_free_bytes / usage.disk_size_bytes;
const freeSpace = (m) => hasDisk(m) ? value(el('span', {class: freeShare(m) < 0.1 && 'scarce'}, size(m.usage.disk_free_bytes))) : absent();

const unit = () => showsTransactions() ? 'Transactions' : 'Commands';
// The indexes of the log count the commands of a single group. All else is counted by the member that answers.
const byAnswers = (status) => status.totals || showsTransactions();

export function figuresOf(m, status) {
  const done = work([m]);
  const commands = byAnswers(status) ? done?.rate ?? null : rate((s) => memberOf(s, m.id)?.log?.applied);
  // The counters of a host do not tell which of its groups has answered.
  const answered = byAnswers(status) ? 'served here' : done && status.group === undefined && `${count(done.rate)} served here`;
  return el('dl', {},
    figure('commands', `${unit()}/s`, commands === null ? pending(callsOf(m.usage) || !showsTransactions() && m.log) : value(count(commands)), answered),
    figure('latency', 'Latency', latency([m], status.level !== 'critical' && m.state !== 'unfit'), done?.sync && `disk write ${time(done.sync)}`),
    figure('lag', 'Lag', m.lag === undefined ? absent() : value(entries(m.lag)), m.log && `applied ${number(m.log.applied)}`),
    figure('disk', 'Free disk space', freeSpace(m), hasDisk(m) && `${Math.floor(100 * freeShare(m))}% · log ${size(m.usage.log_size_bytes)}`));
}

// committed returns the commit index of the group, if a member knows one.
const committed = (status) => Math.max(0, ...status.members.map((m) => m.log?.committed ?? 0)) || undefined;

export function showOverview(status) {
  const {members, totals} = status;
  const reporting = members.filter((m) => callsOf(m.usage)).length;
  const who = `${reporting < members.length ? `${reporting} of ${members.length}` : 'all'} ${totals || status.group !== undefined ? 'hosts' : 'members'}`;
  const commands = (end) => byAnswers(status) ? work(members, end)?.rate ?? null : rate(committed, end);
  const [last] = members.filter((m) => m.lag !== undefined).sort((a, b) => b.lag - a.lag);
  const [fullest] = members.filter(hasDisk).sort((a, b) => a.usage.disk_free_bytes - b.usage.disk_free_bytes);
  const upToDate = members.filter((m) => m.lag === 0).length;
  const noLag = `${upToDate < members.length ? `${upToDate} of ${members.length}` : 'all'} up to date`;
  settle($('overview'), members.length === 0 ? [] : [
    figure('commands', `${unit()} per second`, commands() === null ? pending(byAnswers(status) ? reporting : committed(status)) : value(count(commands()), trend(commands)),
      byAnswers(status) ? `on ${who}` : 'committed'),
    figure('latency', 'Mean latency', latency(members, status.level !== 'critical', trend((end) => work(members, end)?.latency)), `on ${who}`),
    figure('lag', 'Largest lag, in entries', last ? value(number(last.lag)) : absent(), last && (last.lag > 0 ? `on ${last.address}` : noLag)),
    figure('disk', 'Least free disk space', freeSpace(fullest), fullest && `on ${fullest.address}`),
  ]);
}
