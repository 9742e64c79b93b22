// One service: its health, its charts and endpoints, and then the details.

import {flowChart} from '../charts/flows.js';
import {h} from '../dom.js';
import {count, plural, sentence} from '../format.js';
import {changeList, endpointStatus, regionName, stateOf} from '../health.js';
import {badge, card, firstOf, folded, heading, loaded, note, status, tag} from '../widgets.js';
import {serviceBanner} from './banner.js';
import {callersCard} from './callers.js';
import {endpointLoad, endpointLoadHint} from './endpointload.js';
import {flowHeader, flowTopic, flowsOf} from './flows.js';
import {lookupsCard} from './lookups.js';
import {isStandby, primaryCard, primaryOf} from './primary.js';
import {resolutionCard} from './resolution.js';
import {accessPolicy, ruleTable, settingTable} from './rules.js';
import {features, portName} from './services.js';
import {trafficDetails, trafficSummary, trafficTopics} from './traffic.js';

// Above this number of regions, a service's flows take the whole width, and long lists are folded.
const MANY_REGIONS = 10;

export default {
  parent: '/services',
  title: page => page.id,
  hasBanner: true,
  topics: page => ({
    service: {resolve: {service: page.id, from: page.query.from ?? '', port: page.query.port ?? ''}},
    flows: flowTopic({service: page.id}),
    endpointLoad: {service: page.id},
    callers: {service: page.id},
    lookups: {service: page.id},
    primaries: {},
    ...trafficTopics(page),
  }),
  render: page => [h('a.back', {href: '/services'}, '← Services'), loaded(page.topics.service, service => details(page, service))],
};

function details(page, service) {
  const {summary} = service;
  if (!summary) {
    return [
      heading(page.id, 'No cluster exports this service. Its endpoints and routes appear here as soon as one does.', controls(page)),
      serviceBanner(page),
      trafficSummary(page),
      lookupsCard(page),
      trafficDetails(page),
    ];
  }
  const flows = flowsOf(page, service.flows, page.topics.flows?.data);
  const targets = page.regions.filter(r => summary.regions.some(s => s.region === r.name) || flows.some(f => f.to === r.name));
  const facts = [
    `${count(summary.healthy)} of ${plural(summary.endpoints, 'endpoint')} ${primaryOf(page, page.id) ? 'taking writes' : 'healthy'}`,
    summary.inMaintenance > 0 && `${summary.inMaintenance} in maintenance`,
    summary.ports.map(portName).join(', ') || 'no ports',
  ];
  return [
    heading([page.id, badge(...stateOf(page, summary.health)), features(summary)], facts.filter(Boolean).join(' · '), controls(page)),
    serviceBanner(page, summary.health),
    primaryCard(page),
    trafficSummary(page),
    service.endpoints.length > 0 && endpointCard(page, service),
    callersCard(page),
    lookupsCard(page),
    trafficDetails(page),
    h('div.columns.even', {class: (page.regions.length > MANY_REGIONS || flows.length === 0) && 'single'},
      flows.length > 0 && card(flowHeader(page, flows, 'how its name resolves'), flowChart(page, flows, {height: 240, targets})),
      resolutionCard(page, service)),
    configurationCard(service, page.topics.routes?.data?.rows),
    page.overview.health && h('div.columns.even', {class: service.access.length === 0 && 'single'},
      service.access.length > 0 && card({title: 'Access', id: 'access', hint: 'Who may call it. Deny rules take precedence'},
        service.access.map(accessPolicy)),
      service.dnsNames.length > 0 && card({title: 'DNS names', id: 'names'}, folded(service.dnsNames, 6, dnsNames))),
    service.changes.length > 0 && card({title: 'Recent health changes'}, changeList(page, service.changes, 10)),
  ];
}

const controls = page => h('a.button', {href: '/graph?centre=' + encodeURIComponent(page.id)}, 'Show in the graph');

function endpointCard(page, service) {
  return card({title: 'Endpoints', id: 'endpoints', hint: endpointLoadHint(page)},
    endpoints(page, service.endpoints), firstOf(service.endpoints.length, service.summary.endpoints));
}

function endpoints(page, all) {
  const isOut = name => page.regions.find(r => r.name === name)?.reach === 'out';
  const stateOfEndpoint = e => e.healthFrom === 'maintenance' ? 'in maintenance' : isStandby(page, e) ? 'takes no writes' : e.health;
  const endpoint = e => h('li', {title: `${e.id}: weight ${e.weight}, health from ${e.healthFrom}`},
    h('code', e.hostname ? `${e.hostname} ${e.address}` : e.address),
    endpointLoad(page, e),
    isOut(e.region) ? status('bad', 'region is out') : h('span.row', e.stale && tag('stale'), endpointStatus(stateOfEndpoint(e))),
    e.reason && !isOut(e.region) && h('div.note.endpoint-reason', sentence(e.reason)));
  const zoneOf = e => [e.cluster, e.zone && 'zone ' + e.zone].filter(Boolean).join(' · ');
  const zones = list => [...Map.groupBy(list, zoneOf)].sort(([a], [b]) => a.localeCompare(b));
  const draw = regions => h('div.localities', regions.map(([region, list]) => h('div',
    h('h3', regionName(page, region)),
    zones(list).map(([zone, members]) => [h('h4', zone), h('ul', members.map(endpoint))]))));
  const regions = [...Map.groupBy(all, e => e.region)];
  if (regions.length <= MANY_REGIONS) return draw(regions);
  const isHealthy = e => !isOut(e.region) && stateOfEndpoint(e) === 'healthy';
  const {plain = [], other = []} = Object.groupBy(regions, ([, list]) => list.every(isHealthy) ? 'plain' : 'other');
  return h('div.stack',
    other.length > 0 && draw(other),
    plain.length > 0 && h('details', h('summary', `${plural(plain.length, 'region')} with only healthy endpoints`), draw(plain)));
}

function configurationCard({rules, settings: all, access, problems}, traffic) {
  const settings = all.filter(s => access.length === 0 || !['access', 'mTLS required'].includes(s.name)); // Access has them
  return card({title: 'Routes and policies', id: 'routes'},
    rules.length + settings.length === 0 && note(`No route or ${access.length ? 'other ' : ''}policy applies, so clients use the defaults.`),
    h('div.stack', problems.map(problem => status('warn', problem))),
    rules.length > 0 && folded(rules, 8, some => ruleTable(some, traffic)),
    settings.length > 0 && settingTable(settings));
}

const dnsNames = names => h('ul.list', names.map(n => h('li', h('code', n.name), h('div.note', sentence(n.meaning)))));
