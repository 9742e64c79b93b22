// Who calls whom, from the clients' load reports.

import {FAILING, callChart} from '../charts/calls.js';
import {h} from '../dom.js';
import {callerName, count, latency, list, percent, rate} from '../format.js';
import {icon} from '../icons.js';
import {card, checkbox, command, empty, heading, loaded, note, notice, select, serviceLink, status, table} from '../widgets.js';

const [MAX_DRAWN, MAX_LISTED] = [40, 200];
// The region of every external service.
const EXTERNAL = 'external';

export default {
  section: 'graph',
  title: () => 'Graph',
  topics: () => ({top: {limit: 2000}, mtls: {}}),
  render: page => [
    heading('Graph', `Who calls whom, as the xDS clients of ${page.overview.status.self.region} reported it in the last 10 seconds`),
    loaded(page.topics.top, top => graph(page, top)),
  ],
};

// edgesOf sums the rows of each caller and service. Other regions do not share their callers' names.
function edgesOf(page, rows) {
  const mtls = new Map(page.topics.mtls?.data?.policies.map(p => [p.service, p.ports.length ? 'on port ' + p.ports.join(', ') : 'required']));
  const edges = new Map();
  for (const {key, requestsPerSecond, errorsPerSecond, latencySeconds} of rows.filter(r => r.requestsPerSecond > 0)) {
    const from = key.caller ? callerName(key.caller, page.overview.status.trustDomain) : key.clientRegion;
    const external = key.region === EXTERNAL;
    const to = external ? `${key.service} (external)` : key.service;
    const id = `${from} ${to}`;
    if (!edges.has(id)) edges.set(id, {id, from, to, external, named: Boolean(key.caller), mtls: mtls.get(to), requests: 0, errors: 0, remote: 0, timed: 0, seconds: 0, regions: new Set()});
    const edge = edges.get(id);
    edge.requests += requestsPerSecond;
    edge.errors += errorsPerSecond;
    edge.timed += latencySeconds ? requestsPerSecond : 0;
    edge.seconds += (latencySeconds ?? 0) * requestsPerSecond;
    if (!external && key.region && key.region !== key.clientRegion) {
      edge.remote += requestsPerSecond;
      edge.regions.add(key.region);
    }
  }
  return [...edges.values()].sort((a, b) => b.requests - a.requests);
}

function graph(page, top) {
  const {namespace = '', centre = ''} = page.query;
  const reported = edgesOf(page, top.rows);
  if (reported.length === 0) {
    return h('section.card', empty('No client reports requests yet',
      h('p', 'Proxyless gRPC clients and Envoy report their requests. DNS and kube-proxy clients do not. To see which clients are connected, run:'), command('federator xds clients')));
  }
  const others = Boolean(page.query.others) || !reported.some(e => e.named);
  const all = reported.filter(e => e.named || others);
  const edges = all.filter(e => (!namespace || [e.from, e.to].some(n => n.startsWith(namespace + '/'))) && (!centre || [e.from, e.to].includes(centre)));
  const busiest = n => edges.slice(0, n).sort((a, b) => a.id.localeCompare(b.id)); // a stable order keeps the layout still
  const urlOf = name => '/graph?' + new URLSearchParams({...page.query, centre: name === centre ? '' : name});
  return [
    h('div.stack', top.gaps.map(gap => notice('warn', `The reports of ${gap.replica || gap.region} are missing`, gap.reason))),
    h('section.card', filters(page, all, others),
      edges.length ? callChart(busiest(MAX_DRAWN), centre, urlOf) : empty('No reported calls match', h('a', {href: '/graph'}, 'Show all calls')),
      h('ul.legend', h('li', 'Width: request rate'), h('li', icon('globe'), 'Dashed: crosses regions'), h('li', icon('lock'), 'mTLS required'), h('li', status('warn', `At least ${percent(FAILING)} errors`))),
      (edges.length > MAX_DRAWN || top.omitted > 0) && note(`Only the busiest calls are drawn, out of ${top.omitted ? 'more than ' : ''}${count(edges.length)}. Filter by namespace, or centre on a service.`)),
    edges.length > 0 && card({title: 'Calls'}, calls(busiest(MAX_LISTED))),
  ];
}

function filters(page, edges, others) {
  const {namespace = '', centre = ''} = page.query;
  const names = edges.flatMap(e => [e.from, e.to]);
  const options = (none, values) => [['', none], ...[...new Set(values.filter(Boolean))].sort().map(v => [v, v])];
  return h('div.toolbar.start',
    select('Namespace', 'namespace', namespace, options('All', [namespace, ...names.map(n => /^([^/:]+)\//.exec(n)?.[1])]), value => page.setQuery({namespace: value})),
    select('Centre on', 'centre', centre, options('Nothing', [centre, ...names]), value => page.setQuery({centre: value})),
    checkbox('Include the clients of other regions', 'others', others, on => page.setQuery({others: on && '1'})));
}

function calls(edges) {
  return table(['Caller', 'Service', '#Requests/s', '#Errors', '#Latency', 'Crosses regions', 'mTLS'], edges.map(e => [
    e.named ? e.from : `clients in ${e.from}`, e.external ? e.to : serviceLink(e.to), rate(e.requests),
    e.errors / e.requests >= FAILING ? status('warn', percent(e.errors / e.requests)) : percent(e.errors / e.requests),
    latency(e.seconds / e.timed), e.remote ? `${percent(e.remote / e.requests)} to ${list([...e.regions].sort())}` : h('span.soft', 'no'), e.mtls ?? h('span.soft', 'not required'),
  ]));
}
