// The regions, their health, and where their clients are sent.

import {flowChart} from '../charts/flows.js';
import {linkChart} from '../charts/links.js';
import {isLarge, linkMatrix} from '../charts/matrix.js';
import {h} from '../dom.js';
import {count, decodeJSON, list, nameOf, percent, plural, sentence, sum} from '../format.js';
import {changeList, firstReason, reasonList, regionName, regionState, stateOf} from '../health.js';
import {icon} from '../icons.js';
import {requestTiles} from '../signals.js';
import {badge, card, empty, heading, meter, note, notice, select, status, tile} from '../widgets.js';
import {evacuateButton, evacuated} from './evacuations.js';
import {crossingRegions, flowHeader, flowTopic, flowsOf} from './flows.js';
import {networkCards} from './networks.js';
import {severityBadges} from './problems.js';
import {exportHelp} from './services.js';

export default {
  topics: () => ({top: flowTopic(), demo: {}}),
  render: page => [
    headline(page),
    reasons(page),
    h('div.stack', activities(page)),
    tiles(page),
    charts(page),
    regionCards(page),
    networkCards(page),
    page.overview.status.notes.length > 0 && card({title: 'Notes', id: 'notes', hint: 'These need no action'},
      h('ul.list', page.overview.status.notes.map(text => h('li', sentence(text))))),
    card({title: 'Recent health changes'}, changeList(page, page.overview.changes, 8)),
  ],
};

const MAX_NAMED = 3;

// headline shows the replica's health of the federation. It names the regions that are out, if there are any.
function headline(page) {
  const {overview, regions} = page;
  const [tone, word] = stateOf(page, overview.health);
  const out = regions.filter(r => r.reach === 'out').map(r => r.name);
  let title = tone === 'unknown' ? 'The health of the federation is unknown' : `The federation is ${word.toLowerCase()}`;
  if (out.length > 0) title += `: ${out.length > MAX_NAMED ? `${out.length} regions` : list(out)} ${out.length > 1 ? 'are' : 'is'} out`;
  const reachable = regions.filter(r => r.reach === 'reachable').length;
  const facts = [
    `${reachable} of ${plural(regions.length, 'region')} ${regions.length > 1 ? 'are' : 'is'} reachable.`,
    out.length === 1 && failover(overview, out[0]),
    overview.status.services === 0 && 'There are no services yet.',
  ];
  const counts = severityBadges(overview.problemsBySeverity).filter(Boolean);
  return heading(
    [h('span', {id: 'health', class: tone, role: 'img', 'aria-label': word}, icon(tone)), title],
    facts.filter(Boolean).join(' '),
    counts.length > 0 && h('a.row', {href: '/problems'}, counts));
}

// reasons lists the problems that make calls fail, and then the other reasons of the federation's health.
function reasons(page) {
  const {health, urgent = [], totalUrgent} = page.overview;
  if (!health?.reasons.length) return null;
  const others = health.reasons.filter(r => !urgent.some(u => u.code === r.code && u.subject === r.subject));
  const unlisted = totalUrgent - urgent.length;
  const moreReasons = Math.max(0, health.reasons.length + health.moreReasons - totalUrgent - others.length);
  return h('section.card.stack', {id: 'reasons'},
    urgent.length > 0 && h('div', {id: 'urgent'}, h('h3', 'Calls are failing'), reasonList(page, {reasons: urgent}),
      unlisted > 0 && note(h('a', {href: '/problems'}, `${count(unlisted)} more problems make calls fail`))),
    others.length + moreReasons > 0 && h('div',
      urgent.length > 0 && h('h3', 'Other problems'), reasonList(page, {reasons: others, moreReasons})));
}

function failover(overview, region) {
  const moved = overview.flows.filter(f => f.from === region && f.to !== region).sort((a, b) => b.share - a.share);
  const where = list(moved.slice(0, MAX_NAMED).map(f => `${f.to} (${percent(f.share)})`));
  return moved.length > 0 && `Clients in ${region} are sent to ${where}.`;
}

function activities({overview}) {
  const watch = href => h('a', {href}, 'Watch it');
  return [
    [...overview.status.evacuations, ...overview.status.scopedEvacuations].map(e =>
      notice('warn', [evacuated(e), '. ', h('a', {href: '/evacuations'}, 'See who still calls, or end it')],
        e.reason || 'No reason was given.')),
    overview.status.drills.map(d => notice('busy', [`A drill is ${d.state}: ${d.kind} ${d.scope}. `, watch('/drills/' + encodeURIComponent(d.id))])),
    overview.openRollouts.map(decodeJSON).map(r => notice('busy', [`A rollout of ${nameOf(r.service)} to ${r.to.name} is ${r.state}. `, watch('/rollouts/' + encodeURIComponent(r.id))])),
    overview.maintenanceEntries > 0 && notice('info', [
      `Maintenance is in effect for ${plural(overview.maintenanceEntries, 'endpoint')}. `,
      h('a', {href: '/maintenance'}, 'See which'),
    ]),
  ];
}

function tiles(page) {
  const {overview, topics} = page;
  const {services, endpoints, clusters} = overview.status;
  const byLevel = ['unhealthy', 'degraded', 'unknown'].filter(level => overview.servicesByLevel[level] > 0)
    .map(level => status(stateOf(page, {level})[0], `${count(overview.servicesByLevel[level])} ${level}`));
  const affected = byLevel.length > 0 && h('a.row', {href: '/services?unhealthy=1'}, byLevel);
  return h('div.tiles',
    tile('Services', count(services), affected || `in ${plural(clusters.length, 'cluster')}`),
    tile('Healthy endpoints', count(sum(Object.values(overview.healthyEndpoints), n => n)), `of ${count(endpoints)}`),
    requestTiles(topics.top?.data, crossingRegions(page, topics.top?.data)));
}

function charts(page) {
  const {servicesInFlows, status: {services}} = page.overview;
  const flows = flowsOf(page, page.overview.flows, page.topics.top?.data);
  const basis = servicesInFlows < services ? `a sample of ${count(servicesInFlows)} of ${count(services)} services` : plural(services, 'service');
  const traffic = flowHeader(page, flows, `how names resolve, averaged over ${basis}`);
  const links = {title: 'Links', hint: 'Round-trip times between regions'};
  const chart = () => services > 0 ? flowChart(page, flows) : empty('Export a service to see its traffic', exportHelp());
  if (!isLarge(page)) return h('div.columns', card(traffic, chart()), card({...links, class: 'centred'}, linkChart(page)));
  const {matrix = ''} = page.query;
  const controls = select('Show', 'matrix', matrix, [['', 'Flows'], ['links', 'Round trips']], value => page.setQuery({matrix: value}));
  if (matrix === 'links') return card({...links, controls}, linkMatrix(page));
  return card({...traffic, controls: [traffic.controls, controls]}, chart());
}

// regionCards folds away the healthy regions of a large federation.
function regionCards(page) {
  const cards = regions => h('div.regions', regions.map(region => regionCard(page, region)));
  if (!isLarge(page)) return cards(page.regions);
  const {healthy = [], other = []} = Object.groupBy(page.regions, r => regionState(page, r.name)[0] === 'good' ? 'healthy' : 'other');
  return h('div.stack.loose',
    other.length > 0 && cards(other),
    healthy.length > 0 && h('details', h('summary', plural(healthy.length, 'healthy region')), cards(healthy)));
}

function regionCard(page, region) {
  const {overview} = page;
  const [tone, word] = regionState(page, region.name);
  const roles = [
    `${region.replicasAlive} of ${plural(region.replicas, 'replica')} alive`,
    region.network && `network ${region.network}`,
    region.authority && 'authority',
    region.own && 'connected',
  ];
  const header = {title: regionName(page, region.name), hint: roles.filter(Boolean).join(' · '), controls: badge(tone, word)};
  return card({...header, class: 'edge-' + tone, 'data-region': region.name},
    overview.status.clusters.filter(c => c.region === region.name).map(cluster => clusterRow(page, cluster)),
    region.note ? note(sentence(region.note)) : firstReason(overview.regionHealth[region.name], 'region ' + region.name),
    page.regions.length > 1 && !region.evacuated && h('div.toolbar.pager', evacuateButton(page, 'Evacuate…', {region: region.name})));
}

function clusterRow(page, cluster) {
  const {overview} = page;
  const healthy = overview.healthyEndpoints[cluster.name] ?? 0;
  const [tone, word] = stateOf(page, overview.clusterHealth[cluster.name]);
  return h('div.cluster',
    h('span.row', h('span', {class: tone, role: 'img', 'aria-label': word, title: word}, icon(tone)), cluster.name),
    h('span.soft', `${count(healthy)} of ${count(cluster.endpoints)} healthy`),
    meter(healthy / cluster.endpoints, healthy < cluster.endpoints ? `${tone} short` : tone),
    cluster.sourceError && status('warn', cluster.sourceError));
}
