// The page asks its member for the Status once a second, and shows it. All advice comes from there.

import {$, say, live, paused} from './dom.js';
import {showAdvice} from './roster.js';
import {call, chosenGroup, hasToken, useToken} from './server.js';
import {showMembers} from './members.js';
import {groupsForm, part, showGroups} from './groups.js';
import {actionForms, hasLeader, showTools} from './actions.js';
import {forget, record} from './rates.js';
import {showOverview} from './figures.js';

// Each verdict has a word, the level that gives its colour, and the path of its symbol.
const verdicts = {
  ok: ['Healthy', 'ok', 'M13 25l8 8 14-17'],
  warning: ['Warning', 'warning', 'M24 12v15m0 9v0'],
  critical: ['Critical', 'critical', 'M16 16l16 16m0-16L16 32'],
  lost: ['No contact', 'critical', 'M17 18a7 7 0 1 1 10 6q-3 2-3 5m0 8v0'],
  refused: ['No status', 'critical', 'M14 24h20'],
  locked: ['Locked', 'unknown', 'M16 24h16v9H16zm2 0v-6a6 6 0 0 1 12 0v6'],
  paused: ['Paused', 'unknown', 'M19 15v18m10-18v18'],
  asking: ['Connecting', 'unknown', 'M14 24v0m10 0v0m10 0v0'],
};

let mayBeHost = true;
let shownAt = null; // when the Status on the page has arrived
let latest = 0; // the number of the latest request

async function load() {
  const signal = AbortSignal.timeout(3000);
  if (mayBeHost && chosenGroup() === null) {
    try {
      return await call('GET', 'groups', {parameters: part, signal});
    } catch (e) {
      if (e.cause?.code !== 'not-found') throw e;
      mayBeHost = false;
    }
  }
  return call('GET', 'status', {signal});
}

// showLock shows why nothing can be changed, and asks for the token if that helps.
function showLock(locked) {
  const needsToken = locked?.code === 'token';
  const appears = needsToken && $('unlock').hidden;
  $('unlock').hidden = !needsToken;
  if (appears && document.activeElement === document.body) $('token').focus();
  say('locked', !locked || needsToken && !hasToken() ? '' : locked.error, needsToken);
}

function showVerdict(name, summary) {
  const [word, level, symbol] = verdicts[name];
  say('verdict', word);
  say('summary', summary);
  $('symbol').setAttribute('d', symbol);
  document.body.dataset.level = level;
  document.title = `${word} · ${$('title').textContent}`;
}

const age = () => shownAt ? `Last updated at ${shownAt.toLocaleTimeString('en-GB')}.` : '';

// showPause takes the verdict back, because it may no longer be true.
const showPause = () => showVerdict('paused', `This page is not being updated. ${age()}`);

function scope(status) {
  if (status.totals) return 'The lag shown for other hosts counts only the groups that this host leads.';
  return status.group === undefined ? '' : 'Latency and disk space cover all groups of a host.';
}

// A working archive of raftsql ends the notice with a sentence that asks for no action.
const workingArchive = (status) => status.notice_causes?.at(-1) === 'archive-works' ? `${status.notice.split('. ').at(-1)}.` : '';

function show(status) {
  const archive = workingArchive(status);
  const own = status.members.find((m) => m.id === status.asked)?.address ?? status.asked;
  shownAt = new Date();
  record(status);
  say('title', status.totals ? `Host ${own}` : status.group === undefined ? 'Cluster' : `Group ${status.group}`);
  if (paused() || document.hidden) showPause();
  else showVerdict(status.level, status.summary);
  showAdvice(status.advice.map((line) => line.replace(archive, '')).filter(Boolean));
  showOverview(status);
  showMembers(status);
  showGroups(status);
  showTools(status);
  showLock(status.locked ?? (hasLeader(status) || status.needs_bootstrap ? null : {error: 'Changes and backups need a leader.'}));
  say('about', `${archive} As seen from ${own}${status.cluster ? `, cluster id ${status.cluster}` : ''}. Rates and latencies are averaged over about 5 seconds. ${scope(status)}`.trim());
}

function showFailure(e) {
  const code = e.cause?.code; // set if the handler has refused
  if (code === 'token') showVerdict('locked', 'This page needs the admin token');
  else if (code) showVerdict('refused', e.message);
  else showVerdict('lost', `The member that serves this page does not answer: ${e.message}`);
  showAdvice(code ? [] : [`Open the page of another member: the cluster may still work. Then check this member, and your connection to it. ${age()}`]);
  $('tools').hidden = $('first-tools').hidden = true;
  showLock(code === 'token' ? e.cause : null);
}

// keepingFocus makes a change that may move or hide the element with the focus.
function keepingFocus(change) {
  const focused = document.activeElement;
  const near = [focused, focused.closest('.member'), focused.closest('section')?.querySelector('h2')];
  change();
  const visible = (e) => e?.getClientRects().length > 0;
  if (!visible(focused)) near.map((e) => e && $(e.id)).find(visible)?.focus({preventScroll: true});
}

// refresh shows the present Status. With onlyLive, it leaves a paused page as it is.
async function refresh(onlyLive = false) {
  const request = ++latest;
  const {status, error} = await load().then((status) => status?.members ? {status} : {error: new Error('the response is not a cluster status, so it probably came from another server')}, (error) => ({error}));
  if (request !== latest || onlyLive && paused()) return;
  keepingFocus(() => {
    document.body.classList.toggle('stale', !status);
    if (status) show(status);
    else showFailure(error);
  });
}

// clear removes the figures and the buttons of the former group.
function clear() {
  forget();
  shownAt = null;
  for (const id of ['advice', 'overview', 'members', 'about']) $(id).replaceChildren();
  $('tools').hidden = $('first-tools').hidden = $('groups-section').hidden = true;
  $('back').hidden = chosenGroup() === null;
  say('title', chosenGroup() === null ? 'Cluster' : `Group ${chosenGroup()}`);
  showVerdict('asking', 'Asking the members …');
}

$('unlock').addEventListener('submit', (e) => {
  e.preventDefault();
  try {
    useToken($('token').value);
    say('said', '');
  } catch (error) {
    say('said', error.message, true);
  }
  $('token').value = '';
  refresh();
});
addEventListener('hashchange', async () => {
  clear();
  await refresh();
  $('title').focus();
});
actionForms(refresh);
groupsForm(refresh);
clear();
live(() => refresh(true));
const pauseOrResume = () => paused() || document.hidden ? showPause() : refresh(true);
$('pause').addEventListener('click', pauseOrResume); // after live, whose listener toggles the button
document.addEventListener('visibilitychange', pauseOrResume);
