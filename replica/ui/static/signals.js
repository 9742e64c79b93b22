// Shows the golden signals. The replica merges the histograms: percentiles of several rows cannot be combined here.

import {h} from './dom.js';
import {count, latency, percent, rate, seconds, sentence, span} from './format.js';
import {icon} from './icons.js';
import {note, notice, status, tile} from './widgets.js';

export const PERCENTILES = ['p50', 'p95', 'p99'];

const none = () => h('span.soft', '–');

// volume is the rate of a row's requests and TCP connections. failures is that of those which failed, and refusals that
// of those which a policy of the mesh refused. Nothing is in both.
export const volume = row => row.requestsPerSecond + (row.tcp?.connectionsPerSecond ?? 0);
export const failures = row => row.errorsPerSecond + (row.tcp?.failuresPerSecond ?? 0);
export const refusals = row => (row.refusedPerSecond ?? 0) + (row.tcp?.refusedPerSecond ?? 0);

// cells returns the rate, the errors and the three percentiles. The figures of TCP, and refusals, get lines of their own.
function cells(requests, errorRate, connections, failureRate, refusedRate, percentiles) {
  const tcp = text => h('div', text, h('span.soft', ' TCP'));
  if (!requests && !connections) return [none(), none(), ...PERCENTILES.map(none)];
  return [
    [requests > 0 && h('div', rate(requests)), connections > 0 && tcp(rate(connections))],
    [
      requests > 0 && h('div', percent(errorRate)),
      connections > 0 && h('div', percent(failureRate)),
      refusedRate > 0 && h('div.refused', `${percent(refusedRate)} refused`),
    ],
    ...PERCENTILES.map(p => percentiles?.[p + 'Seconds'] ? latency(percentiles[p + 'Seconds']) : none()),
  ];
}

export const SIGNAL_COLUMNS = ['#Requests/s', '#Errors', ...PERCENTILES.map(p => '#' + p)];

// trafficCells takes the traffic of a live stream, and rowCells a row of top.
export const trafficCells = (t = {}) =>
  cells(t.requestsPerSecond, t.errorRate, t.connectionsPerSecond, t.connectionFailureRate, t.refusedRate, t);

export function rowCells(row = {}) {
  const {requestsPerSecond, errorPercent, tcp, percentiles, latencySeconds} = row;
  const refused = refusals(row) / volume(row);
  const all = cells(requestsPerSecond, errorPercent / 100, tcp?.connectionsPerSecond, tcp?.failurePercent / 100, refused, percentiles);
  if (!percentiles && latencySeconds) all[2] = h('span.soft', `mean ${latency(latencySeconds)}`);
  return all;
}

// encryptionOf says what Envoy observed of a row's requests and connections. Only what is known to be wholly encrypted
// gets the lock.
export function encryptionOf(row) {
  const parts = [[row.requestsPerSecond, row.encryption], [row.tcp?.connectionsPerSecond ?? 0, row.tcp?.encryption]];
  const share = name => parts.reduce((n, [amount, e]) => n + amount * (e?.[name] ?? 0) / 100, 0) / volume(row);
  const encrypted = share('encryptedPercent');
  const plaintext = share('plaintextPercent');
  const whole = fraction => fraction > 1 - 1e-6;
  if (whole(plaintext)) return {kind: 'plaintext', symbol: 'unlocked', text: 'Plaintext'};
  if (plaintext > 0) return {kind: 'plaintext', symbol: 'unlocked', text: `${percent(plaintext)} plaintext`};
  if (whole(encrypted)) return {kind: 'encrypted', symbol: 'lock', text: 'Encrypted'};
  return {kind: 'unobserved', symbol: 'unknown', text: encrypted > 0 ? `${percent(encrypted)} encrypted, the rest unknown` : 'Unknown'};
}

export const encryptionLabel = ({kind, symbol, text}) => h('span.status', {class: kind}, icon(symbol), h('span', text));

// latencyTile shows the 99th percentile, or else the mean that servers report by ORCA.
function latencyTile({percentiles: p, latencySeconds}) {
  const part = name => h('span.unbroken', `${name} ${latency(p[name + 'Seconds'])}`);
  if (p) return tile('Latency, p99', latency(p.p99Seconds), [part('p50'), ' · ', part('p95')]);
  return tile(latencySeconds ? 'Mean latency' : 'Latency', latency(latencySeconds), 'percentiles need an Envoy');
}

// totalOf returns the sum of all rows, which is zero until they have arrived.
export const totalOf = top => top?.total ?? {requestsPerSecond: 0, errorsPerSecond: 0};

const isIncomplete = top => top?.gaps.length > 0 || top?.dropped.length > 0;

// period says how far back the figures of the replica's own region really reach.
export const period = top => top?.periods?.length ? `the last ${span(seconds(top.periods[0].covered))}` : 'the last few seconds';

// otherPeriods names the regions whose figures do not cover the period that was asked for.
export function otherPeriods({periods = []}) {
  const groups = Map.groupBy(periods.filter(p => p.reason), p => p.reason);
  return [...groups].slice(0, 3).map(([reason, alike]) => {
    const regions = alike.length > 3 ? `${count(alike.length)} regions` : alike.map(p => p.region).join(', ');
    return note(`The figures of ${regions} cover ${span(Math.min(...alike.map(p => seconds(p.covered))))}. ${sentence(reason)}.`);
  });
}

export function requestTiles(top, detail, total = totalOf(top)) {
  const requests = total.requestsPerSecond;
  const basis = isIncomplete(top) ? status('warn', 'reports are missing') : requests ? detail : top ? 'no client reports any' : 'not known yet';
  return [
    tile('Requests per second', requests ? rate(requests) : '–', basis),
    tile('Error rate', requests ? percent(total.errorsPerSecond / requests) : '–', `in ${period(top)}`),
    total.refusedPerSecond > 0 && tile('Refused', percent(total.refusedPerSecond / requests), 'by policies, besides the errors'),
    latencyTile(total),
  ];
}

// reportCaveats says whose traffic the figures leave out.
export function reportCaveats({gaps, dropped}) {
  const names = gaps.map(gap => gap.replica || gap.region);
  const who = names.length > 3 ? `${count(names.length)} replicas and regions` : names.join(', ');
  const reasons = [...new Set(gaps.map(gap => gap.reason.split(': ')[0]))].slice(0, 3).join('; ');
  return [
    ...gaps.length > 0 ? [{title: `Reports of ${who} are missing (${reasons})`}] : [],
    ...dropped.slice(0, 3).map(d => ({
      title: `${d.region} has reached its limit of series`,
      text: `${rate(d.perSecond)} requests and connections a second are missing. They may be those of any service.`,
    })),
  ];
}

export const missingReports = top => h('div.stack', reportCaveats(top).map(({title, text}) => notice('warn', title, ...text ? [text] : [])));
