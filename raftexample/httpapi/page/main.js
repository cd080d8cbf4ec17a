// The page requests the state of the cluster from its member once a second.

import {$, el, say, ask, live, paused, settle} from './dom.js';
import {showAdvice} from './roster.js';
import {showMembers, membersForm, leaderOf} from './members.js';
import {showActivity, showElections} from './activity.js';
import {keysForm} from './keys.js';

let last = null; // the last answer of the member

// parse reads JSON, but keeps ids as text: ids have up to 64 bits, and numbers are exact only up to 53.
const parse = (json) => JSON.parse(json.replace(/"(id|leader|asked)":(\d+)/g, '"$1":"$2"'));

// showOthers links to other members if the member that serves this page does not answer.
function showOthers(cluster) {
  const others = (cluster?.members ?? []).filter((m) => m.id !== cluster.asked && m.report?.clients);
  if (others.length === 0) return;
  const links = others.flatMap((m, i) => [i === 0 ? ' ' : ', ', el('a', {href: m.report.clients}, `member ${m.id}`)]);
  settle($('advice'), [el('li', {}, `This page shows the last answer of member ${cluster.asked}. Start this member again, and use another one meanwhile:`, ...links)]);
}

async function refresh() {
  try {
    const cluster = parse(await (await ask('GET', '/cluster')).text());
    if (paused()) return;
    last = cluster;
    const leader = leaderOf(cluster);
    say('summary', cluster.summary, cluster.alarm);
    showAdvice(cluster.advice ?? []);
    showMembers(cluster);
    showActivity(cluster);
    showElections(cluster, leader);
  } catch (e) {
    say('summary', `${last ? `Member ${last.asked}` : 'The member'} does not answer: ${e.message}`, true);
    showOthers(last);
  }
}

membersForm();
keysForm();
live(refresh);
