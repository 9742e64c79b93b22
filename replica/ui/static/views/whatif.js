// What the loss of each region, zone or cluster would do now.

import {h} from '../dom.js';
import {cli, count, list, plural, sentence, shares} from '../format.js';
import {badge, card, command, empty, folded, heading, loaded, note, notice, partialTable, serviceLink, status} from '../widgets.js';

const SHOWN_REGIONS = 12;
const SHOWN_DESTINATIONS = 4;
const SHOWN_SERVICES = 3;
const SHOWN_NEEDS = 20;
// A bar ends at this share of the capacity, so that an overload sticks out beyond its mark.
const BAR_END = 150;
const NEARLY_FULL = 90;

// The tone, the label and the rank of each verdict.
const verdicts = {
  broken: ['bad', 'Failed: broken', 0], overloaded: ['bad', 'Failed: overloaded', 1], unknown: ['unknown', 'Unproven', 2], ok: ['good', 'Passed', 3],
};
const isHarmful = loss => loss.verdict !== 'ok' && loss.verdict !== 'unknown';
const unused = ['idle', 'Serves nothing', 4];
const down = ['unknown', 'Already down', 2];
const noQuorum = ['warn', 'Loses the quorum', 2];

function verdictOf(loss) {
  if (loss.alreadyDown) return down;
  if (!isHarmful(loss) && loss.quorumLosses.length > 0) return noQuorum;
  if (loss.verdict === 'ok' && loss.services === 0) return unused;
  return verdicts[loss.verdict] ?? ['unknown', sentence(loss.verdict), 0];
}

const anyOf = new Intl.ListFormat('en-GB', {type: 'disjunction'});
const isRegion = loss => !loss.zone && !loss.cluster;
const allLosses = analysis => [...analysis.losses, ...analysis.otherLosses];

function placeOf(loss) {
  if (loss.cluster) return `cluster ${loss.cluster}`;
  return loss.zone ? `${loss.region}/${loss.zone}` : loss.region;
}

function labelOf(loss) {
  if (loss.cluster) return `Cluster ${loss.cluster}`;
  return loss.zone ? `Zone ${loss.zone}` : 'Region';
}

export default {
  topics: () => ({whatif: {}}),
  render: page => [
    heading('Can we lose it now?', 'Where the traffic would go if a region, a zone or a cluster failed, and whether the others could take it'),
    loaded(page.topics.whatif, analysis => draw(page, analysis)),
  ],
};

function draw(page, analysis) {
  if (analysis.services === 0) return h('section.card', empty('No service is exported yet'));
  // The only region of a federation is not analyzed as a whole, so each of its zones and clusters gets a card.
  const wholes = analysis.losses.filter(loss => !loss.zone);
  const regions = (wholes.length > 0 ? wholes : allLosses(analysis)).sort((a, b) => verdictOf(a)[2] - verdictOf(b)[2]);
  return [
    h('div', {id: 'verdict'}, headline(analysis)),
    folded(regions, SHOWN_REGIONS, some => h('div.losses', some.map(region => lossCard(page, region, analysis)))),
    analysis.servicesWithCapacity > 0 && legend(),
    needs(analysis.needs),
    analysis.unknown.length > 0 && card({title: 'What this cannot know'}, h('ul.list', analysis.unknown.map(text => h('li', sentence(text))))),
  ];
}

function headline(analysis) {
  const {services, servicesWithCapacity, servicesDown} = analysis;
  const losses = allLosses(analysis);
  const weak = losses.filter(isHarmful);
  const regions = weak.filter(isRegion);
  const names = (regions.length > 0 ? regions : weak).map(placeOf);
  const named = names.length > 4 ? `${names.slice(0, 3).join(', ')} or ${count(names.length - 3)} others` : anyOf.format(names);
  const basis = `Capacity is known for ${count(servicesWithCapacity)} of ${plural(services, 'service')}. The others can break, but are never found overloaded.`;
  const text = servicesWithCapacity < services ? [basis] : [];
  if (weak.length > 0) return notice('bad', `No: you cannot lose ${named}`, ...text);
  if (servicesDown > 0) return notice('bad', `Already down: ${plural(servicesDown, 'service')}`, 'No single loss breaks another service.', ...text);
  const critical = losses.filter(loss => loss.quorumLosses.length > 0).map(placeOf);
  if (critical.length > 0) return notice('warn', `No single loss breaks a service, but changes stop without ${anyOf.format(critical)}`, ...text);
  if (servicesWithCapacity === 0) return notice('unknown', 'No single loss breaks a service, but no capacity is declared', ...text);
  if (losses.some(loss => loss.verdict === 'unknown')) {
    return notice('unknown', 'Unproven: no single loss is known to do harm, but some evidence is missing', 'The reasons are at the end of this page.', ...text);
  }
  return notice('good', `Yes: you can lose any one ${losses.some(isRegion) ? 'region or zone' : 'zone'}`, ...text);
}

// lossCard shows the loss of a region, or that of the zone or the cluster which the user has selected in it.
function lossCard(page, region, analysis) {
  const choices = isRegion(region) ? allLosses(analysis).filter(loss => loss.region === region.region) : [region];
  const loss = choices.find(choice => placeOf(choice) === page.query.lose) ?? region;
  const [tone, label] = verdictOf(loss);
  const choose = choice => h('button.quiet', {'aria-pressed': String(choice === loss), onclick: () => page.setQuery({lose: isRegion(choice) ? '' : placeOf(choice)})},
    status(verdictOf(choice)[0], labelOf(choice)), h('span.unseen', `: ${verdictOf(choice)[1]}`));
  return card({title: `If ${placeOf(loss)} is lost`, hint: `It serves ${plural(loss.services, 'service')}`, controls: badge(tone, label), class: `loss edge-${tone}`},
    h('div', destinations(loss), casualties(loss), quorumLosses(loss)),
    choices.length > 1 && h('div.choices', {role: 'group', 'aria-label': `What is lost of ${region.region}`}, choices.map(choose)));
}

function destinations(loss) {
  const taking = loss.destinations.filter(d => d.sharePercent > 0 || d.afterPercent > 100)
    .sort((a, b) => b.afterPercent - a.afterPercent || b.sharePercent - a.sharePercent);
  if (taking.length === 0) return note(loss.services > 0 ? 'No traffic would move.' : 'Nothing would change.');
  return folded(taking, SHOWN_DESTINATIONS, some => h('ul.destinations', some.map(d => destination(loss, d))));
}

function destination(loss, d) {
  const tone = d.afterPercent > 100 ? 'bad' : d.afterPercent >= NEARLY_FULL ? 'warn' : 'good';
  const part = value => Math.min(value, BAR_END) / BAR_END;
  return h('li',
    h('span', h('strong', d.region === loss.region ? `Rest of ${d.region}` : d.region), h('span.soft', ` takes ${shares(loss.destinations, o => o.sharePercent / 100)(d)}`)),
    d.fullestService ? [
      h('span.fill', `${Math.round(d.beforePercent)}% → `, h('strong', {class: tone}, `${Math.round(d.afterPercent)}% full`)),
      h('span.gauge', {class: tone, 'aria-hidden': 'true', '--before': part(Math.min(d.beforePercent, d.afterPercent)), '--after': part(d.afterPercent), '--full': part(100)}),
      h('span.soft.fullest', d.fullestService),
    ] : h('span.soft.fill', 'capacity unknown'));
}

function casualties(loss) {
  const overloaded = Map.groupBy(loss.overloaded, o => o.service);
  const items = [
    ...loss.broken.map(b => [serviceLink(b.service), ' breaks: ', b.reason]),
    ...[...overloaded].map(([service, all]) => [serviceLink(service), ` is overloaded in ${list(all.map(o => o.region))}`]),
  ];
  const ask = loss.cluster ? cli`federator what-if --cluster ${loss.cluster}` : cli`federator what-if ${placeOf(loss)}`;
  return items.length > 0 && h('div.part',
    folded(items, SHOWN_SERVICES, some => h('ul.reasons', some.map(item => h('li', status('bad', item))))),
    loss.brokenCount + loss.overloadedCount > loss.broken.length + loss.overloaded.length && command(ask));
}

function quorumLosses(loss) {
  return loss.quorumLosses.map(q => h('div.part',
    notice('warn', `${q.region} loses its quorum`, [q.cause, q.stops, q.continues, q.cures].map(text => `${sentence(text)}.`).join(' '))));
}

function legend() {
  const sample = (before, after, full) => h('span.gauge.sample.idle', {class: full > 0 && 'mark', '--before': before, '--after': after, '--full': full});
  return h('ul.legend.gauges',
    h('li', sample(1, 1, 0), 'Load now'), h('li', sample(0, 1, 0), 'Added by the loss'), h('li', sample(0, 0, 0.5), 'Capacity'),
    h('li', 'A region takes a share of all moved traffic. Its bar is the service that would be fullest there.'));
}

function needs(all) {
  const lacking = all.filter(need => need.needed > need.available);
  return lacking.length > 0 && card({title: 'Endpoints needed', hint: 'With these, each service has the capacity for any one loss', id: 'needs'},
    partialTable(lacking.length, ['Service', 'Cluster', 'Region', '#Available', '#Needed'], lacking.slice(0, SHOWN_NEEDS).map(need =>
      [serviceLink(need.service), need.cluster, need.region, count(need.available), h('strong', count(need.needed))])));
}
