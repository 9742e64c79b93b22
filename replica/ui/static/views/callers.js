// Who calls the endpoints of a service, as the servers' machines and the nodes of pods see their connections.

import {h} from '../dom.js';
import {count, seconds, span} from '../format.js';
import {card, note, partialTable, status} from '../widgets.js';

const MAX_ROWS = 50;

export function callersCard(page) {
  const {endpoints = [], pods = [], gaps = []} = page.topics.callers?.data ?? {};
  const calls = endpoints.flatMap(to => to.callers.map(caller => ({...caller, to})));
  calls.sort((a, b) => Boolean(b.stays) - Boolean(a.stays) || a.address.localeCompare(b.address));
  const cells = c => [
    [h('code', c.address), c.service && h('span.soft', ` ${c.service}`)], [h('code', c.to.id), h('span.soft', ` ${c.to.region}`)],
    count(c.open), c.connectionsPerSecond.toFixed(1), `${span(Math.round(seconds(c.idle) + seconds(c.to.age)))} ago`,
    c.stays && status('warn', `Still calls the withdrawn endpoint, ${c.stays}`),
  ];
  const hint = 'In the last 6 hours, as the servers see them';
  return calls.length > 0 && card({title: 'Connections', id: 'arrivals', hint},
    partialTable(calls.length, ['Caller', 'Endpoint', '#Open', '#New/s', 'Last call', 'Note'], calls.slice(0, MAX_ROWS).map(cells)),
    workloads(pods),
    endpoints.filter(e => e.blind).slice(0, 5).map(e => note(`Some callers of ${e.id} are unknown: ${e.blind}.`)),
    gaps.map(gap => note(`Some callers are unknown: ${gap}.`)));
}

// workloads adds up the current connections of each workload's pods. A server may see only their node's address.
function workloads(pods) {
  const sum = (calls, field) => calls.reduce((total, c) => total + c[field], 0);
  const paths = Map.groupBy(pods.filter(c => c.open + c.requests > 0), c => [c.caller, c.clientRegion, c.region].join(' '));
  const rows = [...paths.keys()].sort().map(key => paths.get(key)).map(calls => [
    calls[0].caller || 'No pod', calls[0].clientRegion, calls[0].region, count(sum(calls, 'open')), sum(calls, 'requests').toFixed(1),
  ]);
  return rows.length > 0 && partialTable(rows.length, ['Workload', 'From', 'To', '#Open', '#New/s'], rows.slice(0, MAX_ROWS));
}
