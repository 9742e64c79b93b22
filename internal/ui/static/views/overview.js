// The regions, their health, and where their clients are sent.

import {flowChart} from '../charts/flows.js';
import {linkChart} from '../charts/links.js';
import {h} from '../dom.js';
import {count, decodeJSON, latency, list, nameOf, percent, plural, rate, seconds, sentence, span, sum} from '../format.js';
import {changeList, healthyIn, regionName, regionState} from '../health.js';
import {icon} from '../icons.js';
import {badge, card, command, empty, heading, meter, note, notice, status, tile} from '../widgets.js';
import {brokenPaths, networkCards} from './networks.js';

export default {
  section: 'overview',
  title: () => 'Overview',
  topics: () => ({top: {by: ['client-region', 'region']}, demo: {}}),
  render: page => [
    headline(page),
    h('div.stack', activities(page)),
    tiles(page),
    h('div.columns', flows(page), card({title: 'Links', hint: 'Round-trip times between regions', class: 'centred'}, linkChart(page))),
    h('div.regions', page.regions.map(region => regionCard(page, region))),
    networkCards(page),
    card({title: 'Recent health changes'}, changeList(page, page.overview.changes, 8)),
  ],
};

// The same threshold as that of the alert FederatorServiceErrorRateHigh.
const worryingErrorRate = 0.05;

// headline states the most important fact about the federation.
function headline(page) {
  const {overview, regions} = page;
  const say = (tone, title, text) => heading([h('span', {class: tone}, icon(tone)), title], text);
  for (const tone of ['bad', 'warn', 'busy']) {
    const affected = regions.filter(r => regionState(overview, r)[0] === tone && regionState(overview, r)[1] !== 'Degraded');
    if (affected.length === 0) continue;
    const title = list(affected.map(r => `${r.name} is ${regionState(overview, r)[1].toLowerCase().replace('replicas lost', 'without replicas')}`));
    const moved = overview.flows.filter(f => f.from === affected[0].name && f.to !== f.from).sort((a, b) => b.share - a.share);
    const down = overview.downServices ? ` ${plural(overview.downServices, 'service')} without a healthy endpoint.` : '';
    const where = list(moved.slice(0, 3).map(f => `${f.to} (${percent(f.share)})`));
    return say(tone, title, (moved.length ? `Clients in ${affected[0].name} are sent to ${where}.` : 'Its clients are still sent to its own endpoints.') + down);
  }
  const cut = brokenPaths(page).map(p => p.region);
  if (cut.length) {
    return say('bad', `No path to ${list(cut)}`, [`Clients in network ${overview.status.topology.network} use other regions where they can. `, h('a', {href: '/problems'}, 'See the problems')]);
  }
  const all = regions.length === 1 ? 'The region is reachable' : `All ${regions.length} regions are reachable`;
  const see = h('a', {href: '/services?unhealthy=1'}, 'See the affected services');
  if (overview.downServices) return say('bad', `${plural(overview.downServices, 'service')} without a healthy endpoint`, [all, '. ', see]);
  if (overview.impairedServices) return say('warn', `${plural(overview.impairedServices, 'service')} with unhealthy endpoints`, [all, '. ', see]);
  const missing = sum(regions, r => r.replicas - r.replicasAlive);
  if (missing) return say('warn', `${plural(missing, 'replica')} not answering`, [all, '. ', h('a', {href: '/problems'}, 'See the problems')]);
  if (!overview.status.services) return say('info', 'The federation has no services yet', all + '.');
  const rows = page.topics.top?.data?.rows ?? [];
  const failing = sum(rows, r => r.errorsPerSecond) / sum(rows, r => r.requestsPerSecond);
  if (failing > worryingErrorRate) return say('warn', `${percent(failing)} of the requests fail`, ['Every endpoint counts as healthy, but clients report errors. ', h('a', {href: '/graph'}, 'See which calls fail')]);
  return say('good', 'All services are healthy', `${all}, and every endpoint is healthy.`);
}

function activities({overview}) {
  const watch = href => h('a', {href}, 'Watch it');
  return [
    overview.status.evacuations.map(e => notice('warn', `${e.region} is evacuated for another ${span(seconds(e.remaining))}`, e.reason || 'No reason was given.')),
    overview.status.drills.map(d => notice('busy', [`A drill is ${d.state}: ${d.kind} ${d.scope}. `, watch('/drills/' + encodeURIComponent(d.id))])),
    overview.openRollouts.map(decodeJSON).map(r => notice('busy', [`A rollout of ${nameOf(r.service)} to ${r.to.name} is ${r.state}. `, watch('/rollouts/' + encodeURIComponent(r.id))])),
  ];
}

function tiles({overview, regions, topics}) {
  const rows = topics.top?.data?.rows ?? [];
  const requests = sum(rows, r => r.requestsPerSecond);
  const remote = sum(rows.filter(r => r.key.clientRegion !== r.key.region), r => r.requestsPerSecond);
  const timed = rows.filter(r => r.latencySeconds);
  const mean = sum(timed, r => r.latencySeconds * r.requestsPerSecond) / sum(timed, r => r.requestsPerSecond);
  const [healthy, {services, endpoints}] = [sum(regions, r => healthyIn(overview, r)), overview.status];
  const unwell = overview.downServices + overview.impairedServices;
  const partial = topics.top?.data?.gaps.length > 0;
  return h('div.tiles',
    tile('Services', count(services), unwell ? status(overview.downServices ? 'bad' : 'warn', `${count(unwell)} affected`) : `in ${plural(overview.status.clusters.length, 'cluster')}`),
    tile('Healthy endpoints', count(healthy), healthy < endpoints ? status('warn', `of ${count(endpoints)}`) : `of ${count(endpoints)}`),
    tile('Requests per second', requests ? rate(requests) : '–', !requests ? 'no load reports' : partial ? status('warn', 'reports are missing') : `${percent(remote / requests)} cross regions`),
    tile('Error rate', requests ? percent(sum(rows, r => r.errorsPerSecond) / requests) : '–', mean ? `${latency(mean)} mean latency` : 'as xDS clients report it'));
}

function flows(page) {
  const {flows, servicesInFlows, status: {services}} = page.overview;
  const basis = servicesInFlows < services ? `a sample of ${count(servicesInFlows)} of ${count(services)} services` : plural(services, 'service');
  if (services === 0) {
    return card({title: 'Where clients are sent'}, empty('Export a service to see its traffic', h('p', 'On Kubernetes:'),
      command('federator export NAMESPACE/NAME --context CLUSTER'), h('p', 'On machines:'), command('federator services apply -f services.yaml')));
  }
  return card({title: 'Where clients are sent', hint: `The share of each region’s traffic, averaged over ${basis}`}, flowChart(page, flows));
}

function regionCard(page, region) {
  const {overview} = page;
  const [tone, word] = regionState(overview, region);
  const roles = [`${region.replicasAlive} of ${plural(region.replicas, 'replica')} alive`, region.network && `network ${region.network}`, region.authority && 'authority', region.own && 'connected'];
  return card({title: regionName(page, region.name), hint: roles.filter(Boolean).join(' · '), controls: badge(tone, word), class: 'edge-' + tone, 'data-region': region.name},
    overview.status.clusters.filter(c => c.region === region.name).map(cluster => {
      const healthy = overview.healthyEndpoints[cluster.name] ?? 0;
      return h('div.cluster',
        h('span', cluster.name), h('span.soft', `${count(healthy)} of ${plural(cluster.endpoints, 'endpoint')}`),
        meter(healthy / cluster.endpoints, healthy < cluster.endpoints ? 'good short' : 'good'),
        cluster.sourceError && status('warn', cluster.sourceError));
    }),
    region.note && note(sentence(region.note)));
}
