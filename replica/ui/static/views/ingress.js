// The ingress gateways, with their listeners, routes, Envoys and traffic.

import {h} from '../dom.js';
import {count, latency, percent, rate, sum} from '../format.js';
import {reasonList, stateOf} from '../health.js';
import {failures, missingReports, otherPeriods, period, refusals, requestTiles, volume} from '../signals.js';
import {badge, card, command, empty, facts, firstOf, folded, gapNotices, heading, loaded, note, status, table, tile} from '../widgets.js';
import {causeTable} from './causes.js';
import {problemCards} from './problems.js';
import {ruleTable} from './rules.js';
import {statuses} from './traffic.js';

export default {
  topics: page => ({ingress: {}, ...trafficTopics(page.topics.ingress?.data?.gateways ?? [])}),
  render: page => [
    heading('Ingress', `The gateways that ${page.overview.status.self.region} serves`),
    loaded(page.topics.ingress, ingress => gateways(page, ingress)),
  ],
};

// A filter has only one caller, so the traffic of several gateways is picked from that of all callers.
function trafficTopics(gateways) {
  const request = {filter: {caller: gateways.length === 1 ? gateways[0].identity : ''}, limit: 2000};
  return gateways.length === 0 ? {} : {
    top: {...request, by: ['caller']},
    routes: {...request, by: ['caller', 'route']},
    causes: {...request, by: ['caller', 'cause', 'rule']},
  };
}

const rowsOf = (topic, g) => (topic?.data?.rows ?? []).filter(row => g.identity && row.key.caller === g.identity);

// ofOwnRegion leaves out the notes about other regions, whose callers have no names and so never count for a gateway here.
function ofOwnRegion(page) {
  const top = page.topics.top?.data;
  const own = (notes = []) => notes.filter(one => one.region === top.region);
  return top && {...top, gaps: own(top.gaps), dropped: own(top.dropped), periods: own(top.periods)};
}

function gateways(page, {gateways, total, otherProblems, gaps}) {
  const top = ofOwnRegion(page);
  return [
    gapNotices(gaps),
    top && missingReports(top),
    problemCards(page, otherProblems),
    total === 0 && h('section.card', empty('No ingress gateway',
      h('p', 'A Gateway of the Gateway API lets requests from outside reach the services of every region. Apply one with:'),
      command('federator apply -f gateway.yaml'))),
    gateways.map(g => gatewayCard(page, g)),
    firstOf(gateways.length, total),
  ];
}

function gatewayCard(page, g) {
  const [tone, word] = stateOf(page, g.health);
  const hint = g.cluster ? `From the cluster ${g.cluster}` : 'Applied by an operator';
  const envoy = e => h('div', `${e.address}, connected to ${e.replica} `, e.rejects && status('bad', 'Rejects its configuration'));
  return card({key: g.name + g.cluster, title: g.name, hint, controls: badge(tone, word), class: 'edge-' + tone, 'data-gateway': g.name},
    reasonList(page, g.health),
    facts([['Addresses', g.addresses.join(', ')], ['Envoys', g.envoys.length ? g.envoys.map(envoy) : 'None is connected in this region']]),
    traffic(page, g),
    g.listeners.map(l => listener(l, rowsOf(page.topics.routes, g))));
}

function traffic(page, g) {
  const top = ofOwnRegion(page);
  const [total] = rowsOf(page.topics.top, g);
  if (!total) return top && h('div.part', note(`Its Envoys have reported no traffic in ${period(top)}.`));
  const causes = rowsOf(page.topics.causes, g).filter(row => row.key.cause);
  const routes = rowsOf(page.topics.routes, g);
  const {tcp} = total;
  return [
    h('div.part.stack',
      h('div.tiles',
        total.requestsPerSecond > 0 && requestTiles(top, 'including its own answers', total),
        tcp && tile('Connections per second', rate(tcp.connectionsPerSecond), `TCP and TLS; ${percent(tcp.failurePercent / 100)} fail`)),
      total.statuses && statuses(total),
      otherPeriods(top)),
    causes.length > 0 && h('div.part', h('h3', 'Errors, refusals and its own answers'), folded(causes, 8, some => causeTable(page, some))),
    routes.length > 0 && h('div.part', h('h3', 'Routes'), folded(byRoute(routes), 8, routeTable),
      page.topics.routes.data.dropped.length > 0 && note('Too many rules have traffic, so the figures of some are incomplete.')),
  ];
}

// byRoute groups the rows of rules, the busiest route first.
function byRoute(rows) {
  const routes = Map.groupBy(rows, row => /^rule \d+ of (.*)/.exec(row.key.route)?.[1] ?? '');
  return [...routes].sort(([, a], [, b]) => sum(b, volume) - sum(a, volume));
}

function routeTable(routes) {
  return table(['Route', '#Requests/s', '#Errors', '#Refused', '#Highest p99'], routes.map(([name, rules]) => [
    name ? h('span.name', name) : h('span.soft', 'No route'),
    rate(sum(rules, volume)),
    percent(sum(rules, failures) / sum(rules, volume)),
    percent(sum(rules, refusals) / sum(rules, volume)),
    latency(Math.max(...rules.map(row => row.percentiles?.p99Seconds ?? 0))),
  ]), 'signals');
}

function listener(l, rows) {
  const certificates = l.certificates.length > 0 && `certificate ${l.certificates.join(', ')}`;
  const details = [`${l.protocol} on port ${l.port}`, l.hostname || 'all hosts', certificates].filter(Boolean).join(' · ');
  return h('div.part',
    h('h3', `Listener ${l.name} `, h('span.soft', details)),
    l.rules.length ? ruleTable(l.rules, rows) : note('No route is attached.'),
    l.totalRules > l.rules.length && note(`The first ${l.rules.length} of ${count(l.totalRules)} rules are shown.`));
}
