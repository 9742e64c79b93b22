// One service: its health, its traffic, its resolution, its endpoints and its configuration.

import {flowChart} from '../charts/flows.js';
import {h} from '../dom.js';
import {count, plural, sentence} from '../format.js';
import {changeList, endpointStatus, reasonList, regionName, stateOf} from '../health.js';
import {badge, card, empty, firstOf, folded, heading, loaded, note, notice, status, tag} from '../widgets.js';
import {endpointLoad, endpointLoadHint, endpointLoadTopic} from './endpointload.js';
import {flowHeader, flowTopic, flowsOf} from './flows.js';
import {resolutionCard} from './resolution.js';
import {accessPolicy, ruleTable, settingTable} from './rules.js';
import {features, portName} from './services.js';
import {trafficCards, trafficTopics} from './traffic.js';

// Above this number of regions, a service's flows take the whole width, and long lists are folded.
const MANY_REGIONS = 10;

export default {
  section: 'services',
  title: page => page.id,
  topics: page => ({
    service: {resolve: {service: page.id, from: page.query.from ?? '', port: page.query.port ?? ''}},
    flows: flowTopic({service: page.id}),
    endpointLoad: endpointLoadTopic(page),
    ...trafficTopics(page),
  }),
  render: page => [h('a.back', {href: '/services'}, '← Services'), loaded(page.topics.service, service => details(page, service))],
};

function details(page, service) {
  const {summary} = service;
  if (!summary) {
    return [
      heading(page.id, null, controls(page)),
      notice('info', 'No cluster exports this service', 'Its endpoints and routes appear here as soon as one does.'),
      trafficCards(page),
    ];
  }
  const flows = flowsOf(page, service.flows, page.topics.flows?.data);
  const targets = page.regions.filter(r => summary.regions.some(s => s.region === r.name) || flows.some(f => f.to === r.name));
  const facts = [
    `${count(summary.healthy)} of ${plural(summary.endpoints, 'endpoint')} healthy`,
    summary.inMaintenance > 0 && `${summary.inMaintenance} in maintenance`,
    summary.ports.map(portName).join(', ') || 'no ports',
  ];
  return [
    heading([page.id, badge(...stateOf(page, summary.health)), features(summary)], facts.filter(Boolean).join(' · '), controls(page)),
    summary.health?.reasons.length > 0 && h('section.card', {id: 'reasons'}, reasonList(page, summary.health)),
    trafficCards(page),
    h('div.columns.even', {class: page.regions.length > MANY_REGIONS && 'single'},
      card(flowHeader(page, flows, 'how its name resolves'), flowChart(page, flows, {height: 240, targets})),
      resolutionCard(page, service)),
    card({title: 'Endpoints', hint: endpointLoadHint(page)},
      endpoints(page, service.endpoints), firstOf(service.endpoints.length, summary.endpoints)),
    card({title: 'Routes and policies', id: 'routes'}, configuration(service, page.topics.routes?.data?.rows)),
    page.overview.health && h('div.columns.even',
      card({title: 'Access', id: 'access', hint: 'Who may call it. Deny rules take precedence'}, access(service.access)),
      card({title: 'DNS names', id: 'names'}, folded(service.dnsNames, 6, dnsNames))),
    card({title: 'Recent health changes'}, changeList(page, service.changes, 10)),
  ];
}

const controls = page => h('a.button', {href: '/graph?centre=' + encodeURIComponent(page.id)}, 'Show in the graph');

function endpoints(page, all) {
  if (all.length === 0) return empty('This service has no endpoints');
  const isOut = name => page.regions.find(r => r.name === name)?.reach === 'out';
  const stateOfEndpoint = e => e.healthFrom === 'maintenance' ? 'in maintenance' : e.health;
  const endpoint = e => h('li', {title: `${e.id}: weight ${e.weight}, health from ${e.healthFrom}`},
    h('code', e.hostname ? `${e.hostname} ${e.address}` : e.address),
    endpointLoad(page, e),
    isOut(e.region) ? status('bad', 'region is out') : h('span.row', e.stale && tag('stale'), endpointStatus(stateOfEndpoint(e))));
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

function configuration({rules, settings: all, access, problems}, traffic) {
  const settings = all.filter(s => access.length === 0 || !['access', 'mTLS required'].includes(s.name)); // Access has them
  const notices = h('div.stack', problems.map(problem => notice('warn', problem)));
  if (rules.length + settings.length === 0) {
    return [notices, empty('The defaults apply', h('p', 'Clients get the nearest healthy endpoints. No route or policy changes that.'))];
  }
  return [
    notices,
    rules.length > 0 ? folded(rules, 8, some => ruleTable(some, traffic)) : note('No routes.'),
    settings.length > 0 ? settingTable(settings) : note('No policies.'),
  ];
}

const dnsNames = names => h('ul.list', names.map(n => h('li', h('code', n.name), h('div.note', sentence(n.meaning)))));
const access = policies => policies.length ? policies.map(accessPolicy) : note('No policy restricts its callers.');
