// The golden signals of one service: now, over time, by caller and by destination.

import {seriesChart} from '../charts/series.js';
import {h} from '../dom.js';
import {bytes, callerName, latency, percent, rate, seconds, shares} from '../format.js';
import {regionName} from '../health.js';
import {
  PERCENTILES, SIGNAL_COLUMNS, encryptionLabel, encryptionOf, otherPeriods, period, refusals, requestTiles, rowCells,
  totalOf, volume,
} from '../signals.js';
import {card, meter, note, partialTable, tile} from '../widgets.js';
import {causeTable} from './causes.js';
import {saturationCard} from './saturation.js';

const MAX_ROWS = 50;
const statusClasses = [
  ['http2xx', '2xx'], ['http3xx', '3xx'], ['http4xx', '4xx'], ['http5xx', '5xx'],
  ['noResponse', 'No response'], ['broken', 'Broke off'], ['refused', 'Refused'], ['abandoned', 'Caller left'],
  ['grpcErrors', 'gRPC errors'], ['unknown', 'Not known'],
];
const statusTones = {http5xx: 'bad', noResponse: 'bad', broken: 'bad', grpcErrors: 'bad', refused: 'refused'};

export function trafficTopics({id}) {
  const request = {filter: {service: id}};
  return {
    top: {...request, by: ['caller', 'client-region'], limit: MAX_ROWS, saturation: true},
    breakdown: {...request, by: ['version', 'region'], limit: MAX_ROWS},
    routes: {...request, by: ['route']},
    history: {...request, length: '600s'},
  };
}

// trafficSummary has the current figures and the charts.
export function trafficSummary(page) {
  const top = page.topics.top?.data;
  const total = totalOf(top);
  const history = page.topics.history?.data;
  const points = history ? pointsOf(page, history) : [];
  const {region} = page.overview.status.self;
  const isQuiet = top && history && points.length === 0 && !(volume(total) > 0);
  return [
    h('div.tiles', total.requestsPerSecond > 0 && requestTiles(top, 'in all regions'), total.tcp && tcpTiles(top, total.tcp)),
    top && h('div', {id: 'periods'}, otherPeriods(top)),
    points.length > 0 && card({title: 'The last 10 minutes', id: 'charts', hint: `As the clients of ${region} report them`}, charts(points)),
    isQuiet && note('No requests are reported. Envoy and proxyless gRPC clients report theirs, but DNS and kube-proxy clients do not.'),
  ];
}

// trafficDetails has only the cards for which clients have reported something.
export function trafficDetails(page) {
  const top = page.topics.top?.data;
  const breakdown = page.topics.breakdown?.data;
  const total = totalOf(top);
  const {region} = page.overview.status.self;
  return [
    top?.causes?.length > 0 && card({title: 'Errors and refusals', id: 'causes', hint: `The most frequent causes in ${period(top)}`},
      causeTable(page, top.causes, 'Caller')),
    top?.rows.length > 0 && card({title: 'Callers', id: 'callers', hint: `In ${period(top)}. Callers are known by name only in ${region}`},
      callers(page, top)),
    breakdown?.rows.length > 0 && card({title: 'Versions and regions', hint: 'Where those calls went'}, destinations(page, breakdown)),
    total.statuses && card({title: 'Responses', id: 'statuses', hint: 'By status class, in all regions'}, statuses(total)),
    saturationCard(total.saturation),
  ];
}

function tcpTiles(top, tcp) {
  return [
    tile('Connections per second', rate(tcp.connectionsPerSecond), `TCP, with ${rate(tcp.openConnections)} open`),
    tile('Failed connections', percent(tcp.failurePercent / 100), `in ${period(top)}`),
    tcp.refusedPerSecond > 0 && tile('Refused connections', percent(tcp.refusedPerSecond / tcp.connectionsPerSecond), 'by policies'),
    tile('Bytes per second', bytes(tcp.sentBytesPerSecond + tcp.receivedBytesPerSecond),
      `${bytes(tcp.sentBytesPerSecond)} to it · ${bytes(tcp.receivedBytesPerSecond)} back`),
  ];
}

export function statuses({statuses, requestsPerSecond}) {
  const shown = statusClasses.filter(([field], i) => i < 5 || statuses[field] > 0);
  const shareOf = shares(shown.map(([field]) => field), field => statuses[field] / requestsPerSecond);
  return h('dl.statuses', shown.map(([field, name]) => h('div',
    h('dt', name),
    h('dd', h('strong', shareOf(field)), h('span.soft', ` ${rate(statuses[field])}/s`),
      meter(statuses[field] / requestsPerSecond, statusTones[field] ?? 'busy')))));
}

// pointsOf returns the complete steps since the first one with traffic.
function pointsOf(page, history) {
  const step = seconds(history.step);
  const complete = history.points.filter(p => Date.parse(p.time) + step * 1e3 <= page.now).map(p => ({time: p.time, ...p.rates}));
  const began = complete.findIndex(p => volume(p) > 0);
  return began < 0 ? [] : complete.slice(began);
}

function charts(points) {
  const has = of => points.some(p => of(p) > 0);
  const line = (of, name) => ({name, points: points.map(p => ({time: p.time, value: of(p)}))});
  const duration = {format: s => s ? latency(s) : '0', floor: 0.002};
  const measured = has(p => p.percentiles?.p99Seconds);
  return h('div.series-row',
    has(p => p.requestsPerSecond) && [
      seriesChart('Requests per second', [line(p => p.requestsPerSecond)], {format: rate, floor: 1}),
      seriesChart('Error rate', [line(p => p.errorsPerSecond / p.requestsPerSecond)],
        {format: percent, floor: 0.02, tone: has(p => p.errorsPerSecond) ? 'bad' : 'busy'}),
    ],
    has(refusals) && seriesChart('Refused', [line(p => refusals(p) / volume(p))], {format: percent, floor: 0.02, tone: 'refused'}),
    measured && seriesChart('Latency', PERCENTILES.map(name => line(p => p.percentiles?.[name + 'Seconds'], name)),
      {...duration, id: 'percentiles'}),
    !measured && has(p => p.latencySeconds) && seriesChart('Mean latency', [line(p => p.latencySeconds)], duration),
    has(p => p.tcp?.connectionsPerSecond) && [
      seriesChart('Connections per second', [line(p => p.tcp?.connectionsPerSecond ?? 0)], {format: rate, floor: 1, id: 'connections'}),
      seriesChart('Failed connections', [line(p => p.tcp?.failurePercent / 100)],
        {format: percent, floor: 0.02, tone: has(p => p.tcp?.failuresPerSecond) ? 'bad' : 'busy'}),
    ]);
}

function callers(page, top) {
  const name = ({caller}) => caller ? h('span.name', callerName(caller, page.overview.status.trustDomain)) : h('span.soft', 'not known');
  return signalTable(['Caller', 'From'], top, key => [name(key), place(page, key.clientRegion)]);
}

const place = (page, region) => region ? h('span.unbroken', regionName(page, region)) : h('span.soft', 'not known');

function destinations(page, breakdown) {
  const version = ({version, destinationKind: kind}) => h('span.name', version, kind && kind !== 'federated' && ` (${kind})`);
  return signalTable(['Version', 'In'], breakdown, key => [version(key), place(page, key.region)]);
}

function signalTable(columns, {rows, omitted}, cellsOf) {
  const cells = row => [...cellsOf(row.key), ...rowCells(row), encryptionLabel(encryptionOf(row))];
  return partialTable(rows.length + omitted, [...columns, ...SIGNAL_COLUMNS, 'Encryption'], rows.map(cells), 'signals');
}
