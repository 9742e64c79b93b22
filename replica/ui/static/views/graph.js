// Who calls whom, from the clients' reports.

import {callChart} from '../charts/calls.js';
import {h} from '../dom.js';
import {callerName, count, list, percent, sum} from '../format.js';
import {stateOf} from '../health.js';
import {icon} from '../icons.js';
import {
  SIGNAL_COLUMNS, encryptionLabel, encryptionOf, failures, missingReports, otherPeriods, period, refusals, rowCells, volume,
} from '../signals.js';
import {card, checkbox, command, empty, heading, loaded, note, select, serviceURL, status, table} from '../widgets.js';
import {causeTable} from './causes.js';
import {historyCard} from './episodes.js';

const [MAX_DRAWN, MAX_LISTED] = [40, 200];
// The region of every external service.
const EXTERNAL = 'external';
// Other regions do not share the names of their callers, so all of those are one node.
const UNNAMED = 'other regions';
const RANGES = [['', '10 seconds'], ['60s', '1 minute'], ['300s', '5 minutes'], ['900s', '15 minutes'], ['3600s', '1 hour']];

const rangeOf = page => RANGES.find(([value]) => value === page.query.range)?.[0] ?? '';

export default {
  topics: page => ({
    top: {by: ['service', 'caller'], limit: 2000, window: rangeOf(page) || undefined},
    breakdown: {limit: 2000, window: rangeOf(page) || undefined},
    problems: {history: true},
    health: namesOf(chosen(page, edgesOf(page)).slice(0, MAX_LISTED)),
  }),
  render: page => [
    heading('Graph',
      `Who calls whom, as the clients of ${page.overview.status.self.region} reported it in ${period(page.topics.top?.data)}`,
      select('Time range', 'range', rangeOf(page), RANGES, value => page.setQuery({range: value}))),
    loaded(page.topics.top, top => graph(page, top)),
    historyCard(page),
  ],
};

const idOf = key => `${key.caller} ${key.service} ${key.destinationKind}`;

// edgesOf returns an edge for each caller and service, the busiest first.
function edgesOf(page) {
  const isCall = row => volume(row) > 0 && !['gateway', 'caller-fault'].includes(row.key.destinationKind); // these reach no service
  const rows = (page.topics.top?.data?.rows ?? []).filter(row => isCall(row) && page.overview);
  const byLocality = Map.groupBy(page.topics.breakdown?.data?.rows ?? [], row => idOf(row.key));
  const federated = new Set(rows.filter(row => row.key.destinationKind === 'federated').map(row => row.key.service));
  return rows.map(row => {
    const {caller, service, destinationKind} = row.key;
    const localities = byLocality.get(idOf(row.key)) ?? [];
    const external = destinationKind === EXTERNAL || localities.some(l => !destinationKind && l.key.region === EXTERNAL);
    const remote = localities.filter(({key}) => !external && key.region && key.region !== key.clientRegion);
    // A caller of the own region has no name only if it was refused for calling in plaintext.
    const anonymous = localities.length > 0 && localities.every(l => l.key.clientRegion === page.overview.status.self.region);
    const ambiguous = destinationKind === 'local' && federated.has(service);
    return {
      id: idOf(row.key),
      row,
      service,
      external,
      from: caller ? callerName(caller, page.overview.status.trustDomain) : anonymous ? 'no identity' : UNNAMED,
      to: service + (external ? ' (external)' : '') + (ambiguous ? ' (local)' : ''),
      requests: volume(row),
      errors: failures(row),
      refused: refusals(row),
      encryption: encryptionOf(row),
      remote: sum(remote, volume) / sum(localities, volume) || 0,
      regions: [...new Set(remote.map(l => l.key.region))].sort(),
    };
  }).sort((a, b) => b.requests - a.requests);
}

const includesOthers = (page, edges) => Boolean(page.query.others) || edges.every(e => e.from === UNNAMED);

function chosen(page, edges) {
  const {namespace = '', centre = ''} = page.query;
  const others = includesOthers(page, edges);
  return edges.filter(e => others || e.from !== UNNAMED)
    .filter(e => !namespace || [e.from, e.to].some(name => name.startsWith(namespace + '/')))
    .filter(e => !centre || [e.from, e.to].includes(centre));
}

const isServiceName = name => /^[a-z0-9-]+\/[a-z0-9-]+$/.test(name);

// namesOf asks for the health of the nodes. The names are sorted, because a request that changes opens a new stream.
function namesOf(edges) {
  const sorted = names => [...new Set(names)].filter(isServiceName).sort();
  return {
    services: sorted(edges.flatMap(e => [e.from, e.to])),
    externalServices: sorted(edges.filter(e => e.external).map(e => e.service)),
  };
}

// nodeOf returns the state of a node and its link. A workload that only calls has no page, so it centres the graph.
function nodeOf(page, edges, name) {
  const known = page.topics.health?.data;
  const called = edges.find(e => e.to === name);
  if (called?.external) return {state: stateOf(page, known?.externalServices[called.service]?.health), href: '/external'};
  const node = known && Object.hasOwn(known.services, name) ? known.services[name] : null;
  const state = stateOf(page, node?.health);
  if (called || node?.exported) return {state, href: serviceURL(called?.service ?? name)};
  return {state, href: '/graph?' + new URLSearchParams({...page.query, centre: name})};
}

function graph(page, top) {
  const reported = edgesOf(page);
  if (reported.length === 0) {
    return [missingReports(top), h('section.card', empty('No client reports requests yet',
      h('p', 'Envoy and proxyless gRPC clients report their requests. DNS and kube-proxy clients do not.'),
      h('p', 'To see which clients are connected, run:'),
      command('federator xds clients')))];
  }
  const edges = chosen(page, reported);
  const busiest = n => edges.slice(0, n).sort((a, b) => a.id.localeCompare(b.id)); // a stable order keeps the layout still
  const node = name => nodeOf(page, reported, name);
  const more = `Only the busiest calls are drawn, out of ${top.omitted ? 'more than ' : ''}${count(edges.length)}.`;
  const shown = new Set(edges.map(e => e.id));
  const causes = (top.causes ?? []).filter(row => shown.has(idOf(row.key)));
  return [
    missingReports(top),
    h('section.card', filters(page, reported),
      edges.length ? callChart(busiest(MAX_DRAWN), page.query.centre, node)
        : empty('No reported calls match', h('a', {href: '/graph'}, 'Show all calls')),
      h('ul.legend',
        h('li', 'Width: rate'),
        h('li', icon('globe'), 'Dashed: crosses regions'),
        h('li', icon('refused'), 'A policy refuses calls. A bar at the end: all of them'),
        h('li', icon('lock'), 'Encrypted'),
        h('li', icon('unlocked'), 'Plaintext'),
        h('li', icon('unknown'), 'No Envoy saw whether it was encrypted')),
      (edges.length > MAX_DRAWN || top.omitted > 0) && note(more, ' Filter by namespace, or centre on a service.'),
      otherPeriods(top)),
    causes.length > 0 && card({title: 'Errors and refusals', id: 'causes', hint: 'The most frequent causes'},
      causeTable(page, causes, 'Caller', 'Service')),
    edges.length > 0 && card({title: 'Calls'}, calls(busiest(MAX_LISTED), node)),
  ];
}

function filters(page, edges) {
  const {namespace = '', centre = ''} = page.query;
  const names = edges.flatMap(e => [e.from, e.to]);
  const namespaces = names.map(name => /^([^/:]+)\//.exec(name)?.[1]);
  const options = (none, values) => [['', none], ...[...new Set(values.filter(Boolean))].sort().map(v => [v, v])];
  return h('div.toolbar.start',
    select('Namespace', 'namespace', namespace, options('All', [namespace, ...namespaces]), value => page.setQuery({namespace: value})),
    select('Centre on', 'centre', centre, options('Nothing', [centre, ...names]), value => page.setQuery({centre: value})),
    checkbox('Include the clients of other regions', 'others', includesOthers(page, edges), on => page.setQuery({others: on && '1'})));
}

function calls(edges, node) {
  const regions = e => e.regions.length > 3 ? `${e.regions.length} regions` : list(e.regions);
  return table(['Caller', 'Service', 'Health', ...SIGNAL_COLUMNS, 'Encryption', 'Crosses regions'], edges.map(e => [
    h('span.name', e.from),
    h('a.name', {href: node(e.to).href}, e.to),
    status(...node(e.to).state),
    ...rowCells(e.row),
    encryptionLabel(e.encryption),
    e.remote ? `${percent(e.remote)} to ${regions(e)}` : h('span.soft', 'no'),
  ]), 'signals');
}
