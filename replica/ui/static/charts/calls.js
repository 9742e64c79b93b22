// Draws who calls whom.

import {h, sized} from '../dom.js';
import {percent, rate, shorten, sum} from '../format.js';
import {icon} from '../icons.js';
import {scrolling} from '../widgets.js';
import {layOut} from './layers.js';

const [NODE_WIDTH, NODE_HEIGHT, MIN_GAP, MAX_GAP] = [156, 68, 170, 300];
const LABEL_HEIGHT = 24;

// callChart takes edges of {from, to, requests, errors, refused, remote, encryption}. nodeOf returns the {state, href} of a node.
export function callChart(edges, centre, nodeOf) {
  const {columns, paths} = layOut(edges);
  const rows = Math.max(...columns.map(c => c.length));
  const rowHeight = rows > 5 ? 84 : 116;
  const busiest = Math.max(...edges.map(e => e.requests));
  // The replica decides whether errors matter.
  const isFailing = edge => edge.errors > 0 && ['warn', 'bad'].includes(nodeOf(edge.to).state[0]);
  return scrolling('Call graph', sized(available => {
    const gap = Math.min(MAX_GAP, Math.max(MIN_GAP, (available - 4 - columns.length * NODE_WIDTH) / Math.max(1, columns.length - 1)));
    const used = columns.length * (NODE_WIDTH + gap) - gap + 4;
    const [width, height] = [Math.max(available, used), rows * rowHeight];
    for (const stop of columns.flat()) {
      stop.x = (width - used) / 2 + 2 + stop.column * (NODE_WIDTH + gap);
      stop.y = height / 2 + stop.row * rowHeight;
    }
    spreadArrivals(paths);
    spreadLabels(paths);
    return h('svg.chart.calls', {viewBox: `0 0 ${width} ${height}`, '--width': width / 16 + 'rem', role: 'group', 'aria-label': 'Call graph. The table below has the same data.'},
      h('g', paths.map(path => arrow(path, busiest, isFailing(path.edge)))),
      h('g', paths.map(path => label(path, isFailing(path.edge)))),
      h('g', columns.flat().filter(stop => stop.name).map(node => box(node, edges, node.name === centre, nodeOf(node.name)))));
  }));
}

// spreadArrivals gives each path its points, and keeps arrowheads at one node apart.
function spreadArrivals(paths) {
  for (const path of paths) {
    const last = path.stops.at(-1);
    const arriving = paths.filter(p => p.stops.at(-1) === last).sort((a, b) => a.stops.at(-2).y - b.stops.at(-2).y);
    const offset = (arriving.indexOf(path) - (arriving.length - 1) / 2) * Math.min(16, (NODE_HEIGHT - 12) / arriving.length);
    path.points = path.stops.map(stop => ({x: stop.x, y: stop.y + (stop === last ? offset : 0)}));
  }
}

// spreadLabels puts each label in the middle of its path's first curve, or as near to that as the others allow.
function spreadLabels(paths) {
  const middle = ({points: [from, to]}) => (from.y + to.y) / 2;
  for (const column of Map.groupBy(paths, path => path.points[0].x).values()) {
    const sorted = column.toSorted((a, b) => middle(a) - middle(b));
    sorted.forEach((path, i) => path.labelY = Math.max(middle(path), (sorted[i - 1]?.labelY ?? -Infinity) + LABEL_HEIGHT + 1));
    // Half of the greatest shift upwards keeps the labels on both sides of their paths.
    const shift = Math.max(...sorted.map(path => path.labelY - middle(path))) / 2;
    for (const path of sorted) path.labelY -= shift;
  }
}

// isDenied allows for the rounding of sums.
const isDenied = edge => edge.refused > edge.requests * (1 - 1e-6);

function arrow({edge, points, backward}, busiest, failing) {
  const [first, last] = [points[0], points.at(-1)];
  let d = `M${first.x + NODE_WIDTH + (backward ? 8 : 0)},${first.y}`;
  points.slice(1).forEach((to, i) => {
    const mid = (points[i].x + NODE_WIDTH + to.x) / 2;
    d += `C${mid},${points[i].y} ${mid},${to.y} ${to.x - (to === last && !backward ? 9 : 0)},${to.y}` + (to === last ? '' : `h${NODE_WIDTH}`);
  });
  const [x, y, back] = backward ? [first.x + NODE_WIDTH, first.y, 1] : [last.x, last.y, -1];
  const head = isDenied(edge) ? `M${x + 5 * back},${y - 9}h${5 * back}v18h${-5 * back}z` : `M${x},${y}l${11 * back},-6.5v13z`;
  const states = [edge.remote > 0 && 'remote', failing && 'failing', edge.refused > 0 && 'refusing', isDenied(edge) && 'denied'];
  const classes = [...states, edge.encryption.kind].filter(Boolean).join(' ');
  return h('g.edge', {class: classes, 'data-from': edge.from, 'data-to': edge.to},
    h('path', {d, 'stroke-width': 1.5 + 3.5 * Math.sqrt(edge.requests / busiest)}), h('path.head', {d: head}));
}

function label({edge, points: [from, to], labelY: y}, failing) {
  // There is room for one share. The table has both.
  const [amount, outcome] = edge.refused > edge.errors ? [edge.refused, 'refused'] : [edge.errors, 'fail'];
  const text = `${rate(edge.requests)}/s` + (amount > 0 ? ` · ${percent(amount / edge.requests)} ${outcome}` : '');
  const symbols = [isDenied(edge) ? 'refused' : edge.encryption.symbol, edge.remote > 0 && 'globe'].filter(Boolean);
  const width = 16 + text.length * 6.4 + symbols.length * 17;
  const x = (from.x + NODE_WIDTH + to.x - width) / 2;
  const classes = [failing ? 'bad' : edge.refused > 0 && 'refusing', !isDenied(edge) && edge.encryption.kind];
  return h('g.pill', {class: classes.filter(Boolean).join(' ')},
    h('title', `${edge.from} to ${edge.to}. Encryption: ${edge.encryption.text}`),
    h('rect', {x, y: y - LABEL_HEIGHT / 2, width, height: LABEL_HEIGHT, rx: LABEL_HEIGHT / 2}),
    symbols.map((name, i) => icon(name, {x: x + 8 + i * 17, y: y - 7, width: 14, height: 14})),
    h('text', {x: x + 8 + symbols.length * 17 + text.length * 3.2, y: y + 4}, text));
}

function box({name, x, y}, edges, centred, {state: [tone, word], href}) {
  const [, namespace, short] = /^([^/:]+)\/([^/]+)$/.exec(name) ?? [null, '', name];
  const served = sum(edges.filter(e => e.to === name), e => e.requests);
  const detail = [shorten(namespace, 11), served ? `${rate(served)}/s` : namespace ? 'caller' : 'callers'].filter(Boolean).join(' · ');
  return h('a.node', {key: name, href, class: `edge-${tone}${centred ? ' centred' : ''}`, 'data-node': name},
    h('title', name),
    h('rect', {x, y: y - NODE_HEIGHT / 2, width: NODE_WIDTH, height: NODE_HEIGHT, rx: 10}),
    h('text.name', {x: x + 14, y: y - 12}, shorten(short, 16)),
    h('text.detail', {x: x + 14, y: y + 5}, detail),
    h('g', {class: tone},
      icon(tone, {x: x + 13, y: y + 11.5, width: 14, height: 14}),
      h('text.state', {x: x + 31, y: y + 23}, word)));
}
