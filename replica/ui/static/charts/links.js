// Draws the regions on a circle, with the round-trip time on each link.

import {h, sized} from '../dom.js';
import {latency, seconds, shorten} from '../format.js';
import {regionColour} from '../health.js';
import {icon} from '../icons.js';
import {empty} from '../widgets.js';

export function linkChart(page) {
  if (page.regions.length < 2) return empty('One region', h('p', 'Links appear when a second region joins.'));
  return sized(width => draw(page, width));
}

function linkText(page, a, b) {
  if (a.reach !== 'reachable' || b.reach !== 'reachable') return 'down';
  const link = page.overview.links.find(l => [l.from, l.to].includes(a.name) && [l.from, l.to].includes(b.name));
  return link ? latency(seconds(link.rtt)) : 'unknown';
}

function draw(page, width) {
  const n = page.regions.length;
  const height = n === 2 ? 110 : n === 3 ? 200 : 260;
  const angles = page.regions.map((_, i) => 2 * Math.PI * i / n - (n === 2 ? Math.PI : Math.PI / 2));
  const lowest = Math.max(...angles.map(Math.sin));
  const nodes = page.regions.map((region, i) => ({
    region,
    x: width / 2 + Math.min(width / 2 - 46, 150) * Math.cos(angles[i]),
    y: n === 2 ? 44 : 40 + (height - 80) * (Math.sin(angles[i]) + 1) / (lowest + 1),
  }));
  const links = nodes.flatMap((a, i) => nodes.slice(i + 1).map(b => ({a, b, text: linkText(page, a.region, b.region)})));
  const summary = links.map(({a, b, text}) => `${a.region.name} to ${b.region.name}: ${text}`).join('. ');
  return h('svg.chart.links', {viewBox: `0 0 ${width} ${height}`, role: 'img', 'aria-label': summary},
    links.map(({a, b, text}) => h('line', {x1: a.x, y1: a.y, x2: b.x, y2: b.y, class: text === 'down' && 'down'})),
    links.map(({a, b, text}) => {
      const along = n === 4 ? 0.36 : 0.5; // the diagonals of a square meet in the middle
      const [x, y] = [a.x + (b.x - a.x) * along, a.y + (b.y - a.y) * along];
      return h('g.pill', {class: text === 'down' && 'bad'}, h('rect', {x: x - 31, y: y - 11, width: 62, height: 22, rx: 11}), h('text', {x, y: y + 4}, text));
    }),
    nodes.map(({region, x, y}) => h('g', {class: region.reach === 'reachable' ? regionColour(page, region.name) : 'bad'},
      h('title', region.name), h('circle', {cx: x, cy: y, r: 15}),
      icon(region.reach === 'reachable' ? 'globe' : 'bad', {x: x - 9, y: y - 9, width: 18, height: 18}),
      h('text.name', {x, y: y < 42 ? y - 23 : y + 32, 'text-anchor': 'middle'}, shorten(region.name, 14)))));
}
