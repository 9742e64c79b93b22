// One service: its traffic, its resolution, its endpoints and its configuration.

import {flowChart} from '../charts/flows.js';
import {seriesChart} from '../charts/series.js';
import {h} from '../dom.js';
import {count, latency, percent, plural, rate, seconds, sentence, sum} from '../format.js';
import {changeList, endpointStatus, regionName, serviceState} from '../health.js';
import {badge, card, empty, heading, loaded, note, notice, serviceLink, table, tag} from '../widgets.js';
import {resolutionCard} from './resolution.js';
import {features, portName} from './services.js';

export default {
  section: 'services',
  title: page => page.id,
  topics: ({id, query}) => ({
    service: {resolve: {service: id, from: query.from ?? '', port: query.port ?? ''}},
    history: {filter: {service: id}, length: '600s'},
  }),
  render: page => [h('a.back', {href: '/services'}, '← Services'), loaded(page.topics.service, service => details(page, service))],
};

function details(page, service) {
  const {summary} = service;
  if (!summary) return [heading(page.id), h('section.card', empty('No cluster exports this service', h('p', 'It appears here as soon as one does.')))];
  return [
    heading([page.id, badge(...serviceState(summary)), features(summary)],
      `${count(summary.healthy)} of ${plural(summary.endpoints, 'endpoint')} healthy · ${summary.ports.map(portName).join(', ') || 'no ports'}`,
      h('a.button', {href: '/graph?centre=' + encodeURIComponent(page.id)}, 'Show in the graph')),
    h('div.stack', service.problems.map(problem => notice('warn', problem))),
    card({title: 'Requests', hint: `As the xDS clients of ${page.overview.status.self.region} report them`}, loaded(page.topics.history, history => rates(page, history))),
    h('div.columns.even',
      card({title: 'Where clients are sent', hint: 'The share of each region’s traffic', class: 'centred'}, flowChart(page, service.flows, 240)),
      resolutionCard(page, service)),
    card({title: 'Endpoints', hint: summary.endpoints > service.endpoints.length && `The first ${service.endpoints.length} of ${count(summary.endpoints)}`}, endpoints(page, service.endpoints)),
    card({title: 'Routes and policies'}, configuration(service)),
    card({title: 'Recent health changes'}, changeList(page, service.changes, 10)),
  ];
}

function rates(page, history) {
  const step = seconds(history.step);
  const complete = history.points.filter(p => Date.parse(p.time) + step * 1e3 <= page.now)
    .map(({time, counts = {}}) => ({time, requests: +(counts.requests ?? 0), errors: +(counts.errors ?? 0), timed: +(counts.timed ?? 0), seconds: counts.seconds ?? 0}));
  const began = complete.findIndex(p => p.requests > 0);
  if (began < 0) return empty('No requests reported in the last 10 minutes', h('p', 'Proxyless gRPC clients and Envoy report their requests, which appear here in steps of 10 seconds. DNS and kube-proxy clients do not.'));
  const points = complete.slice(began);
  const series = of => points.map(p => ({time: p.time, value: of(p) || 0}));
  return h('div.series-row',
    seriesChart('Requests per second', series(p => p.requests / step), {format: rate, floor: 1, tone: 'busy'}),
    seriesChart('Error rate', series(p => p.errors / p.requests), {format: percent, floor: 0.02, tone: points.some(p => p.errors) ? 'bad' : 'good'}),
    points.some(p => p.timed) && seriesChart('Mean latency', series(p => p.seconds / p.timed), {format: s => s ? latency(s) : '0', floor: 0.002, tone: 'busy'}));
}

function endpoints(page, all) {
  if (all.length === 0) return empty('This service has no endpoints');
  const zonesOf = list => [...Map.groupBy(list, e => [e.cluster, e.zone && 'zone ' + e.zone].filter(Boolean).join(' · '))].sort(([a], [b]) => a.localeCompare(b));
  const isOut = name => page.regions.find(r => r.name === name)?.reach === 'out';
  return h('div.localities', [...Map.groupBy(all, e => e.region)].map(([region, list]) => h('div',
    h('h3', regionName(page, region)),
    zonesOf(list).map(([zone, members]) => [h('h4', zone), h('ul', members.map(e => h('li', {title: `${e.id}: weight ${e.weight}, health from ${e.healthFrom}`},
      h('code', e.hostname ? `${e.hostname} ${e.address}` : e.address),
      h('span.row', e.stale && tag('stale'), endpointStatus(isOut(region) ? 'region is out' : e.healthFrom === 'maintenance' ? 'in maintenance' : e.health)))))]))));
}

function configuration({rules, settings}) {
  if (rules.length + settings.length === 0) return empty('The defaults apply', h('p', 'Clients get the nearest healthy endpoints. No route or policy changes that.'));
  return [
    rules.length > 0 ? table(['Requests', 'Go to'], rules.map(rule => [
      [h('div', sentence(rule.conditions.join(', and ') || 'all requests')), h('div.soft', `${rule.source} · port ${rule.port}`)],
      [rule.backends.map(b => h('div', h('strong', percent(b.weight / (sum(rule.backends, o => o.weight) || 1))), ' ', serviceLink(b.service), b.problem && h('div.bad', b.problem))),
        rule.effects.map(effect => h('div.soft', effect))],
    ])) : note('No routes.'),
    settings.length > 0 ? table(['Policy', 'Settings'], settings.map(s => [[h('div', s.name), h('div.soft', s.source)], settingValues(JSON.parse(s.json))])) : note('No policies.'),
  ];
}

function settingValues(value) {
  const text = v => typeof v === 'object' ? JSON.stringify(v) : String(v);
  if (value?.constructor !== Object) return h('code', text(value));
  return Object.entries(value).map(([name, v]) => h('div', h('span.soft', name + ': '), h('code', text(v))));
}
