// Run answers questions about the trace. The place of an event is its index,
// from 0 on. Messages and members have numbers from 1 on, and 0 means none.

// checkpointEvery is the number of changes between two stored copies of a log.
const checkpointEvery = 64;

// Log is the log of a member: entries[i] has index base + i. It keeps compacted
// entries until new entries do not connect to them.
class Log {
  constructor(base = 1, entries = []) {
    this.base = base;
    this.entries = entries;
  }

  copy() { return new Log(this.base, this.entries.slice()); }

  at(index) { return this.entries[index - this.base]; }

  // change applies the log changes of a state.
  change(state) {
    if (!state.logFrom) return;
    const kept = state.logFrom - this.base;
    if (kept < 0 || kept > this.entries.length) {
      this.base = state.logFrom;
      this.entries = [];
    } else {
      this.entries.length = kept;
    }
    this.entries.push(...(state.log || []));
  }
}

// History holds all states and logs of one member.
class History {
  constructor() {
    this.places = [];
    this.states = [];
    this.checkpoints = [];
    this.tip = new Log();
  }

  add(place, state) {
    this.tip.change(state);
    if (this.places.length % checkpointEvery === 0) this.checkpoints.push(this.tip.copy());
    this.places.push(place);
    this.states.push(state);
  }

  // upTo returns the number of changes up to a place, including the change at the place.
  upTo(place) { return lowerBound(this.places.length, (i) => this.places[i] <= place); }

  stateAt(place) { return this.states[this.upTo(place) - 1]; }

  logAt(place) {
    const n = this.upTo(place);
    if (n === 0) return new Log();
    const start = Math.floor((n - 1) / checkpointEvery);
    const log = this.checkpoints[start].copy();
    for (let i = start * checkpointEvery + 1; i < n; i++) log.change(this.states[i]);
    return log;
  }

  // changeBefore returns the place of the last change before a place, or -1.
  changeBefore(place) {
    const n = this.upTo(place - 1);
    return n === 0 ? -1 : this.places[n - 1];
  }
}

// votersOf returns the number of voters in a configuration, or 0 for a joint configuration.
function votersOf(config) {
  const one = /^voters:\[([^\]]*)\]/.exec(config || '');
  return one && !/outgoing/.test(config) ? one[1].trim().split(/\s+/).length : 0;
}

// labelsOf shortens long ids to their first or last digits, if these tell them apart.
function labelsOf(names) {
  const cuts = [(name) => `${name.slice(0, 4)}…`, (name) => `…${name.slice(-4)}`];
  const choices = cuts.map((cut) => names.map((name) => (name.length > 8 ? cut(name) : name)));
  return choices.find((labels) => new Set(labels).size === names.length) || names;
}

// isKnown is false for a member of which the trace says only whether it runs.
const isKnown = (state) => Boolean(state) && state.role !== 'running';

class Run {
  constructor(data) {
    this.title = data.title;
    this.info = data.info || [];
    this.names = data.names || [];
    this.labels = labelsOf(this.names);
    this.lanes = (data.members || []).length;
    this.events = data.events || [];
    this.messages = data.messages || [];
    this.violation = data.violation || null;
    this.histories = Array.from({length: this.lanes + 1}, () => new History());
    this.copies = new Map();
    this.events.forEach((event, place) => {
      if (event.state) this.histories[event.member].add(place, event.state);
    });
    this.notes = this.events.flatMap((event, place) => (event.kind === 'note' ? [place] : []));
    this.elections = this.findElections();
    this.timers = this.findTimers();
    this.messages.forEach((message, i) => {
      if (message.copyOf) this.copies.set(message.copyOf, [...(this.copies.get(message.copyOf) || []), i + 1]);
    });
  }

  // findElections returns the votes for each new leader, by the place at which it became leader.
  findElections() {
    const found = new Map();
    const votes = new Map(); // by candidate and term
    this.events.forEach((event, place) => {
      const m = event.msg && event.kind === 'deliver' ? this.message(event.msg) : null;
      if (m?.type === 'MsgVoteResp' && !/reject/i.test(m.text || '')) {
        const key = `${m.to} ${m.term}`;
        votes.set(key, new Set([...(votes.get(key) || [m.to]), m.from]));
      }
      if (event.state?.role !== 'leader' || this.before(place)?.role === 'leader') return;
      found.set(place, {
        member: event.member, votes: votes.get(`${event.member} ${event.state.term}`)?.size ?? 1, voters: votersOf(event.state.config),
      });
    });
    return found;
  }

  // findTimers returns, for each member, the spans in which it waited for a
  // leader. A span lasts from one restart of the election timer to the next.
  findTimers() {
    const timers = Array.from({length: this.lanes + 1}, () => []);
    const waits = (state) => isKnown(state) && state.up && state.role !== 'leader';
    const state = [];
    this.events.forEach((event, place) => {
      if (!event.member || event.member > this.lanes) return;
      const before = state[event.member];
      const now = state[event.member] = event.state || before;
      const heard = event.kind === 'deliver' && /^Msg(App|Heartbeat|Snap)$/.test(this.message(event.msg).type);
      const other = !before || before.role !== now.role || before.vote !== now.vote || before.up !== now.up;
      if (!heard && !other) return;
      const spans = timers[event.member];
      if (spans.length > 0 && spans.at(-1).to === undefined) spans.at(-1).to = place;
      if (waits(now)) spans.push({from: place, to: undefined});
    });
    return timers;
  }

  name(member) { return member ? this.names[member - 1] : 'nobody'; }

  label(member) { return this.labels[member - 1]; }

  message(number) { return this.messages[number - 1]; }

  stateAt(member, place) { return this.histories[member].stateAt(place); }

  logAt(member, place) { return this.histories[member].logAt(place); }

  members() { return Array.from({length: this.lanes}, (_, i) => i + 1); }

  // before returns the state of an event's member before the event.
  before(place) { return this.stateAt(this.events[place].member, place - 1); }

  // changed reports whether an event changed a state, or reports a broken rule.
  changed(place) {
    const event = this.events[place];
    return Boolean(event.state) || event.kind === 'fail';
  }

  isHeartbeat(number) { return /^MsgHeartbeat(Resp)?$/.test(this.message(number).type); }

  // isQuiet reports whether an event is a tick or heartbeat that changes
  // nothing and causes only heartbeats. Runs are full of such events.
  isQuiet(place) {
    const event = this.events[place];
    if (event.state || !(event.sent || []).every((number) => this.isHeartbeat(number))) return false;
    if (event.kind === 'tick') return true;
    return Boolean(event.msg) && this.isHeartbeat(event.msg);
  }

  // isBroken reports whether an entry is among those that break the rule.
  isBroken(member, index, place) {
    const v = this.violation;
    return v !== null && place >= v.event && (v.cells || []).some((c) => c.member === member && c.index === index);
  }

  breaks(number) { return this.violation !== null && (this.violation.messages || []).includes(number); }

  // roots returns the places at which the search for causes begins. For the violation,
  // these include the last changes of the members and the messages that it names.
  roots(place) {
    const v = this.violation;
    if (v === null || place !== v.event) return [place];
    const members = [...(v.members || []), ...(v.cells || []).map((c) => c.member)];
    const ends = (v.messages || []).map((number) => this.message(number))
      .flatMap((m) => [m.sentAt, m.endAt]).filter((end) => end >= 0 && end <= place);
    return [place, ...members.map((member) => this.histories[member].changeBefore(place + 1)), ...ends];
  }

  // causes returns the places of all events that led to an event: the last change
  // of its member, the event that sent its message, and the causes of both.
  causes(place) {
    const found = new Set();
    const open = this.roots(place);
    while (open.length > 0) {
      const at = open.pop();
      if (at < 0 || found.has(at)) continue;
      found.add(at);
      const event = this.events[at];
      if (event.member) open.push(this.histories[event.member].changeBefore(at));
      if (event.msg) open.push(this.message(event.msg).sentAt);
    }
    return found;
  }
}
