// What the buttons do, and the dialog that asks before a change of the members.

import {$, el, say, size, urlOf} from './dom.js';
import {onMemberButton} from './roster.js';
import {call, chosenGroup} from './server.js';

let status; // the Status that the page shows
let refresh;

// hasLeader reports whether the cluster, or any group of the host, can carry out an action.
export const hasLeader = (s) => s.totals ? s.members.some((m) => m.leads > 0) : s.leader !== '0';

export const mayAct = (s) => !s.locked && hasLeader(s);

export function showTools(shown) {
  status = shown;
  $('tools').hidden = Boolean(status.totals) || !mayAct(status);
  $('first-tools').hidden = !status.needs_bootstrap || Boolean(status.locked);
}

let keysPressed = 0;
addEventListener('keydown', () => keysPressed++);

// run shows that an action is under way, and then its outcome.
async function run(what, action) {
  const where = chosenGroup() === null ? '' : `Group ${chosenGroup()}: `;
  say('said', `${where}${what} …`);
  try {
    say('said', where + await action());
  } catch (e) {
    const unknown = e.cause?.unknown_outcome || !e.cause;
    say('said', `${where}${what} ${unknown ? 'has no known outcome' : 'has failed'}: ${e.message}`, true);
  }
  const before = keysPressed;
  await refresh();
  if (keysPressed === before) $('said').scrollIntoView({block: 'nearest'}); // otherwise the operator has moved on
}

const post = (what, route, body) => run(what, async () => (await call('POST', route, {body})).message);

const addressOf = (id) => status.members.find((m) => m.id === id).address;

let confirmed; // called with the Change when the dialog is submitted

function askFirst({heading, text, button, newcomer, unforced}, then) {
  $('change').reset();
  $('dialog-heading').textContent = heading;
  $('dialog-text').textContent = text;
  $('confirm').textContent = button;
  $('confirm').classList.toggle('armed', !newcomer);
  $('newcomer').hidden = $('newcomer').disabled = !newcomer;
  $('id').parentElement.hidden = Boolean(status.has_peers);
  $('force').parentElement.hidden = Boolean(unforced);
  confirmed = then;
  $('dialog').showModal();
  $(newcomer ? 'address' : 'cancel').focus();
}

function howToStart() {
  if (status.totals) return 'Start the new host first, with a new id, a new directory, Config.Join, and the same groups.';
  if (status.has_peers) return 'Start the new member with a new directory, now or within a minute.';
  return 'Start the new member with a new directory and Config.Join, now or within a minute.';
}

function add() {
  askFirst({heading: 'Add a member', text: `${howToStart()} It is fully added once it has caught up.`, button: 'Add', newcomer: true},
    (change) => post(`Adding ${change.address}`, 'add', change));
}

function replace(member) {
  const former = `${addressOf(member)}${status.totals ? ' in all groups of this host' : ''}`;
  askFirst({heading: `Replace ${former}`, text: `${howToStart()} When it has caught up, the old one is removed permanently.`, button: 'Replace', newcomer: true},
    (change) => post(`Replacing ${former} with ${change.address}`, 'replace', {...change, member}));
}

function remove(member) {
  const address = addressOf(member);
  askFirst({heading: `Remove ${address}`, text: 'The member stops, and can never rejoin with the same id or data directory.', button: 'Remove'},
    ({force}) => post(`Removing ${address}`, 'remove', {member, force}));
}

function bootstrap() {
  const text = 'If this cluster has run before, cancel, and check its volumes and the other servers: a new cluster has none of its data.';
  askFirst({heading: 'Start a new, empty cluster', text, button: 'Start', unforced: true}, () => post('Starting a new cluster', 'bootstrap'));
}

// backUp lets the browser save a backup, so that the data never pass through this page.
async function backUp() {
  const {ticket} = await call('POST', 'ticket');
  el('a', {href: urlOf(`download?ticket=${ticket}`), download: ''}).click();
  for (;;) {
    await new Promise((done) => setTimeout(done, 250));
    const {bytes, done} = await call('GET', 'progress', {parameters: {ticket}});
    if (done) return `The backup is sent: ${size(bytes)}. Look for it in your browser's downloads.`;
    if (bytes > 0) say('said', `Backing up: ${size(bytes)} …`);
  }
}

export function actionForms(refreshPage) {
  refresh = refreshPage;
  onMemberButton({
    lead: (member) => post(`Transferring leadership to ${addressOf(member)}`, 'lead', {member}),
    promote: (member) => post(`Promoting ${addressOf(member)} to voter`, 'add', {member}),
    replace, remove,
  });
  $('bootstrap').addEventListener('click', bootstrap);
  $('add').addEventListener('click', add);
  $('backup').addEventListener('click', () => run('Backing up', backUp));
  $('verify').addEventListener('click', () => post('Comparing the states', 'verify'));
  $('cancel').addEventListener('click', () => $('dialog').close());
  addEventListener('hashchange', () => $('dialog').close()); // its change was meant for another group
  $('change').addEventListener('submit', (e) => {
    e.preventDefault();
    $('dialog').close();
    confirmed({id: $('id').value.trim() || undefined, address: $('address').value.trim(), non_voter: $('non-voter').checked, force: $('force').checked});
  });
}
