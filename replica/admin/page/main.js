// The page asks its member for the Status once a second, and shows it. All advice comes from there.

import {$, say, live, paused} from './dom.js';
import {showAdvice} from './roster.js';
import {call, chosenGroup, hasToken, useToken} from './server.js';
import {showMembers} from './members.js';
import {groupsForm, part, showGroups} from './groups.js';
import {actionForms, showTools} from './actions.js';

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
  if (!needsToken && $('unlock').contains(document.activeElement)) $('members-heading').focus();
  $('unlock').hidden = !needsToken;
  say('locked', !locked || needsToken && !hasToken() ? '' : locked.error, needsToken);
}

function showTitle(title, level) {
  $('title').textContent = title;
  document.title = level === 'ok' ? title : `${title}: ${level}`;
  document.body.dataset.level = level;
  $('back').hidden = chosenGroup() === null;
}

function show(status) {
  const own = status.members.find((m) => m.id === status.asked)?.address ?? status.asked;
  showTitle(status.totals ? `Host ${own}` : status.group === undefined ? 'Cluster' : `Group ${status.group}`, status.level);
  say('summary', status.summary, status.level === 'critical');
  showAdvice(status.advice);
  showMembers(status);
  showGroups(status);
  showTools(status);
  showLock(status.locked);
  $('about').textContent = `As seen from ${own}${status.cluster ? ` · cluster id ${status.cluster}` : ''}`;
}

function showFailure(e) {
  showTitle(chosenGroup() === null ? $('title').textContent : `Group ${chosenGroup()}`, 'critical');
  if (e.cause?.code) { // the handler has refused
    say('summary', e.cause.code === 'token' ? 'This page needs the token' : e.message, true);
    showAdvice([]);
    showLock(e.cause.code === 'token' ? e.cause : null);
    return;
  }
  say('summary', `The member that serves this page does not answer: ${e.message}`, true);
  showAdvice([`${shownAt ? `This is its answer of ${shownAt.toLocaleTimeString('en-GB')}. ` : ''}Start it again, and open the page of another member meanwhile.`]);
}

// refresh shows the present Status. With onlyLive, it leaves a paused page as it is.
async function refresh(onlyLive = false) {
  const request = ++latest;
  const outcome = await load().then((status) => ({status}), (error) => ({error}));
  if (request !== latest || onlyLive && paused()) return;
  document.body.classList.toggle('stale', !outcome.status);
  if (!outcome.status) return showFailure(outcome.error);
  shownAt = new Date();
  show(outcome.status);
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
  // The buttons on the page belong to the former group.
  $('members').replaceChildren();
  $('tools').hidden = $('legend').hidden = $('groups-section').hidden = true;
  $('about').textContent = '';
  await refresh();
  $('title').focus();
});
actionForms(refresh);
groupsForm(refresh);
live(() => refresh(true));
