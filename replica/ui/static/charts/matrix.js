// Draws a table with a row and a column for each region. It takes the place of the charts in a large federation.

import {h, sized} from '../dom.js';
import {latency, rate, seconds, shares} from '../format.js';
import {regionState} from '../health.js';
import {icon} from '../icons.js';
import {scrolling, status} from '../widgets.js';

const MAX_CHARTED = 5; // the ribbons and labels of more regions would overlap
// Widths, in units of 1/16 rem.
const MIN_CELL = 19;
const MAX_CELL = 64;
const MIN_SUMMARY = 230;

export const isLarge = page => page.regions.length > MAX_CHARTED;

export function describeFlow({from, to, text, rate: measured}) {
  if (measured) return `${text} of the measured traffic from ${from} goes to ${to}: ${rate(measured)}/s`;
  return `Clients in ${from} resolve to ${to} with a share of ${text}; not measured`;
}

// flowMatrix shows the share of each region's traffic that each of the targets gets.
export function flowMatrix(page, flows, targets, width) {
  const byPair = new Map(flows.map(f => [`${f.from} ${f.to}`, f]));
  const byRegion = Map.groupBy(flows, f => f.from);
  return matrix(page, width, {
    label: 'Where clients are sent',
    corner: ['Endpoints in →', 'Clients in ↓'],
    columns: targets,
    unit: 'Percent of the row’s traffic',
    cell: (from, to) => {
      const flow = byPair.get(`${from} ${to}`);
      return flow && {
        text: flow.share < 0.005 ? '·' : parseFloat(shares(byRegion.get(from), f => f.share, 100)(flow).replace('>99.9', 100)),
        strength: Math.sqrt(flow.share),
        local: from === to,
        measured: flow.rate > 0,
        title: describeFlow(flow),
      };
    },
    summaryTitle: 'Sent to',
    summary: from => destinations(byRegion.get(from) ?? []),
    legend: [
      h('li', h('span.swatch.local'), 'Stays in the region'),
      h('li', h('span.swatch'), 'Crosses regions'),
      h('li', h('span.swatch.measured'), 'Framed: measured. The others are resolutions'),
    ],
  });
}

function destinations(flows) {
  const largest = flows.toSorted((a, b) => b.share - a.share);
  const named = largest.slice(0, 2).map(f => `${f.text} ${f.from === f.to ? 'local' : f.to}`);
  if (largest.length > 2) named.push(`${largest.length - 2} more`);
  return named.length ? `${named.join(', ')} (${flows[0].rate ? 'measured' : 'resolved'})` : 'nowhere';
}

// linkMatrix shows the round-trip times between the regions that are reachable.
export function linkMatrix(page) {
  const reachable = new Set(page.regions.filter(r => r.reach === 'reachable').map(r => r.name));
  const links = page.overview.links.filter(l => reachable.has(l.from) && reachable.has(l.to))
    .flatMap(({from, to, rtt}) => [{from, to, rtt: seconds(rtt)}, {from: to, to: from, rtt: seconds(rtt)}]);
  const times = new Map(links.map(l => [`${l.from} ${l.to}`, l.rtt]));
  const byRegion = Map.groupBy(links.toSorted((a, b) => a.rtt - b.rtt), l => l.from);
  const longest = Math.max(0.05, ...times.values());
  return sized(width => matrix(page, width, {
    label: 'Round-trip times',
    corner: ['To →', 'From ↓'],
    columns: page.regions,
    unit: 'Milliseconds. An empty cell has no measurement',
    cell: (from, to) => {
      const rtt = times.get(`${from} ${to}`);
      return rtt && {text: rtt < 0.001 ? '<1' : Math.round(rtt * 1e3), strength: rtt / longest, title: `${from} to ${to}: ${latency(rtt)}`};
    },
    summaryTitle: 'Nearest',
    summary: from => (byRegion.get(from) ?? []).slice(0, 2).map(l => `${l.to} ${latency(l.rtt)}`).join(', ') || 'unknown',
  }));
}

// matrix shows the cells if they fit, and a summary of each row in words if that fits too, or in their place.
function matrix(page, width, content) {
  const states = new Map(page.regions.map(r => [r.name, regionState(page, r.name)]));
  const dead = new Set(page.regions.filter(r => r.reach === 'out').map(r => r.name));
  const isDead = name => dead.has(name);
  const labelWidth = Math.min(170, 34 + 6.6 * Math.max(...page.regions.map(r => r.name.length)));
  const room = width - labelWidth;
  const columns = room >= content.columns.length * MIN_CELL ? content.columns.map(r => r.name) : [];
  const summarized = columns.length === 0 || room - MIN_SUMMARY >= columns.length * 2 * MIN_CELL;
  const cellWidth = Math.min(MAX_CELL, (room - (summarized ? MIN_SUMMARY : 0)) / Math.max(1, columns.length));
  const dense = columns.length > 0 && cellWidth < 2 * MIN_CELL;
  const head = h('tr',
    h('th.corner', {scope: 'col'}, content.corner.slice(columns.length ? 0 : 1).map(line => h('div', line))),
    columns.map(name => h('th.column', {scope: 'col', class: isDead(name) && 'dead'}, columnLabel(name, states.get(name)))),
    summarized && h('th.summary', {scope: 'col'}, content.summaryTitle));
  const rows = page.regions.map(({name}) => h('tr', {class: isDead(name) && 'dead', 'data-region': name},
    h('th', {scope: 'row'}, label(name, states.get(name))),
    columns.map(to => cell(content.cell(name, to), name, to, isDead(to))),
    summarized && h('td.summary', stateInWords(states.get(name)), content.summary(name))));
  const sizes = {'--label': labelWidth / 16 + 'rem', '--cell': cellWidth / 16 + 'rem'};
  return h('div',
    scrolling(content.label, h('table.matrix', {class: dense && 'dense', ...sizes}, h('thead', head), h('tbody', rows))),
    columns.length > 0 && h('ul.legend', h('li', content.unit), content.legend, statesLegend(states, isDead)));
}

function label(name, [tone, word]) {
  return h('span.label', {class: tone !== 'good' && 'marked', title: `${name}: ${word}`},
    h('span', {class: tone, role: 'img', 'aria-label': word}, icon(tone)), h('span', name));
}

const columnLabel = (name, state) => state[0] === 'good' ? h('span.label', {title: name}, h('span', name)) : label(name, state);
const stateInWords = ([tone, word]) => tone !== 'good' && h('strong', h('span', {class: tone}, word), ' · ');

function cell(value, from, to, dead) {
  if (!value) return h('td', {class: dead && 'dead'});
  const classes = [value.local && 'local', value.measured && 'measured', dead && 'dead'].filter(Boolean).join(' ');
  return h('td.filled', {class: classes, '--strength': value.strength.toFixed(2), title: value.title, 'data-from': from, 'data-to': to},
    value.text);
}

// statesLegend names the regions that are not healthy, because a narrow row has room only for their icons.
function statesLegend(states, isDead) {
  const marked = [...states].filter(([, [tone]]) => tone !== 'good');
  return [...Map.groupBy(marked, ([, [, word]]) => word)].map(([word, regions]) => {
    const [first, [tone]] = regions[0];
    const names = regions.length > 4 ? `${regions.length} regions` : regions.map(([name]) => name).join(', ');
    return h('li', isDead(first) && h('span.swatch.dead'), status(tone, `${word}: ${names}`));
  });
}
