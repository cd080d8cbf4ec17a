// Rates and latencies. Members report only counters, so the page compares its recent answers.

const span = 5.5; // the seconds that a mean covers at most
const kept = 60; // the seconds that a trend covers at most

let samples = []; // each has a Status, and the second at which it has arrived

export function forget() {
  samples = [];
}

export function record(status) {
  const at = performance.now() / 1000;
  samples = [...samples.filter((s) => at - s.at < kept), {at, status}];
}

// growth returns the seconds that have passed, and by how much some counters have grown, up to the sample `end`.
// read gets the counters from a Status. A gap or a restart ends the span. The result is null if too little is left.
function growth(read, end = samples.length - 1) {
  const last = read(samples[end].status);
  let first = last;
  let seconds = 0;
  for (let i = end - 1; last && i >= 0 && samples[end].at - samples[i].at <= span; i--) {
    const earlier = read(samples[i].status);
    if (!earlier?.every((n, k) => n <= first[k])) break;
    [first, seconds] = [earlier, samples[end].at - samples[i].at];
  }
  return seconds < 0.5 ? null : [seconds, ...last.map((n, k) => n - first[k])];
}

// rate returns the growth of one counter in a second, or null.
export function rate(read, end) {
  const grown = growth((status) => [read(status)], end);
  return grown && grown[1] / grown[0];
}

export const memberOf = (status, id) => status.members.find((m) => m.id === id);

// With raftsql, a command may hold many transactions, or none. So the page then counts those.
export const showsTransactions = () => samples.some((s) => s.status.members.some((m) => m.usage?.counts_transactions));

// callsOf returns how many calls a member has answered, and in how many seconds. It is null if that is not known.
export function callsOf(usage) {
  if (!showsTransactions()) return usage ? [usage.commands, usage.command_seconds] : null;
  return usage?.counts_transactions ? [usage.transactions ?? 0, usage.transaction_seconds ?? 0] : null;
}

// work returns what these members have done lately, or null if that is known of none. A mean of nothing is null.
export function work(members, end) {
  const all = members.map(({id}) => growth((status) => {
    const u = memberOf(status, id)?.usage;
    const calls = callsOf(u);
    return calls && [u.uptime_seconds, ...calls, u.log_writes, u.log_seconds];
  }, end)).filter(Boolean).map(([, seconds, commands, waited, writes, writing]) => ({rate: commands && commands / seconds, commands, waited, writes, writing}));
  const sum = (name) => all.reduce((n, one) => n + one[name], 0);
  const mean = (time, count) => sum(count) > 0 ? sum(time) / sum(count) : null;
  return all.length === 0 ? null : {rate: sum('rate'), latency: mean('waited', 'commands'), sync: mean('writing', 'writes')};
}

// history returns the values that a figure had, with their times.
export const history = (figure) => samples.map(({at}, end) => ({at, value: figure(end) ?? null})).filter(({value}) => value !== null);
