// Functions that describe the parts of a run in words.

// formatTime shows microseconds as milliseconds.
function formatTime(at, digits = 3) {
  return (at / 1000).toLocaleString('en', {minimumFractionDigits: digits, maximumFractionDigits: digits})
    .replaceAll(',', '\u202f');
}

// formatSpan shows a duration, rounded for readers.
function formatSpan(micros) {
  if (micros < 1000) return `${micros} µs`;
  if (micros < 100_000) return `${(micros / 1000).toFixed(1)} ms`;
  if (micros < 10_000_000) return `${Math.round(micros / 1000)} ms`;
  return `${(micros / 1e6).toFixed(1)} s`;
}

const plural = (n, word) => `${n.toLocaleString('en')} ${word}${n === 1 ? '' : 's'}`;

const roleOf = (state) => (state && state.up ? state.role || 'follower' : 'down');

// shortRole returns a name of the role that fits above a lane.
const shortRole = (role) => (role === 'pre-candidate' ? 'pre-cand.' : role);

// messageClass returns the group of a message type. It decides the colour of the arrow.
function messageClass(type) {
  if (/Vote/.test(type)) return 'vote';
  if (/^MsgApp/.test(type)) return 'append';
  if (/^MsgHeartbeat/.test(type)) return 'heartbeat';
  if (/^MsgSnap/.test(type)) return 'snapshot';
  return 'other';
}

const isResponse = (type) => /Resp$/.test(type);

const shortType = (type) => type.replace(/^Msg/, '');

function entryText(entry) {
  if (!entry) return 'unknown';
  return entry.x || 'empty';
}

// logChange describes in a few words how a state changes the log.
function logChange(state) {
  const entries = state.log || [];
  if (!state.logFrom) return null;
  if (entries.length === 0) return `log ends at ${state.logFrom - 1}`;
  const last = state.logFrom + entries.length - 1;
  const terms = new Set(entries.map((entry) => entry.t));
  const term = terms.size === 1 ? ` of term ${entries[0].t}` : '';
  if (entries.length === 1) return `entry ${last}${term}`;
  return `entries ${state.logFrom}–${last}${term}`;
}

// changes lists the differences between two states. Each has a short text for
// the row of the event, and both values for the details.
function changes(run, before, after) {
  const old = before || {up: false, term: 0, vote: 0, lead: 0, commit: 0, applied: 0, first: 1, last: 0, durable: 0};
  const list = [];
  const add = (name, from, to, text, role) => { if (from !== to) list.push({name, from, to, text, role}); };
  // A member that was down has no earlier values to compare with.
  const addKnown = (name, from, to, text) =>
    add(name, old.up ? from : '—', to, old.up || to ? text : null);
  if (old.up !== after.up || roleOf(old) !== roleOf(after)) {
    add('role', before ? roleOf(old) : 'not there', roleOf(after), roleOf(after), roleOf(after));
  }
  if (Boolean(old.paused) !== Boolean(after.paused)) {
    add('paused', Boolean(old.paused), Boolean(after.paused), after.paused ? 'paused' : 'resumed');
  }
  if (!isKnown(after)) return list;
  if (after.up) {
    addKnown('term', old.term, after.term, `term ${after.term}`);
    addKnown('vote', run.name(old.vote || 0), run.name(after.vote || 0), after.vote ? `vote ${run.name(after.vote)}` : null);
    addKnown('leader', run.name(old.lead || 0), run.name(after.lead || 0),
      after.lead ? `leader is ${run.name(after.lead)}` : old.up ? 'leader unknown' : null);
  }
  if (after.logFrom) list.push({name: 'log', text: logChange(after)});
  add('first index', old.first, after.first, before && `first ${after.first}`);
  add('last index', old.last, after.last, null);
  add('durable', old.durable, after.durable, before && `durable ${after.durable}`);
  if (after.up) {
    addKnown('commit', old.commit, after.commit, `commit ${after.commit}`);
    addKnown('applied', old.applied, after.applied, `applied ${after.applied}`);
    addKnown('configuration', old.config || '—', after.config || '—', old.up && after.config);
  }
  return list;
}

// electionText says who became the leader, and with how many votes.
function electionText(run, place) {
  const won = run.elections.get(place);
  if (!won) return null;
  const votes = won.voters > 0 ? `${won.votes} of ${plural(won.voters, 'vote')}` : plural(won.votes, 'vote');
  return `${votes}: member ${run.name(won.member)} leads`;
}

// changeTexts says in few words what an event has changed at its member.
function changeTexts(run, place) {
  const {state} = run.events[place];
  if (!state) return [];
  const won = electionText(run, place);
  return changes(run, run.before(place), state).filter((c) => c.text)
    .map((c) => (won && c.name === 'role' ? {...c, text: won} : c));
}

// summary describes an event in plain text, for the search and for screen
// readers.
function summary(run, place) {
  const event = run.events[place];
  const parts = [event.kind];
  if (event.member) parts.push(`at ${run.name(event.member)}`);
  if (event.msg) {
    const m = run.message(event.msg);
    parts.push(`${m.type} ${run.name(m.from)}→${run.name(m.to)} ${m.text || ''}`);
  }
  if (event.text) parts.push(event.text);
  parts.push(...changeTexts(run, place).map((c) => c.text));
  return parts.join(' ');
}

function fateText(run, message) {
  const took = message.endAt >= 0 ? run.events[message.endAt].at - run.events[message.sentAt].at : 0;
  if (message.fate === 'dropped' && message.endAt < 0) return 'did not arrive';
  switch (message.fate) {
    case 'delivered': return `arrived after ${formatSpan(took)}`;
    case 'dropped': return `lost after ${formatSpan(took)}`;
    case 'refused': return `refused after ${formatSpan(took)}`;
    default: return 'still under way when the run ended';
  }
}
